#pragma once

#include <algorithm>
#include <cctype>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/base/ids.hpp"
#include "keel/base/payload.hpp"
#include "keel/wire/envelope.hpp"
#include "keelkv/data/database_number.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// The format of keelkv's log entries. The first byte says what an entry is:
//
//   1  a command: the number of arguments, then each argument's size and bytes
//   2  a transaction: the number of watched keys, then each key's size and bytes and the index since which it must not
//      have changed; the number of commands, then each as after a 1
//   3  nothing: the entry only advances the log's time
//   4  a memory limit in bytes, followed by an entry that starts with its 1, 2 or 6. It is the limit of
//      the node that submitted the entry, and all replicas use it when they apply the entry
//   5  the terms for scripts, followed by a command or transaction that starts with its 4, 1 or 2: the limits for steps
//      and for a script's memory, then the user's name and rules, each as its size and bytes
//   6  a pipeline: 2 to 64 writes of one client, each as after a 1. They are applied like entries of their own that
//      have the same index and time. None is a script. Written only from format level 4 on
//   8  a transaction that watches a key of another database than its own: as after a 2, with each key's database after
//      its index. It may stand wherever a 2 may
//
// The byte of a 1, 2, 6 or 8 has the number of the database in its upper four bits. That of a transaction is the one in
// which it begins. An 8, and any database but 0, need version 4 of the state machine.
//
// Numbers are LEB128 in the shortest form. Part of the disk format.

inline constexpr std::uint32_t format_with_pipelines = 4;
inline constexpr std::size_t max_pipeline_writes = 64;

struct WatchedKey {
  std::string_view key;
  Index unchanged_since;
  DatabaseNumber database = 0;
};

// What the scripts of an entry may do. The node that submits the entry decides that, because only it knows the user,
// and all replicas follow it.
struct ScriptTerms {
  static constexpr std::uint64_t most_steps = 1'000'000'000;
  static constexpr std::uint64_t most_heap_bytes = 256u << 20;

  // The defaults are those of release 0.4.
  std::uint64_t max_steps = 8'000'000;       // for each script; at most `most_steps`
  std::uint64_t max_heap_bytes = 64u << 20;  // more needs machine version 4; at most `most_heap_bytes`
  std::string_view user = {};
  std::string_view rules = {};  // as AclRules::text writes them; empty: the user may do everything
};

// Each `encode_` function overwrites `out`. `max_memory` is the limit for the state, 0 if there is none.
void encode_command(std::span<const std::string_view> args, std::string& out, std::uint64_t max_memory = 0,
                    DatabaseNumber database = 0);
// `commands` contains `count` commands written by `append_queued`.
void encode_transaction(std::span<const WatchedKey> watched, std::size_t count, std::string_view commands,
                        std::string& out, std::uint64_t max_memory = 0, DatabaseNumber database = 0);
void encode_time(std::string& out);
void append_queued(std::span<const std::string_view> args, std::string& commands);
// Makes a pipeline of an encoded command to which `append_queued` has added further ones.
void mark_as_pipeline(std::string& entry);
// Puts the terms before an encoded command or transaction.
void prepend_script_terms(const ScriptTerms& terms, std::string& entry);

// A decoded entry. Reuse the object for the next entry to avoid allocations.
class DecodedEntry {
 public:
  enum class Kind : std::uint8_t { command = 1, transaction = 2, time = 3, pipeline = 6 };

  // Keeps views into `entry`, which may contain anything. Errors: `corrupt`, `wrong_version`.
  [[nodiscard]] Result<void> decode(ByteView entry);

  [[nodiscard]] Kind kind() const { return kind_; }
  [[nodiscard]] DatabaseNumber database() const { return database_; }
  // Whether the entry begins in another database than 0, or watches a key there.
  [[nodiscard]] bool names_database() const { return database_ != 0 || watches_elsewhere_; }
  // The memory limit for the state in bytes; 0: none.
  [[nodiscard]] std::uint64_t max_memory() const { return max_memory_; }
  [[nodiscard]] const std::optional<ScriptTerms>& script_terms() const { return script_terms_; }
  // The number of commands: 1 for a command, 0 for a time entry. Each has at least one argument.
  [[nodiscard]] std::size_t size() const { return ends_.size(); }
  [[nodiscard]] std::span<const std::string_view> command(std::size_t i) const {
    const std::size_t begin = i == 0 ? 0 : ends_[i - 1];
    return std::span(words_).subspan(begin, ends_[i] - begin);
  }
  [[nodiscard]] std::span<const WatchedKey> watched() const { return watched_; }

 private:
  Result<void> take_script_terms(std::string_view& bytes);
  Result<void> take_kind(std::string_view& bytes);
  Result<void> take_watched(std::string_view& bytes);
  Result<void> take_pipeline(std::string_view& bytes);
  Result<void> take_command(std::string_view& bytes);

  Kind kind_ = Kind::time;
  DatabaseNumber database_ = 0;
  bool watches_elsewhere_ = false;
  std::uint64_t max_memory_ = 0;
  std::optional<ScriptTerms> script_terms_;
  std::vector<std::string_view> words_;  // the arguments of all commands
  std::vector<std::size_t> ends_;        // where each command's words end
  std::vector<WatchedKey> watched_;
};

// Version 0.1 applied two things differently: a transaction could take any amount of work, and ZREMRANGEBYLEX searched
// every set as if its scores were equal. What it has acknowledged must keep its effect, so `keelctl upgrade` marks
// those entries.

// The origin tag that marks an entry of version 0.1. No other command has a tag without an origin. Part of the disk
// format.
inline constexpr std::uint64_t tag_of_0_1 = 1;

[[nodiscard]] inline bool has_rules_of_0_1(const keel::Envelope& envelope) {
  return envelope.origin == keel::nobody && envelope.origin_tag == tag_of_0_1;
}

// The callback for UpgradeOptions::mark_command. Overwriting the entry's origin is safe, because its caller no longer
// waits.
inline void mark_rules_of_0_1(ByteView command, keel::Envelope& envelope) {
  DecodedEntry entry;
  if (!entry.decode(command) || entry.size() == 0) return;
  const auto lower = [](char c) { return std::tolower(static_cast<unsigned char>(c)); };
  if (entry.kind() == DecodedEntry::Kind::command &&
      !std::ranges::equal(entry.command(0)[0], std::string_view("zremrangebylex"), {}, lower)) {
    return;
  }
  envelope.origin = keel::nobody;
  envelope.origin_tag = tag_of_0_1;
}

}  // namespace keelkv
