#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "keel/port/disk.hpp"
#include "keel/port/executor.hpp"
#include "keel/sim/random.hpp"

namespace keel::sim {

// The operations that can be made to fail. A write and its sync count as two.
enum class DiskOp : std::uint8_t { open, read, write, sync, create, rename, remove, replace };
inline constexpr std::size_t disk_ops = 8;
[[nodiscard]] std::string_view to_string(DiskOp op);

// How long operations take: a random time between the two bounds.
struct DiskTiming {
  Duration write_min = std::chrono::microseconds(80);  // a write and its sync together
  Duration write_max = std::chrono::microseconds(250);
  Duration read_min = std::chrono::microseconds(10);
  Duration read_max = std::chrono::microseconds(80);
  Duration file_min = std::chrono::milliseconds(1);  // create, rename, remove
  Duration file_max = std::chrono::milliseconds(20);
};

// The part of a simulated disk that outlives a process: its contents, its faults, and its source of randomness. Only
// one SimDisk at a time can use it. Pages of zeros take no memory.
class SimMedia {
 public:
  explicit SimMedia(std::uint64_t seed, DiskTiming timing = {});
  ~SimMedia();
  SimMedia(SimMedia&&) noexcept;
  SimMedia& operator=(SimMedia&&) noexcept;
  // A copy of the contents on another disk, without faults.
  [[nodiscard]] SimMedia copy(std::uint64_t seed) const;

  // Access to the files from outside. The file must exist, except for `put`.
  [[nodiscard]] std::vector<std::string> files() const;
  [[nodiscard]] std::vector<std::byte> contents(std::string_view name) const;
  [[nodiscard]] std::uint64_t size(std::string_view name) const;
  void put(std::string_view name, ByteView contents);
  void erase(std::string_view name);
  void flip(std::string_view name, std::uint64_t offset, unsigned bit);
  // Reads of the block of 4 KiB with this offset fail, as at a bad sector, until a write replaces the whole block or
  // `unreadable` is false. `heal` does not end that.
  void set_unreadable(std::string_view name, std::uint64_t offset, bool unreadable = true);

  // Makes the nth operation of this kind from now fail, once. A failed write has stored some of its sectors or none (a
  // short write). After a failed sync the written data can be read, but a crash may lose it even if a later sync
  // succeeds.
  void fail(DiskOp op, std::uint64_t nth = 1);
  // While `on`, every operation of this kind fails.
  void fail_all(DiskOp op, bool on);
  // While `on`, no read or write completes. Waiting operations complete afterwards.
  void hang(bool on);
  // Adds this time to every operation.
  void slow_down(Duration by);
  static constexpr std::uint64_t ample = std::uint64_t{1} << 40;
  void set_capacity(std::uint64_t bytes);  // initially `ample`
  // Ends all of the above, including failures that have not happened yet.
  void heal();
  // Cuts the power when the nth operation from now begins. 0: never.
  void crash_at(std::uint64_t nth);

  [[nodiscard]] std::uint64_t ops() const;  // operations begun, of all kinds
  [[nodiscard]] std::uint64_t ops(DiskOp op) const;
  [[nodiscard]] std::uint64_t used_bytes() const;
  [[nodiscard]] std::uint64_t free_bytes() const;  // of the capacity
  // The effects of injected faults.
  struct Troubles {
    std::array<std::uint64_t, disk_ops> failed{};  // by DiskOp
    std::uint64_t full = 0;                        // operations refused for lack of space
    std::uint64_t slowed = 0;
    std::uint64_t hung = 0;
    std::uint64_t lost = 0;          // writes that a power cut lost completely
    std::uint64_t torn = 0;          // writes of which it left some sectors
    std::uint64_t reordered = 0;     // writes that survived although an earlier one was lost
    std::uint64_t reverted = 0;      // sectors that returned to their old contents after a failed sync
    std::uint64_t short_writes = 0;  // writes that failed after storing some sectors
    std::uint64_t power_cuts = 0;
  };
  [[nodiscard]] const Troubles& troubles() const;

 private:
  friend class SimDisk;
  struct State;
  std::unique_ptr<State> state_;
};

// A Disk in virtual time, for one run of a process. Synced data survives `crash`. An incomplete write survives
// completely, in some of its 512-byte sectors, or not at all, independently of other writes. An incomplete directory
// operation has either happened or not; a file that was being created may have any part of its contents. All randomness
// comes from the media's seed.
class SimDisk final : public Disk {
 public:
  // `executor` measures how long operations take, so it must not follow a node's clock that can be made wrong. An
  // earlier SimDisk on the same media must have crashed or stopped.
  SimDisk(Executor& executor, SimMedia& media);
  ~SimDisk() override;

  // Power loss. Afterwards no operation completes, and every call fails or does nothing.
  void crash();
  [[nodiscard]] bool alive() const { return alive_; }

  Result<void> lock() override;
  Result<std::vector<std::string>> list() override;
  Result<std::unique_ptr<File>> open(std::string_view name) override;
  Result<std::uint64_t> size(File& file) override;
  Result<std::vector<std::byte>> read_now(File& file, std::uint64_t offset, std::size_t size) override;
  Result<std::uint64_t> free_bytes_now() override;
  Result<void> sync_now(File& file) override;
  Result<void> write_now(File& file, std::uint64_t offset, ByteView bytes) override;
  Result<void> replace_now(std::string_view name, ByteView contents) override;

  void create(std::string name, std::uint64_t size, Completion<std::unique_ptr<File>> done) override;
  void create_with(std::string name, std::vector<DiskBuffer> contents, Completion<std::unique_ptr<File>> done) override;
  void rename(File& file, std::string to, Completion<void> done) override;
  void remove(std::string name, Completion<void> done) override;
  void write_sync(File& file, std::uint64_t offset, std::vector<DiskBuffer> buffers, Completion<void> done) override;
  void read(File& file, std::uint64_t offset, std::size_t size, Completion<BlockPtr> done) override;
  void read_file(std::string name, std::size_t size, Completion<BlockPtr> done) override;
  void free_bytes(Completion<std::uint64_t> done) override;

  // The process ends while the computer stays up: waiting operations take effect up to some random one, each
  // completely.
  void stop() override;

 private:
  struct Operation;
  class Lane;
  friend class SimMedia;

  // Counts an operation. False if the power is off, or is cut by this operation.
  bool begin();
  void submit(Lane& lane, std::unique_ptr<Operation> operation);
  void start(Lane& lane);
  void finish(Lane& lane);
  void leave();
  [[nodiscard]] std::array<Lane*, 3> lanes() const { return {writes_.get(), reads_.get(), files_.get()}; }

  Executor& executor_;
  SimMedia::State* media_;
  std::unique_ptr<Lane> writes_;
  std::unique_ptr<Lane> reads_;
  std::unique_ptr<Lane> files_;
  bool alive_ = true;
};

}  // namespace keel::sim
