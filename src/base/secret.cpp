#include "keel/base/secret.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdio>

#include "base/token_file.hpp"

namespace keel {
namespace {

constexpr std::size_t shortest_token = 16;
constexpr std::size_t longest_token = 512;

Error unreadable(const std::string& file) { return {ErrorCode::invalid, "cannot read the token from " + file}; }

// Enough of the file for the longest token and a line end.
Result<std::string> beginning_of(const std::string& file) {
  std::FILE* const in = std::fopen(file.c_str(), "rbe");  // "e": close-on-exec
  if (in == nullptr) return std::unexpected(unreadable(file));
  std::string text(longest_token + 2, '\0');
  text.resize(std::fread(text.data(), 1, text.size(), in));
  const bool has_failed = std::ferror(in) != 0;
  std::fclose(in);
  if (has_failed) return std::unexpected(unreadable(file));
  return text;
}

std::string first_line(const std::string& text) { return text.substr(0, text.find_first_of("\r\n")); }

}  // namespace

bool is_secret(std::string_view secret, std::string_view given) {
  volatile unsigned difference = secret.size() == given.size() ? 0 : 1;
  for (std::size_t i = 0; i < given.size(); ++i) {
    const char expected = i < secret.size() ? secret[i] : '\0';
    difference = difference | static_cast<unsigned>(static_cast<unsigned char>(given[i] ^ expected));
  }
  return difference == 0;
}

Result<std::string> read_presented_token(const std::string& file) {
  const auto text = beginning_of(file);
  if (!text || text->empty()) return std::unexpected(unreadable(file));
  return first_line(*text);
}

Result<std::string> read_token(const std::string& file) {
  const auto text = beginning_of(file);
  if (!text) return std::unexpected(text.error());
  std::string token = first_line(*text);
  const bool is_one_line = text->find_first_not_of("\r\n", token.size()) == std::string::npos;
  const bool is_printable = std::ranges::all_of(token, [](char c) { return c > ' ' && c < '\x7f'; });
  if (is_one_line && token.size() >= shortest_token && token.size() <= longest_token && is_printable) return token;
  return fail(ErrorCode::invalid, "the token in " + file + " must be one line of " + std::to_string(shortest_token) +
                                      " to " + std::to_string(longest_token) +
                                      " printable characters without spaces; make one with: head -c 24 /dev/urandom | "
                                      "base64");
}

}  // namespace keel
