// A data directory of 0.1 with arbitrary bytes: an upgrade either converts it, or refuses it and changes nothing.
// The first byte says whether checksums are corrected first. The rest are files as in wal.cpp, where 254 is `identity` and
// 253 is `peers`.
#include "server/upgrade/upgrade.hpp"

#include "replay/accepted.hpp"
#include "server/upgrade/v01/formats.hpp"
#include "wal_fuzz.hpp"

namespace {

using namespace keel;

void fix_segment_of_0_1(std::span<std::byte> file) {
  constexpr std::size_t header_bytes = 72;
  const auto salt = wire::load<std::uint64_t>(file.subspan(48).data());
  fuzz::fix_checksum(file.first(header_bytes), wire::load<std::uint64_t>(file.data()));
  for (auto rest = file.subspan(segment_prefix); rest.size() >= v01::head_fixed;) {
    const std::uint64_t head = v01::head_size(rest, salt).value_or(0);
    const std::uint64_t frames = wire::load<std::uint32_t>(rest.subspan(20).data());
    if (head == 0 || aligned(head + frames) > rest.size()) break;
    fuzz::fix_checksum(rest.first(head), salt);
    fuzz::fix_frames(rest.subspan(head, frames));
    rest = rest.subspan(aligned(head + frames));
  }
  if (const auto size = footer_size(file); size && *size <= file.size())
    fuzz::fix_checksum(file.last(*size), fuzz::footer_magic);
}

void put_file(sim::SimMedia& media, std::uint8_t which, ByteView contents, bool fixes) {
  std::vector<std::byte> bytes(contents.begin(), contents.end());
  if (which == 253 || which == 254) {
    if (fixes && bytes.size() >= 16) fuzz::fix_checksum(bytes, wire::load<std::uint64_t>(bytes.data()));
    return media.put(which == 254 ? "identity" : "peers", bytes);
  }
  bytes.resize((bytes.size() / 4096 + (bytes.size() % 4096 != 0 || bytes.empty() ? 1 : 0)) * 4096);
  if (fixes) which == 0 ? fuzz::fix_votes(bytes) : fix_segment_of_0_1(bytes);
  media.put(which == 0 ? std::string(vote_file_name) : segment_name(which), bytes);
}

Result<UpgradeReport> upgrade(sim::SimMedia& media) {
  test::TestExecutor executor;
  sim::SimDisk disk(executor, media);
  const RunUntil run = [&](const std::function<bool()>& ended) {
    KEEL_ASSERT(executor.run_until(ended, std::chrono::seconds(0)), "everything that was begun ends");
  };
  return upgrade_disk(disk, executor, run, {}, 1);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const bool fixes = (*data & 1) != 0;
  sim::SimMedia media(1);
  for (auto input = fuzz::Input(data, size).subspan(1); input.size() >= 3 && media.files().size() < 16;) {
    const std::size_t length = std::min<std::size_t>(input[1] | std::size_t{input[2]} << 8, input.size() - 3);
    put_file(media, input[0], std::as_bytes(input.subspan(3, length)), fixes);
    input = input.subspan(3 + length);
  }
  const sim::SimMedia before = media.copy(1);
  if (const auto report = upgrade(media)) {
    fuzz::was_accepted = report->converted;
    const auto again = upgrade(media);
    KEEL_ASSERT(again && !again->converted, "a converted directory is current");
    return 0;
  }
  for (const std::string& name : before.files()) {
    const bool is_resumed = name == vote_file_name;  // its bytes may spell an interrupted upgrade
    KEEL_ASSERT(is_resumed || media.contents(name) == before.contents(name), "a refusal changes nothing");
  }
  return 0;
}
