#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>

#include "hosts/replicas/loops.hpp"
#include "runtime/net/worker.hpp"

namespace keel::multi {

// Deletes what a replica has stored outside the shared log, once its removal is durable and its machine destroyed: the
// keys of a range, or the files of the application's machine. Lives on the host's executor.
//
// After a crash, the database finds its own leftovers. For HostOptions::delete_state, the label of the removed replica
// keeps its Origin until the call has returned.
class StateDeleter {
 public:
  struct Needs {
    const HostOptions& options;
    shared::SharedLog& log;
    Loops& loops;
    net::Worker::Kind worker_kind;
    std::function<void(GroupId, Index since)> deleted;  // HostOptions::delete_state has returned
    std::function<void(const std::string&)> warn;
  };
  explicit StateDeleter(Needs needs) : needs_(std::move(needs)) {}

  // Whether the label of this replica must keep its Origin when it is removed.
  [[nodiscard]] bool needs_origin(const Label& label) const {
    return needs_.options.delete_state && !label.origin.range;
  }
  // Call this after the removal was written to the log, and sent to the loop.
  void add(const Label& removed);
  [[nodiscard]] bool is_deleting(GroupId group) const { return jobs_.contains(group); }
  // Call this after a replica's removal was sent to the loop. Unless the group may get a new machine at once,
  // `awaits_machine` holds until `then` runs.
  void await_machine(const Label& removed, Task then);
  [[nodiscard]] bool awaits_machine(GroupId group) const { return awaited_.contains(group); }
  // Repeats the calls that have failed.
  void run();
  void stop() { is_stopped_ = true; }
  // Waits for the call in progress.
  void release();

 private:
  struct Job {
    GroupInfo info;
    Index since;
    Instant retry_at = Instant::max();
    net::Worker::Ticket call = {};
  };

  void call(GroupId group);

  const Needs needs_;
  std::optional<net::Worker> worker_{std::in_place, needs_.log.executor(), needs_.worker_kind};
  std::map<GroupId, Job> jobs_;
  std::multiset<GroupId> awaited_;
  bool is_asking_ = false;  // inside `await_machine`
  bool is_stopped_ = false;
};

}  // namespace keel::multi
