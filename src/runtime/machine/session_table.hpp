#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "keel/port/durable_machine.hpp"
#include "keel/port/session_machine.hpp"
#include "runtime/machine/kept_replies.hpp"
#include "runtime/machine/passed_over.hpp"
#include "runtime/machine/session_numbers.hpp"

namespace keel {

// From this level on, replies are a cache. Below it they are replicated state, because release 0.6 drops sessions by the
// size of their replies, and all members must execute the same commands.
inline constexpr std::uint32_t format_with_cached_replies = 5;

// From this level on, every member has a table, so any caller may open a session.
inline constexpr std::uint32_t format_with_default_sessions = 5;

// Below that level, the log is divided into blocks of this many entries. The first command in each block may change the
// table of sessions, whether the command has a session or not.
inline constexpr std::uint64_t entries_per_session_block = 256;

// The sessions of a SessionMachine. Which commands are executed depends only on the numbers and times in the log,
// however the log is divided into batches. Replies decide nothing, and are in no digest: each node keeps as many as its
// limit allows.
//
// A table that is not in use adds nothing to snapshots, digests or stored values, so the data of a cluster without
// sessions stays as it is. The first entry of a session takes it into use. Release 0.6 also stores the empty table of a
// program that sets `sessions`. So below format level 5, such a table is assumed to be in use unless the data shows
// otherwise.
//
// For each command in order, call `answer`, and if that returns nothing, `keep`. Several commands may be answered before
// their replies are kept, as long as `must_wait` is false.
class SessionTable {
 public:
  // The table is assumed to be in use.
  explicit SessionTable(const SessionLimits& limits) : own_limits_(limits), limits_(limits) {}
  SessionTable(const SessionTable&) = delete;
  SessionTable& operator=(const SessionTable&) = delete;

  // The next two are safe from any thread.
  [[nodiscard]] bool is_in_use() const { return use_ != Use::unused; }
  // Changes nothing once the table has seen a session.
  void stop_assuming_use();
  // The cluster's level at the last applied entry.
  void use_format_level(std::uint32_t level);

  // Whether the answer to this command depends on replies that were not kept yet.
  [[nodiscard]] bool must_wait(const Command& command);
  // Returns the reply if the table answers the command itself, or nullopt if the state machine must execute the
  // command.
  std::optional<Reply> answer(const Command& command);
  // In place of both, for commands without a session while the table is not in use.
  void pass_by(std::span<const Command> commands);
  // Keeps the state machine's reply, and changes it to what the caller gets.
  void keep(const Command& command, Reply& reply);
  // For a store behind a wrapper, before its commit. Replies that are replicated state must be in that transaction, so
  // they are kept as the store gives them. `keep` still follows.
  void keep_from_store(std::span<const Command> commands, const Replies& replies);
  // Whether the wrapper has given this reply in place of the store's, which a repetition would get.
  [[nodiscard]] bool differs_from_store(const Command& command, std::string_view reply);
  // A table whose replies are replicated state cannot be stored ahead of the state.
  [[nodiscard]] bool can_be_stored_at(Index up_to) const {
    return caches_replies() || !is_in_use() || up_to >= answered_until_;
  }

  // This replica's own limits, as an entry that opens a session carries them.
  [[nodiscard]] std::string terms() const;
  // Whether the payload of an entry that opens a session carries a leader's `terms`.
  [[nodiscard]] static bool has_terms(ByteView payload);
  [[nodiscard]] std::uint64_t digest() const;
  // The commands of sessions that were answered here, and that the state machine did not get.
  [[nodiscard]] const PassedOver& passed_over() const { return passed_over_; }
  // Call this after `load`, with the last entry that the loaded state has.
  void loaded_at(Index index);
  // In place of `load`, for a state without a table.
  void load_none();

  // How a table is saved. The numbers are stored.
  enum class Format : std::uint8_t { replicated_replies = 1, cached_replies = 2 };
  [[nodiscard]] Format format() const { return format_; }
  // The next snapshot leaves out the cache of replies, which may differ between replicas.
  void omit_cache_once() { omits_cache_ = true; }
  // Returns whether this snapshot has the cache.
  [[nodiscard]] bool begin_save() { return !omits_cache_.exchange(false); }
  // Without `with_cache`, all replicas save the same bytes.
  void save(ByteWriter& out, bool with_cache = true) const;
  Result<void> load(ByteView bytes, Format format);

