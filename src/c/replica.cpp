// A replica's life, its commands and its reads.
#include "c/arguments.hpp"
#include "c/calls.hpp"
#include "c/handles.hpp"
#include "c/queue.hpp"
#include "c/sql.hpp"
#include "c/tuning.hpp"
#include "server/process/server_core.hpp"

namespace keel::c {
namespace {

// The lambda takes any type of `done`, because wrapping `done` in a Completion would cost each command an allocation.
constexpr auto submit_to_replica = [](keel_replica& handle, const void* command, std::size_t size,
                                      const keel_call_options* options, auto done) {
  handle.owner->replica().submit(bytes_of(command, size, "command"), call_options_of(options),
                                 as_value<Applied>(std::move(done)));
};

void read_from_replica(keel_replica& handle, keel_query query, void* user, const keel_call_options* options,
                       Completion<Value> done) {
  if (query == nullptr) refuse_null("query");
  const auto ask = [query, user, store = handle.owner->store()](const ReadPoint& point) {
    const SqlQuery sql(store);
    return Value(bytes_from("the query", query, user, point.applied.value(), point.time.time_since_epoch().count()),
                 {.term = Term(), .index = point.applied});
  };
  handle.owner->replica().read(ask, read_options_of(options), std::move(done));
}

}  // namespace

ReplicaOwner::ReplicaOwner(const keel_replica_options& given, const keel_machine* machine)
    : Owner(keel_replica::name, {given.callback_thread != 0, given.log, given.closed, given.user, given.callbacks_on}) {
  ReplicaOptions options = options_of(given);
  if (given.machine_on != nullptr) machine_loan_.emplace(*given.machine_on, "machine_on");
  LentThread* const lent = machine_loan_ ? &machine_loan_->thread() : nullptr;
  if (machine != nullptr || given.recipes == 0) machine_.emplace(machine, lent, given.versions_on);
  if (given.recipes != 0 && !text_or_empty(given.sqlite_file).empty())
    refuse(ErrorCode::invalid, "`recipes` keep their state in memory, and do not work with `sqlite_file`");
  if (given.query_threads != 0 && !text_or_empty(given.sqlite_file).empty())
    refuse(ErrorCode::invalid, "`query_threads` does not work with `sqlite_file`: leave it out");
  if (machine_ && options.release.empty()) options.release = machine_->release();
  if (machine_) store_ = make_store(given, *machine_, lent);
  if (store_) options.make_log = store_->log();
  if (machine_ && !store_) machine_->admit(options.cluster, options.directory.string());
  // ReplicaOptions takes no lent thread, and the metrics need the machine's thread before the replica opens.
  const int query_threads = number_between(given.query_threads, 0, MachineDriver::most_query_threads, "query_threads");
  MachineDriver::Options wanted{.thread = given.machine_thread != 0 || query_threads > 0,
                                .lent_thread = lent,
                                .query_threads = static_cast<std::size_t>(query_threads),
                                .has_due_task = [lent] { return lent->has_due_task(); }};
  driver_.emplace(own_machine(given), wanted);
  options.sessions = Tuning(given).session_limits();
  if (given.sessions != 0 && !options.sessions) options.sessions.emplace();
  options.clients.answer = answerer();
  options.admin.metrics = metrics_of(given, driver_->thread());
  if (given.log != nullptr) options.log = [this](const LogLine& line) { log(line.level, line.subject, line.text); };
  auto opened = Replica::open(std::move(options), driver_->outermost());
  if (!opened) use_c_name_of_time(opened.error().message);
  replica_.emplace(value_or_refuse(std::move(opened)));
  if (given.lease_ms != 0) share_lease(*replica_, duration_or_none(given.lease_ms, Duration(), "lease_ms"));
}

StateMachine& ReplicaOwner::own_machine(const keel_replica_options& given) {
  if (store_) return *store_;
  if (given.recipes == 0) return *machine_;
  return machine_ ? recipes_.emplace(*machine_) : recipes_.emplace();
}

RecipeMachine::Answerer ReplicaOwner::answerer() {
  RecipeMachine::Answerer own = machine_ ? machine_->answerer() : nullptr;
  if (recipes_) return recipes_->answerer(std::move(own));
  if (!own) return own;
  return [this, own](std::string_view query) {
    const SqlQuery sql(store());
    return own(query);
  };
}

void ReplicaOwner::destroy() {
  replica_.reset();
  driver_.reset();
  recipes_.reset();
  store_.reset();
  if (machine_) machine_->note_end();
  machine_.reset();
  machine_loan_.reset();
}

extern "C" keel_error* keel_replica_open(const keel_replica_options* options, const keel_machine* machine,
                                         keel_replica** replica) {
  return guarded([&] {
    keel_replica*& output = cleared(replica, "replica");
    check_may_block();
    auto handle = std::make_unique<keel_replica>();
    handle->owner =
        std::make_shared<ReplicaOwner>(sized(&required(options, "options"), "keel_replica_options"), machine);
    output = handle.release();
  });
}

extern "C" keel_error* keel_replica_close(keel_replica* replica) {
  return guarded(
      [&] { std::shared_ptr(required(replica, "replica").owner)->close(); });  // a callback may free the handle
}

extern "C" void keel_replica_free(keel_replica* replica) {
  if (replica == nullptr) return;
  Owner::abandon(replica->owner);
  delete replica;
}

extern "C" keel_error* keel_replica_submit(keel_replica* replica, const void* command, size_t size,
                                           const keel_call_options* options, keel_result** result) {
  return await_call<Value>(replica, result, submit_to_replica, command, size, options);
}

extern "C" keel_error* keel_replica_submit_async(keel_replica* replica, const void* command, size_t size,
                                                 const keel_call_options* options, keel_done done, void* user) {
  return begin_call<Value>(replica, done, user, submit_to_replica, command, size, options);
}

// A ticket may be answered within the node's turn, so this skips the task that Replica posts for each callback.
extern "C" keel_error* keel_replica_submit_to(keel_replica* replica, keel_queue* queue,
                                              const keel_submission* commands) {
  return submit_to(replica, queue, commands, [&](std::string_view command, CallOptions options, Ticket ticket) {
    host_of(replica->owner->replica()).group().calls().submit(command, options, std::move(ticket));
  });
}

extern "C" keel_error* keel_replica_read(keel_replica* replica, keel_query query, void* user,
                                         const keel_call_options* options, keel_result** result) {
  return await_call<Value>(replica, result, read_from_replica, query, user, options);
}

extern "C" keel_error* keel_replica_read_async(keel_replica* replica, keel_query query,
                                               const keel_call_options* options, keel_done done, void* user) {
  return begin_call<Value>(replica, done, user, read_from_replica, query, user, options);
}

}  // namespace keel::c
