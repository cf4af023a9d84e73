#pragma once

#include <list>

#include "keel/replica/fencing.hpp"
#include "runtime/net/worker.hpp"
#include "server/multi/imported_state.hpp"
#include "server/multi/management.hpp"

namespace keel::multi {

// The calls of Host::import_group. A worker checks the file before anything changes. Then the catalogue lists the group
// as unborn, this host saves its state, and the ChangeDriver does the rest. Lives on the host's executor.
class Imports {
 public:
  static constexpr std::size_t max_active = 8;  // each active import has a file open

  Imports(Executor& executor, net::Worker::Kind kind, const HostOptions& options, const Raft& catalogue,
          Management& management, ReplicaReconciler& reconciler)
      : executor_(executor),
        options_(options),
        catalogue_(catalogue),
        management_(management),
        reconciler_(reconciler),
        worker_(executor, kind) {}

  void add(NewGroup group, std::filesystem::path path, const FencingOptions& fencing, Duration timeout,
           Completion<void> done);
  // Call when the catalogue has changed, or time has passed.
  void run();
  void stop();

 private:
  struct Job {
    NewGroup group;
    std::filesystem::path path;
    FencingOptions fencing;
    Instant deadline;
    Completion<void> done;  // empty once passed to Management
    net::Worker::Ticket checking = {};
  };
  using Jobs = std::list<Job>;
  class Source;

  [[nodiscard]] Result<LogPosition> first_position(const LogBase& backup, const FencingOptions& fencing) const;
  void checked(Jobs::iterator job, const Result<std::shared_ptr<ImportedState>>& state);
  void save(Jobs::iterator job, const Listing* listing, std::shared_ptr<ImportedState> state);
  void end(Jobs::iterator job);

  Executor& executor_;
  const HostOptions& options_;
  const Raft& catalogue_;
  Management& management_;
  ReplicaReconciler& reconciler_;
  std::atomic<bool> is_stopped_ = false;  // declared before the worker, which reads it
  net::Worker worker_;
  Jobs waiting_;
  Jobs active_;
};

}  // namespace keel::multi
