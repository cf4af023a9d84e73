#pragma once

#include <cstddef>
#include <vector>

#include "keel/base/error.hpp"

namespace demo {

// Ports of 127.0.0.1 that the system gives to no other program, also while their server is down. They stay bound here
// without listening, so a server that sets SO_REUSEADDR can use them.
class HeldPorts {
 public:
  HeldPorts() = default;
  HeldPorts(const HeldPorts&) = delete;
  HeldPorts& operator=(const HeldPorts&) = delete;
  ~HeldPorts();

  keel::Result<std::vector<int>> take(std::size_t count);

 private:
  std::vector<int> sockets_;
};

}  // namespace demo
