#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "node/commands/proposer.hpp"
#include "node/snapshots/snapshotter.hpp"
#include "node/state/result_report.hpp"
#include "node/storage/log_search.hpp"

namespace keel {

struct EraWatchNeeds {
  Runtime& node;
  LogStore& log;
  MetadataStore& metadata;
  Applier& applier;
  MachineState& state;
  const SnapshotSet& snapshot_set;
  LogSpace& space;
  const Restorer& restorer;
  Proposer& proposer;
  Snapshotter& snapshotter;
  const MachineStack& stack;
  const Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Follows the eras in the log, and keeps this node's StateTrust up to date: see release_rules.hpp.
//
// A snapshot does not name its era, so the node looks for the last name in the entries before it. A database cannot keep
// a provisional state off its disk, so RecoveryState::may_differ marks it for as long as it has one.
class EraWatch : private EraWatchNeeds {
 public:
  static constexpr std::uint64_t entries_per_name = 2048;

  explicit EraWatch(const EraWatchNeeds& needs);

  // Whether the machine records its results, and whether the cluster's format level lets it do so now.
  [[nodiscard]] bool is_on() const { return is_on_; }
  [[nodiscard]] bool is_guarded() const { return is_guarded_; }
  // Until then, even a leader does not know what was committed.
  [[nodiscard]] bool has_applied_term() const {
    return restorer.has_state() && !search_.is_busy() && raft.log().has({raft.term(), applier.position()});
  }
  // Whether this node leads, and its results are those that callers get.
  [[nodiscard]] bool decides() const {
    return raft.role() == RoleName::leader && state.trust().is_current() && has_applied_term();
  }
  // The results up to this entry may differ from the recorded ones.
  [[nodiscard]] Index accepted() const { return std::min(options.accept_results_up_to, node.last_index_at_start()); }

  // Call this before each batch too.
  void run();
  [[nodiscard]] bool is_steady() const { return state.trust().is_current(); }
  // Call this for each entry that would otherwise be applied now. If it returns true, the entry must be.
  [[nodiscard]] bool admits(const Entry& entry) {
    return !is_guarded_ || (entry.kind != EntryKind::check && state.trust().runs_era()) || admits_with_care(entry);
  }

  // For a leader. Both return false if the log takes no entry now. The entry may use the log's reserve.
  [[nodiscard]] bool append(const ResultReport& report);
  bool name_era(EraMark mark);
  // A peer whose log names no era up to this entry asks for the name.
  void peer_needs_name(Index after);
  // Commands without results cause no records, but a search must find a name among them too.
  void repeat_name() {
    if (applier.position() > std::max(last_name_, named_.index) + entries_per_name) name_era(EraMark::running);
  }
  // Nothing can be compared under a leader whose machine records no results.
  void leader_records_nothing();

 private:
  [[nodiscard]] bool admits_with_care(const Entry& entry);
  [[nodiscard]] bool admits_name(Index index, const EraName& name);
  [[nodiscard]] bool is_marked();
  void follow_format_level();
  void follow_restore();
  void make_trust_durable();

  const bool is_on_ = stack.records_results && (stack.is_in_memory || node.policy().guards_state_on_disk);
  bool is_guarded_ = false;
  bool has_searched_ = false;
  bool is_mark_durable_ = true;
  bool is_mark_awaited_ = false;  // by the next entry
  LogSearch search_{node, log, [](const Entry& each) { return era_name_in(each).has_value(); }, 8 * entries_per_name};
  Index searched_snapshot_;  // which is being loaded
  std::uint64_t restores_ = 0;
  Index loaded_;       // the snapshot from which the state has begun
  Index last_name_;    // the last entry that is known to name the era
  LogPosition named_;  // the last entry that this node has appended only to name the era
  Index saved_after_;  // a snapshot with this entry was requested
};

}  // namespace keel
