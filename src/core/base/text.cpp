#include "core/base/text.hpp"

#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <system_error>

namespace keel {
namespace {

constexpr std::size_t longest_excerpt = 300;  // an address fits

std::uint32_t byte_at(std::string_view text, std::size_t at) { return static_cast<unsigned char>(text[at]); }

bool is_control(std::uint32_t code) {
  const bool breaks_or_turns = (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
  return code < 0x20 || (code >= 0x7f && code <= 0x9f) || breaks_or_turns || code == 0xfeff;
}

void add_escape(std::string& out, char letter, std::uint32_t code, int digits) {
  out.append(1, '\\').append(1, letter);
  for (int shift = 4 * (digits - 1); shift >= 0; shift -= 4)
    out += "0123456789abcdef"[code >> shift & 15];
}

// A surrogate without its partner becomes invalid UTF-8, and half a unit at the end is dropped.
std::string from_utf16(std::string_view bytes, std::size_t high_byte) {
  const auto unit = [&](std::size_t at) {
    return byte_at(bytes, at + high_byte) << 8 | byte_at(bytes, at + 1 - high_byte);
  };
  std::string out;
  for (std::size_t at = 0; at + 1 < bytes.size(); at += 2) {
    std::uint32_t code = unit(at);
    if (code >> 10 == 0x36 && at + 3 < bytes.size() && unit(at + 2) >> 10 == 0x37) {
      at += 2;
      code = 0x10000 + ((code & 0x3ffu) << 10 | (unit(at) & 0x3ffu));
    }
    add_utf8(out, code);
  }
  return out;
}

}  // namespace

std::size_t utf8_length(std::string_view text) {
  const auto byte = [text](std::size_t i) { return i < text.size() ? byte_at(text, i) : 0u; };
  const auto follows = [&](std::size_t i) { return (byte(i) & 0xc0u) == 0x80u; };
  const unsigned first = byte(0);
  if (first < 0x80) return 1;
  if (first >= 0xc2 && first < 0xe0 && follows(1)) return 2;
  if (first >= 0xe0 && first < 0xf0 && follows(1) && follows(2)) {
    const bool overlong = first == 0xe0 && byte(1) < 0xa0;
    const bool surrogate = first == 0xed && byte(1) >= 0xa0;
    return overlong || surrogate ? 0 : 3;
  }
  if (first >= 0xf0 && first < 0xf5 && follows(1) && follows(2) && follows(3)) {
    const bool outside = (first == 0xf0 && byte(1) < 0x90) || (first == 0xf4 && byte(1) >= 0x90);
    return outside ? 0 : 4;
  }
  return 0;
}

std::uint32_t code_point_of(std::string_view character) {
  std::uint32_t code = byte_at(character, 0) & (character.size() == 1 ? 0x7fu : 0x7fu >> character.size());
  for (std::size_t at = 1; at < character.size(); ++at)
    code = code << 6 | (byte_at(character, at) & 0x3fu);
  return code;
}

void add_utf8(std::string& out, std::uint32_t code) {
  const int more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  out += static_cast<char>(more == 0 ? code : (0xff80u >> more & 0xffu) | code >> 6 * more);
  for (int shift = 6 * (more - 1); shift >= 0; shift -= 6)
    out += static_cast<char>(0x80u | (code >> shift & 0x3fu));
}

std::string escape_controls(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  while (!text.empty()) {
    const std::size_t length = utf8_length(text);
    const std::string_view character = text.substr(0, length == 0 ? 1 : length);
    text.remove_prefix(character.size());
    if (length > 0 && !is_control(code_point_of(character))) {
      out += character;
    } else if (length > 1) {
      add_escape(out, 'u', code_point_of(character), 4);
    } else if (const std::size_t named = std::string_view("\n\r\t").find(character); named != std::string_view::npos) {
      out.append(1, '\\').append(1, "nrt"[named]);
    } else {
      add_escape(out, 'x', byte_at(character, 0), 2);
    }
  }
  return out;
}

std::string excerpt(std::string_view text) {
  return escape_controls(text.substr(0, longest_excerpt)) + (text.size() > longest_excerpt ? "..." : "");
}

Result<std::string> read_beginning(const std::string& file, std::size_t most_bytes) {
  std::FILE* const in = std::fopen(file.c_str(), "rbe");  // "e": close-on-exec
  if (in == nullptr) return fail(ErrorCode::io, std::generic_category().message(errno));
  std::string bytes(most_bytes, '\0');
  bytes.resize(std::fread(bytes.data(), 1, bytes.size(), in));
  const int error = std::ferror(in) != 0 ? errno : 0;
  std::fclose(in);
  if (error != 0) return fail(ErrorCode::io, std::generic_category().message(error));
  return bytes;
}

std::string decode_text(std::string_view bytes) {
  if (bytes.starts_with("\xff\xfe")) return from_utf16(bytes.substr(2), 1);
  if (bytes.starts_with("\xfe\xff")) return from_utf16(bytes.substr(2), 0);
  return std::string(bytes.substr(bytes.starts_with("\xef\xbb\xbf") ? 3 : 0));
}

}  // namespace keel
