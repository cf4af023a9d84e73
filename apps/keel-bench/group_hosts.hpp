#pragma once

#include <array>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "keel-bench/servers.hpp"
#include "keel-demo/child.hpp"
#include "keel-demo/held_ports.hpp"
#include "keel/host.hpp"
#include "keel/replica.hpp"

namespace bench::groups {

// A state machine without state. It has snapshots, so that its log stays short.
struct Stateless final : keel::SimpleMachine {
  keel::Reply execute(const keel::Command& /*command*/) override { return {}; }
  [[nodiscard]] std::optional<std::string> save() const override { return ""; }
  bool load(std::string_view /*state*/) override { return true; }
};

template <class T>
T value_or_throw(keel::Result<T> result) {
  if (!result) throw std::runtime_error(result.error().message);
  return std::move(result).value();
}

inline constexpr keel::CallOptions patient{.timeout = std::chrono::minutes(2)};

using Submit = std::function<void(keel::Completion<keel::Applied>)>;

// Keeps so many commands in flight while `goes_on` says so, and returns how many were answered.
std::size_t keep_in_flight(const Submit& submit, std::size_t in_flight,
                           const std::function<bool(std::size_t sent)>& goes_on);

// One of three servers on loopback.
struct Seat {
  std::uint64_t id = 1;
  std::vector<int> ports;
  std::string folder;
  std::size_t threads = 1;
  int admin_port = 0;  // 0: none

  [[nodiscard]] keel::Host open_host() const;
  [[nodiscard]] keel::Replica open_replica(Stateless& machine) const;
};

// What a process uses.
struct Usage {
  double cpu_seconds = 0;
  double resident_bytes = 0;
  long threads = 0;
  long descriptors = 0;
  double read_bytes = 0;  // from files
};

// Servers 2 and 3, each in a process of its own. This process is server 1.
class OtherServers {
 public:
  OtherServers(const std::string& parent, bool are_replicas, std::size_t threads = 1);

  [[nodiscard]] const Seat& own_seat() const { return seat_; }
  // Returns when it has opened, and all its groups can serve.
  void start(std::uint64_t id);
  void kill(std::uint64_t id) { children_.at(id - 2).kill(); }
  [[nodiscard]] Usage usage_of(std::uint64_t id) const;

 private:
  Folder folder_;
  demo::HeldPorts held_;
  Seat seat_;
  const bool are_replicas_;
  std::array<demo::Child, 2> children_;
};

}  // namespace bench::groups
