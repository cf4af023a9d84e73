// Commands that are applied exactly once, however often they are submitted (thesis, 6.3).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "keel/port/durable_machine.hpp"
#include "keel/port/forwarding_machine.hpp"

namespace keel {

// Bounds of the table of sessions. They decide which sessions exist, so each new session brings the leader's limits into
// force on every replica.
struct SessionLimits {
  std::uint64_t sessions = 10'000;  // above this, a new session replaces the one that was not used for the longest time
  // Of the replies that are kept for repeated commands; at most 1 GiB counts. Above this, a replica forgets replies of
  // the sessions that have the most, and a repetition of their commands fails with `reply_lost`.
  std::uint64_t reply_bytes = 64u << 20;
  Duration idle = std::chrono::hours(24);  // a session that is not used for so long ends; in log time
};

// Adds client sessions to a state machine. A client opens a session through the log and numbers its commands. A command
// that is submitted again, with the same number, is not applied again: its caller gets the first reply, on every node,
// after restarts and from snapshots too. A Replica and a Host add this wrapper themselves. Only a Node needs it by hand:
//
//   Counter counter;
//   SessionMachine machine(counter);
//
// Commands without a session pass through unchanged. Use it on every replica. If the inner machine keeps its state on
// disk, it must be a DurableMachine, such as SqliteStore, or a ForwardingMachine around one: state and table must be of
// the same moment after a restart too. Otherwise the node does not start.
//
// With a Node, submit these and pass each reply to `session_reply`:
//
// | to | SubmitOptions | reply |
// |---|---|---|
// | open a session | .kind = EntryKind::session | its id, in decimal |
// | submit a command, also again | .session = id, .sequence = session_sequence(...) | the inner machine's |
// | close it | .kind = EntryKind::session, .session = id | empty |
class SessionMachine final : public ForwardingMachine {
 public:
  // `inner` must outlive this object.
  explicit SessionMachine(StateMachine& inner, SessionLimits limits = {});
  ~SessionMachine() override;

  Index applied() override;
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override;
  Result<std::unique_ptr<SnapshotSource>> snapshot() override;
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override;
  // The inner machine hears of no command before its commit: only then is it known whether the command is a repetition.
  [[nodiscard]] bool wants_appended() const override { return false; }
  void appended(std::span<Command>, IndexRange) override {}
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override;
  void compute_digest(Completion<StateDigest> done) override;
  void use_format_level(std::uint32_t level) override;
  void omit_kept_replies() override { omits_replies_ = true; }
  [[nodiscard]] std::string session_terms() const override;
  [[nodiscard]] bool takes_timer_batches() const override { return inner().takes_timer_batches(); }
  [[nodiscard]] const PassedOver* commands_passed_over() const override;
  [[nodiscard]] MachineTraits machine_traits() override;

 private:
  friend class MachineLayers;
  // How the table reaches a disk.
  enum class Storing : std::uint8_t { unknown, never, directly, through_wrapper };

  // For a wrapper that the program has not asked for.
  void add_by_default();
  void find_store();
  void resume();
  void collect();
  void apply_collected();
  bool keep(Replies& replies);
  void take(Result<Replies> replies);

  const std::shared_ptr<SessionTable> table_;
  DurableMachine* durable_ = nullptr;  // null if the inner machine keeps its state in memory
  Storing storing_ = Storing::unknown;
  bool is_default_ = false;
  bool omits_replies_ = false;  // in the next snapshot

  // The batch that is being applied.
  std::span<Command> commands_;
  Index up_to_;
  Completion<Replies> done_;
  Replies replies_;
  std::size_t next_ = 0;             // the first command that was not looked at
  Index passed_;                     // up to which the inner machine has the state
  std::span<Command> collected_;     // for the inner machine, which gets them together
  std::vector<Command> copies_;      // of those, if they are not next to each other in the batch
  std::vector<std::size_t> places_;  // of their replies
  bool has_kept_ = false;            // the table has their replies
  bool is_asking_ = false;           // the inner machine's `apply` has not returned
  bool was_answered_ = false;        // before it returned
};

// The greatest distance between the numbers of two commands of a session that wait for their replies.
inline constexpr std::uint64_t max_session_window = 0xffff;

// SubmitOptions::sequence for a session's command. `number` counts the session's commands from 1. `oldest` is the
// lowest number whose reply the client still waits for, at most `number`: the replies before it are dropped.
[[nodiscard]] constexpr std::uint64_t session_sequence(std::uint64_t number, std::uint64_t oldest) {
  return number << 16 | (number - oldest);
}

// What a SessionMachine has replied to a command with a session. Errors: `session_expired`: it has no such session, and
// this submission was not applied (an earlier one of the same command may have been). `exists`: the client has said
// that it has the reply, or the command was applied and its reply is no longer kept (`reply_lost` for a Replica or Client). `invalid`: not a number of `session_sequence`. `unsupported`: the reply is not from a
// SessionMachine.
[[nodiscard]] Result<Reply> session_reply(Reply reply);

}  // namespace keel
