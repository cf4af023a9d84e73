#include "stores/storage/disk/bad_sectors.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <memory>
#include <system_error>
#include <utility>

#include "stores/storage/fields.hpp"

namespace keel {
namespace {

constexpr std::uint64_t start_of_block(std::uint64_t offset) { return offset / bad_sector_bytes * bad_sector_bytes; }

// Zeros would pass for bytes that were never written. Bytes that a file is likely to have would get no patch from parity.
std::vector<std::byte> rubbish_for(std::uint64_t offset) {
  std::vector<std::byte> block(bad_sector_bytes);
  for (std::byte& byte : block)
    byte = static_cast<std::byte>((++offset * 0x9e3779b97f4a7c15ULL >> 56U) | 1U);
  return block;
}

bool is_worth_probing(const Error& why) { return why.code == ErrorCode::io && may_be_bad_sector(why.message); }

// The callers of a Disk deal with a fault that has passed, so they get its error.
bool has_found_damage(const SectorProbe& probe) { return !probe.has_disk_failed() && !probe.bad_sectors().empty(); }

Result<std::vector<std::byte>> read_other_file(Disk& disk, const File& failing) {
  constexpr std::size_t most_files = 8;
  auto names = disk.list().value_or(std::vector<std::string>());
  std::erase(names, failing.name());
  names.resize(std::min(names.size(), most_files));
  for (const std::string& name : names) {
    const auto file = disk.open(name);
    if (!file) continue;
    if (auto block = disk.read_now(**file, 0, bad_sector_bytes); block && !is_zero(*block)) return block;
  }
  return fail(ErrorCode::io, "no other file can be read");
}

struct ProbingRead {
  Disk& disk;
  File& file;
  SectorProbe probe;
  Error why;
  std::move_only_function<bool()> is_wanted;
  std::move_only_function<void(Result<BlockPtr>, const BadSectors&)> done;
};

// Opening another file would block.
void continue_probing(std::unique_ptr<ProbingRead> read) {
  SectorProbe& probe = read->probe;
  if (probe.next() == SectorProbe::other_file) probe.take(std::nullopt);
  if (const auto offset = probe.next()) {
    ProbingRead& same = *read;
    return same.disk.read(
        same.file, *offset, bad_sector_bytes, [read = std::move(read)](const Result<BlockPtr>& block) mutable {
          if (!read->is_wanted()) return;
          read->probe.take(block ? std::optional(ByteView((*block)->data(), (*block)->size())) : std::nullopt);
          continue_probing(std::move(read));
        });
  }
  if (!has_found_damage(probe)) return read->done(std::unexpected(std::move(read->why)), {});
  BlockPtr block(Block::make(probe.bytes().size()));
  std::ranges::copy(probe.bytes(), block->data());
  read->done(std::move(block), probe.bad_sectors());
}

}  // namespace

// With O_DIRECT, an error of the medium is ENODATA, and one of its protection information is EILSEQ.
bool may_be_bad_sector(std::string_view message) {
  return std::ranges::any_of(std::array{EIO, ENODATA, EILSEQ, EBADMSG},
                             [&](int reason) { return message.contains(std::generic_category().message(reason)); });
}

SectorProbe::SectorProbe(std::uint64_t offset, std::size_t size, std::uint64_t file_bytes)
    : begin_(offset),
      end_(std::min(offset + size, file_bytes)),
      file_bytes_(file_bytes),
      block_(start_of_block(offset)) {}

std::optional<std::uint64_t> SectorProbe::next() const {
  if (has_disk_failed_ || std::max(block_, begin_) >= end_) return std::nullopt;
  return witnesses_.empty() ? block_ : witnesses_.front();
}

void SectorProbe::take(std::optional<ByteView> block) {
  if (!witnesses_.empty()) return take_witness(block);
  block ? append(*block) : seek_witness();
}

void SectorProbe::seek_witness() {
  ++failures_;
  for (const std::uint64_t offset : std::set<std::uint64_t>{0, bad_sector_bytes, start_of_block(file_bytes_ - 1)}) {
    if (offset != block_ && offset < file_bytes_) witnesses_.push_back(offset);
  }
  may_leave_file_ = witnesses_.empty();
  witnesses_.push_back(other_file);
}

void SectorProbe::take_witness(std::optional<ByteView> block) {
  if (!block || is_zero(*block)) {
    may_leave_file_ = may_leave_file_ || block.has_value();
    witnesses_.pop_front();
    has_disk_failed_ = witnesses_.empty() || (witnesses_.front() == other_file && !may_leave_file_);
    return;
  }
  witnesses_.clear();
  if (failures_ < 2) return;
  bad_.insert(block_);
  append(rubbish_for(block_));
}

// A short block is the end of the file.
void SectorProbe::append(ByteView block) {
  const ByteView until_end = block.first(std::min<std::uint64_t>(block.size(), end_ - block_));
  const ByteView wanted =
      until_end.subspan(std::min<std::uint64_t>(until_end.size(), std::max(begin_, block_) - block_));
  bytes_.insert(bytes_.end(), wanted.begin(), wanted.end());
  block_ = block.size() < bad_sector_bytes ? end_ : block_ + bad_sector_bytes;
  failures_ = 0;
}

Result<std::vector<std::byte>> read_past_bad_sectors(Disk& disk, File& file, std::uint64_t offset, std::size_t size,
                                                     BadSectors* bad) {
  auto read = disk.read_now(file, offset, size);
  if (read || !is_worth_probing(read.error())) return read;
  SectorProbe probe(offset, size, disk.size(file).value_or(0));
  while (const auto next = probe.next()) {
    const auto block =
        next == SectorProbe::other_file ? read_other_file(disk, file) : disk.read_now(file, *next, bad_sector_bytes);
    probe.take(block ? std::optional(ByteView(*block)) : std::nullopt);
  }
  if (!has_found_damage(probe)) return read;
  if (bad != nullptr) bad->insert(probe.bad_sectors().begin(), probe.bad_sectors().end());
  return probe.bytes();
}

void read_past_bad_sectors(Disk& disk, File& file, std::uint64_t offset, std::size_t size,
                           std::move_only_function<bool()> is_wanted,
                           std::move_only_function<void(Result<BlockPtr>, const BadSectors&)> done) {
  disk.read(file, offset, size,
            [&disk, &file, offset, size, is_wanted = std::move(is_wanted),
             done = std::move(done)](Result<BlockPtr> block) mutable {
              if (!is_wanted()) return;
              if (block || !is_worth_probing(block.error())) return done(std::move(block), {});
              continue_probing(std::make_unique<ProbingRead>(
                  ProbingRead{disk, file, SectorProbe(offset, size, offset + size), std::move(block.error()),
                              std::move(is_wanted), std::move(done)}));
            });
}

}  // namespace keel
