#include "hosts/offline/restore_journal.hpp"

#include <array>
#include <fstream>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/raft/bytes.hpp"
#include "core/wire/checksum.hpp"
#include "server/admin/hex.hpp"
#include "stores/storage/disk/posix_io.hpp"

namespace keel {
namespace {

constexpr std::size_t journal_record_bytes = 2 * sizeof(std::uint64_t);

}  // namespace

// One file can give several ranges, which differ in their first keys.
std::uint64_t RestoreJournal::mark_of(const SavedGroup& saved, LogPosition used) {
  const KeyRange keys = saved.keys.value_or(KeyRange());
  const std::string text = fmt::format("{} {} {} {} {} {}{}", saved.file, saved.checksum, used.term.value(),
                                       used.index.value(), keys.begin.size(), keys.begin, keys.end);
  return wire::checksum_of(as_bytes(text));
}

RestoreJournal::RestoreJournal(const std::filesystem::path& directory, std::uint64_t history)
    : file_(directory / (hex_number(history) + ".restored")) {
  std::ifstream file(file_, std::ios::binary);
  for (std::array<char, journal_record_bytes> record{}; file.read(record.data(), record.size());) {
    ByteReader in(std::as_bytes(std::span(record)));
    const auto mark = in.take<std::uint64_t>();
    groups_[mark] = in.take<std::uint64_t>();
  }
}

std::optional<std::uint64_t> RestoreJournal::group_of(std::uint64_t mark) const {
  const auto found = groups_.find(mark);
  return found == groups_.end() ? std::nullopt : std::optional(found->second);
}

// The record overwrites one that was cut short.
Result<void> RestoreJournal::add(std::uint64_t mark, std::uint64_t group) {
  if (std::exchange(groups_[mark], group) == group) return {};
  std::vector<std::byte> record;
  ByteWriter out(record);
  out.put(mark);
  out.put(group);
  const Descriptor file(::open(file_.c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  const off_t size = file.number < 0 ? -1 : ::lseek(file.number, 0, SEEK_END);
  if (size < 0) return file_error("write", file_, errno);
  const std::uint64_t end = static_cast<std::uint64_t>(size) / journal_record_bytes * journal_record_bytes;
  int reason = write_bytes(file.number, record, end);
  if (reason == 0) reason = sync_file(file.number);
  if (reason == 0 && end == 0) reason = sync_directory(file_.parent_path());
  return reason == 0 ? Result<void>() : file_error("write", file_, reason);
}

}  // namespace keel
