#pragma once

#include <deque>
#include <map>
#include <mutex>
#include <set>

#include "multi/catalogue.hpp"
#include "multi/sleepers.hpp"

namespace keel::multi {

// The replicas of one host. It creates and removes them as the catalogue says, and those of a child when its parent splits. No message
// of a group ever creates one.
//
// The catalogue is replayed after each restart, and may then say what is long past. So each replica has a label with the entry that has
// put it here, which outlasts the replica. Only a later entry than that can remove it, or create another.
class Steward final : public SplitMachine::Nursery {
 public:
  // `moved_on` asks for another `run`, and says that `followed` or `is_durable` may have changed.
  Steward(const HostedGroup::Shared& shared, Catalogue& catalogue, Sleepers& sleepers,
          std::function<std::uint64_t()> random_number, std::function<void()> moved_on)
      : shared_(shared),
        catalogue_(catalogue),
        sleepers_(sleepers),
        random_number_(std::move(random_number)),
        moved_on_(std::move(moved_on)) {}

  // When the shared log is open. Errors: `corrupt`, `wrong_version`.
  [[nodiscard]] Result<void> open();
  // Starts, creates and removes as many replicas as there is room for.
  void run();
  // May be called from any callback.
  void stop();
  // Afterwards, and not from a callback. Lets go of all replicas.
  void release();

  [[nodiscard]] const HostedGroups& groups() const { return groups_; }
  // From any thread; null if there is none.
  [[nodiscard]] std::shared_ptr<HostedGroup> find(GroupId group) const;
  // Of the shared log; 0 until that is durable. The catalogue must have it before this host creates any replica.
  [[nodiscard]] std::uint64_t log_id() const { return log_id_; }
  [[nodiscard]] bool is_enrolled() const;
  // False while a crash could still undo the birth of this child here.
  [[nodiscard]] bool is_durable(GroupId child) const { return !unwritten_.contains(child); }
  // The replicas are as this entry of the catalogue says, also after a crash.
  [[nodiscard]] Index followed() const { return followed_; }

  void deliver(GroupId parent, const Origin& child, const Birth& birth, std::unique_ptr<SnapshotSource> state,
               Completion<void> done) override;
  [[nodiscard]] bool is_safe(GroupId child, Index created) const override;

 private:
  void follow(GroupId id);
  void confirm(Index index);
  void create(const Listing& listing, Index since);
  void remove(GroupId id, Index since);
  void finish_birth(Label label, Completion<void> done);
  void add(Label label);
  [[nodiscard]] std::optional<Label> label_of(GroupId id) const;
  [[nodiscard]] LogBase base_of(const Label& child) const;

  const HostedGroup::Shared& shared_;
  Catalogue& catalogue_;
  Sleepers& sleepers_;
  const std::function<std::uint64_t()> random_number_;
  const std::function<void()> moved_on_;
  mutable std::mutex mutex_;  // held while `groups_` is changed, and while other threads read it
  HostedGroups groups_;
  std::deque<GroupId> unstarted_;
  std::set<GroupId> due_;                                              // to be compared with the catalogue
  std::map<GroupId, std::unique_ptr<shared::GroupSnapshots>> births_;  // children whose state is being saved
  std::set<GroupId> unwritten_;
  std::uint64_t log_id_ = 0;
  Index followed_;
  Index following_;  // the same, without waiting for the disk
  bool is_stopped_ = false;
};

}  // namespace keel::multi
