#pragma once

#include <future>
#include <string>
#include <thread>

#include <gmock/gmock.h>

#include "keel/keel17.hpp"
#include "reserved_port.hpp"
#include "temporary_directory.hpp"

namespace keel17::test {

inline const CallOptions patient{std::chrono::minutes(2)};

// 0 for success.
template <class T>
int code_of(const Result<T>& result) {
  return result ? 0 : result.error().code;
}
inline int code_of(keel_error* error) { return code_of(detail::check(error)); }

// The test's timeout ends it if the condition never holds.
template <class Condition>
void wait_until(Condition condition) {
  while (!condition())
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
}

template <class T>
std::pair<Done<T>, std::future<Result<T>>> promised() {
  auto promise = std::make_shared<std::promise<Result<T>>>();
  return {[promise](Result<T> result) { promise->set_value(std::move(result)); }, promise->get_future()};
}

// The options and the machine of a cluster with one member. The state is all commands, one after the other.
struct Sole {
  Sole() {
    options.cluster = "test";
    options.id = 1;
    options.members = {{1, address}};
    options.directory = folder.path() / "data";
    options.start = KEEL_START_NEW_CLUSTER;
    options.log = [](int, std::string_view, std::string_view) {};
    machine.execute = [this](const Command& command) { return state += command.text(); };
    machine.save = [this] { return state; };
    machine.load = [this](std::string_view saved) { return state = saved, true; };
    machine.answer = [this](std::string_view query) { return std::string(query) + state; };
  }

  Replica open() {
    state.clear();
    ReplicaOptions timed = options;
    timed.tune = [this](keel_replica_options& all) {
      all.election_timeout_ms = election_timeout_ms;
      all.heartbeat_interval_ms = election_timeout_ms / 10;
      if (options.tune) options.tune(all);
    };
    Replica replica = Replica::open(timed, machine).value();
    options.start = KEEL_START_EXISTING;
    return replica;
  }
  std::string read(Replica& replica) { return replica.read(machine.save, patient)->reply; }

  keel::test::TemporaryDirectory folder;
  keel::test::ReservedPort port;
  std::string address = "127.0.0.1:" + std::to_string(port.number());
  std::string state;
  std::int64_t election_timeout_ms = 50;  // the first start waits so long; a sole voter cannot lose an election
  ReplicaOptions options;
  Machine machine;
};

// Runs with the machine on the replica's thread, and with a thread each for the machine and the callbacks.
class CThreads : public ::testing::TestWithParam<bool>, public Sole {
 protected:
  CThreads() {
    options.machine_thread = GetParam();
    options.tune = [](keel_replica_options& all) { all.callback_thread = GetParam() ? 1 : 0; };
  }
};

}  // namespace keel17::test
