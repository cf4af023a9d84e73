#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "node/identity/founding.hpp"
#include "node/state/applier.hpp"
#include "node/state/catch_up.hpp"
#include "node/state/machine_reports.hpp"
#include "node/state/runtime.hpp"
#include "node/state/shared_parts.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/schema_keeper.hpp"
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
  Versions(const VersionsNeeds& needs, std::uint32_t own);

  void start() {
    if (schema_ != nullptr) schema_->start();
  }
  void run();
  [[nodiscard]] bool is_steady() const { return held_at_ == Index() && !awaits_founders(); }
  // Whether this leader of a new cluster must hold commands back, until the founders' version and schema stand.
  [[nodiscard]] bool awaits_founders() const { return is_new_ && raft.role() == RoleName::leader && is_undecided(); }

  // The version of this node's state machine.
  [[nodiscard]] std::uint32_t own() const { return own_; }
  // For MachineFacts::schema.
  [[nodiscard]] std::uint64_t schema_hash() const { return keeps_schema() ? schema_->hash() : 0; }
  // Whether this program can read what the cluster has used. If not, the node fails in this turn.
  [[nodiscard]] bool fits_cluster() const {
    return raft.configurations().current()->used_version() <= own_ && (schema_ == nullptr || schema_->verdict());
  }
  [[nodiscard]] Result<void> check_program() const;
  // Only a group on a host gets these, and only while its version could rise.
  void set_hosts(VersionsOfHosts hosts);
  [[nodiscard]] bool knows_hosts() const { return hosts_ != nullptr; }
  // Why this command must not be appended yet. A version that waits for its first command rises after this call.
  [[nodiscard]] std::optional<Error> check_command(EntryKind kind, ByteView command);
  [[nodiscard]] SessionSupport session_support() const;
  // Whether a leader may append this timer now. Like a command, it may be the first to see a new version.
  [[nodiscard]] Result<void> check_timer(std::string_view data);
  // For a leader: adds the versions and the schema that are due.
  void add_records(Records& due) const;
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
  [[nodiscard]] bool keeps_schema() const;
  [[nodiscard]] std::optional<Error> check_version(std::uint32_t needed) const;
  [[nodiscard]] std::optional<Error> check_sessions() const;
  [[nodiscard]] std::optional<Error> check_recipes() const;
  [[nodiscard]] std::vector<NodeId> deciders() const;
  [[nodiscard]] std::uint32_t version_of(NodeId id) const;
  [[nodiscard]] bool is_undecided() const;
  [[nodiscard]] bool must_hold(Index index) const;

  const std::uint32_t own_;
  const std::unique_ptr<SchemaKeeper> schema_;  // null unless the machine is typed
  std::unique_ptr<const VersionsOfHosts> hosts_;
  Index held_at_;
  bool is_new_;  // this start began before the founding, and has not seen the founders' version yet
};

}  // namespace keel
