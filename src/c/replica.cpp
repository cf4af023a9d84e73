// A replica's life, its commands and its reads.
#include "c/arguments.hpp"
#include "c/calls.hpp"
#include "c/handles.hpp"

namespace keel::c {
namespace {

// The lambda takes any type of `done`, because wrapping `done` in a Completion would cost each command an allocation.
constexpr auto submit_to_replica = [](keel_replica& handle, const void* command, std::size_t size,
                                      const keel_call_options* options, auto done) {
  handle.owner->replica().submit(bytes_of(command, size, "command"), {timeout_of(options)},
                                 as_value<Applied>(std::move(done)));
};

void read_from_replica(keel_replica& handle, keel_query query, void* user, const keel_call_options* options,
                       Completion<Value> done) {
  if (query == nullptr) refuse_null("query");
  const auto ask = [query, user](const ReadPoint& point) {
    return Value(bytes_from("the query", query, user, point.applied.value(), point.time.time_since_epoch().count()),
                 {.term = Term(), .index = point.applied});
  };
  handle.owner->replica().read(ask, read_options_of(options), std::move(done));
}

}  // namespace

ReplicaOwner::ReplicaOwner(const keel_replica_options& given, const keel_machine* machine)
    : Owner(keel_replica::name, {given.callback_thread != 0, given.log, given.closed, given.user}), machine_(machine) {
  ReplicaOptions options = options_of(given);
  options.clients.answer = machine_.answerer();
  if (given.log != nullptr) options.log = [this](const LogLine& line) { log(line.level, line.subject, line.text); };
  StateMachine* outermost = &machine_;
  if (given.machine_thread != 0) outermost = &threaded_.emplace(*outermost);
  if (given.sessions != 0) outermost = &sessions_.emplace(*outermost);
  replica_.emplace(value_or_refuse(Replica::open(std::move(options), *outermost)));
}

void ReplicaOwner::destroy() {
  replica_.reset();
  sessions_.reset();
  threaded_.reset();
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

extern "C" keel_error* keel_replica_read(keel_replica* replica, keel_query query, void* user,
                                         const keel_call_options* options, keel_result** result) {
  return await_call<Value>(replica, result, read_from_replica, query, user, options);
}

extern "C" keel_error* keel_replica_read_async(keel_replica* replica, keel_query query,
                                               const keel_call_options* options, keel_done done, void* user) {
  return begin_call<Value>(replica, done, user, read_from_replica, query, user, options);
}

}  // namespace keel::c
