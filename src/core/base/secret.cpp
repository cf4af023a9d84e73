#include "core/base/secret.hpp"

#include <algorithm>
#include <cstddef>

#include "core/base/text.hpp"
#include "core/base/token_file.hpp"
#include "core/base/try.hpp"
#include "core/base/words.hpp"

namespace keel {
namespace {

constexpr std::size_t shortest_token = 16;
constexpr std::size_t longest_token = 512;
constexpr std::string_view line_ends = "\r\n";

std::unexpected<Error> unreadable(std::string_view what, const std::string& file, const std::string& why) {
  return fail(ErrorCode::invalid, "cannot read the " + std::string(what) + " from " + excerpt(file) + ": " + why);
}

bool is_token(std::string_view line) {
  const bool is_printable = std::ranges::all_of(line, [](char c) { return c > ' ' && c < '\x7f'; });
  return is_printable && line.size() >= shortest_token && line.size() <= longest_token;
}

std::unexpected<Error> no_token(const std::string& file) {
  return fail(ErrorCode::invalid, "the token in " + excerpt(file) + " must be one line of " +
                                      std::to_string(shortest_token) + " to " + std::to_string(longest_token) +
                                      " printable characters without spaces; make one with: head -c 24 /dev/urandom | "
                                      "base64");
}

}  // namespace

bool is_secret(std::string_view secret, std::string_view given) {
  volatile unsigned difference = secret.size() == given.size() ? 0 : 1;
  for (std::size_t i = 0; i < given.size(); ++i) {
    const char expected = i < secret.size() ? secret[i] : '\0';
    difference = difference | static_cast<unsigned>(static_cast<unsigned char>(given[i] ^ expected));
  }
  return difference == 0;
}

std::optional<SecretLine> secret_in(std::string_view bytes) {
  const bool is_whole = bytes.size() <= max_secret_file_bytes;
  bytes = bytes.substr(0, max_secret_file_bytes);
  const std::string decoded = decode_text(bytes);
  const std::string_view text = decoded;
  const std::size_t end = text.find_first_of(line_ends, text.find_first_not_of(typed::blanks));
  if (end == std::string_view::npos && !is_whole) return std::nullopt;
  const std::string_view line = text.substr(0, end);
  return SecretLine{.tidy = std::string(typed::trimmed(line)),
                    .exact = std::string(bytes.substr(0, bytes.find_first_of(line_ends))),
                    .is_alone = is_whole && typed::trimmed(text.substr(line.size())).empty(),
                    .is_empty_file = bytes.empty()};
}

Result<SecretLine> read_secret(const std::string& file, std::string_view what) {
  const auto bytes = read_beginning(file, max_secret_file_bytes + 1);
  if (!bytes) return unreadable(what, file, bytes.error().message);
  if (auto line = secret_in(*bytes)) return std::move(*line);
  return unreadable(
      what, file,
      "the file is too large: expected one line within " + std::to_string(max_secret_file_bytes) + " bytes");
}

Result<std::string> read_presented_token(const std::string& file) {
  KEEL_ASSIGN(auto line, read_secret(file, "token"));
  if (line.is_empty_file) return unreadable("token", file, "the file is empty");
  if (escape_controls(line.tidy) != line.tidy) return unreadable("token", file, "the file is not text");
  return std::move(line.tidy);
}

Result<std::vector<std::string>> read_tokens(const std::string& file) {
  const auto bytes = read_beginning(file, max_secret_file_bytes + 1);
  if (!bytes) return unreadable("token", file, bytes.error().message);
  const std::string text = decode_text(*bytes);
  const auto lines = typed::items_of(text, line_ends);
  if (bytes->size() > max_secret_file_bytes || lines.empty() || !std::ranges::all_of(lines, is_token))
    return no_token(file);
  return std::vector<std::string>(lines.begin(), lines.end());
}

Result<std::string> read_token(const std::string& file) {
  KEEL_ASSIGN(auto tokens, read_tokens(file));
  if (tokens.size() > 1) return no_token(file);
  return std::move(tokens.front());
}

}  // namespace keel
