#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <set>

#include "hosts/catalogue/catalogue.hpp"
#include "hosts/catalogue/open_splits.hpp"
#include "hosts/replicas/loops.hpp"
#include "hosts/replicas/state_deleter.hpp"
#include "server/group/call_queue.hpp"

namespace keel::multi {

// The replicas of one host. It creates and removes them as the catalogue says, and those of a child when its parent
// splits. No message of a group ever creates one. Lives on the host's executor.
//
// The catalogue is replayed after each restart, and may then say what is long past. So each replica has a label with
// the entry that has put it here, which outlasts the replica. Only a later entry than that can remove it, or create
// another. A replica that the catalogue does not know stays: it may be the last copy.
class ReplicaReconciler {
 public:
  struct Needs {
    NodeId self;
    ClusterId cluster;
    shared::SharedLog& log;
    Catalogue& catalogue;
    CallQueue& catalogue_calls;
    Loops& loops;
    Random& random;
    const HostOptions& options;
    std::function<void()> moved_on;  // asks for another `run`, and says that `followed` or `birth_of` may have changed
    RangeStore* ranges;              // null without HostOptions::ranges
    net::Worker::Kind worker_kind;
    std::function<void(const std::string&)> warn;
  };
  explicit ReplicaReconciler(Needs needs) : needs_(std::move(needs)) {}

  // Errors: `corrupt`, `wrong_version`; those of `check_sessions`.
  [[nodiscard]] Result<void> open();
  // Call this after `open`, before any replica starts. Errors: `invalid` (the host has ranges, and lacks the option), and
  // those of RangeStore::start.
  [[nodiscard]] Result<void> open_ranges(Incarnation directory);
  // Starts, creates and removes as many replicas as there is room for.
  void run();
  // Stops the replica with this Label::since, and starts it again from what it has stored, as a restart of the host would.
  void restart(GroupId id, Index since);
  // For a group that another host knows to be removed. Stops its replica until the next start, but deletes nothing:
  // only the catalogue decides that. `created` is as in Origin. Returns whether there was such a replica.
  bool set_aside(GroupId id, Index created);
  // Whether the catalogue has removed this group. A host that had a replica then also knows it without the catalogue.
  [[nodiscard]] bool knows_of_removal(GroupId id, Index created) const;
  // No replica writes after `stop`. May be called from any callback.
  void stop();
  // Releases all replicas. Call after `stop`.
  void release();

  // Any thread may call this. Null if this host has no replica of the group.
  [[nodiscard]] std::shared_ptr<HostedGroup> find(GroupId group) const;
  // On the executor: the replica with the next higher id; null after the last.
  [[nodiscard]] const HostedGroup* next_after(GroupId group) const;
  // `last_entry_of` and `voters_of` read the stored log of a replica on this host.
  [[nodiscard]] LogPosition last_entry_of(GroupId group) const { return log_.groups().at(group).last_position(); }
  [[nodiscard]] Hosts voters_of(const HostedGroup& replica) const;
  [[nodiscard]] std::size_t replicas() const { return replicas_.size(); }
  // Whether this host should have a replica of the group, and its disk is too full to create one.
  [[nodiscard]] bool waits_for_space(GroupId group) const {
    return postponed_.contains(group) && log_.ledger().room_for(SpaceUse::snapshot) == 0;
  }
  // The id of the shared log; 0 until the id is durable. The catalogue must have it before this host creates any
  // replica.
  [[nodiscard]] std::uint64_t log_id() const { return log_id_; }
  [[nodiscard]] bool is_enrolled() const;
  // Stores the cluster's choice in the shared log, so that the next start can refuse other options before it has the
  // catalogue.
  void record_sessions(SessionChoice choice);
  // The catalogue's index when this run first found the log enrolled; empty until then.
  [[nodiscard]] std::optional<Index> enrolled_by() const { return enrolled_by_; }
  // Enrolling in place of another log deletes this host's listed replicas, so only a log without listed replicas may do
  // that.
  [[nodiscard]] bool may_enrol() const;
  // Whether the catalogue is known to name another log for this host, although the open log has replicas of listed
  // groups.
  [[nodiscard]] bool is_log_replaced() const;
  // The label of a replica here that the catalogue does not know, as after a salvage; null if there is none.
  [[nodiscard]] const Label* find_unknown(GroupId group) const;
  // Whether the log had replicas when it was opened.
  [[nodiscard]] bool has_old_replicas() const { return has_old_replicas_; }
  // Empty until the first state of this child or imported group is durable here.
  [[nodiscard]] std::optional<Birth> birth_of(const Origin& origin) const;
  // The catalogue entry up to which this host's replicas agree with the catalogue, even after a crash. The replicas
  // removed up to that entry have stopped, unless their loop is stalled.
  [[nodiscard]] Index followed() const { return followed_; }
  // As StateDeleter::awaits_machine.
  [[nodiscard]] bool awaits_machine(GroupId group) const { return deleter_.awaits_machine(group); }

