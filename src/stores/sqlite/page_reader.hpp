#pragma once

#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "stores/sqlite/connection.hpp"

namespace keel {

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
