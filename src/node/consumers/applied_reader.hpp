#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <span>
#include <vector>

#include "keel/raft/entry.hpp"
#include "node/identity/metadata_store.hpp"
#include "node/members/health.hpp"
#include "node/state/applier.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/log_repair.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/restorer.hpp"
#include "runtime/machine/passed_over.hpp"
#include "runtime/machine/timer_machine.hpp"

namespace keel {

// Tells which applied entries the state machine has executed. The log alone does not show that.
class Executed {
 public:
  // `commands` and `timers` may be null. `skipped`: Configuration::skipped. All three must outlive this object.
  Executed(const PassedOver* commands, const PassedOver* timers, const std::vector<Index>& skipped)
      : commands_(commands), timers_(timers), skipped_(skipped) {}

  enum class Verdict : std::uint8_t { yes, no, forgotten };
  [[nodiscard]] Verdict judge(const Entry& entry) const;
  // The first entry from which on `judge` never returns `forgotten`.
  [[nodiscard]] Index first_certain() const;

 private:
  [[nodiscard]] Index first_with_known_skips() const;

  const PassedOver* commands_;
  const PassedOver* timers_;
  const std::vector<Index>& skipped_;
};

struct AppliedReaderNeeds {
  Runtime& node;
  LogStore& log;
  const TimerMachine& machine;
  const MetadataStore& metadata;
  const Applier& applier;
  const MachineState& state;
  LogRepair& repair;
  const Restorer& restorer;
  const Health& health;
  const Raft& raft = node.raft();
};

// Serves Node::read_applied, from Raft's cache or from the log store. It keeps nothing for a consumer between two
// calls, and does a bounded amount of work in each turn.
//
// A slow consumer therefore needs no queue, and any member can take over.
class AppliedReader : private AppliedReaderNeeds {
 public:
  static constexpr std::size_t max_calls = 4096;
  static constexpr std::size_t max_store_reads = 2;  // at a time, so that the reads of lagging peers get their share
  static constexpr std::size_t bytes_per_turn = 4u << 20;

  explicit AppliedReader(const AppliedReaderNeeds& needs) : AppliedReaderNeeds(needs) {}

  void read(Index from, std::size_t max_bytes, Duration wait, Completion<AppliedEntries> done);
  void run();
  [[nodiscard]] bool is_steady() const { return calls_.empty(); }
  [[nodiscard]] std::optional<Instant> next_deadline() const { return next_look_; }
  // Whether a call waits, or has been made since this was last asked.
  [[nodiscard]] bool take_activity() { return std::exchange(was_called_, false) || !calls_.empty(); }
  [[nodiscard]] Instant last_call() const { return last_call_; }
  void end_all(const Error& why);

 private:
  struct Call {
    Index from;
    std::size_t max_bytes;
    Instant deadline;
    Completion<AppliedEntries> done;
    std::uint64_t store_read = 0;                      // the number of the store read in progress; 0: none
    std::optional<Result<std::vector<Entry>>> read{};  // the result of the finished store read
  };
  using Answer = std::optional<Result<AppliedEntries>>;  // empty: the call waits

  [[nodiscard]] Index last_readable() const;
  [[nodiscard]] Executed executed() const;
  [[nodiscard]] bool is_removed() const;
  [[nodiscard]] Answer serve(Call& call);
  [[nodiscard]] Answer serve_from_store(Call& call);
  void read_store(Call& call);
  [[nodiscard]] Result<void> check_read(Index from, const Result<std::vector<Entry>>& read) const;
  [[nodiscard]] Result<AppliedEntries> select(std::span<const Entry> entries);
  [[nodiscard]] std::unexpected<Error> too_late(Index from) const;

  std::list<Call> calls_;  // the oldest first
  std::size_t store_reads_ = 0;
  std::uint64_t last_store_read_ = 0;
  std::size_t bytes_left_ = 0;  // in this turn
  // No call can go on before this time, unless the readable part of the log changes.
  std::optional<Instant> next_look_;
  Index looked_at_;
  bool was_hung_ = false;
  Instant last_call_ = Instant::min();
  bool was_called_ = false;
};

}  // namespace keel
