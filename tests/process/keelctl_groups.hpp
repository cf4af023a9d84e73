// Three hosts that run in this process, for tests of keelctl.
#pragma once

#include <array>

#include <gmock/gmock.h>

#include "keel/host.hpp"
#include "keelkv_cluster.hpp"
#include "key_counters.hpp"

namespace keel::test {

class KeelctlGroups : public testing::Test {
 protected:
  void SetUp() override {
    HostOptions& options = options_;
    for (const ReservedPort& port : ports_)
      options.hosts.emplace(options.hosts.size() + 1, "127.0.0.1:" + std::to_string(port.number()));
    options.start = Start::new_cluster;
    options.admin.listen = "127.0.0.1:0";
    options.log_levels = LogLevel::off;
    options.segment_bytes = 1u << 20;
    if (!options.make_machine) options.make_machine = [](const GroupInfo&) { return std::make_unique<Counters>(); };
    for (std::uint64_t id = 1; id <= ports_.size(); ++id)
      open(id);
    options.start = Start::join_or_found;
  }
  void open(std::uint64_t id) {
    options_.id = id;
    options_.directory = folder_.path() / std::to_string(id);
    admin_ += hosts_.emplace_back(Host::open(options_).value()).admin_address() + ",";
  }
  // Repeats the command until its output has this text.
  [[nodiscard]] std::string await(const std::vector<std::string>& words, std::string_view text) const {
    std::string shown;
    for (const auto end = in(patience); !shown.contains(text) && std::chrono::steady_clock::now() < end;)
      shown = tool(words);
    return shown;
  }
  // The exit status, a blank, and all that it has printed.
  [[nodiscard]] std::string tool(std::vector<std::string> words) const {
    words.insert(words.end(), {"--admin", admin_});
    return offline(std::move(words));
  }
  [[nodiscard]] static std::string offline(std::vector<std::string> words) {
    words.insert(words.begin(), KEEL_APP_KEELCTL);
    const Ended ended = run(std::move(words));
    return std::to_string(ended.status.value_or(-1)) + " " + ended.out + ended.err;
  }

  const CallOptions patient_{.timeout = patience};
  TemporaryDirectory folder_;
  std::array<ReservedPort, 3> ports_;
  HostOptions options_{.cluster = "shop", .hosts = {}, .directory = {}};
  std::vector<Host> hosts_;
  std::string admin_;
};

}  // namespace keel::test
