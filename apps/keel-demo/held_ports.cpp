#include "keel-demo/held_ports.hpp"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <string>

namespace demo {

HeldPorts::~HeldPorts() {
  for (const int fd : sockets_)
    ::close(fd);
}

keel::Result<std::vector<int>> HeldPorts::take(std::size_t count) {
  std::vector<int> ports;
  while (ports.size() < count) {
    const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0) sockets_.push_back(fd);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    auto* raw = reinterpret_cast<sockaddr*>(&address);
    socklen_t size = sizeof(address);
    const int on = 1;
    if (fd < 0 || ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0 || ::bind(fd, raw, size) != 0 ||
        ::getsockname(fd, raw, &size) != 0) {
      return keel::fail(keel::ErrorCode::io, std::string("no free port on 127.0.0.1: ") + std::strerror(errno));
    }
    ports.push_back(ntohs(address.sin_port));
  }
  return ports;
}

}  // namespace demo
