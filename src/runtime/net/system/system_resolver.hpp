#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "runtime/net/network.hpp"

namespace keel::net {

// Asks the system for the numeric addresses of a host, and blocks meanwhile. Error: `not_found`, with the system's
// reason.
[[nodiscard]] Result<std::vector<std::string>> look_up(const std::string& host);
// The TCP port with this name, such as "http"; nothing if the system knows none. May block.
[[nodiscard]] std::optional<std::uint16_t> port_of_service(const std::string& name);

// A lookup can block for many seconds when a name server is down, so each runs on a separate thread: names do not wait
// for each other, and threads that are still blocked when the resolver is destroyed are left to end by themselves. If a
// name can no longer be resolved, its last known addresses are kept.
class SystemResolver final : public Resolver {
 public:
  using Lookup = std::function<Result<std::vector<std::string>>(const std::string& host)>;
  struct Options {
    Lookup lookup = {};                        // empty: `look_up`
    Duration fresh = std::chrono::seconds(5);  // how long each result, good or bad, is reused
  };

  explicit SystemResolver(Options options);

  std::optional<Result<Addresses>> find(const Address& address) override;
  Result<Addresses> wait_for(const Address& address, Duration longest) override;

 private:
  struct Shared;  // the state shared with the lookup threads
  std::shared_ptr<Shared> shared_;
};

}  // namespace keel::net
