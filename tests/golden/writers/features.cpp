// Writes the data of the tests' small service with timers, consumers' names and users, with the library that this is compiled
// against. One of each is in the snapshot and the backup, and one only in the log. Usage: features FOLDER
#include <fstream>

#include "../../unit/server/backup/released_data.hpp"

namespace keel::test {
namespace {

// Adds a timer that stays, one that fires, a name and a user, all called `name`. Returns the first entry that the name holds.
Index add_features(Program& program, const std::string& name, UserRole role) {
  const Index first = program.submit(name).position.index;
  program.replica->follow(first, {.name = name}).next().get().value();
  program.replica->change_user({.name = name, .role = role, .password = password_of(name)}, unhurried).get().value();
  program.submit("*" + name);
  Consumer consumer = program.replica->follow(program.submit("!fired-" + name).position.index);
  while (std::ranges::none_of(consumer.next().get().value(), &FollowedCommand::is_timer)) {
  }
  return first;
}

// The file `expected` has a line each: the state in the backup, the last state, the entries that the names hold.
void write_features(const ReleasedKind& kind, const std::filesystem::path& folder) {
  std::filesystem::create_directories(folder);
  const ReservedPort port;
  ReplicaOptions options;
  options.cluster = "released";
  options.id = 1;
  options.members[1] = fmt::format("127.0.0.1:{}", port.number());
  options.directory = folder / "data";
  options.start = Start::new_cluster;
  options.tune = [](ReplicaSettings& settings) { settings.log.segment_bytes = 64u << 10; };
  Program program(kind.store, kind.wrapper, options, folder / "store");
  program.open().value();
  std::ofstream expected(folder / "expected");
  const Index saved = add_features(program, "saved", UserRole::admin);
  expected << program.state() << "\n";
  program.replica->backup(folder / "backup").get().value();
  const Index logged = add_features(program, "logged", UserRole::read);
  expected << program.state() << "\n" << saved.value() << " " << logged.value() << "\n";
}

}  // namespace
}  // namespace keel::test

int main(int /*argc*/, char** argv) {
  for (const keel::test::ReleasedKind& kind : keel::test::kinds_with_features)
    keel::test::write_features(kind, std::filesystem::path(argv[1]) / kind.name);
}
