// Writes data directories with the library of 0.1, which this is compiled against. Usage: log_of_0_1 FOLDER
#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <string>

#include <fmt/format.h>

#include "keel/storage/data_directory.hpp"
#include "keel/storage/posix_disk.hpp"
#include "keel/storage/write_ahead_log.hpp"
#include "keel/wire/frame.hpp"
#include "test_executor.hpp"

using namespace keel;
namespace fs = std::filesystem;

namespace {

const Genesis genesis = make_genesis("diary", {{.id = NodeId(1), .address = "one:1", .data = "first"},
                                               {.id = NodeId(2), .role = MemberRole::learner, .address = "two:2"}});

// Entry 10 is larger than a segment, 12 has a kind of the application, 33 moves the learner. Even ones have a session.
Entry entry(std::uint64_t index, std::uint64_t term, EntryKind kind = EntryKind::command) {
  std::string text = fmt::format("entry {} of term {}", index, term);
  text.resize(index == 10 ? 6000 : 200, '.');
  Entry made{Index(index), Term(term), index == 12 ? EntryKind{200} : kind,
             Payload::copy_of(std::as_bytes(std::span(text)))};
  if (kind == EntryKind::term_start) made.payload = Payload::with_size(0);
  if (kind == EntryKind::genesis) made.payload = encode(genesis);
  if (index == 33) {
    Configuration moved = genesis.configuration;
    moved.members[1].address = "moved:2";
    made = {made.index, made.term, EntryKind::configuration, encode(moved)};
  }
  Envelope envelope;
  if (made.kind == EntryKind::command && index % 2 == 0)
    envelope = {.session = 7, .sequence = index, .origin = NodeId(2), .origin_tag = 100 + index};
  if (index > 1) envelope.wall_time = WallTime(std::chrono::seconds(index));
  wire::set_envelope(made.payload, envelope);
  wire::frame(made, genesis.cluster_id(), GroupId());
  return made;
}

// One run of a program.
class Run {
 public:
  Run(const fs::path& directory, bool with_identity) : disk_(PosixDisk::open(directory, executor_).value()) {
    if (with_identity)
      open_data_directory(*disk_, {genesis.cluster_id(), "diary", GroupId(), NodeId(1), Incarnation(0x1111)}).value();
    log_.emplace(*disk_, executor_, WriteAheadLogOptions{.segment_bytes = 4096, .salt_seed = 1},
                 LogIdentity{genesis.cluster_id(), GroupId(), NodeId(1)});
    log_->open().value();
  }

  void write(WriteBatch batch) {
    std::optional<Result<void>> result;
    log_->write(std::move(batch), [&](Result<void> ended) { result = std::move(ended); });
    executor_.run_until([&] { return result.has_value(); });
    result.value().value();
  }
  void found() { write({.hard_state = HardState{Term(1), nobody}, .entries = {entry(1, 1, EntryKind::genesis)}}); }
  void lead(std::uint64_t index, std::uint64_t term) {
    write({.hard_state = HardState{Term(term), NodeId(1)}, .entries = {entry(index, term, EntryKind::term_start)}});
  }
  // Two in each record.
  void append(std::uint64_t first, std::uint64_t last, std::uint64_t term) {
    for (std::uint64_t index = first; index <= last; index += 2) {
      WriteBatch batch{.entries = {entry(index, term)}};
      if (index < last) batch.entries.push_back(entry(index + 1, term));
      write(std::move(batch));
    }
  }
  void meet_learner() {
#ifndef __clang_analyzer__  // the linter reads this file with today's headers, which have no PeerBook
    PeerBook::open(*disk_).value().admit(NodeId(2), Incarnation(0x2222)).value();
#endif
  }

 private:
  test::TestExecutor executor_;
  std::unique_ptr<PosixDisk> disk_;
  std::optional<WriteAheadLog> log_;
};

LogBase base_at(std::uint64_t index, std::uint64_t term) {
  return {.position = {Term(term), Index(index)},
          .genesis = std::make_shared<const Genesis>(genesis),
          .configuration = std::make_shared<const Configuration>(genesis.configuration)};
}

// 0.1 takes an index here. The linters read this file with today's headers, which take a base.
[[maybe_unused]] void set_compaction(std::optional<Index>& to, const LogBase& base) { to = base.position.index; }
[[maybe_unused]] void set_compaction(std::optional<LogBase>& to, const LogBase& base) { to = base; }

// As if the sector with this text had not been written.
void tear(const fs::path& directory, std::string_view text) {
  for (const auto& each : fs::directory_iterator(directory)) {
    std::fstream file(each.path(), std::ios::in | std::ios::out | std::ios::binary);
    const std::size_t at = std::string(std::istreambuf_iterator<char>(file), {}).find(text);
    if (at != std::string::npos) file.seekp(static_cast<std::streamoff>(at)) << std::string(text.size(), '\0');
  }
}

// In the end: 2 to 24 of term 2, 25 to 38 of term 3, 39 to 43 of term 4, and a vote for node 1 in term 4.
void write_member(const fs::path& directory) {
  {
    Run run(directory, true);
    run.found();
    run.meet_learner();
    run.lead(2, 2);
    run.append(3, 30, 2);
    run.write({.hard_state = HardState{Term(3), nobody},
               .truncate_from = Index(25),
               .entries = {entry(25, 3, EntryKind::term_start)}});
    run.append(26, 41, 3);
  }
  tear(directory, "entry 41 of term 3");
  Run run(directory, true);
  run.write({.truncate_from = Index(39)});
  run.lead(39, 4);
  run.append(40, 43, 4);
}

}  // namespace

int main(int /*argc*/, char** argv) {
  const fs::path folder = argv[1];
  write_member(folder / "member");
  const Run empty(folder / "empty", true);

  Run compacted(folder / "compacted", false);
  compacted.found();
  compacted.lead(2, 2);
  compacted.append(3, 32, 2);
  compacted.write({.reset_to = base_at(100, 2)});
  for (std::uint64_t first = 101; first < 180; first += 20) {
    compacted.append(first, first + 19, 2);
    WriteBatch batch;
    set_compaction(batch.compact_to, base_at(first + 4, 2));
    compacted.write(std::move(batch));
  }
}