  // `ask_to_split` and `deliver` are the host's side of SplitMachine::SplitListener.
  void ask_to_split(const Origin& child, Completion<SplitOutcome> done);
  void deliver(AppliedSplit split, Completion<SplitOutcome> done);
  // Whether the split that creates `child` was made. False if this host cannot tell yet.
  [[nodiscard]] bool was_made(const Origin& child) const;
  // Whether this host stores the state of that child, or has removed its replica.
  [[nodiscard]] bool has_had_state_of(const Origin& child) const;
  // The parent's first entry that has made a child whose replica here still waits for its state.
  [[nodiscard]] std::optional<Index> first_split_without_child(GroupId parent) const;
  [[nodiscard]] const OpenSplits& splits() const { return splits_; }
  // Gives the first replica of a group its state, unless it has or had one. `done` may run at once.
  // `bytes_to_load` is the size of a state that a range will load from the log into the database. `schema` is that
  // of an imported backup.
  void save_initial_state(const Origin& origin, const Birth& birth, InitialState state, Completion<void> done,
                          std::uint64_t bytes_to_load = 0, const std::string& schema = {});

 private:
  struct Replica {
    std::shared_ptr<HostedGroup> group;
    std::shared_ptr<GroupStores> stores;
  };
  struct Saving {
    std::unique_ptr<shared::GroupSnapshots> store;  // null for the child of a range
    Completion<void> done;
    SpaceLedger::Reservation files;
    Instant moved_at;         // when `bytes` last changed, or the split was last seen open
    std::uint64_t bytes = 0;  // of the group in the log
    std::string schema = {};
  };

  void follow(GroupId id);
  void cancel_birth(GroupId id);
  void cancel_stalled_births();
  void start_decided();
  void write_own_label();
  [[nodiscard]] bool awaits_parent(const Listing& listing);
  void end_saving(const Label& label, const Result<void>& saved);
  void forget_origin(GroupId id, Index since);
  [[nodiscard]] bool runs_here(const Origin& child) const;
  void confirm(Index index);
  [[nodiscard]] bool is_given_up(const Label& label) const;
  void create(const Listing& listing, Index since);
  void create_empty(const Label& label);
  void create_merged(const Listing& listing);
  void remove(GroupId id, Index since);
  void finish_birth(Label label, Completion<void> done, const std::string& schema = {});
  void add(Label label);
  [[nodiscard]] std::optional<Label> label_of(GroupId id) const;
  [[nodiscard]] LogBase base_of(const Label& child, const std::string& schema) const;

  const Needs needs_;
  shared::SharedLog& log_ = needs_.log;
  Catalogue& catalogue_ = needs_.catalogue;
  mutable std::mutex mutex_;  // held while `replicas_` is changed or searched
  std::map<GroupId, Replica> replicas_;
  std::map<GroupId, Replica> set_aside_;
  std::set<GroupId> due_;                       // to be compared with the catalogue
  std::set<GroupId> postponed_;                 // to be created when the disk has space, or the parent has had its time
  std::map<GroupId, Instant> awaited_parents_;  // by child: until when it waits for its parent's replica
  StateDeleter deleter_{{needs_.options, log_, needs_.loops, needs_.worker_kind,
                         std::bind_front(&ReplicaReconciler::forget_origin, this), needs_.warn}};
  OpenSplits splits_{catalogue_, needs_.catalogue_calls};
  std::map<GroupId, Saving> births_;  // groups whose first state is being saved
  std::set<GroupId> unwritten_;
  // Children that have their state, and do not run until the catalogue says that their split was made.
  std::set<GroupId> undecided_;
  std::optional<SessionChoice> recorded_sessions_;  // empty while the label has only the log's id
  bool has_database_ = false;                       // for ranges; recorded once the database is durable
  std::uint64_t drawn_log_id_ = 0;
  std::uint64_t log_id_ = 0;
  std::optional<Index> enrolled_by_;
  Index followed_;
  Index following_;     // what `followed_` becomes once the loops and the disk have caught up
  Index last_removal_;  // how far the catalogue was when a replica last left this host
  bool has_old_replicas_ = false;
  bool is_stopped_ = false;
};

}  // namespace keel::multi
