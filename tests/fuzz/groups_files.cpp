// A shared log with arbitrary bytes at any place of its files: a survey reads it, and one damaged block costs nothing.
#include "../unit/hosts/log/shared_disk.hpp"
#include "core/base/assert.hpp"
#include "damaged_media.hpp"
#include "hosts/log/log_survey.hpp"
#include "keel/wire/frame.hpp"

namespace {

using namespace keel;

constexpr Index last_entry{30};

test::MediaFiles good_files() {
  test::SharedDisk disk(1, 32u << 10);
  KEEL_ASSERT(disk.open(), "a new log opens");
  disk.log->begin_group(GroupId(1), {std::byte{1}});
  shared::GroupLog log(*disk.log, GroupId(1));
  for (Index index(1); index <= last_entry; ++index) {
    WriteBatch batch;
    batch.entries.push_back({index, Term(1), EntryKind::command, Payload::copy_of(std::vector<std::byte>(200))});
    wire::frame(batch.entries.back(), ClusterId(2), GroupId(1));
    KEEL_ASSERT(disk.wait<void>([&](auto done) { log.write(std::move(batch), std::move(done)); }), "it is written");
  }
  test::MediaFiles files{{std::string(mark_file), encode(disk.log->mark(0, {}), ClusterId(1))}};
  disk.crash();
  for (const auto& [name, bytes] : test::files_of(disk.media))
    files[std::string(prefix_of_shared_log) + name] = bytes;
  return files;
}

}  // namespace

// The input: a file, a sector, how often to write the rest there, and the rest.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const test::MediaFiles good = good_files();
  if (size < 4) return 0;
  const ByteView rest = std::as_bytes(std::span(data, size)).subspan(3);
  test::MediaFiles files = good;
  std::vector<std::byte>& bytes = std::next(files.begin(), data[0] % std::ssize(files))->second;
  const std::size_t offset = data[1] * sector_bytes % bytes.size();
  const std::size_t count = std::min(data[2] * rest.size(), bytes.size() - offset);
  for (std::size_t at = 0; at < count; ++at)
    bytes[offset + at] = rest[at % rest.size()];

  test::TestExecutor executor;
  sim::SimMedia media(1);
  test::replace_files(media, files);
  sim::SimDisk disk(executor, media);
  shared::LogSurvey survey(disk, {ClusterId(1), catalogue_group, NodeId(1)});
  if (!survey.run() || (offset % parity_bytes) + count > parity_bytes) return 0;  // it may claim another format
  KEEL_ASSERT(survey.can_start() && survey.groups().at(GroupId(1)).readable_until == last_entry, "nothing is lost");
  return 0;
}
