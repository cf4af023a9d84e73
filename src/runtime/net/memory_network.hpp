#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "runtime/net/network.hpp"

namespace keel::net {

// What lies between the MemoryNetworks of one thread: routes, listeners and names. It is deterministic, and behaves
// like TCP: a port without a listener refuses, a reader that stalls holds up its writer, and bytes for a closed stream
// bring a reset.
//
// It must outlive its networks, their streams and their listeners, and its executor must run no task after it is
// destroyed.
class MemoryFabric final : public Resolver {
 public:
  struct Options {
    Duration delay = std::chrono::microseconds(100);  // one way
    std::size_t window = 256u << 10;                  // bytes that a stream may write and its reader has not read
  };

  // Bytes travel on `executor`, which should belong to no machine: they still arrive after their sender has died.
  MemoryFabric(Executor& executor, Options options) : executor_(executor), options_(options) {}

  // From now on the name leads to these numeric hosts; to none if the list is empty.
  void set_name(const std::string& name, std::vector<std::string> hosts) { names_[name] = std::move(hosts); }
  // Cuts the route in one direction. Bytes wait until `heal`, as TCP would retransmit them. An attempt to connect is
  // lost, and never ends.
  void cut(const std::string& from, const std::string& to) { routes_[{from, to}].is_cut = true; }
  void heal(const std::string& from, const std::string& to);

  std::optional<Result<Addresses>> find(const Address& address) override;
  Result<Addresses> wait_for(const Address& address, Duration) override { return *find(address); }

 private:
  friend class MemoryNetwork;
  struct Link;
  class End;
  class Port;
  struct Route {
    std::deque<Task> packets;  // each runs when it arrives
    std::size_t due = 0;       // how many packets have completed their delay
    bool is_cut = false;
  };

  void send(const std::string& from, const std::string& to, Task packet);
  static void deliver(Route& route);
  void dial(const std::shared_ptr<Link>& link);
  void answer(const std::shared_ptr<Link>& link);
  std::uint16_t free_port(const std::string& machine);

  Executor& executor_;
  const Options options_;
  std::map<std::string, std::vector<std::string>> names_;
  std::map<std::pair<std::string, std::string>, Route> routes_;   // by the machines at both ends
  std::map<std::pair<std::string, std::uint16_t>, Port*> ports_;  // by machine and number
  std::uint16_t last_port_ = 0;
};

// The network of one machine on a MemoryFabric. It has the numeric address `machine`, and loopback addresses of its
// own.
class MemoryNetwork final : public Network {
 public:
  MemoryNetwork(MemoryFabric& fabric, Executor& executor, std::string machine)
      : fabric_(fabric), executor_(executor), machine_(std::move(machine)) {}

  Executor& executor() override { return executor_; }
  Resolver& resolver() override { return fabric_; }
  Result<std::unique_ptr<Listener>> listen(const Address& address, Listener::Callbacks callbacks) override;
  std::unique_ptr<Stream> connect(Addresses addresses) override;

 private:
  MemoryFabric& fabric_;
  Executor& executor_;
  const std::string machine_;
};

}  // namespace keel::net
