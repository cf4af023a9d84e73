#include "stores/sqlite/page_reader.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <limits>

#include "stores/sqlite/btree_page.hpp"

namespace keel {
namespace {

constexpr std::int64_t log_header_size = 32;
constexpr std::int64_t frame_header_size = 24;
constexpr std::size_t reserved_bytes_offset = 20;

// The index of the write-ahead log, in shared memory, and the positions of 32-bit words in it.
constexpr int index_region_size = 32768;
constexpr std::uint32_t index_version = 3'007'000;
constexpr std::size_t version_word = 0;
constexpr std::size_t last_frame_word = 4;
constexpr std::size_t copied_frames_word = 24;

}  // namespace

PageReader::PageReader(Connection& db)
    : db_(db),
      page_size_(static_cast<std::uint32_t>(db.number("PRAGMA page_size"))),
      page_count_(static_cast<std::uint32_t>(db.number("PRAGMA page_count"))) {
  if (!db_.ok()) return;
  file_ = db_.file();
  log_ = db_.file(SQLITE_FCNTL_JOURNAL_POINTER);
  find_frames();
  const std::vector<std::byte> first = read(1);
  if (db_.ok() && first[reserved_bytes_offset] != std::byte{0})
    db_.fail({ErrorCode::invalid, db_.name() + ": an extension of SQLite reserves bytes in each page: use none"});
}

void PageReader::find_frames() {
  volatile void* region = nullptr;
  if (file_->pMethods->iVersion >= 2) db_.check_code(file_->pMethods->xShmMap(file_, 0, index_region_size, 0, &region));
  const auto word = [region](std::size_t position) {
    return std::atomic_ref(static_cast<std::uint32_t*>(const_cast<void*>(region))[position]).load();
  };
  if (region == nullptr || word(version_word) != index_version)
    return db_.fail({ErrorCode::io, db_.name() + ": the index of SQLite's write-ahead log has an unknown format"});
  const std::uint32_t last = word(last_frame_word);
  for (std::uint32_t frame = word(copied_frames_word) + 1; frame <= last && db_.ok(); ++frame) {
    std::array<std::byte, 4> page{};
    read_at(log_, frame_offset(frame), page);
    frames_.emplace_back(load_big_endian(page), frame);
  }
  std::ranges::sort(frames_);
}

std::vector<std::byte> PageReader::read(std::uint32_t number) {
  std::vector<std::byte> page(page_size_);
  if (number == 0 || number > page_count_) db_.check_code(SQLITE_CORRUPT);
  const auto after = std::ranges::upper_bound(frames_, std::pair(number, std::numeric_limits<std::uint32_t>::max()));
  if (after != frames_.begin() && std::prev(after)->first == number) {
    read_at(log_, frame_offset(std::prev(after)->second) + frame_header_size, page);
  } else {
    read_at(file_, (std::int64_t{number} - 1) * page_size_, page);
  }
  return page;
}

std::int64_t PageReader::frame_offset(std::uint32_t frame) const {
  return log_header_size + (std::int64_t{frame} - 1) * (frame_header_size + page_size_);
}

void PageReader::read_at(sqlite3_file* file, std::int64_t offset, std::span<std::byte> into) {
  if (db_.ok()) db_.check_code(file->pMethods->xRead(file, into.data(), static_cast<int>(into.size()), offset));
}

}  // namespace keel
