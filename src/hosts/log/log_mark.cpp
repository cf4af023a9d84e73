#include "hosts/log/log_mark.hpp"

#include "core/base/try.hpp"
#include "stores/storage/disk/bad_sectors.hpp"
#include "stores/storage/fields.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel::shared {
namespace {

constexpr std::uint64_t mark_magic = 0x314b524d'4c45454bULL;  // "KEELMRK1"
constexpr std::size_t mark_file_bytes = 8192;

}  // namespace

std::vector<std::byte> encode(const LogMark& mark, ClusterId cluster) {
  std::vector<std::byte> bytes;
  FieldWriter out(bytes);
  out.put(mark_magic);
  out.put(mark.log_id);
  out.put(mark.reached);
  out.put(mark.last_segment);
  out.put(mark.directory);
  bytes.resize(sector_bytes - wire::checksum_size);
  out.checksum(cluster.value());
  out.bytes(mark.trailer);
  bytes.resize(mark_file_bytes);
  return bytes;
}

LogMark decode_mark(ByteView bytes, ClusterId cluster) {
  if (bytes.size() != mark_file_bytes || !checks_out(bytes.first(sector_bytes), cluster.value())) return {};
  FieldReader in(bytes);
  if (in.take<std::uint64_t>() != mark_magic) return {};
  return {in.take<std::uint64_t>(),
          in.id<Index>(),
          in.take<std::uint64_t>(),
          in.id<Incarnation>(),
          {bytes.begin() + sector_bytes, bytes.end()}};
}

Result<LogMark> read_mark(Disk& directory, ClusterId cluster) {
  const auto file = directory.open(mark_file);
  if (!file && file.error().code == ErrorCode::not_found) return {};
  if (!file) return std::unexpected(file.error());
  KEEL_ASSIGN(const auto bytes, read_past_bad_sectors(directory, **file, 0, mark_file_bytes));
  return decode_mark(bytes, cluster);
}

}  // namespace keel::shared
