#include "keelkv/data/sha1.hpp"

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>

namespace keelkv {

namespace {

using Sha1Words = std::array<std::uint32_t, 5>;
constexpr std::size_t sha1_block = 64;

void add_sha1_block(Sha1Words& digest, const char* block) {
  std::array<std::uint32_t, 16> words{};
  for (std::size_t i = 0; i < sha1_block; ++i)
    words[i / 4] = words[i / 4] << 8 | static_cast<unsigned char>(block[i]);
  Sha1Words now = digest;
  const auto rounds = [&](std::size_t first, std::uint32_t constant, auto combine) {
    for (std::size_t t = first; t < first + 20; ++t) {
      std::uint32_t& word = words[t % 16];
      if (t >= 16) word = std::rotl(words[(t - 3) % 16] ^ words[(t - 8) % 16] ^ words[(t - 14) % 16] ^ word, 1);
      const std::uint32_t next = std::rotl(now[0], 5) + combine(now[1], now[2], now[3]) + now[4] + constant + word;
      now = {next, now[0], std::rotl(now[1], 30), now[2], now[3]};
    }
  };
  const auto parity = [](auto x, auto y, auto z) { return x ^ y ^ z; };
  rounds(0, 0x5a827999, [](auto x, auto y, auto z) { return (x & y) ^ (~x & z); });
  rounds(20, 0x6ed9eba1, parity);
  rounds(40, 0x8f1bbcdc, [](auto x, auto y, auto z) { return (x & y) ^ (x & z) ^ (y & z); });
  rounds(60, 0xca62c1d6, parity);
  for (std::size_t i = 0; i < digest.size(); ++i)
    digest[i] += now[i];
}

}  // namespace

Sha1 sha1_of(std::string_view bytes) {
  Sha1Words digest = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0};
  const std::uint64_t bits = 8 * bytes.size();
  for (; bytes.size() >= sha1_block; bytes.remove_prefix(sha1_block))
    add_sha1_block(digest, bytes.data());

  std::array<char, 2 * sha1_block> tail{};
  *std::ranges::copy(bytes, tail.begin()).out = '\x80';
  const std::size_t end = bytes.size() + 1 + sizeof(bits) <= sha1_block ? sha1_block : 2 * sha1_block;
  for (std::size_t i = 0; i < sizeof(bits); ++i)
    tail[end - 1 - i] = static_cast<char>(bits >> (8 * i));
  for (std::size_t at = 0; at < end; at += sha1_block)
    add_sha1_block(digest, &tail[at]);

  Sha1 name;
  for (std::size_t i = 0; i < name.digits.size(); ++i)
    name.digits[i] = "0123456789abcdef"[digest[i / 8] >> (28 - 4 * (i % 8)) & 15];
  return name;
}

}  // namespace keelkv
