// A client's reads: their confirmation, and the log's time at which they see the store.
#include <utility>

#include "keelkv/data/kv_view.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"
#include "keelkv/server/outcome.hpp"

namespace keelkv {

bool KvConnection::run_read(ReadHandler handler) {
  RespWriter reply = bounded_reply();
  return read(handler, reply) && reply_done(reply);
}

// False while it has to wait: for the read to be confirmed, or for the log's time to advance.
bool KvConnection::read(ReadHandler handler, RespWriter& reply) {
  if (!may_read()) return false;
  if (read_failed()) {
    reply.error(read_failure(read_error_ ? *read_error_ : time_committed_->error()));
    return true;
  }
  const KvStore& store = server_.machine().store();
  // A local read contacts no other node, so keys expire only by the log's time.
  const bool by_clock = store.expiring() > 0 && !time_committed_ && session_.reads.level != ReadLevel::local;
  KvView view(store, by_clock ? server_.read_clock().now() : store.now(), server_.counters().requests);
  const std::size_t before = output_.size();
  handler(view, parser_.args(), reply);
  if (!view.found_due()) return true;
  output_.resize(before);
  return advance_log_time();
}

bool KvConnection::read_failed() const { return read_error_ || (time_committed_ && !*time_committed_); }

// A confirmation covers only requests whose first byte had arrived when it was requested: a later read must also see
// writes that were acknowledged since.
bool KvConnection::may_read() {
  if (consumed_ < reads_confirmed_) return true;
  wait(Waiting::for_read);
  const std::uint64_t up_to = consumed_ + input_.readable().size();
  ReadOptions options = session_.reads;
  options.deadline = server_.deadline();
  server_.replica().read(options, [self = boost::intrusive_ptr(this), up_to](Result<Index> result) {
    self->read_done(up_to, std::move(result));
  });
  return false;
}

void KvConnection::read_done(std::uint64_t up_to, Result<Index> result) {
  if (closed_) return;
  reads_confirmed_ = up_to;
  read_error_ = result ? std::nullopt : std::optional(std::move(result.error()));
  waiting_ = Waiting::no;
  process();  // at once, while the store is at least as new as confirmed
  server_.touched(*this);
}

bool KvConnection::advance_log_time() {
  wait(Waiting::for_read);
  server_.read_clock().advance_log_time(
      server_.deadline(),
      [self = boost::intrusive_ptr(this)](const Result<void>& result) { self->time_committed(result); });
  return false;
}

void KvConnection::time_committed(const Result<void>& result) {
  if (closed_) return;
  time_committed_ = result;
  waiting_ = Waiting::no;
  process();
  server_.touched(*this);
}

}  // namespace keelkv
