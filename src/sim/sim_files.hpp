#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>

#include "keel/base/payload.hpp"
#include "keel/sim/random.hpp"

namespace keel::sim {

inline constexpr std::uint64_t sector_size = 512;

// The contents of a file, as a reader sees them, with the old contents of unsynced sectors.
class SimInode {
 public:
  SimInode() = default;
  explicit SimInode(std::uint64_t size) : size_(size) {}
  SimInode(const SimInode& other);
  SimInode& operator=(const SimInode&) = delete;

  [[nodiscard]] std::uint64_t size() const { return size_; }
  void resize(std::uint64_t size) { size_ = size; }
  // The bytes are durable at once, together with earlier writes to the same sectors.
  void write(std::uint64_t offset, ByteView bytes);
  // The bytes are durable after `sync`, unless the device has already lost them. Only the first sync after a loss
  // reports it.
  void write_unsynced(std::uint64_t offset, ByteView bytes, bool lost);
  void read(std::uint64_t offset, std::span<std::byte> into) const;
  void sync();
  // These concern whole pages. A write heals those that it covers.
  void set_unreadable(std::uint64_t offset, bool unreadable);
  [[nodiscard]] bool is_unreadable(std::uint64_t offset, std::uint64_t size) const;

  // Power loss: each unsynced sector may return to its old contents. Returns how many did.
  std::uint64_t lose_unsynced(Random& random);

 private:
  static constexpr std::uint64_t page_size = 4096;
  using Page = std::array<std::byte, page_size>;
  struct Unsynced {
    std::array<std::byte, sector_size> before;
    bool lost;
  };
  void store(std::uint64_t offset, ByteView bytes);

  std::uint64_t size_ = 0;
  std::unordered_map<std::uint64_t, std::unique_ptr<Page>> pages_;  // missing pages are zero
  std::map<std::uint64_t, Unsynced> unsynced_;                      // by sector
  std::set<std::uint64_t> unreadable_;                              // pages
};

// How much of a write survives a power cut. `scattered`: some sectors survive although earlier ones do not.
enum class Left : std::uint8_t { nothing, scattered, part, all };
// Writes a part of `bytes`, in whole sectors of the file: all, none, the first few, or any.
Left write_torn(SimInode& file, std::uint64_t offset, ByteView bytes, Random& random);

using SimDirectory = std::map<std::string, std::shared_ptr<SimInode>, std::less<>>;

}  // namespace keel::sim
