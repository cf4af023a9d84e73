#include "stores/storage/wal/wal_correct.hpp"

#include <vector>

#include "core/base/try.hpp"
#include "keel/wire/frame.hpp"
#include "stores/storage/disk/bad_sectors.hpp"
#include "stores/storage/wal/wal_scan.hpp"

namespace keel {
namespace {

constexpr std::size_t largest_searched = 64u << 10;  // the time grows with the square of the size

std::byte mask_of(std::size_t bit) { return std::byte{1} << bit % 8; }

// Flips the one bit that makes the bytes intact, and returns its number.
template <class IsIntact>
std::optional<std::size_t> correct_one_bit(std::vector<std::byte>& bytes, IsIntact is_intact) {
  for (std::size_t bit = 0; bytes.size() <= largest_searched && bit < 8 * bytes.size(); ++bit) {
    bytes[bit / 8] ^= mask_of(bit);
    if (is_intact(ByteView(bytes))) return bit;
    bytes[bit / 8] ^= mask_of(bit);
  }
  return std::nullopt;
}

bool is_intact_frame(ByteView bytes) {
  const auto header = wire::decode_header(bytes);
  return header && header->frame_size() == bytes.size() && wire::payload_intact(*header, bytes);
}

// Corrects single flipped bits in the record heads and configuration entries of one segment.
class BitCorrector {
 public:
  BitCorrector(Disk& disk, File& file, const SegmentHeader& header)
      : disk_(disk), file_(file), reader_(disk, file, header.size), salt_(header.salt) {}

  Result<std::size_t> run() {
    for (std::uint64_t offset = segment_prefix;;) {
      KEEL_ASSIGN(const auto fixed, reader_.at(offset, record_fixed));
      const auto extent = corrected_extent(fixed, salt_);
      if (!extent || extent->size() > reader_.size() - offset) return corrected_;
      KEEL_TRY(correct_record(offset, extent->head_size));
      offset += extent->size();
    }
  }

 private:
  Result<void> correct_record(std::uint64_t offset, std::size_t head_size) {
    const auto bytes =
        corrected(offset, head_size, [this](ByteView head) { return decode_record_head(head, salt_).has_value(); });
    if (!bytes) return std::unexpected(bytes.error());
    const auto head = decode_record_head(*bytes, salt_);
    if (!head) return {};
    offset += head_size;
    for (const RecordHead::Frame& frame : head->frames) {
      if (frame.configuration) {
        KEEL_TRY(corrected(offset, frame.size, is_intact_frame));
      }
      offset += frame.size;
    }
    return {};
  }

  // The bytes at `offset`, after a correction if they need one and one is found.
  template <class IsIntact>
  Result<std::vector<std::byte>> corrected(std::uint64_t offset, std::size_t size, IsIntact is_intact) {
    constexpr std::uint64_t block = 4096;  // a block is written as a whole
    KEEL_ASSIGN(const auto found, reader_.at(offset, size));
    std::vector<std::byte> bytes(found.begin(), found.end());
    const auto bit = is_intact(ByteView(bytes)) ? std::nullopt : correct_one_bit(bytes, is_intact);
    if (!bit) return bytes;
    const std::uint64_t at = offset + *bit / 8;
    auto around = disk_.read_now(file_, at / block * block, block);
    if (!around) return around;
    if (around->size() != block) return bytes;
    (*around)[at % block] = bytes[*bit / 8];
    KEEL_TRY(disk_.write_now(file_, at / block * block, *around));
    ++corrected_;
    return bytes;
  }

  Disk& disk_;
  File& file_;
  FileReader reader_;
  std::uint64_t salt_;
  std::size_t corrected_ = 0;
};

Result<std::size_t> correct_segment(Disk& disk, const std::string& name) {
  KEEL_ASSIGN(const auto file, disk.open(name));
  KEEL_ASSIGN(const auto size, disk.size(*file));
  KEEL_ASSIGN(const auto prefix, read_past_bad_sectors(disk, *file, 0, segment_prefix));
  const auto header = decode_segment_header(prefix);
  if (!header || header->size != size) return 0;
  return BitCorrector(disk, *file, *header).run();
}

}  // namespace

std::optional<RecordExtent> corrected_extent(ByteView bytes, std::uint64_t salt) {
  if (const auto extent = record_extent(bytes, salt); extent || bytes.size() < record_fixed) return extent;
  std::vector<std::byte> fixed(bytes.begin(), bytes.begin() + record_fixed);
  correct_one_bit(fixed, [salt](ByteView tried) { return record_extent(tried, salt).has_value(); });
  return record_extent(fixed, salt);
}

bool correct_frame_header(std::span<std::byte> bytes) {
  if (wire::decode_header(bytes)) return true;
  for (std::byte& byte : bytes.first(std::min(bytes.size(), wire::frame_header_max))) {
    for (unsigned bit = 0; bit < 8; ++bit) {
      byte ^= std::byte{1} << bit;
      if (wire::decode_header(bytes)) return true;
      byte ^= std::byte{1} << bit;
    }
  }
  return false;
}

Result<std::size_t> correct_flipped_bits(Disk& disk) {
  KEEL_ASSIGN(const auto names, disk.list());
  std::size_t corrected = 0;
  for (const std::string& name : names) {
    const auto in_segment = segment_sequence(name) ? correct_segment(disk, name) : 0;
    if (!in_segment) return in_segment;
    corrected += *in_segment;
  }
  return corrected;
}

}  // namespace keel
