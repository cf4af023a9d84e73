// Data that earlier releases have written: see the scripts write*.py in tests/golden/writers.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <stdexcept>
#include <string>
#include <string_view>

#include "child_process.hpp"

namespace keel::test {

// Those whose data opens as it is. That of 0.1.0 is converted first.
inline constexpr std::array<std::string_view, 5> releases{"0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0"};

// A release that has the archives "features" and "host", and the format level of the clusters that it founds.
struct ReleaseWithLevel {
  std::string_view version;
  std::uint16_t format_level;
};
inline constexpr std::array releases_with_levels{ReleaseWithLevel{"0.3.0", 2}, ReleaseWithLevel{"0.4.0", 3},
                                                 ReleaseWithLevel{"0.5.0", 4}, ReleaseWithLevel{"0.6.0", 4}};

// `archive`: "keelkv" or "library"; from 0.3.0 on also "features" or "host"; from 0.4.0 on also "ranges", "recipes",
// "scripts" or "typed"; from 0.5.0 on also "databases", "merges", "results" or "segments"; from 0.6.0 on also
// "holds", "plain" or "split". The folders "host" and "keelkv" hold data by its format instead of its release.
inline void unpack_golden(std::string_view release, const std::string& archive, const std::filesystem::path& into) {
  const auto file = std::filesystem::path(KEEL_SOURCE_DIR) / "tests/golden" / release / (archive + ".tar.gz");
  const Ended tar = run_to_end({"tar", "--extract", "--no-same-owner", "--file", file, "--directory", into},
                               std::chrono::steady_clock::now() + std::chrono::minutes(1));
  if (tar.status != 0) throw std::runtime_error(tar.err);
}

inline std::string whole_file(const std::filesystem::path& path) {
  std::ifstream in(path, std::ios::binary);
  if (!in) throw std::runtime_error("cannot read " + path.string());
  return {std::istreambuf_iterator<char>(in), {}};
}

}  // namespace keel::test
