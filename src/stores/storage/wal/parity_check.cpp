#include "stores/storage/wal/parity_check.hpp"

#include "core/base/try.hpp"
#include "core/wire/bytes.hpp"

namespace keel {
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
    return found_;
  }

 private:
  template <class T>
  bool has_worked(const Result<T>& result) {
    if (!result && result.error().code != ErrorCode::corrupt) failure_ = result.error();
    return result.has_value();
  }

  std::vector<std::byte> read(File& file, std::uint64_t offset, std::size_t size) {
    auto bytes = disk_.read_now(file, offset, size);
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
    }
    return std::nullopt;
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
