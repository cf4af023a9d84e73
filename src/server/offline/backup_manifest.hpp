// The list of the files in the backup of a cluster of hosts. Its text has one JSON object per line:
//
//   the first           `keel_backup`, which is the format 1, and `history`
//   one for each group  the members of SavedGroup; `keys` has `begin` and `end`. Data and keys are percent-encoded
//   the last            `checksum`: XXH3-64 of the lines before, as 16 hexadecimal digits
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/replica/ranges.hpp"

namespace keel {

struct SavedGroup {
  std::uint64_t id = 0;
  std::string data = {};
  std::optional<KeyRange> keys = {};  // that a restore takes from the file, which may have more
  std::uint64_t replicas = 0;
  std::uint32_t min_election_voters = 0;
  std::string file = {};    // its name in the directory
  std::uint64_t bytes = 0;  // these two are of the state in the file
  std::string checksum = {};

  bool operator==(const SavedGroup&) const = default;
};

struct BackupManifest {
  std::string history;  // as in Inventory
  std::vector<SavedGroup> groups = {};

  bool operator==(const BackupManifest&) const = default;
};

[[nodiscard]] std::string manifest_text(const BackupManifest& manifest);
// Accepts any bytes. Errors: `corrupt`, `wrong_version`.
[[nodiscard]] Result<BackupManifest> parse_manifest(std::string_view text);

}  // namespace keel
