// How an outage looks to a client. Libraries for Redis survive a broken connection, but end a worker or fail a job after
// an error reply. Many also send unanswered commands again. So the rule is:
//
//   A connection is closed in place of CLUSTERDOWN or TRYAGAIN if nothing that it leaves unanswered can take effect.
//
// A write whose outcome is unknown is never left unanswered: it waits for KvSettings::outcome_wait, and then gets
// TIMEOUT. For clients that do not wait so long, see AbandonedWrites.
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"
#include "keelkv/server/outcome.hpp"

namespace keelkv {

// The errors stay for those who need them: a client that has chosen a level with KEEL READ, and whoever sets up a
// cluster that has never held an election. Some libraries repeat a whole pipeline, so they also stay after a TIMEOUT.
// And ioredis would repeat a transaction without its WATCH.
bool KvConnection::may_hang_up() const {
  return server_.settings().hides_outages() && session_.reads.level == ReadLevel::linearizable &&
         server_.replica().term() > Term(1) && consumed_ >= sent_with_timeout_ && !transaction_.is_watching() &&
         !has_watched_exec_;
}

// Whether a client that ends its input after this silence, while a request waits, has reached a timeout of its own. Its
// library then sends the writes again on a new connection. A bulk loader ends its input right after its last request.
bool KvConnection::is_giving_up(Duration silence) const {
  if (!server_.settings().hides_outages() || waiting_ == Waiting::for_output) return false;
  constexpr Duration shortest_in_outage = std::chrono::milliseconds(100);
  return silence >= (awaits_leader() ? shortest_in_outage : AbandonedWrites::shortest_patience);
}

// A client that has only ended its input still reads this error.
bool KvConnection::drop_further_writes() {
  return refuse("ERR the client has ended its input while it waited; this write and all later requests were dropped") &&
         abandon_wait();
}

// Drops the current request and all later ones. The replies that are still due are sent first.
bool KvConnection::hang_up(std::string_view error) {
  if (!ending_) server_.closed_for_outage(session_, error);
  server_.touched(*this);
  return abandon_wait();
}

// Like `refuse`. No earlier reply may be due.
bool KvConnection::fail_request(const Error& error, bool is_write) {
  const std::string text = is_write ? write_failure(error) : read_failure(error);
  const bool is_outage = is_write ? is_outage_for_write(error.code) : is_outage_for_read(error.code);
  return is_outage && may_hang_up() ? hang_up(text) : refuse(text);
}

void KvConnection::writes_dropped(ReplyQueue::Place first, const Error& error) {
  if (closed_) return;
  replies_.drop_from(first);
  release_messages(Index());
  hang_up(write_failure(error));
}

// The extra byte stands for the other writes in flight, whose requests are consumed already.
void KvConnection::write_timed_out() { sent_with_timeout_ = consumed_ + input_bytes() + (replies_.size() > 1 ? 1 : 0); }

bool KvConnection::awaits_leader() const { return may_hang_up() && server_.replica().may_wait_for_leader(); }

// ioredis sends a transaction again only if none of it was answered. An error for MULTI would let the commands after it
// run on their own, so it either waits or ends the connection.
bool KvConnection::must_hold_multi() const {
  const Error* const error = access_.list_error(request_end());
  return awaits_leader() && (error == nullptr || is_outage_for_read(error->code));
}

// Sentinel disconnects the clients of a former master, which then ask for the new one. They do not follow MOVED.
// Cluster-aware clients get their errors first.
bool KvConnection::refuse_at_gate(std::string_view error) {
  const KvSettings& settings = server_.settings();
  is_at_former_master_ = began_at_leader_ && settings.on_follower == OnFollower::moved &&
                         server_.replica().leader() != settings.id && !session_.read_only && subscriptions_.empty();
  return transaction_.is_open() ? break_transaction(error) : refuse(error);
}

}  // namespace keelkv
