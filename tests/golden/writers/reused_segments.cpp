// Writes a replica whose log is in reused segments, as a crash leaves it. The older one was a spare, and the one with the last
// record has sector prints. The file `expected` has the count of the key "a". Usage: reused_segments FOLDER
#include <fstream>

#include "golden_replica.hpp"
#include "key_counters.hpp"

int main(int argc, char** argv) {
  using namespace keel::test;
  if (argc != 2) return 2;
  const std::filesystem::path folder = argv[1];
  const ReservedPort port;
  Counters machine;
  keel::Replica replica = keel::Replica::open(golden_options(folder, port), machine).value();
  std::string count;
  const auto add = [&](int commands) {
    for (int each = 0; each < commands; ++each)
      count = replica.submit("a " + std::string(3000, '.')).get().value().reply;
  };
  for (int round = 0; round < 2; ++round) {  // the second snapshot frees the segments before the first
    add(120);
    replica.backup(folder / "backup").get().value();
    std::filesystem::remove(folder / "backup");
  }
  add(70);  // past the spares, which have no prints
  replica.submit("last-record").get().value();
  std::ofstream(folder / "expected") << count;
  std::_Exit(0);
}
