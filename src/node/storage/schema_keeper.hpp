#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/port/machine_schema.hpp"
#include "node/state/applier.hpp"
#include "node/state/machine_reports.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/machine_state.hpp"
#include "runtime/machine/schema.hpp"
#include "runtime/machine/stack.hpp"

namespace keel {

// Whether this founder has never taken part, unlike most members.
[[nodiscard]] bool is_absent_founder(const Member& member, const Configuration& cluster, const MachineReports& reports);

struct SchemaKeeperNeeds {
  Runtime& node;
  const Applier& applier;
  const MachineReports& reports;
  const MachineState& state;
  const MachineStack& stack;
  Raft& raft = node.raft();
};

// The part of Versions that only a typed machine has. A leader records a new version or a new part of the schema right
// before the first command that may use it, so until then the earlier release can start.
//
// The record comes before the command, and not after a command has looked at its version, because a replica could be
// killed and rolled back in between. So a command that merely can look counts as a use. The others run with the used
// version, and give the same reply and state in both releases.
class SchemaKeeper : private SchemaKeeperNeeds {
 public:
  SchemaKeeper(const SchemaKeeperNeeds& needs, std::uint32_t own);

  // Warns of the slips in the program's types. Call it once the node has its observer.
  void start();

  [[nodiscard]] std::uint64_t hash() const { return hash_; }
  // The highest version with which this release marks a part. By a slip, it may exceed the release's own.
  [[nodiscard]] std::uint32_t newest_mark() const { return newest_mark_; }
  // Whether this release can read what the configuration in force records. Call it before applying.
  [[nodiscard]] const Result<void>& verdict() {
    if (followed_ != raft.configurations().current()) follow();
    return verdict_;
  }
  // The version that all members have, as recorded and as they have reported since.
  [[nodiscard]] std::uint32_t offered_version() const;
  // For a leader: records what a call of the version `needed` may use, or says why it must not be appended.
  [[nodiscard]] std::optional<Error> admit(std::string_view call, std::uint32_t needed) {
    if (followed_ != raft.configurations().current()) follow();
    if (!has_news_ && needed <= followed_->used_version()) return std::nullopt;
    return record_use(call, needed);
  }
  // For a leader. The first schema waits for no command, because by then the members may have different releases.
  [[nodiscard]] bool is_first_due() { return verdict() && followed_->schema.empty() && may_record_for_any_call(); }
  [[nodiscard]] std::optional<std::string> first_to_record();

 private:
  using Scope = SchemaComparison::Scope;

  [[nodiscard]] SchemaComparison compare() const;
  void follow();
  [[nodiscard]] std::optional<Error> record_use(std::string_view call, std::uint32_t needed);
  [[nodiscard]] std::optional<Error> record(Scope scope, std::uint32_t version);
  [[nodiscard]] const Member* dissenter() const;
  [[nodiscard]] const Member* dissenter_of_own_version() const;
  [[nodiscard]] bool may_record_for_any_call() const;

  const std::uint32_t own_;
  std::uint64_t hash_ = 0;
  std::uint32_t newest_mark_ = 1;
  std::vector<std::string> slips_;  // until `start`
  // The rest follows from this configuration. The own schema is not kept, because a host may have thousands of groups.
  std::shared_ptr<const Configuration> followed_;
  Result<void> verdict_;
  std::vector<SchemaLine> triggers_;
  bool has_news_ = false;          // some call would need a record
  bool any_call_records_ = false;  // see Scope::any_call
  bool reads_by_index_ = false;    // see MachineSchema::follow
};

}  // namespace keel
