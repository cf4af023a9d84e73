// Writes a replica with typed commands. The snapshot, which is also the backup, and the log after it each have a command of
// version 1, one of version 2, a timer that has fired and one that waits. Usage: typed_depot FOLDER
#include "typed_depot.hpp"

#include "golden_replica.hpp"
#include "keel/typed/caller.hpp"

int main(int argc, char** argv) {
  using namespace keel::test;
  if (argc != 2) return 2;
  const std::filesystem::path folder = argv[1];
  const ReservedPort port;
  depot::Machine machine;
  keel::Replica replica = keel::Replica::open(golden_options(folder, port), machine).value();
  const auto calls = keel::typed(replica, machine);
  const auto fill = [&](const std::string& name) {
    calls.submit(depot::parcel(name)).get().value();
    const std::uint64_t count = calls.submit(depot::parcel(name, "new")).get().value();
    calls.submit(depot::Delay{depot::parcel(name, "fired")}).get().value();
    while (calls.read(depot::List()).get().value().size() == count) {
    }
    calls.submit(depot::Delay{depot::parcel(name, "waits"), std::chrono::days(36'000)}).get().value();
  };
  fill("saved");
  end_with_snapshot_and_tail(replica, folder / "backup", [&] { fill("logged"); });
}
