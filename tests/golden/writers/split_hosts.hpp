// Three hosts with counters, for split_without_a_host.cpp and the test that reads its data.
#pragma once

#include <array>
#include <filesystem>
#include <string>

#include "keel/host.hpp"
#include "key_counters.hpp"
#include "reserved_port.hpp"

namespace keel::test {

// The data directory is `folder / id`.
inline HostOptions split_host_options(const std::filesystem::path& folder, const std::array<ReservedPort, 3>& ports,
                                      std::uint64_t id) {
  HostOptions options{.cluster = "shop", .id = id, .hosts = {}, .directory = folder / std::to_string(id)};
  for (std::size_t each = 0; each < ports.size(); ++each)
    options.hosts[each + 1] = "127.0.0.1:" + std::to_string(ports[each].number());
  options.make_machine = [](const GroupInfo&) { return std::make_unique<Counters>(); };
  options.log_levels = LogLevel::off;
  options.segment_bytes = 64u << 10;
  return options;
}

}  // namespace keel::test
