#pragma once

#include <list>
#include <map>

#include "hosts/replicas/replica_reconciler.hpp"

namespace keel::multi {

// What a host knows of its cluster, and how it reaches the catalogue and its own groups.
struct HostView {
  Executor& executor;
  const HostOptions& options;
  const Catalogue& catalogue;
  CallQueue& catalogue_calls;
  const Raft& catalogue_raft;
  const ReplicaReconciler& reconciler;
  const HostLinks& links;
  Loops& loops;
};

// The calls of keel::Host that change the catalogue or wait for it. All on the host's executor.
class Management {
 public:
  static constexpr std::size_t max_waiting = 1u << 16;

  explicit Management(const HostView& needs) : needs_(needs) {}

  // `is_planned`: placement has chosen the voters, or the split is automatic.
  void create(NewGroup group, Duration timeout, Completion<void> done, bool is_planned = false);
  // The host asks to join with another disk, and has to wait. Groups that would need it are not created meanwhile, because
  // each would keep it waiting.
  void note_other_disk(NodeId host) { asked_with_other_disk_[host] = needs_.executor.now(); }
  void move(GroupId group, GroupMove move, Duration timeout, Completion<void> done);
  void split(GroupId group, GroupSplit split, Duration timeout, Completion<void> done, bool is_planned = false);
  // Splits a range that has outgrown RangeOptions::split_bytes. Error, besides those of `split`: `conflict` during a pause.
  void split_large_range(GroupId group, std::string key, Completion<GroupId> done);
  // An id that no group has had, as far as this host knows. Another host may choose the same one at the same time.
  [[nodiscard]] GroupId next_automatic_id();
  // Whether the id of this group seems to have come from there, also in the cluster from which it was restored.
  [[nodiscard]] static bool has_automatic_id(const Listing& listing);
  void remove(GroupId group, Duration timeout, Completion<void> done);
  void drain(Duration timeout, Completion<void> done);
  // Done when the catalogue has accepted the request, without waiting for its effects.
  void record(Request request, Duration timeout, Completion<void> done);
  // Whether a removal of this host may still take effect. `is_fresh`: this copy of the catalogue is up to date.
  [[nodiscard]] bool may_be_leaving(NodeId host, bool is_fresh) const;
  // Implements GroupAdmin::prepare_removal, once placement has emptied the hosts.
  void prepare_removal(Hosts hosts, Completion<Hosts> done);
  [[nodiscard]] bool is_draining() const { return is_draining_; }
  // `listed` gets the group's listing when the catalogue has it. If the call fails earlier, `listed` gets null before
  // `done` gets the error.
  using Listed = std::move_only_function<void(const Listing*)>;
  struct Import {
    Birth birth;
    GroupId replaces = {};    // is removed in the change that completes the import
    bool is_planned = false;  // no user has chosen the voters
  };
  void import_backup(NewGroup group, const Import& how, Duration timeout, Listed listed, Completion<void> done);
  // Aborts an import, so that its caller gets this error.
  void refuse(const Origin& origin, const Error& why);

  // Call when the catalogue has changed, a heartbeat has arrived, or time has passed.
  void run();
  void stop();

 private:
  struct Call {
    std::optional<Request> request;  // empty for a drain
    Instant deadline;
    Completion<void> done;
    Listed listed = {};
    Index finished_at = {};  // the catalogue's index when the change was first seen finished
    Instant patience_ends{};
    bool awaits_effects = true;
  };

  [[nodiscard]] Instant deadline_after(Duration timeout) const;
  [[nodiscard]] Request request_for(NewGroup group) const;
  [[nodiscard]] bool is_host(NodeId id) const;
  [[nodiscard]] Result<void> stamp_and_check(Call& call, bool is_fresh) const;
  [[nodiscard]] Result<void> check(const Request& request) const;
  [[nodiscard]] Result<void> check_kind(const NewGroup& group) const;
  [[nodiscard]] Result<void> check_zones(const Request& request) const;
  [[nodiscard]] bool may_have_new_log(NodeId host, bool is_patient) const;
  [[nodiscard]] bool awaits_founders(const Call& call) const;
  [[nodiscard]] bool awaits_machine(GroupId group) const;
  void retire(const Hosts& hosts, Completion<Hosts> done);
  void submit_postponed();
  void check_and_submit(Call call);
  void submit(Call call);
  void wait(Call call);
  [[nodiscard]] std::optional<Result<void>> outcome_of(const Request& request) const;
  [[nodiscard]] std::optional<Result<void>> result_of(Call& call) const;

  const HostView needs_;
  std::map<std::uint64_t, Call> asking_;  // splits that wait for their parent's loop, which may hang
  std::uint64_t last_question_ = 0;
  std::uint64_t last_automatic_id_ = 0;
  std::map<NodeId, Instant> asked_with_other_disk_;  // when each host last did
  std::list<Call> postponed_;                        // not submitted yet: see `awaits_founders`
  std::list<Call> waiting_;
  Index old_index_;  // the catalogue's index at least `time_for_removal` ago
  Index sampled_index_;
  Instant next_sample_ = Instant::min();
  bool is_draining_ = false;
  bool is_stopped_ = false;
};

}  // namespace keel::multi
