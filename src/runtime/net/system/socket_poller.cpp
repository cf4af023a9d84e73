#include "runtime/net/system/socket_poller.hpp"

#include <sys/epoll.h>

#include <array>
#include <cerrno>
#include <system_error>
#include <utility>

namespace keel::net {

Result<void> SocketPoller::open(Executor& executor) {
  epoll_ = PrivateDescriptor::open([] { return ::epoll_create1(EPOLL_CLOEXEC); });
  if (epoll_.is_open()) watch_ = executor.watch(epoll_.number());
  if (watch_ == nullptr) {
    return fail(ErrorCode::io, "cannot watch connections: " + std::generic_category().message(errno) +
                                   "; check the limits on open files and memory");
  }
  watch_->when_readable([this] { poll(); });
  return {};
}

void SocketPoller::close() {
  watch_.reset();
  epoll_ = {};
}

bool SocketPoller::await_readable(int socket, Owner& owner) { return await(socket, owner, EPOLLIN); }
bool SocketPoller::await_writable(int socket, Owner& owner) { return await(socket, owner, EPOLLOUT); }

bool SocketPoller::await(int socket, Owner& owner, std::uint32_t event) {
  if (socket >= std::ssize(sockets_)) sockets_.resize(socket + 1);
  Polled& polled = sockets_[socket];
  polled.owner = &owner;
  polled.awaited |= event;
  return set_watched(socket, polled.watched | event);
}

void SocketPoller::remove(int socket) {
  if (socket >= std::ssize(sockets_)) return;
  set_watched(socket, 0);
  sockets_[socket] = {};
}

// A socket without events leaves the kernel's set, because errors and hang-ups are reported in any case.
bool SocketPoller::set_watched(int socket, std::uint32_t events) {
  const std::uint32_t before = std::exchange(sockets_[socket].watched, events);
  if (before == events) return true;
  const int change = before == 0 ? EPOLL_CTL_ADD : events == 0 ? EPOLL_CTL_DEL : EPOLL_CTL_MOD;
  epoll_event event{.events = events, .data = {.fd = socket}};
  return ::epoll_ctl(epoll_.number(), change, socket, &event) == 0;
}

// Ready sockets beyond one batch are reported first in the next poll. Peers and timers have their turn in between.
void SocketPoller::poll() {
  struct WaitAgain {  // also if an owner throws
    std::shared_ptr<SocketPoller> keep;
    SocketPoller* poller;
    ~WaitAgain() {
      if (poller->watch_ != nullptr) poller->watch_->when_readable([self = poller] { self->poll(); });
    }
  };
  const WaitAgain at_end{weak_from_this().lock(), this};
  constexpr int most = 128;
  std::array<epoll_event, most> ready;
  const int count = ::epoll_wait(epoll_.number(), ready.data(), most, 0);
  for (int i = 0; i < count; ++i)
    report(ready[i].data.fd, ready[i].events);
}

void SocketPoller::report(int socket, std::uint32_t events) {
  if ((events & (EPOLLERR | EPOLLHUP)) != 0) events = EPOLLIN | EPOLLOUT;
  for (const std::uint32_t event : {EPOLLIN, EPOLLOUT}) {
    Polled& polled = sockets_[socket];  // looked up each time, because an owner may have changed `sockets_`
    if ((events & event) == 0) continue;
    if ((polled.awaited & event) == 0) {
      set_watched(socket, polled.watched & ~event);
      continue;
    }
    polled.awaited &= ~event;
    event == EPOLLIN ? polled.owner->on_readable() : polled.owner->on_writable();
  }
}

}  // namespace keel::net
