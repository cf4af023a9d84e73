// Writes a replica that has removed three learners. Id 7 is held out in the snapshot, which is also the backup, and id 8 only in
// the log. Id 9 was removed without a hold. Usage: held_ids FOLDER
#include "golden_replica.hpp"
#include "key_counters.hpp"

int main(int argc, char** argv) {
  using namespace keel::test;
  if (argc != 2) return 2;
  const std::filesystem::path folder = argv[1];
  const ReservedPort port;
  const ReservedPort silent_port;
  Counters machine;
  keel::Replica replica = keel::Replica::open(golden_options(folder, port), machine).value();
  const auto add_and_remove = [&](std::uint64_t number, std::optional<bool> hold) {
    const keel::NodeId id(number);
    const std::string address = "127.0.0.1:" + std::to_string(silent_port.number());
    replica.change_members({{.id = id, .role = keel::MemberRole::learner, .address = address}}).get().value();
    replica.change_members({{.id = id, .role = keel::MemberRole::none, .hold = hold}}).get().value();
    replica.submit("a").get().value();
  };
  replica.submit("a").get().value();
  add_and_remove(7, true);
  end_with_snapshot_and_tail(replica, folder / "backup", [&] {
    add_and_remove(8, true);
    add_and_remove(9, std::nullopt);
  });
}
