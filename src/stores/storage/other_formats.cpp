#include "stores/storage/other_formats.hpp"

#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "stores/storage/disk/bad_sectors.hpp"
#include "stores/storage/fields.hpp"
#include "stores/storage/wal/wal_errors.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel {
namespace {

constexpr std::uint32_t highest_plausible_format = 255;  // anything above is garbage
constexpr std::size_t longest_first_head = 1u << 20;

Result<std::vector<std::byte>> read_part(Disk& disk, std::string_view name, std::uint64_t offset, std::size_t size) {
  auto file = disk.open(name);
  if (!file && file.error().code == ErrorCode::not_found) return {};
  if (!file) return std::unexpected(std::move(file.error()));
  return read_past_bad_sectors(disk, **file, offset, size);
}

// Whether the segment's first record was written by release 0.1; empty if that record is missing or damaged. Salt, size
// and checksum of a head have kept their places, but the fixed part had no checksum of its own in 0.1.
Result<std::optional<bool>> begins_as_in_0_1(Disk& disk, std::string_view segment) {
  KEEL_ASSIGN(const auto bytes, read_part(disk, segment, 0, segment_prefix + longest_first_head));
  const auto header = decode_segment_header(bytes);
  if (!header || bytes.size() < segment_prefix + record_fixed) return std::nullopt;
  const ByteView records = ByteView(bytes).subspan(segment_prefix);
  const auto head_size = wire::load<std::uint32_t>(records.subspan(16).data());
  if (head_size > records.size() || !checks_out(records.first(head_size), header->salt)) return std::nullopt;
  return !record_extent(records, header->salt);
}

}  // namespace

std::unexpected<Error> needs_upgrade() {
  return fail(
      ErrorCode::wrong_version,
      "this data directory was written by Keel 0.1: stop all nodes of the cluster, and convert the directory of "
      "each with `keelctl upgrade DIR` (docs/guide/old-releases.md)");
}

std::unexpected<Error> unfinished_upgrade() {
  return fail(ErrorCode::wrong_version,
              "the conversion of this data directory was interrupted: finish it with `keelctl upgrade DIR`");
}

std::unexpected<Error> other_format(std::uint32_t found) {
  return fail(ErrorCode::wrong_version, fmt::format("format {}, this build reads format 1", found));
}

std::unexpected<Error> unknown_contents() {
  return fail(ErrorCode::wrong_version,
              "the checksum is good, but this build cannot read the contents: start the release that wrote them");
}

std::uint32_t claimed_format(ByteView bytes, std::uint64_t magic) {
  FieldReader in(bytes);
  const auto found = in.take<std::uint64_t>();
  const auto format = in.take<std::uint32_t>();
  if (found << 8 != magic << 8) return 0;
  if (const auto digit = static_cast<char>(found >> 56); digit != '1')
    return digit > '1' && digit <= '9' ? static_cast<std::uint32_t>(digit - '0') : 0;
  return format <= highest_plausible_format ? format : 0;
}

Result<void> check_claimed_format(ByteView first, ByteView second, std::uint64_t magic) {
  const std::uint32_t format = claimed_format(first, magic);
  const std::uint32_t again = claimed_format(second, magic);
  if (format > 1 && (again == format || again == 0)) return other_format(format);
  return {};
}

bool is_identity_of_0_1(ByteView file) {
  constexpr std::size_t without_name = 56;
  if (claimed_format(file, identity_magic) != 1 || file.size() < without_name) return false;
  return file.size() - without_name == wire::load<std::uint32_t>(file.subspan(12).data()) &&
         checks_out(file, identity_magic);
}

Result<bool> has_log_of_0_1(Disk& disk) {
  KEEL_ASSIGN(const auto names, disk.list());
  if (std::ranges::count(names, notes_file_name) > 0) return false;  // later releases create that file first
  for (const std::string& name : names) {
    if (!segment_sequence(name)) continue;
    KEEL_ASSIGN(const auto is_old, begins_as_in_0_1(disk, name));
    if (const std::optional<bool>& known = is_old) return *known;
  }
  // No segment has an intact first record, so the log may never have been written to. Release 0.1 fills only one slot
  // of a new `vote`, and later releases fill both.
  KEEL_ASSIGN(const auto bytes, read_part(disk, vote_file_name, 0, vote_file_size));
  const auto vote = decode_vote_slot(bytes);
  return vote && vote->counter == 1 && vote->segment == 0 && bytes.size() == vote_file_size &&
         is_zero(ByteView(bytes).subspan(vote_slot_distance));
}

Result<void> check_log_format(Disk& disk) {
  KEEL_ASSIGN(const auto vote, read_part(disk, vote_file_name, 0, sector_bytes));
  if (const auto slot = decode_vote_slot(vote); !slot && slot.error().code == ErrorCode::wrong_version)
    return wrong(vote_file_name, slot.error());
  KEEL_ASSIGN(const auto notes, read_part(disk, notes_file_name, 0, notes_copy_distance));
  if (const auto copy = decode_notes_copy(notes); !copy && copy.error().code == ErrorCode::wrong_version)
    return wrong(notes_file_name, copy.error());
  KEEL_ASSIGN(const auto is_old, has_log_of_0_1(disk));
  if (is_old) return needs_upgrade();
  return {};
}

}  // namespace keel
