// Writes a replica whose commands and state are plain structs. The snapshot, which is also the backup, has the schema and the
// order "saved". The log after it has the order "logged", a refusal, and the records of their results. Usage: plain_orders FOLDER
#include "plain_orders.hpp"

#include "golden_replica.hpp"
#include "keel/typed/caller.hpp"

int main(int argc, char** argv) {
  using namespace keel::test;
  if (argc != 2) return 2;
  const std::filesystem::path folder = argv[1];
  const ReservedPort port;
  orders::Machine machine;
  keel::Replica replica = keel::Replica::open(golden_options(folder, port), machine).value();
  const auto calls = keel::typed(replica, machine);
  const auto place = [&](const std::string& name) { return calls.submit(orders::order(name)).get().value(); };
  if (!place("saved") || replica.status().get().value().members->schema.empty()) return 1;
  end_with_snapshot_and_tail(replica, folder / "backup", [&] {
    if (!place("logged")) std::_Exit(1);
    const keel::Index last = replica.status().get().value().raft.applied;
    if (place("saved")) std::_Exit(1);
    while (replica.status().get().value().raft.applied.value() < last.value() + 2) {  // until a record of the results
    }
  });
}
