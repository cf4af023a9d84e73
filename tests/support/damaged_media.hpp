// Damage to the files of a simulated disk.
#pragma once

#include <algorithm>
#include <cstring>
#include <map>
#include <string>
#include <vector>

#include "keel/sim/random.hpp"
#include "keel/sim/sim_disk.hpp"

namespace keel::test {

using MediaFiles = std::map<std::string, std::vector<std::byte>>;

inline MediaFiles files_of(const sim::SimMedia& media, std::string_view prefix = "") {
  MediaFiles files;
  for (const std::string& name : media.files()) {
    if (name.starts_with(prefix)) files[name] = media.contents(name);
  }
  return files;
}

// `files` take the place of all whose names have this prefix.
inline void replace_files(sim::SimMedia& media, const MediaFiles& files, std::string_view prefix = "") {
  for (const std::string& name : media.files()) {
    if (name.starts_with(prefix)) media.erase(name);
  }
  for (const auto& [name, bytes] : files)
    media.put(name, bytes);
}

// Writes zeros, or random bytes.
inline void wipe(sim::SimMedia& media, const std::string& file, std::size_t offset, std::size_t size,
                 bool garbles = false) {
  std::vector<std::byte> bytes = media.contents(file);
  sim::Random random(offset);
  for (std::size_t at = offset; at < std::min(offset + size, bytes.size()); ++at)
    bytes[at] = garbles ? static_cast<std::byte>(random.next()) : std::byte{};
  media.put(file, bytes);
}

// Removes the parity of a shared log, so that the next start cannot undo damage by itself.
inline void drop_parity(sim::SimMedia& media) {
  constexpr std::size_t salt_at = 48;
  constexpr std::size_t trailer_bytes = 4192;
  for (const auto& [name, bytes] : files_of(media)) {
    const auto word_at = [&contents = bytes](std::size_t at) {
      std::uint64_t word = 0;
      std::memcpy(&word, &contents[at], sizeof word);
      return word;
    };
    if (name.contains("parity-")) media.erase(name);
    if (name == "shared-log") wipe(media, name, 512, trailer_bytes);
    for (std::size_t at = 4096; name.contains("log-") && at + trailer_bytes <= bytes.size(); at += 4096) {
      if (word_at(at) == ~word_at(salt_at)) wipe(media, name, at, trailer_bytes);
    }
  }
}

}  // namespace keel::test
