// Writes a replica of a named release that records its results. The snapshot, which is also the backup, has SnapshotMaps.
// The log after it has commands, the records of their results, and a check of the state. Usage: recorded_stock FOLDER
#include "recorded_stock.hpp"

#include "golden_replica.hpp"
#include "keel/typed/caller.hpp"

int main(int argc, char** argv) {
  using namespace keel::test;
  if (argc != 2) return 2;
  const std::filesystem::path folder = argv[1];
  const ReservedPort port;
  stock::Machine machine;
  keel::ReplicaOptions options = golden_options(folder, port);
  options.release = stock::release;
  keel::Replica replica = keel::Replica::open(options, machine).value();
  const auto calls = keel::typed(replica, machine);
  calls.submit(stock::Fill{"large", 0, stock::saved_bins}).get().value();
  calls.submit(stock::Fill{"cleared", 0, 1}).get().value();
  calls.submit(stock::Fill{"empty", 0, 0}).get().value();
  end_with_snapshot_and_tail(replica, folder / "backup", [&] {
    calls.submit(stock::Fill{"large", stock::saved_bins - 1, stock::saved_bins + 1}).get().value();
    calls.submit(stock::Clear{"cleared"}).get().value();
    replica.verify().get().value();
    calls.submit(stock::Fill{"logged", 7, 8}).get().value();
    const keel::Index last = replica.status().get().value().raft.applied;
    calls.submit(stock::Fill{"logged", 7, 8}).get().value();
    while (replica.status().get().value().raft.applied.value() < last.value() + 2) {  // until a record of the results
    }
  });
}
