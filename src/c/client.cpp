#include "c/arguments.hpp"
#include "c/calls.hpp"
#include "c/handles.hpp"
#include "c/queue.hpp"

namespace keel::c {
namespace {

void submit_to_cluster(keel_client& handle, const void* command, std::size_t size, const keel_call_options* options,
                       Completion<Value> done) {
  handle.owner->client().submit(bytes_of(command, size, "command"), call_options_of(options),
                                as_value<Applied>(std::move(done)));
}

void read_from_cluster(keel_client& handle, const void* query, std::size_t size, const keel_call_options* options,
                       Completion<Value> done) {
  handle.owner->client().read(bytes_of(query, size, "query"), read_options_of(options),
                              as_value<std::string>(std::move(done)));
}

}  // namespace

ClientOwner::ClientOwner(const keel_client_options& given)
    : Owner(keel_client::name, {given.callback_thread != 0, given.log, given.closed, given.user, given.callbacks_on}) {
  ClientOptions options = options_of(given);
  if (given.log != nullptr)
    options.log = [this](std::string_view line) { log(LogLevel::warn, LogSubject::client, line); };
  client_.emplace(value_or_refuse(Client::open(std::move(options))));
}

extern "C" keel_error* keel_client_open(const keel_client_options* options, keel_client** client) {
  return guarded([&] {
    keel_client*& output = cleared(client, "client");
    auto handle = std::make_unique<keel_client>();
    handle->owner = std::make_shared<ClientOwner>(sized(&required(options, "options"), "keel_client_options"));
    output = handle.release();
  });
}

extern "C" keel_error* keel_client_close(keel_client* client) {
  return guarded(
      [&] { std::shared_ptr(required(client, "client").owner)->close(); });  // a callback may free the handle
}

extern "C" void keel_client_free(keel_client* client) {
  if (client == nullptr) return;
  Owner::abandon(client->owner);
  delete client;
}

extern "C" keel_error* keel_client_submit(keel_client* client, const void* command, size_t size,
                                          const keel_call_options* options, keel_result** result) {
  return await_call<Value>(client, result, submit_to_cluster, command, size, options);
}

extern "C" keel_error* keel_client_submit_async(keel_client* client, const void* command, size_t size,
                                                const keel_call_options* options, keel_done done, void* user) {
  return begin_call<Value>(client, done, user, submit_to_cluster, command, size, options);
}

extern "C" keel_error* keel_client_submit_to(keel_client* client, keel_queue* queue, const keel_submission* commands) {
  return submit_to(client, queue, commands, [&](std::string_view command, CallOptions options, Ticket ticket) {
    client->owner->client().submit(command, options, Completion<Applied>(std::move(ticket)));
  });
}

extern "C" keel_error* keel_client_read(keel_client* client, const void* query, size_t size,
                                        const keel_call_options* options, keel_result** result) {
  return await_call<Value>(client, result, read_from_cluster, query, size, options);
}

extern "C" keel_error* keel_client_read_async(keel_client* client, const void* query, size_t size,
                                              const keel_call_options* options, keel_done done, void* user) {
  return begin_call<Value>(client, done, user, read_from_cluster, query, size, options);
}

}  // namespace keel::c
