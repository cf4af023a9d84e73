#include "keel-bench/start.hpp"

#include <chrono>
#include <fstream>
#include <string>
#include <thread>

#include "keel-bench/cluster.hpp"
#include "keel-bench/member_load.hpp"
#include "keel-bench/or_throw.hpp"
#include "keel-bench/stats.hpp"
#include "keel/replica.hpp"

namespace bench {
namespace {

constexpr double bytes_in_mebibyte = 1 << 20;

class Echo final : public keel::SimpleMachine {
 public:
  [[nodiscard]] keel::MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
  keel::Reply execute(const keel::Command& command) override { return keel::Reply(command.text()); }
};

double own_status(std::string_view field) {
  std::ifstream status("/proc/self/status");
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with(field)) return std::stod(line.substr(field.size()));
  }
  return 0;
}

double mebibytes_in(const std::filesystem::path& folder) {
  double bytes = 0;
  for (const auto& file : std::filesystem::directory_iterator(folder))
    bytes += static_cast<double>(file.file_size());
  return bytes / bytes_in_mebibyte;
}

// Returns when it has acknowledged a write.
keel::Replica open_and_write(const keel::ReplicaOptions& options, Echo& machine) {
  keel::Replica replica = value_or_throw(keel::Replica::open(options, machine));
  value_or_throw(replica.submit("x").get());
  return replica;
}

}  // namespace

std::vector<Ratio> measure_start(const std::filesystem::path& parent, int restarts) {
  const Folder folder(parent);
  demo::HeldPorts held;
  keel::ReplicaOptions options{.cluster = "bench",
                               .id = 1,
                               .members = {{1, loopback_address(value_or_throw(held.take(1)).front())}},
                               .directory = folder.path()};
  options.start = keel::Start::new_cluster;
  Echo machine;
  std::vector<Ratio> figures;
  {
    const double kibibytes = own_status("VmRSS:");
    const std::uint64_t written = written_bytes();
    const auto replica = open_and_write(options, machine);
    std::this_thread::sleep_for(std::chrono::seconds(1));  // to be idle
    figures = {{"a new replica: MiB on disk", mebibytes_in(folder.path()), "aim: at most 2"},
               {"a new replica: MiB written", static_cast<double>(written_bytes() - written) / bytes_in_mebibyte,
                "aim: at most 2"},
               {"a new idle replica: MiB of memory, with its code", (own_status("VmRSS:") - kibibytes) / 1024,
                "aim: at most 4"},
               {"a new idle replica: threads, with the program's own", own_status("Threads:"), "aim: at most 3"}};
  }
  options.start = keel::Start::existing;
  std::vector<double> timeouts;
  for (int restart = 0; restart < restarts; ++restart) {
    Echo unused;
    const auto began = std::chrono::steady_clock::now();
    const auto replica = open_and_write(options, unused);
    timeouts.push_back(std::chrono::duration<double>(std::chrono::steady_clock::now() - began) /
                       options.election_timeout);
  }
  figures.push_back({"election timeouts from the restart of a sole voter to its first write",
                     median(timeouts).value_or(0), "aim: at most 0.05"});
  return figures;
}

}  // namespace bench
