#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "node/identity/founding.hpp"
#include "node/state/applier.hpp"
#include "node/state/catch_up.hpp"
#include "node/state/machine_reports.hpp"
#include "node/state/runtime.hpp"
#include "node/state/shared_parts.hpp"
#include "node/storage/machine_state.hpp"
#include "runtime/machine/stack.hpp"

namespace keel {

// Fails with `wrong_version` if a state machine of this version is too old for the cluster.
[[nodiscard]] Result<void> check_own_version(const Configuration& configuration, std::uint32_t version);

struct VersionsNeeds {
  Runtime& node;
  const StateMachine& machine;
  Applier& applier;
  const MachineReports& reports;
  const CatchUp& catch_up;
  const Founding& founding;
  const MachineState& state;
  const MachineStack& stack;
  const Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// What all members must agree on before they apply a command: the version of the state machine, and entries to skip. A
// leader records both in the configuration, from what the members report (MachineReports).
class Versions : private VersionsNeeds {
 public:
  Versions(const VersionsNeeds& needs, std::uint32_t own) : VersionsNeeds(needs), own_(own) {}

  void run();
  [[nodiscard]] bool is_steady() const { return held_at_ == Index(); }

  // The version of this node's state machine.
  [[nodiscard]] std::uint32_t own() const { return own_; }
  // Only a group on a host gets these, and only while its version could rise.
  void set_hosts(VersionsOfHosts hosts);
  [[nodiscard]] bool knows_hosts() const { return hosts_ != nullptr; }
  // Why this command must not be appended yet. A version that waits for its first command rises after this call.
  [[nodiscard]] std::optional<Error> check_command(EntryKind kind, ByteView command);
  // For a leader: the version that the cluster can rise to, and the entry to skip. 0: none.
  [[nodiscard]] std::uint32_t version_to_record() const;
  [[nodiscard]] Index entry_to_skip() const;

  // Whether the entry may be applied now. If not, applying waits before it.
  bool may_apply(const Entry& entry);
  // Whether every entry may be applied, and none is skipped.
  [[nodiscard]] bool lets_all_pass() const;
  [[nodiscard]] bool skips(Index index) const;
  // The command before which applying waits until the cluster skips it; 0: none.
  [[nodiscard]] Index held_at() const { return held_at_; }

 private:
  [[nodiscard]] const Configuration& committed_configuration() const;
  [[nodiscard]] std::optional<Error> check_recipes() const;
  [[nodiscard]] std::vector<NodeId> deciders() const;
  [[nodiscard]] std::uint32_t version_of(NodeId id) const;
  [[nodiscard]] bool waits_for_command() const;
  [[nodiscard]] bool must_hold(Index index) const;

  const std::uint32_t own_;
  std::unique_ptr<const VersionsOfHosts> hosts_;
  Index held_at_;
  bool is_needed_ = false;  // a command has asked for a version that all members have
};

}  // namespace keel
