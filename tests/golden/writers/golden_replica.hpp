// A cluster of one member, for writers and for the tests that read their data.
#pragma once

#include <cstdlib>
#include <filesystem>
#include <string>

#include "keel/replica/lite.hpp"
#include "reserved_port.hpp"

namespace keel::test {

// The data directory is `folder / cluster`.
inline ReplicaOptions golden_options(const std::filesystem::path& folder, const ReservedPort& port,
                                     const std::string& cluster = "released") {
  ReplicaOptions options{.cluster = cluster,
                         .id = 1,
                         .members = {{1, "127.0.0.1:" + std::to_string(port.number())}},
                         .directory = folder / cluster};
  options.start = Start::new_cluster;
  options.log_levels = LogLevel::off;
  options.tune = [](ReplicaSettings& settings) { settings.log.segment_bytes = 64u << 10; };
  return options;
}

// Takes a snapshot, which is also the backup, runs `write_tail`, and ends the process as a crash would. The exit status
// is 1 if a later snapshot has covered the tail.
[[noreturn]] void end_with_snapshot_and_tail(Replica& replica, const std::filesystem::path& backup, auto write_tail) {
  replica.backup(backup).get().value();
  const Index snapshot = replica.status().get().value().snapshot;
  write_tail();
  std::_Exit(snapshot != Index() && replica.status().get().value().snapshot == snapshot ? 0 : 1);
}

}  // namespace keel::test
