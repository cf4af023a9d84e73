#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <string>

#include "keel/base/error.hpp"
#include "keel/base/ids.hpp"
#include "keel/base/payload.hpp"
#include "keel/wire/envelope.hpp"

namespace keel {

// For upgrade_directory. Apart from `progress`, they must be the same for all members.
struct UpgradeOptions {
  // Replaces the addresses in the log's first entry, by member id. Needed only if the members were first started with
  // different addresses, which 0.1 tolerated. Also works on a converted directory, until its cluster has taken a
  // snapshot there or changed its configuration.
  std::map<std::uint64_t, std::string> first_members = {};
  // May change the envelope of a command of 0.1, so that your state machine can apply it by the rules that it was
  // acknowledged with. Called more than once for a command; the result must depend only on the arguments.
  std::function<void(ByteView command, Envelope& envelope)> mark_command = {};
  // Reports the progress of the conversion, in bytes.
  std::function<void(std::uint64_t done, std::uint64_t total)> progress = {};
};

// What upgrade_directory has done.
struct UpgradeReport {
  bool converted = false;  // false: there was nothing to do
  // The rest is set only if a log was converted.
  std::string cluster = {};
  NodeId node = {};
  // As in the log's first entry. Members refuse each other unless these are equal.
  std::map<std::uint64_t, std::string> first_members = {};
  Term term = {};
  Index last = {};  // the log's last entry
};

// Converts a data directory of Keel 0.1 in place: identity, term and vote, the known peers, and every entry. Stop all
// members, convert the directory of each, and start them as before (docs/guide/upgrades.md). Blocks until everything is
// durable. A directory that needs no conversion stays as it is.
//
// The old files are removed only when the new ones are durable and have been read back, so the disk needs space for a
// second log. After an interruption or an error, call it again: until then the directory is either still that of 0.1,
// or refused by every release. The new files get the owner of the old ones.
//
// Errors: `not_found` (not a data directory), `locked` (a node runs on it), `corrupt` (it is damaged; nothing was
// changed), `wrong_version` (of a later release), `unsupported` (the log is not a write-ahead log), `invalid`
// (`first_members`), `overloaded` (no space), `io`.
Result<UpgradeReport> upgrade_directory(const std::filesystem::path& directory, const UpgradeOptions& options = {});

}  // namespace keel
