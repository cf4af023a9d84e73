#pragma once

#include <atomic>
#include <filesystem>
#include <list>
#include <memory>
#include <variant>

#include "hosts/catalogue/management.hpp"
#include "hosts/formats/imported_state.hpp"
#include "keel/replica/fencing.hpp"
#include "runtime/net/worker.hpp"
#include "runtime/port/function_source.hpp"

namespace keel::multi {

// Makes groups from backups. A worker checks the backup before anything changes. Then the catalogue lists the group as
// unborn, this host saves its state, and the ChangeDriver does the rest. Lives on the host's executor.
class Imports {
 public:
  static constexpr std::size_t max_active = 8;  // each active import has a file open

  struct Order {
    NewGroup group;
    FencingOptions fencing = {};
    GroupId replaces = {};  // these two as in Management::Import
    bool is_planned = false;
  };
  using Open = std::function<ImportedState::Opened()>;  // runs on the worker
  // The bytes that ImportedState::read gives, from elsewhere.
  struct Stream {
    LogBase base;
    std::uint64_t range_bytes = 0;
    FunctionSource::Read read;
  };
  using State = std::variant<Open, Stream>;

  Imports(const HostView& host, net::Worker::Kind kind, Management& management, ReplicaReconciler& reconciler)
      : executor_(host.executor),
        options_(host.options),
        catalogue_(host.catalogue_raft),
        listings_(host.catalogue),
        management_(management),
        reconciler_(reconciler),
        worker_(executor_, kind) {}

  // Implements Host::import_group.
  void add(NewGroup group, std::filesystem::path path, const FencingOptions& fencing, Duration timeout,
           Completion<void> done);
  // Done when the state is durable on this host; the import goes on. The timeout is only for the catalogue.
  void begin(Order order, State state, Duration timeout, Completion<void> saved);
  [[nodiscard]] SessionChoice session_choice() const;
  // Call when the catalogue has changed, or time has passed.
  void run();
  void stop();

 private:
  struct Job {
    Order order;
    State state;
    Completion<void> done;                         // empty once passed to Management
    std::shared_ptr<Completion<void>> saved = {};  // of `begin`; `done` calls it unless the saving has taken it
    Instant deadline = {};
    net::Worker::Ticket checking = {};
  };
  using Jobs = std::list<Job>;

  void enqueue(Job job, Duration timeout);
  [[nodiscard]] Result<LogPosition> first_position(const LogBase& backup, const Order& order) const;
  [[nodiscard]] KeyRange usual_keys(GroupId id, const ImportedState& state) const;
  void checked(Jobs::iterator job, const ImportedState::Opened& opened);
  void submit(Jobs::iterator job);
  void refuse(Jobs::iterator job, Error why);
  void save(Jobs::iterator job, const Listing* listing);
  void end(Jobs::iterator job);

  Executor& executor_;
  const HostOptions& options_;
  const Raft& catalogue_;
  const Catalogue& listings_;
  Management& management_;
  ReplicaReconciler& reconciler_;
  std::atomic<bool> is_stopped_ = false;  // declared before the worker, which reads it
  net::Worker worker_;
  Jobs waiting_;
  Jobs active_;
};

}  // namespace keel::multi
