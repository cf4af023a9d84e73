#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "node/background/checker.hpp"
#include "node/commands/submitter.hpp"
#include "node/identity/founding.hpp"
#include "node/releases/result_check.hpp"
#include "node/snapshots/snapshotter.hpp"
#include "node/state/applier.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/data_gate.hpp"
#include "node/storage/log_repair.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/retention.hpp"
#include "node/storage/versions.hpp"
#include "runtime/machine/timer_machine.hpp"

namespace keel {

struct MachineFeedNeeds {
  Runtime& node;
  TimerMachine& machine;
  Applier& applier;
  Founding& founding;
  MachineState& state;
  Versions& versions;
  DataGate& gate;
  LogRepair& repair;
  Submitter& submitter;
  Snapshotter& snapshotter;
  Checker& checker;
  Holds& holds;
  Retention& retention;
  MetadataStore& metadata;
  const SnapshotSet& snapshot_set;
  Restorer& restorer;
  EraWatch& eras;
  const StateProof& proof;
  ResultCheck& results;
  const Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Tells the state machine of appended and truncated entries, has the Applier apply committed ones, and passes on what
// follows.
class MachineFeed final : private MachineFeedNeeds, private ApplySink {
 public:
  explicit MachineFeed(const MachineFeedNeeds& needs);

  // Call this before the first turn, with the last entry that the node's own state has.
  void start(Index known);
  // Applies what can be applied now, and tells Raft.
  void apply();
  void announce(const std::vector<Entry>& entries);
  void truncated(IndexRange range);

 private:
  template <class Call>
  void tell_machine(std::string_view function, Index first, Call call);
  void learn(const Entry& entry, const Envelope* envelope);
  void record_stack();
  [[nodiscard]] bool is_own_comparison(const Entry& entry) const;
  bool stops_for_sessions(const Entry& entry);
  void warn_of_missing_sessions();
  void warn_of_wrong_skip();

  // ApplySink.
  bool is_ready(const Entry& entry) override;
  [[nodiscard]] bool are_plain_commands(std::span<const Entry> entries) const override;
  [[nodiscard]] bool skips(Index index) const override;
  [[nodiscard]] Context context_of(const Entry& entry, const Envelope& envelope) override;
  void applied(const Entry& entry, const Envelope* envelope, Reply* reply) override;
  void recalled(const Entry& entry) override;
  void skipped(const Entry& entry) override;
  void check_state(Index index, std::uint32_t format_level) override;
  void check_report(const Entry& entry) override;
  void machine_failed(Index first, Error error) override;
  void log_unreadable(Index first, Error error) override;
  void wake() override;

  bool has_checked_sessions_ = false;
  bool has_fired_timer_ = false;
  bool has_opened_session_ = false;
};

}  // namespace keel
