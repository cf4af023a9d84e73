// Writes a replica with each recipe, around a machine of its own. Objects called "saved" are in the snapshot and the backup,
// and those called "logged" only in the log. Prints the versions, ids and tokens that it was given. Usage: recipes FOLDER
#include "keel/recipes.hpp"

#include <iostream>

#include "golden_replica.hpp"
#include "key_counters.hpp"

namespace {

constexpr std::chrono::years lasting(99);

keel::HeldLock fill(const keel::Recipes& recipes, const std::string& name) {
  const keel::Map map = recipes.map(name);
  const auto first = map.put("plain", "old").get().value().value();
  const auto plain = map.put("plain", std::string("\0\xff", 2), {.if_version = first}).get().value().value();
  map.put("plain", "refused", {.if_value = "old"}).get().value();
  const auto leased = map.put("leased", name, {.ttl = lasting}).get().value().value();
  const auto brief = map.put("brief", "x", {.ttl = std::chrono::milliseconds(1)}).get().value().value();
  const auto expired = map.changes("brief", brief).get().value().items.at(0).version;

  const keel::WorkQueue queue = recipes.queue(name);
  for (const char* const payload : {"done", "taken", "retried"})
    queue.put(payload).get().value();
  queue.put("delayed", lasting).get().value();
  queue.acknowledge(queue.take().get().value().value()).get().value();
  const keel::Job taken = queue.take().get().value().value();
  queue.extend(taken, lasting).get().value();
  queue.retry(queue.take().get().value().value()).get().value();

  recipes.counter(name).add(-5'000'000'000).get().value();
  recipes.counter("both").add(21).get().value();
  recipes.lock(name).acquire({.lease = lasting}).get().value().value().release().get().value();
  keel::HeldLock held = recipes.lock(name).acquire({.lease = lasting, .value = name}).get().value().value();
  std::cerr << name << ": versions " << first << " " << plain << " " << leased << " " << brief << " " << expired
            << ", job " << taken.id << " " << taken.token << ", lock " << held.token() << "\n";
  return held;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  const std::filesystem::path folder = argv[1];
  const keel::test::ReservedPort port;
  keel::test::Counters own;
  keel::RecipeMachine machine(own);
  keel::Replica replica = keel::Replica::open(keel::test::golden_options(folder, port), machine).value();
  const keel::Recipes recipes(replica, machine);
  std::vector<keel::HeldLock> held;
  replica.submit("own").get().value();
  held.push_back(fill(recipes, "saved"));
  recipes.map("both").put("erased", "later").get().value();
  keel::test::end_with_snapshot_and_tail(replica, folder / "backup", [&] {
    replica.submit("own").get().value();
    held.push_back(fill(recipes, "logged"));
    recipes.map("both").erase("erased").get().value();
  });
}
