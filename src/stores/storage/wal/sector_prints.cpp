#include "stores/storage/wal/sector_prints.hpp"

#include <algorithm>
#include <utility>

#include "core/base/try.hpp"
#include "stores/storage/disk/bad_sectors.hpp"
#include "stores/storage/fields.hpp"

namespace keel {

Result<std::shared_ptr<const SectorPrints>> SectorPrints::load(Disk& disk, File& file, const SegmentHeader& header) {
  if (!header.recycled || header.size < min_segment_bytes) return nullptr;
  KEEL_ASSIGN(const auto file_size, disk.size(file));
  if (file_size != header.size) return nullptr;
  const std::uint64_t offset = offset_in(header.size);
  const auto size = static_cast<std::size_t>(offset / sector_bytes * sizeof(std::uint32_t));
  KEEL_ASSIGN(auto bytes, read_past_bad_sectors(disk, file, offset, size + sizeof(std::uint64_t)));
  if (!checks_out(bytes, header.salt)) return nullptr;
  bytes.resize(size);
  auto prints = std::make_shared<SectorPrints>(header.salt);
  prints->hashes_ = std::move(bytes);
  return prints;
}

std::vector<std::byte> SectorPrints::encoded() const {
  std::vector<std::byte> bytes = hashes_;
  FieldWriter(bytes).checksum(salt_);
  return bytes;
}

// The salt is secret, so no client can choose other bytes with the same print.
std::uint32_t SectorPrints::hash_of(ByteView sector) const {
  return static_cast<std::uint32_t>(wire::checksum_of(sector, salt_));
}

void SectorPrints::add(ByteView sectors) {
  std::byte* at = FieldWriter(hashes_).extend(sectors.size() / sector_bytes * sizeof(std::uint32_t));
  for (; sectors.size() >= sector_bytes; sectors = sectors.subspan(sector_bytes))
    wire::store(std::exchange(at, at + sizeof(std::uint32_t)), hash_of(sectors.first(sector_bytes)));
}

bool SectorPrints::had(std::uint64_t offset, ByteView sector) const {
  return offset < end() &&
         wire::load<std::uint32_t>(hashes_.data() + (offset / sector_bytes * sizeof(std::uint32_t))) == hash_of(sector);
}

std::uint32_t SectorPrints::count_unchanged(ByteView bytes, std::uint64_t offset, std::uint64_t from) const {
  std::uint32_t count = 0;
  const std::uint64_t first = (std::max(offset, from) + sector_bytes - 1) / sector_bytes * sector_bytes;
  for (std::uint64_t at = first; at + sector_bytes <= offset + bytes.size(); at += sector_bytes) {
    if (had(at, bytes.subspan(static_cast<std::size_t>(at - offset), sector_bytes))) ++count;
  }
  return count;
}

}  // namespace keel
