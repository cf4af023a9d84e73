#pragma once

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <string>

#include <gtest/gtest.h>

#include "keelkv_cluster.hpp"

namespace keel::test {

// An admin port that answers only when told to.
class HeldAdminPort {
 public:
  HeldAdminPort() {
    const int yes = 1;
    ::setsockopt(listener_, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    const sockaddr_in at{
        .sin_family = AF_INET, .sin_port = htons(port_.number()), .sin_addr = {htonl(INADDR_LOOPBACK)}, .sin_zero = {}};
    EXPECT_EQ(::bind(listener_, reinterpret_cast<const sockaddr*>(&at), sizeof at), 0);
    EXPECT_EQ(::listen(listener_, 4), 0);
  }
  ~HeldAdminPort() {
    ::close(connection_);
    ::close(listener_);
  }
  HeldAdminPort(const HeldAdminPort&) = delete;
  HeldAdminPort& operator=(const HeldAdminPort&) = delete;

  [[nodiscard]] std::string address() const { return "127.0.0.1:" + std::to_string(port_.number()); }
  bool await_request() {
    pollfd waiting{.fd = listener_, .events = POLLIN, .revents = 0};
    if (::poll(&waiting, 1, static_cast<int>(patience.count())) != 1) return false;
    connection_ = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
    std::array<char, 4096> request{};
    return ::read(connection_, request.data(), request.size()) > 0;
  }
  void answer(const std::string& body) const {
    const std::string reply = "HTTP/1.1 200 OK\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
    ::send(connection_, reply.data(), reply.size(), MSG_NOSIGNAL);
  }

 private:
  ReservedPort port_;
  int listener_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  int connection_ = -1;
};

}  // namespace keel::test
