// A client's writes: admission, submission and outcome.
#include <algorithm>
#include <utility>

#include "keelkv/commands/cost.hpp"
#include "keelkv/data/release.hpp"
#include "keelkv/resp/command_bytes.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"
#include "keelkv/server/outcome.hpp"

namespace keelkv {
namespace {

constexpr std::size_t usual_scratch = 1u << 20;

// A lower bound for the bytes that the next entry frees: each entry removes some expired keys.
std::uint64_t freed_by_next_entry(const KvStore& store) {
  constexpr std::uint64_t smallest_key = 64;  // bytes, with its expiry
  return smallest_key * std::min<std::uint64_t>(store.count_dead(store.now()), KvStore::dead_removed_at_once);
}

}  // namespace

// Writes in flight may still add to the data, so the entry carries the limit with it (see command_bytes.hpp). While
// there are expired keys the replicas decide, because they remove those keys to free memory.
//
// Replicas do not count a key name that RENAME makes longer, so that growth is checked here, as if every byte in flight
// were part of a name.
bool KvConnection::fits_memory(const AdmissionCost& cost) const {
  const KvStore& store = server_.machine().store();
  if (cost.name_growth > 0 && cost.name_growth > freed_by_next_entry(store)) {
    const std::uint64_t growth = cost.growth + cost.name_growth + server_.write_line().window().bytes();
    return keelkv::fits_memory(growth, store, server_.max_memory());
  }
  return keelkv::fits_memory(cost.growth, store, server_.max_memory()) || store.count_dead(store.now()) > 0;
}

// Keys expire by the log's time, which does not advance while every write is refused.
bool KvConnection::time_may_make_room() const {
  return !time_committed_ && server_.machine().store().count_dead(server_.read_clock().now()) > 0;
}

std::string_view KvConnection::out_of_memory() {
  if (server_.counters().refused_for_memory++ == 0) {
    server_.log().warn("refusing writes: the data takes {} bytes and maxmemory is {}; delete keys or raise maxmemory",
                       server_.machine().store().memory(), server_.max_memory());
  }
  return errors::out_of_memory;
}

// False if the write has to wait until fewer writes are in flight on this node, from all clients.
bool KvConnection::may_submit(std::size_t bytes, std::uint64_t steps) {
  return has_room_for_reply() && (server_.write_line().admits(*this, bytes, steps) || wait(Waiting::for_window));
}

bool KvConnection::run_write(std::uint64_t steps) {
  const std::size_t bytes = parser_.consumed();
  if (!may_submit(bytes, steps)) return false;
  encode_command(parser_.args(), server_.scratch(), server_.max_memory());
  return submit_scratch(bytes, steps);
}

// Submits the entry in the server's scratch buffer. `bytes` and `steps` are the amounts that `may_submit` admitted.
bool KvConnection::submit_scratch(std::size_t bytes, std::uint64_t steps) {
  target_->update(session_.version, server_.settings().max_client_output);
  const ReplyQueue::Place place = replies_.open();
  const Instant now = server_.executor().now();
  server_.write_line().submitted(write_id(place), bytes, steps, now);
  const Instant deadline = now + server_.settings().command_timeout;
  // A larger capture would make the completion allocate memory.
  server_.replica().submit(std::as_bytes(std::span(server_.scratch())), target_, deadline,
                           [self = boost::intrusive_ptr(this), place, bytes = static_cast<std::uint32_t>(bytes)](
                               Result<Applied> result) { self->write_done(place, bytes, std::move(result)); });
  if (server_.scratch().capacity() > usual_scratch) release(server_.scratch());
  request_done();
  return true;
}

void KvConnection::refuse_late_write() {
  std::string reply;
  RespWriter(reply, session_.version)
      .error(write_failure(
          {ErrorCode::overloaded, "the write waited for command-timeout because too many writes are in flight"}));
  // `answer` cannot fail here: a write joins the WriteLine only if the reply queue has space.
  answer(reply);
  if (transaction_.is_open()) transaction_.clear();  // the refused command was EXEC
  ++server_.counters().not_appended;
  wait(Waiting::for_settle);
  server_.touched(*this);
}

void KvConnection::write_done(ReplyQueue::Place place, std::uint32_t bytes, Result<Applied> result) {
  server_.write_line().answered(write_id(place), bytes, result.has_value());
  KvCounters& counters = server_.counters();
  std::string reply;
  if (result) {
    reply = std::move(result->reply);
    target_->taken(reply.size());
    if (!reply.starts_with('-')) ++counters.acknowledged;
  } else {
    ++(outcome_of(result.error().code) == Outcome::unknown ? counters.unknown : counters.not_appended);
    RespWriter(reply, session_.version).error(write_failure(result.error()));
  }
  if (closed_) return;
  if (reply.empty()) return close_for_output();
  replies_.finish(place, std::move(reply), output_);
  server_.touched(*this);
}

}  // namespace keelkv
