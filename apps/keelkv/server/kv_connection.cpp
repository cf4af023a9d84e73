// A client connection's life: its stream, and the bounds on its memory.
#include "keelkv/server/kv_connection.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "keelkv/data/release.hpp"
#include "keelkv/server/kv_server.hpp"

namespace keelkv {
namespace {

RespLimits limits_of(const KvSettings& settings) {
  return {.max_bulk_bytes = settings.max_bulk, .max_request_bytes = settings.max_request};
}

}  // namespace

void end_after_reply(net::Stream& stream) {
  constexpr std::size_t most_drained = 1u << 20;
  stream.end_writing();
  std::array<std::byte, 4096> unread;
  for (std::size_t drained = 0; drained < most_drained; drained += unread.size()) {
    if (stream.read(unread).value_or(0) == 0) break;
  }
}

KvConnection::KvConnection(KvServer& server, std::unique_ptr<net::Stream> stream, std::uint64_t id)
    : server_(server),
      stream_(std::move(stream)),
      parser_(limits_of(server.settings())),
      linger_timer_(server.executor()),
      standstill_timer_(server.executor()),
      expulsion_timer_(server.executor()),
      writes_(server, *this, stream_->remote()) {
  session_.id = id;
  session_.peer = stream_->remote().text();
  session_.local = stream_->local().text();
  session_.since = session_.last_active = server.executor().now();
}

void KvConnection::start(Credentials given, Authorization authorization) {
  access_.become(std::move(given), std::move(authorization));
  began_at_leader_ = server_.replica().leader() == server_.settings().id;
  server_.log().debug("client {}: connected from {}", session_.id, session_.peer);
  receive();
  server_.touched(*this);
}

void KvConnection::close() {
  if (std::exchange(closed_, true)) return;
  server_.log().debug("client {}: closed", session_.id);
  server_.add_memory(-static_cast<std::int64_t>(accounted_));
  server_.write_line().leave(write_turn);
  await_hash(nullptr);
  linger_timer_.cancel();
  standstill_timer_.cancel();
  expulsion_timer_.cancel();
  waiter_.reset();
  if (is_sending_pop()) put_back_unsent_pop();
  server_.messages().leave(*this);
  stream_.reset();
  server_.closed(*this);
}

void KvConnection::receive() {
  if (receiving_ || closed_ || ending_ || input_ended_ || (waiting_ != Waiting::no && !reads_while_waiting())) return;
  receiving_ = true;
  make_room();                             // now, so that a large buffer is freed even if nothing more arrives
  if (waiting_ != Waiting::no) account();  // before another connection asks whether its buffer may grow
  stream_->when_readable([this] { on_readable(); });
}

// The arguments of a request that waits point into the input.
void KvConnection::make_room() {
  const char* const before = input_.readable().data();
  input_.make_room();
  if (parser_.args().empty() || input_.readable().data() == before) return;
  parser_.next();
  parser_.parse(input_.readable());
}

void KvConnection::on_readable() {
  receiving_ = false;
  server_.touched(*this);  // also keeps this object alive
  make_room();
  const auto bytes = stream_->read(std::as_writable_bytes(input_.writable()));
  if (bytes && *bytes == 0) return;
  if (!bytes) writes_.client_left();
  if (!bytes && !net::is_end_of_stream(bytes.error())) return close_after(bytes.error());
  if (!bytes) input_ended_ = true;  // a half-closed connection still gets its replies
  input_.commit(bytes.value_or(0));
  const Instant before = std::exchange(session_.last_active, server_.executor().now());
  if (waiting_ != Waiting::no) return received_while_waiting(session_.last_active - before);
  if (!has_begun_tls()) return process();
  access_.audit_refusal("TLS on a port without it: start this node with --tls-dir, or connect in plain text");
  close();
}

// Whether the client has begun a TLS handshake on a plain connection. Such a client could not read an error reply, and
// would keep waiting for its handshake.
bool KvConnection::has_begun_tls() const {
  if (consumed_ > 0 || access_.credentials().login.proof.is_encrypted) return false;
  const ByteView first = std::as_bytes(std::span(input_.readable()));
  return first.size() >= net::tls_prefix_bytes && net::may_be_tls(first);
}

void KvConnection::settle() {
  if (closed_) return;
  const bool can_go_on = (waiting_ == Waiting::for_writes && replies_.empty()) ||
                         (waiting_ == Waiting::for_room && replies_due() <= max_writes_in_flight / 2) ||
                         (waiting_ == Waiting::for_output && (ending_ || !must_pause())) ||
                         waiting_ == Waiting::for_window || waiting_ == Waiting::for_settle ||
                         (waiting_ == Waiting::no && expulsion_);
  if (can_go_on && !server_.stopping()) process();
  if (dismissed_) return close();
  send();
  if (closed_ || !within_bounds()) return;
  const bool nothing_left = replies_.empty() && output_bytes() == 0;
  if (nothing_left && waiting_ == Waiting::no && (ending_ || input_ended_)) {
    if (writes_.has_written() && !input_ended_) return linger();
    end_after_reply(*stream_);
    return close();
  }
  // The client may read its last replies only after it has sent the rest of its pipeline.
  if (ending_ && waiting_ == Waiting::no && wait_writable_ && !input_ended_) return discard_input();
  if (is_at_standstill()) watch_standstill();
  receive();
}

// Closing at once would reset the connection of a client that is still sending. It would drop the replies that it has
// not read, and repeat those writes. So its input is discarded until it closes.
void KvConnection::linger() {
  if (!linger_timer_.is_set()) {
    linger_timer_.after(last_replies_timeout, [self = boost::intrusive_ptr(this)] { self->close(); });
    stream_->end_writing();
    server_.messages().leave(*this);
  }
  discard_input();
}

void KvConnection::discard_input() {
  parser_.next();
  input_.consume(input_.readable().size());
  if (!std::exchange(receiving_, true)) stream_->when_readable([this] { on_readable(); });
}

void KvConnection::send() {
  if (!closed_ && !wait_writable_ && !write_output()) wait_until_writable();
}

// False if the stream has no space for the rest.
bool KvConnection::write_output() {
  while (sent_ < output_.size()) {
    const ByteView unsent = std::as_bytes(std::span(output_)).subspan(sent_);
    const auto bytes = stream_->write(std::span(&unsent, 1));
    if (!bytes) return close_after(bytes.error()), true;
    if (*bytes == 0) return false;
    sent_ += *bytes;
    if (is_sending_pop() && sent_ >= pop_end_) std::exchange(pop_sent_, nullptr)(std::nullopt);
    session_.last_active = server_.executor().now();
  }
  sent_ = 0;
  if (output_.capacity() > usual_output) release(output_);
  output_.clear();
  if (waiting_ == Waiting::for_output) server_.touched(*this);
  return true;
}

void KvConnection::wait_until_writable() {
  if (sent_ > output_.size() / 2 && !is_sending_pop()) output_.erase(0, std::exchange(sent_, 0));
  wait_writable_ = true;
  stream_->when_writable([this] {
    wait_writable_ = false;
    server_.touched(*this);
  });
}

void KvConnection::account() {
  const std::size_t now = memory();
  server_.add_memory(static_cast<std::int64_t>(now) - static_cast<std::int64_t>(std::exchange(accounted_, now)));
}

// Closes the connection and returns false if its output, or the memory of all connections, exceeds its limit.
bool KvConnection::within_bounds() {
  account();
  const KvSettings& settings = server_.settings();
  if (output_bytes() + replies_.bytes() > settings.max_client_output) {
    close_for_output();
    return false;
  }
  server_.bound_memory();
  return !closed_;
}

void KvConnection::close_for_output() {
  ++server_.counters().closed_for_output;
  server_.log().warn(
      "client {} at {}: connection closed: its unsent replies would exceed max-client-output ({} bytes), or the memory "
      "of all clients max-client-memory ({} bytes); ask for less at once, or raise these limits",
      session_.id, session_.peer, server_.settings().max_client_output, server_.settings().max_client_memory);
  close();
}

// Logs only errors that come from a resource limit of this machine, not a connection that the client has broken.
void KvConnection::close_after(const Error& error) {
  if (error.code == ErrorCode::overloaded)
    server_.log().warn("client {} at {}: connection closed: {}", session_.id, session_.peer, error.message);
  close();
}

}  // namespace keelkv
