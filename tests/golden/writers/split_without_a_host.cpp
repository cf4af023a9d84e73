// Writes the directories of three hosts without sessions, as a crash leaves them. Group 2 was split from group 1 while host 3 was
// down, so it is still at format level 2, and has taken a command and a timer at that level. Usage: split_without_a_host FOLDER
#include <cstdlib>

#include "split_hosts.hpp"

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  constexpr keel::CallOptions patient{.timeout = std::chrono::minutes(1)};
  const std::array<keel::test::ReservedPort, 3> ports;
  std::vector<keel::Host> hosts;
  for (const std::uint64_t id : {1, 2, 3})
    hosts.push_back(keel::Host::open(keel::test::split_host_options(argv[1], ports, id)).value());
  hosts[0].create_group({.id = 1, .voters = {1, 2, 3}}, patient).get().value();
  // Each host must have the group before one of them stops.
  for (const keel::Host& host : hosts) {
    while (!host.group(1)) {
    }
    host.group(1)->submit("z", patient).get().value();
  }
  hosts[2].close();

  const keel::Group parent = hosts[0].group(1).value();
  const auto count = [](const keel::test::Counters& counters) { return counters.get("z"); };
  parent.read<keel::test::Counters>(count, {.timeout = patient.timeout}).get().value();  // waits for a leader
  parent.split({.child = 2, .data = "m"}, patient).get().value();
  parent.submit("a", patient).get().value();
  const keel::Group child = hosts[0].group(2).value();
  child.submit("y 3000000000000", patient).get().value();
  const bool has_count = child.submit("z", patient).get().value().reply == "4";
  std::_Exit(has_count && child.status().get().value().members->format_level == 2 ? 0 : 1);
}
