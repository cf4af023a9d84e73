// Clients that send a whole pipeline before they read. If the connection stopped reading when its replies pile up, both
// sides would wait forever. So it gives way in three steps:
//
// 1. It stores further requests without running them, up to max-client-output.
// 2. It runs requests to make space for more, until their replies near max-client-output.
// 3. It waits for the client to read, and closes the connection of one that does not.
//
// The first two steps leave a part of max-client-memory unused. So a client that reads slowly is only slowed down, and
// does not get itself or others disconnected.
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"

namespace keelkv {
namespace {

constexpr std::chrono::seconds longest_standstill{10};
constexpr Duration between_standstill_probes = std::chrono::seconds(1);

// The rest is for the requests and replies that are not part of a backlog, or are in flight.
std::uint64_t share_for_backlogs(std::uint64_t limit) { return limit / 4 * 3; }

}  // namespace

// A buffer doubles when it grows.
bool KvConnection::may_enlarge(std::size_t capacity) const {
  return access_.authorization().rules != nullptr &&
         server_.memory() + capacity <= share_for_backlogs(server_.settings().max_client_memory);
}

bool KvConnection::may_read_ahead() const {
  if (!input_.is_full()) return true;
  return input_.capacity() < server_.settings().max_client_output && may_enlarge(input_.capacity());
}

// Whether the next request may run although more than `output_pause` is unsent.
bool KvConnection::may_run_ahead() const {
  return !may_read_ahead() && may_enlarge(output_.capacity()) &&
         output_bytes() + replies_.bytes() < share_for_backlogs(server_.settings().max_client_output);
}

bool KvConnection::is_at_standstill() const { return waiting_ == Waiting::for_output && !may_read_ahead(); }

// The kernel calls a socket writable only when much of its buffer is free. Trying to write shows a slow reader sooner.
void KvConnection::watch_standstill() {
  if (standstill_timer_.is_set()) return;
  standstill_timer_.after(between_standstill_probes, [this] {
    server_.touched(*this);  // also keeps this object alive
    write_output();
    if (closed_ || !is_at_standstill() || server_.executor().now() - session_.last_active < longest_standstill) return;
    ++server_.counters().closed_for_output;
    server_.log().warn(
        "client {} at {}: connection closed: it has read no reply for {} s, and its pipeline does not fit: {} bytes of "
        "requests and {} bytes of replies wait; send shorter pipelines, read while sending, or raise max-client-output "
        "({} bytes) and max-client-memory ({} bytes)",
        session_.id, session_.peer, longest_standstill.count(), input_bytes(), output_bytes(),
        server_.settings().max_client_output, server_.settings().max_client_memory);
    close();
  });
}

}  // namespace keelkv
