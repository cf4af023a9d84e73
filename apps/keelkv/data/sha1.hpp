#pragma once

#include <array>
#include <string_view>

namespace keelkv {

// A SHA-1 digest in lower-case hexadecimal, which is how clients name scripts.
struct Sha1 {
  std::array<char, 40> digits{};
  [[nodiscard]] std::string_view text() const { return {digits.data(), digits.size()}; }
};

// FIPS 180-4. Not OpenSSL's, because keelkv also builds without that.
[[nodiscard]] Sha1 sha1_of(std::string_view bytes);

}  // namespace keelkv
