#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "keel/base/payload.hpp"
#include "stores/sqlite/connection.hpp"

namespace keel {

// The pages of a table or an index, as "Database File Format" in SQLite's manual describes them (1.6 and 1.7).

// The number of another page, within a page.
struct PageLink {
  std::uint32_t offset = 0;
  // For an overflow page: how many bytes of its row are in that page and the following overflow pages. 0 for a page of
  // the tree.
  std::uint64_t overflow_bytes = 0;
};

// A range of bytes within a page.
struct PageRange {
  std::uint32_t begin = 0;
  std::uint32_t end = 0;
};

struct PageLayout {
  std::vector<PageLink> links;
  std::vector<PageRange> unused;  // the first is the gap in the middle, or the rest of an overflow page
};

// `overflow_bytes` is from the link to this page. Empty if the page is malformed. Not for page 1, which has the file's
// header.
[[nodiscard]] std::optional<PageLayout> layout_of(ByteView page, std::uint64_t overflow_bytes);

// SQLite's numbers have their highest byte first.
[[nodiscard]] std::uint32_t load_big_endian(ByteView bytes);
void store_big_endian(std::span<std::byte> bytes, std::uint32_t value);

// A walk through a tree that visits each page before those to which it links, in the order of `layout_of`. Its memory
// depends on the depth of the tree, not on its size.
class TreeWalk {
 public:
  // A page whose links are not all followed yet.
  struct Parent {
    std::uint32_t number;
    std::vector<std::byte> page;
    std::vector<PageLink> links;
    std::size_t followed = 0;
  };

  [[nodiscard]] bool is_done() const { return parents_.empty(); }
  // The bytes of the next link, and what it leads to.
  [[nodiscard]] std::span<std::byte> next_link();
  [[nodiscard]] std::uint64_t next_overflow_bytes() const;
  // Advances past the next link. Returns the page that contains the link, if this was the page's last link.
  std::optional<Parent> follow();
  // Continues below this page, which has links. False if the tree is deeper than SQLite makes any.
  [[nodiscard]] bool descend(Parent parent);

 private:
  std::vector<Parent> parents_;
};

// Reads pages as a connection's read transaction sees them. SQLite has no function for that in every build, so this
// class follows "WAL-mode File Format" in its manual. The transaction keeps SQLite from overwriting any of those pages,
// in either file.
class PageReader {
 public:
  // Nobody may have committed since the transaction began. Errors are kept by the connection.
  explicit PageReader(Connection& db);

  [[nodiscard]] std::uint32_t page_size() const { return page_size_; }
  [[nodiscard]] std::uint32_t page_count() const { return page_count_; }
  [[nodiscard]] std::vector<std::byte> read(std::uint32_t number);

 private:
  void find_frames();
  [[nodiscard]] std::int64_t frame_offset(std::uint32_t frame) const;
  void read_at(sqlite3_file* file, std::int64_t offset, std::span<std::byte> into);

  Connection& db_;
  std::uint32_t page_size_;
  std::uint32_t page_count_;
  sqlite3_file* file_ = nullptr;
  sqlite3_file* log_ = nullptr;
  // Sorted pairs of page and frame, for the frames that are not yet copied to the database file.
  std::vector<std::pair<std::uint32_t, std::uint32_t>> frames_;
};

}  // namespace keel
