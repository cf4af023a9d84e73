#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/port/executor.hpp"
#include "runtime/port/fork.hpp"

namespace keel::net {

// Tells which of many sockets are ready, with one task of the event loop for all of them.
//
// Waiting again costs no system call, unlike with the executor's own watch: the kernel keeps watching a socket until it
// reports an event that nobody waits for.
class SocketPoller : public std::enable_shared_from_this<SocketPoller> {
 public:
  // A socket's owner is called once for each wait, also after an error or the end of the stream. It may remove any
  // socket, and drop a shared_ptr to the poller.
  class Owner {
   public:
    virtual void on_readable() = 0;
    virtual void on_writable() = 0;

   protected:
    ~Owner() = default;
  };

  SocketPoller() = default;
  ~SocketPoller() { close(); }
  SocketPoller(const SocketPoller&) = delete;
  SocketPoller& operator=(const SocketPoller&) = delete;

  // Error: `io`.
  Result<void> open(Executor& executor);
  // Call it when all sockets are removed.
  void close();

  // False if the kernel cannot watch the socket; `errno` then says why.
  [[nodiscard]] bool await_readable(int socket, Owner& owner);
  [[nodiscard]] bool await_writable(int socket, Owner& owner);
  // Call it before the socket is closed.
  void remove(int socket);

 private:
  struct Polled {
    Owner* owner = nullptr;
    std::uint32_t awaited = 0;  // EPOLLIN, EPOLLOUT or both
    std::uint32_t watched = 0;  // the events that the kernel watches; a superset of `awaited`
  };

  bool await(int socket, Owner& owner, std::uint32_t event);
  bool set_watched(int socket, std::uint32_t events);
  void poll();
  void report(int socket, std::uint32_t events);

  PrivateDescriptor epoll_;
  std::unique_ptr<DescriptorWatch> watch_;
  std::vector<Polled> sockets_;  // by descriptor
};

}  // namespace keel::net
