#include "stores/storage/wal/segment_parity.hpp"

#include <algorithm>
#include <cstring>
#include <ranges>

#include "core/base/try.hpp"
#include "core/wire/bytes.hpp"
#include "stores/storage/disk/bad_sectors.hpp"
#include "stores/storage/fields.hpp"

namespace keel {
namespace {

constexpr std::uint64_t trailer_magic = 0x31524150'4c45454bULL;  // "KEELPAR1"
// The XOR begins with these bytes. Otherwise the parity of a single row would be a copy of it, and look like records.
constexpr std::byte parity_mask{0x5a};

// XORs two words at a time in every build, because each byte of the log passes through here.
void xor_sector(std::byte* into, const std::byte* from) {
  using Words [[gnu::vector_size(16)]] = std::uint64_t;
#pragma GCC unroll 32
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
    if (end() % parity_bytes == 0 && bytes.size() >= parity_bytes) {  // a whole block need not be kept
      for (std::size_t at = 0; at < parity_bytes; at += sector_bytes)
        add_sector(whole_, bytes.subspan(at, sector_bytes), end() + at);
      whole_.end += parity_bytes;
      bytes = bytes.subspan(parity_bytes);
      continue;
    }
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

namespace {

class ParityChecker {
 public:
  ParityChecker(Disk& disk, File& file, std::uint64_t size)
      : disk_(disk), file_(file), reader_(disk, file, size), sequence_(segment_sequence(file.name()).value_or(0)) {}

  Result<ParityCheck> run(SealedSegments sealed, ByteView spare) {
    const auto header = decode_segment_header(read(file_, 0, segment_prefix));
    // A recycled file gets its new name before its new header.
    if (header ? header->sequence != sequence_ : header.error().code != ErrorCode::corrupt) return found_;
    if (header) salt_ = header->salt;
    sealed_at_ = read_sealed_end();
    trusts_records_ = header && sealed_at_ && sealed == SealedSegments::trust;

    SegmentParity before;
    const auto own = sealed_at_ ? accept(read(file_, trailer_offset(*sealed_at_), trailer_bytes)) : search(before);
    const bool fits = own && try_trailer(*own, before);
    if (fits && !sealed_at_) found_.trailer_at = trailer_offset(found_.protected_end);
    if (const auto separate = read_parity_file()) try_trailer(*separate, {});
    if (const auto kept = accept(spare); kept && !fits && try_trailer(*kept, {})) found_.protected_end = 0;
    if (failure_) return std::unexpected(*failure_);
    for (const std::uint64_t sector : reader_.bad_sectors())
      join_patches_of(sector);
    return found_;
  }

 private:
  template <class T>
  bool has_worked(const Result<T>& result) {
    if (!result && result.error().code != ErrorCode::corrupt) failure_ = result.error();
    return result.has_value();
  }

  std::vector<std::byte> read(File& file, std::uint64_t offset, std::size_t size) {
    auto bytes = read_past_bad_sectors(disk_, file, offset, size);
    return has_worked(bytes) ? std::move(*bytes) : std::vector<std::byte>();
  }

  std::optional<std::uint64_t> read_sealed_end() {
    if (reader_.size() < footer_trailer) return std::nullopt;
    const auto size = footer_size(read(file_, reader_.size() - footer_trailer, footer_trailer));
    if (!size || *size > reader_.size()) return std::nullopt;
    const auto footer = decode_footer(read(file_, reader_.size() - *size, *size));
    if (!footer || footer->header.sequence != sequence_) return std::nullopt;
    return footer->records_end;
  }

  // A trailer beyond the footer's end belongs to a write that was cut off.
  [[nodiscard]] std::optional<Trailer> accept(ByteView bytes) const {
    auto trailer = decode_trailer(bytes);
    if (!trailer || trailer->sequence != sequence_ || trailer->salt != salt_.value_or(trailer->salt))
      return std::nullopt;
    return trailer->end <= sealed_at_.value_or(reader_.size()) ? trailer : std::nullopt;
  }

  // Each write overwrites the previous trailer, so the first trailer in the file belongs to the newest complete write.
  // The blocks that precede the trailer are added to `before`, so that they are read only once.
  std::optional<Trailer> search(SegmentParity& before) {
    for (std::uint64_t at = parity_bytes; at + trailer_bytes <= reader_.size(); at += parity_bytes) {
      const auto bytes = reader_.at(at - parity_bytes, parity_bytes + trailer_bytes);
      if (!has_worked(bytes)) break;
      const ByteView next = bytes->subspan(parity_bytes);
      if (wire::load<std::uint64_t>(next.data() + 8) == sequence_) {
        if (auto trailer = accept(next); trailer && trailer_offset(trailer->end) == at) return trailer;
      }
      before.add(bytes->first(parity_bytes));
      if (auto trailer = reader_.has_bad_sector(at, at + 1) ? recognize(before, next) : std::nullopt) return trailer;
    }
    return std::nullopt;
  }

  // If the records end with a block, only the rest of their trailer shows that the bad sector after them hides no record.
  [[nodiscard]] std::optional<Trailer> recognize(const SegmentParity& records, ByteView found) const {
    const Trailer trailer = records.trailer(salt_.value_or(0), sequence_);
    std::vector<std::byte> expected(trailer_bytes);
    encode(trailer, expected);
    const bool fits = std::ranges::equal(found.subspan(parity_bytes), ByteView(expected).subspan(parity_bytes));
    return fits ? std::optional(trailer) : std::nullopt;
  }

  // A bad sector gets one patch for its whole block. The last block is padded only if no later record can be in it.
  void join_patches_of(std::uint64_t sector) {
    const auto is_inside = [sector](const Patch& patch) {
      return patch.offset / parity_bytes == sector / parity_bytes;
    };
    Patch whole{sector, {}};
    for (const Patch& patch : found_.restored | std::views::filter(is_inside))
      whole.bytes.insert(whole.bytes.end(), patch.bytes.begin(), patch.bytes.end());
    const std::uint64_t end = sector + whole.bytes.size();
    const bool ends_records = end == found_.protected_end && (sealed_at_ || found_.trailer_at == trailer_offset(end));
    if (whole.bytes.empty() || (whole.bytes.size() < parity_bytes && !ends_records)) return;
    whole.bytes.resize(parity_bytes);
    std::erase_if(found_.restored, is_inside);
    found_.restored.push_back(std::move(whole));
  }

  std::optional<Trailer> read_parity_file() {
    const auto file = disk_.open(parity_file_name(sequence_));
    if (!file && file.error().code == ErrorCode::not_found) return std::nullopt;
    return has_worked(file) ? accept(read(**file, 0, trailer_bytes)) : std::nullopt;
  }

  // Accepts the trailer if it covers more than the trailers accepted so far, and the segment matches it or can be
  // restored to match.
  bool try_trailer(const Trailer& trailer, SegmentParity parity) {
    if (trailer.end <= found_.protected_end) return false;
    if (!trusts_records_) {
      if (!has_worked(parity.read_until(reader_, trailer.end))) return false;
      auto restored = restore_sectors(reader_, trailer, parity);
      if (!has_worked(restored)) return false;
      found_.restored = std::move(*restored);
      found_.parity = found_.restored.empty() ? std::optional(parity) : std::nullopt;
    }
    found_.protected_end = trailer.end;
    found_.trailer = trailer;
    return true;
  }

  Disk& disk_;
  File& file_;
  FileReader reader_;
  const std::uint64_t sequence_;
  std::optional<std::uint64_t> salt_;       // known if the header is intact
  std::optional<std::uint64_t> sealed_at_;  // the end of the records, if the footer is intact
  bool trusts_records_ = false;
  ParityCheck found_;
  std::optional<Error> failure_;
};

}  // namespace

std::string parity_file_name(std::uint64_t sequence) {
  return std::string(parity_file_prefix) + segment_name(sequence);
}

Result<ParityCheck> check_parity(Disk& disk, File& segment, SealedSegments sealed, ByteView spare) {
  KEEL_ASSIGN(const auto size, disk.size(segment));
  return ParityChecker(disk, segment, size).run(sealed, spare);
}

}  // namespace keel
