#include "stores/storage/wal/segment_parity.hpp"

#include <algorithm>
#include <cstring>

#include "core/base/try.hpp"
#include "stores/storage/fields.hpp"

namespace keel {
namespace {

constexpr std::uint64_t trailer_magic = 0x31524150'4c45454bULL;  // "KEELPAR1"
// The XOR begins with these bytes. Otherwise the parity of a single row would be a copy of it, and look like records.
constexpr std::byte parity_mask{0x5a};

// XORs two words at a time in every build, because each byte of the log passes through here.
void xor_sector(std::byte* into, const std::byte* from) {
  using Words [[gnu::vector_size(16)]] = std::uint64_t;
  for (std::size_t at = 0; at < sector_bytes; at += sizeof(Words)) {
    Words sum{};
    Words added{};
    std::memcpy(&sum, into + at, sizeof sum);
    std::memcpy(&added, from + at, sizeof added);
    sum ^= added;
    std::memcpy(into + at, &sum, sizeof sum);
  }
}

// The offset is mixed in afterwards, because a seed would make the checksum of a whole sector slower.
std::uint64_t sum_of_sector(ByteView sector, std::uint64_t offset) {
  std::array<std::byte, 8> checksum{};
  wire::store(checksum.data(), wire::checksum_of(sector));
  return wire::checksum_of(checksum, offset);
}

void add_sector(Trailer& trailer, ByteView sector, std::uint64_t offset) {
  xor_sector(&trailer.parity.at(offset % parity_bytes), sector.data());
  trailer.sums.at(offset % parity_bytes / sector_bytes) += sum_of_sector(sector, offset);
}

}  // namespace

void encode(const Trailer& trailer, std::span<std::byte> out) {
  std::byte* at = out.data();
  const auto put = [&at](std::uint64_t word) { wire::store(std::exchange(at, at + sizeof word), word); };
  put(~trailer.salt);
  put(trailer.sequence);
  put(trailer.end);
  std::ranges::for_each(trailer.sums, put);
  at = std::copy_n(trailer.parity.data(), parity_bytes, at);
  put(wire::checksum_of(out.first(trailer_bytes - wire::checksum_size), trailer_magic));
}

std::optional<Trailer> decode_trailer(ByteView bytes) {
  if (bytes.size() < trailer_bytes || !checks_out(bytes.first(trailer_bytes), trailer_magic)) return std::nullopt;
  FieldReader in(bytes);
  Trailer trailer{
      .salt = ~in.take<std::uint64_t>(), .sequence = in.take<std::uint64_t>(), .end = in.take<std::uint64_t>()};
  for (std::uint64_t& sum : trailer.sums)
    sum = in.take<std::uint64_t>();
  std::copy_n(in.bytes(parity_bytes).data(), parity_bytes, trailer.parity.data());
  return trailer;
}

SegmentParity::SegmentParity() { whole_.parity.fill(parity_mask); }

void SegmentParity::add(ByteView bytes) {
  while (!bytes.empty()) {
    const std::uint64_t sector = end() / sector_bytes * sector_bytes;
    const std::size_t step = std::min<std::size_t>(bytes.size(), sector + sector_bytes - end());
    std::memcpy(&block_.at(end() % parity_bytes), bytes.data(), step);
    bytes = bytes.subspan(step);
    whole_.end += step;
    if (end() % sector_bytes == 0) add_sector(whole_, {&block_.at(sector % parity_bytes), sector_bytes}, sector);
  }
}

Result<void> SegmentParity::read_until(FileReader& reader, std::uint64_t end) {
  while (whole_.end < std::min(end, reader.size())) {
    KEEL_ASSIGN(const auto bytes, reader.at(whole_.end, std::min<std::uint64_t>(end - whole_.end, parity_bytes)));
    add(bytes);
  }
  return {};
}

Trailer SegmentParity::trailer(std::uint64_t salt, std::uint64_t sequence) const {
  Trailer trailer = whole_;
  trailer.salt = salt;
  trailer.sequence = sequence;
  if (const ByteView rest = last_block().last(end() % sector_bytes); !rest.empty()) {
    std::array<std::byte, sector_bytes> sector{};
    std::memcpy(sector.data(), rest.data(), rest.size());
    add_sector(trailer, sector, end() - rest.size());
  }
  return trailer;
}

void apply_patch(const Patch& patch, std::uint64_t offset, std::span<std::byte> bytes) {
  const std::uint64_t begin = std::max(offset, patch.offset);
  const std::uint64_t end = std::min(offset + bytes.size(), patch.offset + patch.bytes.size());
  if (begin < end) std::copy_n(&patch.bytes[begin - patch.offset], end - begin, &bytes[begin - offset]);
}

void SectorSearch::add(ByteView bytes) {
  while (!bytes.empty()) {
    const ByteView sector = bytes.first(std::min<std::size_t>(bytes.size(), sector_bytes));
    try_sector(sector);
    offset_ += sector.size();
    bytes = bytes.subspan(sector.size());
  }
}

void SectorSearch::try_sector(ByteView bytes) {
  const std::size_t column = offset_ % parity_bytes / sector_bytes;
  if (now_.sums.at(column) == stored_.sums.at(column)) return;
  std::vector sector(bytes.begin(), bytes.end());
  sector.resize(sector_bytes);
  const std::uint64_t of_others = now_.sums.at(column) - sum_of_sector(sector, offset_);
  xor_sector(sector.data(), &now_.parity.at(offset_ % parity_bytes));
  xor_sector(sector.data(), &stored_.parity.at(offset_ % parity_bytes));
  if (of_others + sum_of_sector(sector, offset_) != stored_.sums.at(column)) return;
  now_.sums.at(column) = stored_.sums.at(column);
  sector.resize(bytes.size());
  patches_.push_back({offset_, std::move(sector)});
}

Result<std::vector<Patch>> restore_sectors(FileReader& reader, const Trailer& stored, const SegmentParity& found) {
  SectorSearch search(stored, found);
  for (std::uint64_t at = 0; at < found.end() && !search.is_complete(); at += parity_bytes) {
    KEEL_ASSIGN(const auto bytes, reader.at(at, std::min<std::uint64_t>(parity_bytes, found.end() - at)));
    search.add(bytes);
  }
  if (!search.is_complete()) return fail(ErrorCode::corrupt, "more sectors are damaged than parity can restore");
  return search.patches();
}

}  // namespace keel
