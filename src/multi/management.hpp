#pragma once

#include <list>

#include "multi/balancer.hpp"
#include "multi/steward.hpp"

namespace keel::multi {

// The calls of keel::Host that change the catalogue or wait for it, and the list of the groups. All on the executor.
class Management {
 public:
  static constexpr std::size_t max_waiting = 1u << 16;
  static constexpr std::size_t max_listed = 10'000;

  struct Needs {
    Executor& executor;
    const HostOptions& options;
    const Catalogue& catalogue;
    CallQueue& catalogue_calls;
    const Raft& catalogue_raft;
    const Steward& steward;
    const HostLinks& links;
    Balancer& balancer;
  };
  explicit Management(const Needs& needs) : needs_(needs) {}

  void create(NewGroup group, Duration timeout, Completion<void> done);
  void move(GroupId group, GroupMove move, Duration timeout, Completion<void> done);
  void split(GroupId group, GroupSplit split, Duration timeout, Completion<void> done);
  void remove(GroupId group, Duration timeout, Completion<void> done);
  void drain(Duration timeout, Completion<void> done);
  [[nodiscard]] std::vector<GroupStatus> list(const GroupQuery& query) const;

  // When the catalogue has changed, a beat has come, or time has passed.
  void run();
  void stop();

 private:
  struct Call {
    std::optional<Request> request;  // none: a drain
    Instant deadline;
    Completion<void> done;
    Index finished_at = {};  // the catalogue's index when it first said so
    Instant patience_ends{};
  };

  [[nodiscard]] Instant deadline_after(Duration timeout) const;
  void check_hosts(Call call, const Hosts& hosts);
  void submit(Call call);
  void wait(Call call);
  [[nodiscard]] std::optional<Result<void>> outcome_of(const Request& request) const;
  [[nodiscard]] std::optional<Result<void>> result_of(Call& call) const;
  [[nodiscard]] std::optional<GroupStatus> status_of(const Listing& listing, GroupFilter only) const;

  const Needs needs_;
  std::list<Call> waiting_;
  bool is_stopped_ = false;
};

}  // namespace keel::multi