  // The table as values for a DurableMachine, of which a command changes few. `all_values` is for a table that is new or
  // was just loaded from a snapshot. After `note_changes`, `take_changes` returns the values that have changed since the
  // last call. A removed value is empty.
  //
  // `up_to` is the last entry of the transaction. A wrapper may divide a batch into several transactions, and the table
  // is then stored ahead of the state. After a restart, it lets the commands in between through again.
  DurableMachine::Values all_values();
  void note_changes() { is_durable_ = true; }
  DurableMachine::Values take_changes(Index up_to);
  [[nodiscard]] bool is_ahead_of(Index applied) const { return applied < loaded_until_; }
  Result<void> load(const DurableMachine::Values& values);
  // Whether this is the name of the value that every stored table has.
  [[nodiscard]] static bool is_head(std::string_view name);

 private:
  enum class Use : std::uint8_t { unused, assumed, used };
  struct Session {
    std::uint64_t id;
    WallTime used;           // the time of its last command
    std::uint64_t turn = 0;  // higher for sessions that were used later; differs between nodes
    ExecutedNumbers numbers = {};
    KeptReplies replies = {};
    bool is_changed = false;  // it is in `changed_`
  };
  using Sessions = std::list<Session>;

  [[nodiscard]] bool caches_replies() const { return format_ == Format::cached_replies; }
  [[nodiscard]] bool begins_block(const Command& command) const;
  [[nodiscard]] Sessions::iterator find(std::uint64_t id);
  std::optional<Reply> find_answer(const Command& command);
  std::optional<Reply> answer_again(const Command& command);
  void begin_replicating_at(const Command& command);
  void take_into_use(std::uint32_t format_level);
  void adopt(ByteView payload);
  Reply open(const Command& command);
  std::optional<Reply> answer_in(Session& session, SessionSequence sequence);
  void remember(const Command& command, const Reply& reply);
  template <class Change>
  void change_replies(Session& session, Change change);
  void drop(Sessions::iterator session);
  void drop_idle(WallTime now);
  void begin_block(std::uint64_t block);
  void shrink_cache();
  void note_change(Session& session);

  // In session_format.cpp.
  void clear();
  void put_limits(ByteWriter& out) const;
  void load_limits(ByteReader& in);
  void put_sessions(ByteWriter& out, bool with_cache) const;
  Session* add_loaded(std::uint64_t id, ByteReader& in);
  void load_session(ByteReader& in);
  void put_changes(DurableMachine::Values& values);
  bool load_value(const SessionValueName& name, std::string_view value);

  const SessionLimits own_limits_;  // this replica's option
  SessionLimits limits_;            // the limits in force
  std::atomic<bool> omits_cache_ = false;
  std::atomic<Use> use_ = Use::assumed;
  Format format_ = Format::replicated_replies;
  Sessions sessions_;  // least recently used first
  std::unordered_map<std::uint64_t, Sessions::iterator> by_id_;
  std::uint64_t reply_bytes_ = 0;
  std::uint64_t block_ = 0;      // of the last command; see begin_block
  std::size_t outstanding_ = 0;  // commands whose replies were not kept yet
  std::uint64_t turns_ = 0;
  Index foreign_until_;  // the commands up to here have no session of this table, whatever their envelopes say

  // What a DurableMachine has yet to store.
  bool is_durable_ = false;
  bool is_head_changed_ = true;
  Index answered_until_;
  Index stored_until_;                  // `answered_until_` if the table is stored ahead of the state, and otherwise 0
  Index loaded_until_;                  // the same at the start
  std::vector<std::uint64_t> changed_;  // ids, also of sessions that were dropped since
  DurableMachine::Values removed_;      // of those sessions

  // The commands passed over since the first command of format level 2. Level 1 does not store them, so only this part
  // is the same on all replicas.
  PassedOver replicated_;
  bool is_replicating_ = false;
  PassedOver passed_over_;  // `replicated_`, plus what this replica has passed over at level 1
};

}  // namespace keel
