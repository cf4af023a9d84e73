// Writes the data of the tests' small service, with every store, with the library that this is compiled against. For each
// there is a data directory with a snapshot and later entries, the store, and a backup of the snapshot. Usage: stores FOLDER
#include <fstream>

#include "../../unit/server/backup/programs.hpp"
#include "../../unit/server/backup/released_data.hpp"
#include "keel/storage/snapshot_file.hpp"

using namespace keel;
using namespace keel::test;

namespace {

void back_up(Replica& replica, const std::filesystem::path& file) {
  const Index index =
      on_node<Index>(replica, [](Node& node, auto done) { node.take_snapshot(std::move(done)); }).value();
  const SnapshotInfo info =
      on_node<SnapshotInfo>(replica, [](Node& node, auto done) { done(node.snapshots().back()); }).value();
  auto writer = SnapshotFileWriter::create(file).value();
  for (std::uint64_t at = 0; at < info.bytes;) {
    const auto piece = on_node<std::vector<std::byte>>(
        replica, [&](Node& node, auto done) { node.read_snapshot(index, at, 1u << 20, std::move(done)); });
    writer.add(piece.value()).value();
    at += piece->size();
  }
  writer.finish(info, {info.base.genesis->cluster_id(), GroupId(), NodeId(1)}).value();
}

// The file `expected` has a line each: the state in the backup, the last state, the session's id.
void write(const ReleasedKind& kind, const std::filesystem::path& folder) {
  std::filesystem::create_directories(folder);
  const ReservedPort port;
  ReplicaOptions options;
  options.cluster = "released";
  options.id = 1;
  options.members[1] = fmt::format("127.0.0.1:{}", port.number());
  options.directory = folder / "data";
  options.election_timeout = std::chrono::milliseconds(100);
  options.heartbeat_interval = std::chrono::milliseconds(30);
  options.tune = [](ReplicaSettings& settings) { settings.log.segment_bytes = 64u << 10; };
  Program program(kind.store, kind.wrapper, options, folder / "store");
  let_sessions_last(program);
  program.open().value();
  program.state();  // waits for the election
  std::uint64_t session = 0;
  if (kind.wrapper == Wrapper::sessions)
    session = std::stoull(submit_in_session(*program.replica, "", {.kind = EntryKind::session}));
  const auto submit = [&](const std::string& text, std::uint64_t number) {
    if (session != 0)
      return submit_in_session(*program.replica, text,
                               {.session = session, .sequence = session_sequence(number, number)});
    return program.submit(program.files ? to_string(program.files->put(text).get().value()) : text).reply;
  };
  std::ofstream expected(folder / "expected");
  expected << submit("saved", 1) << "\n";
  back_up(*program.replica, folder / "backup");
  expected << submit("logged", 2) << "\n" << session << "\n";
}

}  // namespace

int main(int /*argc*/, char** argv) {
  for (const ReleasedKind& kind : released_kinds)
    write(kind, std::filesystem::path(argv[1]) / kind.name);
  write(lmdb_with_sessions, std::filesystem::path(argv[1]) / lmdb_with_sessions.name);
}
