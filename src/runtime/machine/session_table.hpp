#pragma once

#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "keel/port/session_machine.hpp"
#include "runtime/machine/passed_over.hpp"

namespace keel {

// The log is divided into blocks of this many entries. The first command in each block may change the table of
// sessions, whether the command has a session or not.
inline constexpr std::uint64_t entries_per_session_block = 256;

// The sessions of a SessionMachine and the replies that their clients may ask for again. Depends on the log alone,
// however it is divided into batches: for each command in order `answer`, and if that returns nothing, `keep`. Several
// commands may be answered before their replies are kept, as long as `must_wait` is false.
class SessionTable {
 public:
  // `is_durable`: notes what changes, for `take_changes`.
  explicit SessionTable(const SessionLimits& limits, bool is_durable = false)
      : own_limits_(limits), limits_(limits), is_durable_(is_durable) {
    note(0, 0);
  }

  // Whether the answer to this command depends on replies that were not kept yet.
  [[nodiscard]] bool must_wait(const Command& command) const;
  // Returns the reply if the table answers the command itself, or nullopt if the state machine must execute the
  // command.
  std::optional<Reply> answer(const Command& command);
  // Keeps the state machine's reply, and returns it as the caller gets it.
  Reply keep(const Command& command, Reply reply);

  // This replica's own limits, as an entry that opens a session carries them.
  [[nodiscard]] std::string terms() const;
  // Whether the payload of an entry that opens a session carries the `terms` of a leader's SessionMachine.
  [[nodiscard]] static bool has_terms(ByteView payload);
  // The digest covers the sessions and their replies.
  [[nodiscard]] std::uint64_t digest() const;
  // The commands of sessions that were answered here, and that the state machine did not get.
  [[nodiscard]] const PassedOver& passed_over() const { return passed_over_; }
  // Call this after `load`, with the last entry that the loaded state has.
  void loaded_at(Index index);

  [[nodiscard]] std::vector<std::byte> save() const;
  Result<void> load(ByteView bytes);

  // The table as values for a DurableMachine: one for each session and reply, so that a command changes few of them.
  [[nodiscard]] DurableMachine::Values values() const;
  Result<void> load(const DurableMachine::Values& values);
  // Whether this is the name of the value that every stored table has.
  [[nodiscard]] static bool is_head(std::string_view name);
  // Returns the values that have changed since the last call. A removed value is empty.
  DurableMachine::Values take_changes();

 private:
  struct Session {
    std::uint64_t id;
    WallTime used;                             // the time of its last command
    std::uint64_t oldest = 1;                  // the client has the replies before this number
    std::uint64_t turn = 0;                    // higher for sessions that were used later; differs between nodes
    std::map<std::uint64_t, Reply> replies{};  // by number; empty: not kept yet
  };
  // Session and number of a reply. Number 0: the session itself; session 0: the table.
  using Key = std::pair<std::uint64_t, std::uint64_t>;
  using Place = std::list<Session>::iterator;

  std::optional<Reply> find_answer(const Command& command);
  Reply open(const Command& command);
  std::optional<Reply> answer_in(Session& session, std::uint64_t sequence);
  void drop_replies_before(Session& session, std::uint64_t oldest);
  void drop(Place session);
  void drop_idle(WallTime now);
  void begin_block(std::uint64_t block);
  bool load_session(class ByteReader& in);
  void clear();

  void note(std::uint64_t session, std::uint64_t number) {
    if (is_durable_) changed_.emplace(session, number);
  }
  [[nodiscard]] std::string value_of(const Key& key) const;
  void put_limits(class ByteWriter& out) const;
  void load_limits(class ByteReader& in);
  void put_sessions(class ByteWriter& out) const;
  void adopt(ByteView payload);
  bool load_value(const Key& key, std::string_view value);

  const SessionLimits own_limits_;  // this replica's option
  SessionLimits limits_;            // the limits in force
  const bool is_durable_;
  std::list<Session> sessions_;  // least recently used first
  std::unordered_map<std::uint64_t, Place> by_id_;
  std::uint64_t reply_bytes_ = 0;
  std::uint64_t block_ = 0;      // of the last command; see begin_block
  std::size_t outstanding_ = 0;  // commands whose replies were not kept yet
  std::uint64_t turns_ = 0;
  std::set<Key> changed_;
  // The commands passed over since the first command of format level 2. Level 1 does not store them, so only this part
  // is the same on all replicas.
  PassedOver replicated_;
  bool is_replicating_ = false;
  PassedOver passed_over_;  // `replicated_`, plus what this replica has passed over at level 1
};

}  // namespace keel
