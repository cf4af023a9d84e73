#pragma once

#include <map>
#include <mutex>
#include <set>

#include "multi/open_splits.hpp"

namespace keel::multi {

// The replicas of one host. It creates and removes them as the catalogue says, and those of a child when its parent splits. No message
// of a group ever creates one. Lives on the host's executor.
//
// The catalogue is replayed after each restart, and may then say what is long past. So each replica has a label with the entry that has
// put it here, which outlasts the replica. Only a later entry than that can remove it, or create another. A replica that the catalogue
// does not know stays: it may be the last copy.
class Steward {
 public:
  struct Needs {
    NodeId self;
    ClusterId cluster;
    shared::SharedLog& log;
    Catalogue& catalogue;
    CallQueue& catalogue_calls;
    Loops& loops;
    Random& random;
    std::function<void()>
        moved_on;  // asks for another `run`, and says that `followed` or `is_durable` may have changed
  };
  explicit Steward(Needs needs) : needs_(std::move(needs)) {}

  // Errors: `corrupt`, `wrong_version`.
  [[nodiscard]] Result<void> open();
  // Starts, creates and removes as many replicas as there is room for.
  void run();
  // No replica writes any more. May be called from any callback.
  void stop();
  // Afterwards. Lets go of all replicas.
  void release();

  // From any thread; null if there is none.
  [[nodiscard]] std::shared_ptr<HostedGroup> find(GroupId group) const;
  // On the executor: the replica with the next higher id; null after the last.
  [[nodiscard]] const HostedGroup* next_after(GroupId group) const;
  // What the log of a replica here says.
  [[nodiscard]] LogPosition last_entry_of(GroupId group) const { return log_.groups().at(group).last_position(); }
  [[nodiscard]] Hosts voters_of(const HostedGroup& replica) const;
  [[nodiscard]] std::size_t replicas() const { return replicas_.size(); }
  // Of the shared log; 0 until that is durable. The catalogue must have it before this host creates any replica.
  [[nodiscard]] std::uint64_t log_id() const { return log_id_; }
  [[nodiscard]] bool is_enrolled() const;
  // False while a crash could still undo the birth of this child here.
  [[nodiscard]] bool is_durable(GroupId child) const { return !unwritten_.contains(child); }
  // The replicas are as this entry of the catalogue says, also after a crash. Those that it removes have ended, unless their loop is
  // stalled.
  [[nodiscard]] Index followed() const { return followed_; }

  // As in SplitMachine::Nursery.
  void ask_to_split(GroupId parent, const Origin& child, Completion<void> done);
  void deliver(AppliedSplit split, Completion<void> done);
  // Whether this host stores the state of that child, or has removed its replica.
  [[nodiscard]] bool has_had_state_of(const Origin& child) const;
  [[nodiscard]] const OpenSplits& splits() const { return splits_; }
  // Gives the first replica of a group its state, unless it has or had one. `done` may run at once.
  void bear(const Origin& origin, const Birth& birth, std::unique_ptr<SnapshotSource> state, Completion<void> done);

 private:
  struct Replica {
    std::shared_ptr<HostedGroup> group;
    std::shared_ptr<GroupStores> stores;
  };
  struct Saving {
    std::unique_ptr<shared::GroupSnapshots> store;
    Completion<void> done;
  };

  void follow(GroupId id);
  void confirm(Index index);
  [[nodiscard]] bool is_given_up(const Label& label) const;
  void create(const Listing& listing, Index since);
  void remove(GroupId id, Index since);
  void finish_birth(Label label, Completion<void> done);
  void add(Label label);
  [[nodiscard]] std::optional<Label> label_of(GroupId id) const;
  [[nodiscard]] LogBase base_of(const Label& child) const;

  const Needs needs_;
  shared::SharedLog& log_ = needs_.log;
  Catalogue& catalogue_ = needs_.catalogue;
  mutable std::mutex mutex_;  // held while `replicas_` is changed or searched
  std::map<GroupId, Replica> replicas_;
  std::set<GroupId> due_;  // to be compared with the catalogue
  OpenSplits splits_{catalogue_, needs_.catalogue_calls, needs_.loops};
  std::map<GroupId, Saving> births_;  // groups whose first state is being saved
  std::set<GroupId> unwritten_;
  std::uint64_t log_id_ = 0;
  Index followed_;
  Index following_;     // the same, without waiting for the loops and the disk
  Index last_removal_;  // how far the catalogue was when a replica last left this host
  bool is_stopped_ = false;
};

}  // namespace keel::multi
