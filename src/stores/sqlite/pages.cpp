#include "stores/sqlite/pages.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <limits>
#include <utility>

namespace keel {
namespace {

constexpr std::uint32_t link_size = 4;
constexpr std::size_t max_depth = 32;  // SQLite's limit is 20

enum class PageType : std::uint8_t { index_interior = 2, table_interior = 5, index_leaf = 10, table_leaf = 13 };

// Reads numbers from a page that may be malformed.
class PageCursor {
 public:
  PageCursor(ByteView page, std::uint32_t offset) : page_(page), offset_(offset) {}

  [[nodiscard]] bool ok() const { return offset_ <= page_.size(); }
  [[nodiscard]] std::uint32_t offset() const { return static_cast<std::uint32_t>(offset_); }
  void skip(std::uint64_t bytes) { offset_ += bytes; }
  std::uint32_t fixed(std::size_t size) {
    skip(size);
    return ok() ? load_big_endian(page_.subspan(offset_ - size, size)) : 0;
  }
  // Seven bits in each byte, but eight in the ninth.
  std::uint64_t varint() {
    std::uint64_t value = 0;
    for (int i = 0; i < 8; ++i) {
      const std::uint32_t byte = fixed(1);
      value = (value << 7) | (byte & 0x7f);
      if (byte < 0x80) return value;
    }
    return (value << 8) | fixed(1);
  }

 private:
  ByteView page_;
  std::uint64_t offset_;
};

// How much of a row is in its cell. With pages of 4096 bytes, a table's row of up to 4061 bytes is there completely. A
// row of 5000 bytes has 908 in its cell, so that the rest fills an overflow page.
std::uint64_t bytes_in_cell(std::uint64_t row, std::uint64_t page, PageType type) {
  const std::uint64_t most = type == PageType::table_leaf ? page - 35 : (page - 12) * 64 / 255 - 23;
  if (row <= most) return row;
  const std::uint64_t least = (page - 12) * 32 / 255 - 23;
  const std::uint64_t fitting = least + (row - least) % (page - link_size);
  return fitting <= most ? fitting : least;
}

bool add_cell_links(PageCursor cell, std::size_t page_size, PageType type, std::vector<PageLink>& links) {
  if (type == PageType::table_interior || type == PageType::index_interior) {
    links.push_back({cell.offset(), 0});
    cell.skip(link_size);
  }
  if (type == PageType::table_interior) return cell.ok();
  const std::uint64_t row = cell.varint();
  if (type == PageType::table_leaf) cell.varint();  // the rowid
  const std::uint64_t here = bytes_in_cell(row, page_size, type);
  cell.skip(here);
  if (here < row) {
    links.push_back({cell.offset(), row - here});
    cell.skip(link_size);
  }
  return cell.ok();
}

// Each free block begins with the offset of the next one, and its own size.
bool add_free_blocks(ByteView page, std::uint32_t first, std::vector<PageRange>& unused) {
  for (std::uint32_t offset = first; offset != 0;) {
    PageCursor block(page, offset);
    const std::uint32_t next = block.fixed(2);
    const std::uint32_t end = offset + block.fixed(2);
    if (offset < unused.back().end || end < block.offset() || end > page.size()) return false;
    unused.push_back({block.offset(), end});
    offset = next;
  }
  return true;
}

PageLayout overflow_layout(std::uint32_t size, std::uint64_t bytes) {
  const std::uint32_t capacity = size - link_size;
  if (bytes > capacity) return {{{0, bytes - capacity}}, {{size, size}}};
  return {{}, {{link_size + static_cast<std::uint32_t>(bytes), size}}};
}

}  // namespace

std::optional<PageLayout> layout_of(ByteView page, std::uint64_t overflow_bytes) {
  if (overflow_bytes != 0) return overflow_layout(static_cast<std::uint32_t>(page.size()), overflow_bytes);
  PageCursor head(page, 0);
  const auto type = static_cast<PageType>(head.fixed(1));
  const bool is_leaf = type == PageType::table_leaf || type == PageType::index_leaf;
  if (!is_leaf && type != PageType::table_interior && type != PageType::index_interior) return std::nullopt;
  const std::uint32_t first_free = head.fixed(2);
  const std::uint32_t cells = head.fixed(2);
  const std::uint32_t content = ((head.fixed(2) - 1) & 0xffff) + 1;  // 0 means 65536
  head.skip(1);
  const PageLink rightmost{head.offset(), 0};
  if (!is_leaf) head.skip(link_size);

  PageLayout layout;
  for (std::uint32_t i = 0; i < cells; ++i) {
    const std::uint32_t cell = head.fixed(2);
    if (cell < content || !add_cell_links(PageCursor(page, cell), page.size(), type, layout.links)) return std::nullopt;
  }
  if (!is_leaf) layout.links.push_back(rightmost);
  if (head.offset() > content || content > page.size()) return std::nullopt;
  layout.unused.push_back({head.offset(), content});
  if (!add_free_blocks(page, first_free, layout.unused)) return std::nullopt;
  return layout;
}

std::uint32_t load_big_endian(ByteView bytes) {
  std::uint32_t value = 0;
  for (const std::byte byte : bytes)
    value = (value << 8) | std::to_integer<std::uint32_t>(byte);
  return value;
}

void store_big_endian(std::span<std::byte> bytes, std::uint32_t value) {
  for (auto byte = bytes.rbegin(); byte != bytes.rend(); ++byte, value >>= 8)
    *byte = static_cast<std::byte>(value & 0xff);
}

std::span<std::byte> TreeWalk::next_link() {
  Parent& parent = parents_.back();
  return std::span(parent.page).subspan(parent.links[parent.followed].offset, link_size);
}

std::uint64_t TreeWalk::next_overflow_bytes() const {
  return is_done() ? 0 : parents_.back().links[parents_.back().followed].overflow_bytes;
}

std::optional<TreeWalk::Parent> TreeWalk::follow() {
  if (++parents_.back().followed < parents_.back().links.size()) return std::nullopt;
  Parent done = std::move(parents_.back());
  parents_.pop_back();
  return done;
}

bool TreeWalk::descend(Parent parent) {
  parents_.push_back(std::move(parent));
  return parents_.size() <= max_depth;
}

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
