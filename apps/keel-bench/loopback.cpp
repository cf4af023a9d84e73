#include "keel-bench/loopback.hpp"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <string>
#include <thread>
#include <utility>

#include "keel-bench/or_throw.hpp"
#include "keel-demo/held_ports.hpp"

namespace bench {
namespace {

// Returns the socket for which `call`, which is bind or connect, has succeeded, or -1.
int socket_after(auto call, int port) {
  const int number = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const int on = 1;
  ::setsockopt(number, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
  ::setsockopt(number, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));  // accepted sockets inherit it
  const sockaddr_in address{AF_INET, htons(static_cast<std::uint16_t>(port)), {htonl(INADDR_LOOPBACK)}, {}};
  if (call(number, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0) return number;
  ::close(number);
  return -1;
}

void pass_on_late(int from, int to, std::chrono::nanoseconds delay) {
  using Clock = std::chrono::steady_clock;
  ::prctl(PR_SET_TIMERSLACK, 1);  // by default, each wait may take 50 µs longer
  std::deque<std::pair<Clock::time_point, std::string>> delayed;
  std::string buffer(256u << 10, '\0');
  for (pollfd input{from, POLLIN, 0};;) {
    for (; !delayed.empty() && delayed.front().first <= Clock::now(); delayed.pop_front())
      send_all(to, delayed.front().second);
    timespec wait{.tv_sec = 1, .tv_nsec = 0};
    if (!delayed.empty()) wait = {0, std::max<long>((delayed.front().first - Clock::now()).count(), 0)};
    if (::ppoll(&input, 1, &wait, nullptr) <= 0) continue;
    const auto due = Clock::now() + delay;
    const ssize_t size = ::read(from, buffer.data(), buffer.size());
    if (size <= 0) break;
    delayed.emplace_back(due, buffer.substr(0, static_cast<std::size_t>(size)));
  }
  // A server may close its connection right after its answer.
  for (const auto& [due, bytes] : delayed) {
    std::this_thread::sleep_until(due);
    send_all(to, bytes);
  }
  ::shutdown(to, SHUT_RDWR);
}

void relay_late(int caller, int member, std::chrono::nanoseconds delay) {
  std::thread back(pass_on_late, member, caller, delay);
  pass_on_late(caller, member, delay);
  back.join();
  ::close(caller);
  ::close(member);
}

}  // namespace

void require_call(bool is_good, const char* what) {
  if (is_good) return;
  std::perror(what);
  std::_Exit(1);
}

int listen_on(int port) {
  const int listener = socket_after(::bind, port);
  require_call(listener >= 0 && ::listen(listener, 16) == 0, "listen");
  return listener;
}

int accept_from(int listener) {
  const int number = ::accept4(listener, nullptr, nullptr, SOCK_CLOEXEC);
  require_call(number >= 0, "accept");
  return number;
}

int connect_to(int port) {
  for (int tries = 0;; std::this_thread::sleep_for(std::chrono::milliseconds(10))) {
    if (const int number = socket_after(::connect, port); number >= 0) return number;
    require_call(++tries < 3000, "connect");
  }
}

bool send_all(int socket, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t sent = ::send(socket, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (sent < 0) return false;
    bytes.remove_prefix(static_cast<std::size_t>(sent));
  }
  return true;
}

int port_behind_delay(int port, unsigned round_trip_us) {
  if (round_trip_us == 0) return port;
  static demo::HeldPorts held;
  const int inner = value_or_throw(held.take(1)).front();
  std::thread([listener = listen_on(port), inner, delay = std::chrono::microseconds(round_trip_us / 2)] {
    for (;;) {
      const int caller = accept_from(listener);
      std::thread(relay_late, caller, connect_to(inner), delay).detach();
    }
  }).detach();
  return inner;
}

}  // namespace bench
