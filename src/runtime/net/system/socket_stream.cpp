#include "runtime/net/system/socket_stream.hpp"

#include <cerrno>
#include <system_error>
#include <utility>

#include "keel/base/assert.hpp"

namespace keel::net {
namespace {

// Whether more than `written` bytes wait to be sent. More pieces may follow a full list.
bool has_more(std::span<const ByteView> pieces, std::size_t written) {
  if (pieces.size() >= max_gathered) return true;
  std::size_t offered = 0;
  for (const ByteView piece : pieces)
    offered += piece.size();
  return written < offered;
}

}  // namespace

SocketStream::SocketStream(Loop loop, Socket accepted) : loop_(std::move(loop)), socket_(std::move(accepted)) {
  begin();
}

SocketStream::SocketStream(Loop loop, Result<Addresses> addresses)
    : loop_(std::move(loop)), untried_(addresses.value_or(Addresses())) {
  dial_next(addresses ? Error{ErrorCode::io, "no address to connect to"} : addresses.error());
}

SocketStream::~SocketStream() {
  failure_timer_.cancel();
  close_socket();
}

void SocketStream::close_socket() {
  if (!socket_) return;
  watch_.reset();
  loop_.poller->remove(socket_->descriptor());
  socket_.reset();
}

// `last` is the stream's error if no address is left.
void SocketStream::dial_next(Error last) {
  close_socket();
  while (!untried_.empty()) {
    auto socket = Socket::connect(untried_.front());
    untried_.erase(untried_.begin());
    if (socket) {
      socket_.emplace(std::move(*socket));
      is_connecting_ = true;
      return await_writable();
    }
    last = std::move(socket).error();
  }
  give_up(std::move(last));
}

void SocketStream::finish_connecting() {
  const auto is_connected = socket_->is_connected();
  if (!is_connected) return dial_next(is_connected.error());
  if (!*is_connected) return await_writable();
  is_connecting_ = false;
  begin();
  if (readable_) await_readable();
  if (socket_) on_writable();
}

void SocketStream::begin() {
  if (loop_.polling == Polling::each) watch_ = loop_.executor.watch(socket_->descriptor());
  if (limit_) limit_->begin(socket_->descriptor());
  if (probe_after_) socket_->probe_when_idle(*probe_after_);
}

Result<std::size_t> SocketStream::read(std::span<std::byte> into) {
  if (!socket_) return std::unexpected(failure_);
  return is_connecting_ ? 0 : socket_->read(into);
}

Result<std::size_t> SocketStream::write(std::span<const ByteView> pieces) {
  if (!socket_) return std::unexpected(failure_);
  if (is_connecting_) return 0;
  if (!limit_) return socket_->write(pieces);
  // Without room the call writes nothing, but still reports a connection that is lost.
  auto written = socket_->write(pieces, limit_->room(socket_->descriptor()));
  if (written && *written > 0)
    limit_->adjust(socket_->descriptor(), loop_.executor.now(), *written, has_more(pieces, *written));
  return written;
}

void SocketStream::when_readable(Task task) {
  KEEL_ASSERT(!readable_, "one task waits at a time");
  readable_ = std::move(task);
  if (!socket_) return report_failure();
  if (!is_connecting_) await_readable();
}

void SocketStream::when_writable(Task task) {
  KEEL_ASSERT(!writable_, "one task waits at a time");
  writable_ = std::move(task);
  if (!socket_) return report_failure();
  await_writable();
}

void SocketStream::await_readable() {
  if (watch_) return watch_->when_readable([this] { on_readable(); });
  if (!loop_.poller->await_readable(socket_->descriptor(), *this)) give_up_unwatched();
}

void SocketStream::await_writable() {
  if (!loop_.poller->await_writable(socket_->descriptor(), *this)) give_up_unwatched();
}

void SocketStream::on_readable() { std::exchange(readable_, nullptr)(); }

void SocketStream::on_writable() {
  if (is_connecting_) return finish_connecting();
  if (writable_) std::exchange(writable_, nullptr)();
}

void SocketStream::give_up_unwatched() {
  const std::string why = std::generic_category().message(errno);
  give_up(
      {ErrorCode::overloaded, "cannot watch its socket: " + why + "; check fs.epoll.max_user_watches and free memory"});
}

void SocketStream::give_up(Error why) {
  close_socket();
  failure_ = std::move(why);
  report_failure();
}

// Runs the waiting tasks one by one, because each may destroy the stream.
void SocketStream::report_failure() {
  if (failure_timer_.is_set() || !(readable_ || writable_)) return;
  failure_timer_.at(loop_.executor.now(), [this] {
    Task task = std::exchange(readable_ ? readable_ : writable_, nullptr);
    report_failure();
    task();
  });
}

void SocketStream::end_writing() {
  if (socket_) socket_->end_writing();
}

void SocketStream::reset_when_closed() {
  if (socket_) socket_->reset_when_closed();
}

void SocketStream::probe_when_idle(Duration idle) {
  probe_after_ = idle;
  if (socket_ && !is_connecting_) socket_->probe_when_idle(idle);
}

}  // namespace keel::net
