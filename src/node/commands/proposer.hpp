#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "keel/port/executor.hpp"
#include "keel/raft/entry.hpp"
#include "node/commands/append_order.hpp"
#include "node/identity/founding.hpp"
#include "node/state/applier.hpp"
#include "node/state/log_clock.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/data_gate.hpp"
#include "node/storage/holds.hpp"
#include "node/storage/log_space.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/versions.hpp"
#include "runtime/machine/stack.hpp"

namespace keel {

// About how many bytes a leader has appended in its term that its own state machine has not applied.
class Backlog {
 public:
  void appended(LogPosition entry, std::uint64_t bytes) {
    if (entry.term != term_) *this = Backlog();
    term_ = entry.term;
    if (runs_.empty() || runs_.back().bytes >= bytes_per_run) runs_.emplace_back();
    runs_.back() = {entry.index, runs_.back().bytes + bytes};
    bytes_ += bytes;
  }
  [[nodiscard]] std::uint64_t bytes_after(Term term, Index applied) {
    for (; !runs_.empty() && runs_.front().last <= applied; runs_.erase(runs_.begin()))
      bytes_ -= runs_.front().bytes;
    return term == term_ ? bytes_ : 0;
  }

 private:
  struct Run {
    Index last;
    std::uint64_t bytes = 0;
  };
  static constexpr std::uint64_t bytes_per_run = 1u << 20;

  Term term_;
  std::vector<Run> runs_;  // runs of consecutive entries, oldest first
  std::uint64_t bytes_ = 0;
};

// Commands that reach the first leader of a cluster before it has recorded the format level and the machine version, a
// few round trips after its election. Also those that reach a leader before it has begun its era: see LeaderChoice.
class HeldCommands {
 public:
  [[nodiscard]] bool empty() const { return waiting_.empty(); }
  [[nodiscard]] bool accepts() const { return !is_releasing_ && waiting_.size() < max_commands && bytes_ < max_bytes; }
  [[nodiscard]] bool is_late(Instant now) const { return now >= deadline_; }
  [[nodiscard]] std::optional<Instant> next_deadline() const {
    return empty() ? std::nullopt : std::optional(deadline_);
  }

  // `resume` submits the command again. The deadline of the first command applies to the whole queue.
  void add(Instant deadline, std::size_t bytes, Task resume) {
    if (waiting_.empty()) deadline_ = deadline;
    bytes_ += bytes;
    waiting_.push_back(std::move(resume));
  }
  void release() {
    is_releasing_ = true;
    bytes_ = 0;
    for (Task& resume : std::exchange(waiting_, {}))
      resume();
    is_releasing_ = false;
  }

 private:
  static constexpr std::size_t max_commands = 1u << 16;
  static constexpr std::size_t max_bytes = 64u << 20;

  std::vector<Task> waiting_;
  std::size_t bytes_ = 0;
  Instant deadline_{};
  bool is_releasing_ = false;
};

struct ProposerNeeds {
  Runtime& node;
  LogClock& clock;
  const Founding& founding;
  Holds& holds;
  LogSpace& space;
  const DataGate& gate;
  const Applier& applier;
  const MachineStack& stack;
  const Versions& versions;
  const MachineState& state;
  Raft& raft = node.raft();
};

// Appends a leader's entries, with their time. Commands for a cluster that is being founded wait here.
class Proposer : private ProposerNeeds {
 public:
  explicit Proposer(const ProposerNeeds& needs) : ProposerNeeds(needs) {}

  [[nodiscard]] Result<LogPosition> propose(EntryKind kind, Payload payload, Envelope envelope,
                                            std::optional<Term> expected);
  // Why the log has no room for a caller's command. Call this before `propose`.
  [[nodiscard]] std::optional<Error> check_space(EntryKind kind, ByteView command, const Envelope& envelope);
  [[nodiscard]] bool holds_commands() const;
  // `resume` submits the command again.
  void hold(std::size_t bytes, Task resume);
  void run();
  [[nodiscard]] bool is_steady() const { return held_.empty(); }
  [[nodiscard]] std::optional<Instant> next_deadline() const;
  // Submits all waiting commands again.
  void release_all() { held_.release(); }

 private:
  [[nodiscard]] bool is_being_founded() const {
    return !node.steady().holds() && (founding.is_in_progress() || versions.awaits_founders());
  }
  [[nodiscard]] bool awaits_era() const {
    return !node.steady().holds() && raft.role() == RoleName::leader && state.awaits_era();
  }
  [[nodiscard]] bool is_far_ahead_of_machine();
  [[nodiscard]] Result<void> check_order(Envelope& envelope, EntryKind kind, ByteView command);

  HeldCommands held_;
  Backlog backlog_;
  AppendOrder order_;
};

}  // namespace keel
