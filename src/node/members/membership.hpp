#pragma once

#include <optional>
#include <vector>

#include "node/identity/founding.hpp"
#include "node/identity/identity.hpp"
#include "node/identity/metadata_store.hpp"
#include "node/state/outbox.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/data_gate.hpp"
#include "node/storage/versions.hpp"

namespace keel {

// Whether this node can read what the cluster writes. Error: `wrong_version`.
[[nodiscard]] Result<void> check_own_format(const Configuration& configuration, const NodeOptions& options);

struct MembershipNeeds {
  Runtime& node;
  MetadataStore& metadata;
  Outbox& outbox;
  Identity& identity;
  const Founding& founding;
  const Versions& versions;
  const DataGate& gate;
  Raft& raft = node.raft();
  const NodeOptions& options = node.options();
  Peers& peers = metadata.peers();
};

// Follows the configuration in force: who this node stays connected to, and what it records there when it leads.
class Membership : private MembershipNeeds {
 public:
  explicit Membership(const MembershipNeeds& needs) : MembershipNeeds(needs) {}

  // Call this before the first turn.
  void start();
  void run();
  [[nodiscard]] bool is_steady() const { return !has_due_records_; }
  [[nodiscard]] std::optional<Instant> next_deadline() const;
  // The members that `next` removes or replaces. Their ids may return, but what they have reported no longer holds.
  [[nodiscard]] std::vector<NodeId> leaving_with(const Configuration& next) const;
  void changed(std::shared_ptr<const Configuration> in_force);
  // See NodeOptions::contacts.
  void set_contacts(std::vector<Member> members);
  [[nodiscard]] Records records();

 private:
  [[nodiscard]] std::span<const Member> known_members() const {
    return in_force_ == nullptr ? std::span<const Member>() : in_force_->members;
  }

  // Members that have left are still connected for a while, so that they learn of their removal.
  struct FormerMember {
    Member member;
    Instant until;
  };

  void write_records();
  void warn_of_options();
  void connect_members();

  std::shared_ptr<const Configuration> in_force_;  // null until Raft has reported a configuration
  std::vector<FormerMember> former_members_;
  std::vector<Member> contacts_ = options.contacts;
  bool was_joining_ = false;      // in the last turn
  bool was_member_ = false;       // at the start, then in the last committed configuration
  bool has_due_records_ = false;  // the last turn has found something to record
  bool warned_of_options_ = false;
};

}  // namespace keel
