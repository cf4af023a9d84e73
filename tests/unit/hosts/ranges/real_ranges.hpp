// Hosts with ranges, on their own threads and on loopback.
#pragma once

#include <array>
#include <deque>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "keel/client.hpp"
#include "keel/host.hpp"
#include "range_commands.hpp"
#include "reserved_port.hpp"
#include "temporary_directory.hpp"

namespace keel::test {

struct RealRangeSetup {
  OpenRangeDatabase (*database)();  // called once for each test
  std::size_t threads;
};
inline std::ostream& operator<<(std::ostream& out, const RealRangeSetup& setup) {
  return out << setup.threads << " threads";
}

class RealRangesTest : public testing::TestWithParam<RealRangeSetup> {
 protected:
  static constexpr CallOptions patient{.timeout = std::chrono::minutes(2)};
  static constexpr ReadOptions patient_read{.timeout = patient.timeout};

  RealRangesTest() {
    options_.ranges = range_test_options();
    options_.ranges->database = GetParam().database();
    options_.ranges->memory_bytes = 8u << 20;
    options_.sessions.emplace();
    options_.election_timeout = std::chrono::milliseconds(400);
    options_.heartbeat_interval = std::chrono::milliseconds(20);
    options_.start = Start::new_cluster;
    options_.log_levels = LogLevel::off;
    options_.log_bytes = 64u << 10;
    options_.segment_bytes = 1u << 20;
    options_.threads = GetParam().threads;
    options_.clients.listen = "127.0.0.1:0";
  }

  // Range 1 has all keys.
  void found(std::uint64_t size, std::vector<std::uint64_t> voters = {1}) {
    for (std::uint64_t id = 1; id <= size; ++id)
      options_.hosts[id] = "127.0.0.1:" + std::to_string(ports_.at(id - 1).number());
    for (std::uint64_t id = 1; id <= size; ++id)
      hosts_.push_back(open(id).value());
    options_.start = Start::join_or_found;
    host(1).create_group({.id = 1, .voters = std::move(voters), .range = KeyRange()}, patient).get().value();
  }
  Result<Host> open(std::uint64_t id) {
    options_.id = id;
    options_.directory = folder_.path() / std::to_string(id);
    return Host::open(options_);
  }
  // The old objects live until the new ones are open.
  void reopen_all() {
    for (Host& each : hosts_)
      each.close();
    for (std::uint64_t id = 1; id <= hosts_.size(); ++id)
      host(id) = open(id).value();
  }
  Host& host(std::uint64_t id) { return hosts_.at(id - 1); }
  Client connect() {
    ClientOptions options{.servers = {}, .cluster = options_.cluster, .exactly_once = true};
    for (const Host& each : hosts_)
      options.servers.push_back(each.client_address());
    return Client::open(options).value();
  }

  // The reply, or the name of the error.
  template <class Target>
  static std::string run(const Target& target, const std::string& command) {
    const Result<Applied> applied = target.submit(command, patient).get();
    return applied ? applied->reply : std::string(to_string(applied.error().code));
  }
  static std::string read(const Group& group, const std::string& key) {
    const auto query = [&](const RangeReader& range) { return range.get(key).value_or("none"); };
    const Result<std::string> value = group.read<RangeReader>(query, patient_read).get();
    return value ? *value : std::string(to_string(value.error().code));
  }
  // A replica that was just split off or imported may not have started on this host yet.
  Group group(std::uint64_t id, std::uint64_t number) {
    EXPECT_TRUE(comes_true([&] { return host(id).group(number).has_value(); }));
    return host(id).group(number).value();
  }
  static bool comes_true(const std::function<bool()>& condition) {
    const auto end = std::chrono::steady_clock::now() + patient.timeout;
    while (!condition()) {
      if (std::chrono::steady_clock::now() > end) return false;
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
    return true;
  }

  TemporaryDirectory folder_;
  std::array<ReservedPort, 3> ports_;
  HostOptions options_{.cluster = "shop", .hosts = {}, .directory = {}};
  std::deque<Host> hosts_;
};

// Its tests are in threads_test.cpp, and run on each database.
class RealRanges : public RealRangesTest {};

}  // namespace keel::test
