// How a connection waits, replies and closes by the decisions of its ClientAccess.
#include <utility>

#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"
#include "keelkv/server/outcome.hpp"

namespace keelkv {
namespace {

constexpr Duration longest_wait_for_hash = std::chrono::seconds(10);

}  // namespace

// A connection whose requests are held is authorized again only when they resume, because it may be changing its own
// user.
void KvConnection::reauthorize() {
  if (!subscriptions_.empty()) reauthorize_subscriptions();
  if (waiter_ != nullptr) waiter_->interrupt();
  if (held_ || expulsion_) return;
  const auto good = access_.renew();
  if (good) return;
  expulsion_ = "NOAUTH " + good.error().message;
  expulsion_timer_.after(last_replies_timeout, [self = boost::intrusive_ptr(this)] { self->close(); });
  server_.touched(*this);
}

// One confirmation of the access list covers all requests that have arrived completely. They are authorized again when
// they resume.
bool KvConnection::confirm_list(const CommandSpec& command) {
  if (const Error* const error = access_.list_error(request_end())) {
    const bool is_write = enters_log(command, transaction_);
    if (!replies_.empty()) return wait(Waiting::for_writes);
    if (command.group == "keel") return refuse(read_failure(*error));  // keelctl gives advice by the error
    if (is_write) ++server_.counters().not_appended;
    const bool may_go_on = fail_request(*error, is_write);
    if (transaction_.is_open()) transaction_.clear();  // the refused command was EXEC
    return may_go_on;
  }
  wait(Waiting::for_read);
  server_.replica().confirm_list(server_.deadline(), [self = boost::intrusive_ptr(this),
                                                      until = consumed_ + input_bytes()](const Result<Index>& result) {
    if (self->closed_) return;
    self->access_.list_answered(until, result);
    self->process();
    self->server_.touched(*self);
  });
  return false;
}

// Ends the connection once the writes in flight are answered. If a request is waiting, `error` is its reply.
bool KvConnection::leave(std::string_view error) {
  const bool has_request = parser_.parse(input_.readable()) == RespParser::Status::complete && !parser_.args().empty();
  if (!has_request || refuse(error)) ending_ = true;
  return false;
}

bool KvConnection::deny(const ClientAccess::Denial& denial, bool is_exec) {
  if (!transaction_.is_open()) {
    if (!refuse(denial.error)) return false;
  } else if (!(is_exec ? abort_transaction(denial.error) : break_transaction(denial.error))) {
    return false;
  }
  access_.record(denial);
  return true;
}

void KvConnection::hold_requests() { held_ = replies_.open(); }

void KvConnection::release_requests(std::string reply) {
  await_hash(nullptr);
  if (closed_ || !held_) return;
  replies_.finish(*held_, std::move(reply), output_);
  server_.touched(*this);
}

// The wait for a password hash has a timeout. Otherwise clients that send a password and disconnect would still count
// towards max-clients.
void KvConnection::await_hash(net::Worker::Ticket ticket) {
  Executor& executor = server_.executor();
  executor.cancel(std::exchange(hash_timer_, TimerId()));
  hash_ = closed_ ? nullptr : std::move(ticket);
  if (hash_ == nullptr) return;
  hash_timer_ = executor.at(executor.now() + longest_wait_for_hash, [this] {
    release_requests("-BUSY too many passwords are being checked; nothing was done, try again later\r\n");
  });
}

}  // namespace keelkv
