#pragma once

#include <functional>
#include <memory>

#include "keel/port/executor.hpp"
#include "keel/port/state_machine.hpp"
#include "keel/wire/peer_message.hpp"

namespace keel {

using DigestAt = MachineReport::Digest;

// Computes one digest of the state machine at a time, beside normal work: the machine's own, or else the hash of its
// snapshot.
class MachineDigester {
 public:
  // What the last digest has cost.
  struct Cost {
    Duration total{};
    Duration blocking{};  // the time spent in `begin`, during which the node did nothing else
  };
  // `done` gets each result, perhaps inside `begin`. A machine that fails or throws gives `no_digest`.
  MachineDigester(StateMachine& machine, SessionTable* sessions, Executor& executor,
                  std::function<void(const DigestAt&)> done)
      : machine_(machine), sessions_(sessions), executor_(executor), done_(std::move(done)) {}

  // Digests the state as it is now, between two batches. `may_snapshot`: no other snapshot of the machine exists.
  void begin(Index index, std::uint32_t format_level, bool may_snapshot);
  // The state is about to be replaced: the result is `no_digest`.
  void abandon();
  // Drops the digest in progress without calling `done`.
  void stop() { job_.reset(); }

  [[nodiscard]] bool is_busy() const { return job_ != nullptr; }
  [[nodiscard]] bool holds_snapshot() const;
  // Whether the machine has computed a digest itself, so that no digest needs a snapshot.
  [[nodiscard]] bool has_own_digest() const { return has_own_digest_; }
  [[nodiscard]] const Cost& cost() const { return cost_; }

 private:
  struct Job;
  void ask_machine(const std::shared_ptr<Job>& job, std::uint32_t format_level, bool may_snapshot);
  void read_more();
  void finish(std::uint32_t method, std::uint64_t value);

  StateMachine& machine_;
  SessionTable* const sessions_;  // null without sessions
  Executor& executor_;
  std::function<void(const DigestAt&)> done_;
  std::shared_ptr<Job> job_;  // completions hold it weakly
  Cost cost_;
  bool has_own_digest_ = false;
};

// The machine's quick digest labelled with `index`; `no_digest` if it has none, or throws.
[[nodiscard]] DigestAt quick_digest_of(const StateMachine& machine, Index index);

}  // namespace keel
