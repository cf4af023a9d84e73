#pragma once

#include <deque>
#include <memory>
#include <mutex>
#include <span>

#include "hosts/formats/records.hpp"
#include "hosts/log/space_ledger.hpp"
#include "hosts/ranges/command_threads.hpp"
#include "hosts/ranges/range_table.hpp"
#include "hosts/ranges/range_upkeep.hpp"
#include "hosts/replicas/channel.hpp"
#include "server/group/platform.hpp"

namespace keel::multi {

// Error: `invalid`.
[[nodiscard]] Result<void> check_ranges(const RangeOptions& options);

// A thread for blocking work that can end before the objects which post to it. It has no timers.
class StoreThread final : public Executor {
 public:
  explicit StoreThread(std::unique_ptr<Executor> thread) : thread_(std::move(thread)) {}

  // Waits for the task that runs, and drops all others from now on.
  void end();

  void post(Task task) override;
  TimerId at(Instant when, Task task) override;
  void cancel(TimerId /*timer*/) override {}
  [[nodiscard]] Instant now() const override { return {}; }
  [[nodiscard]] WallTime wall_now() const override { return {}; }

 private:
  std::mutex mutex_;
  std::unique_ptr<Executor> thread_;
};

// The channels between a loop and a StoreThread.
struct StoreLink {
  StoreLink(Executor& loop, Executor& thread) : to_thread(loop, thread), to_loop(thread, loop) {}

  Channel to_thread;
  Channel to_loop;
};

// Work on StoreThreads whose results a loop waits for. Lives on that loop.
class StoreCalls {
 public:
  // Runs `work` on the thread, and then `done` here, unless `cancel` was called or this object destroyed. `work` may be
  // destroyed on either thread.
  template <class T, class Work>
  void run(StoreLink& link, Work work, Completion<T> done) {
    link.to_thread.send([&link, work = std::move(work), done = held_.hold(link.to_loop, std::move(done))]() mutable {
      done(work());
      link.to_loop.flush();
    });
  }
  // Likewise, in order with the commands of this range.
  template <class T, class Work>
  void run(CommandThreads& threads, GroupId range, Work work, Completion<T> done) {
    threads.add(range,
                [work = std::move(work), done = held_.hold(threads, std::move(done))]() mutable { done(work()); });
  }
  void cancel() { held_.clear(); }

 private:
  HeldCompletions held_;
};

class RangeStore;

// What the ranges of one loop use of their host's database.
struct RangeLane {
  RangeLane(RangeStore& owner, Executor& own_loop, Platform& platform, CommandThreads::Overlap overlap,
            Executor& scanner, Executor& flusher)
      : store(owner), loop(own_loop), commands(platform, loop, overlap), scans(loop, scanner), flushes(loop, flusher) {}

  RangeStore& store;
  Executor& loop;
  CommandThreads commands;
  StoreLink scans;
  StoreLink flushes;
};

// The state of a child, which stays where its parent has it. The parent of a merge offers nothing.
struct RangeOffer {
  GroupId parent;  // 0 for the empty state with which a merge begins
  StoredRange state = {};
};

// The one database of a host's ranges, and the threads that work on it. Lives on the host's executor. The tasks of the
// host's executors must be destroyed before it.
class RangeStore {
 public:
  // The copy of a range for a backup has its group's id plus this. No group has such an id. A start removes the copy.
  static constexpr std::uint64_t first_copy = std::uint64_t{1} << 63;

  // `options` must have `ranges`. Throws std::system_error if a thread cannot start.
  RangeStore(Platform& platform, const HostOptions& options, std::span<Executor* const> loops);
  ~RangeStore() { close(); }
  RangeStore(const RangeStore&) = delete;
  RangeStore& operator=(const RangeStore&) = delete;

  // Opens the database if it exists, and changes nothing in it. Blocks. Errors: those of RangeOptions::database.
  [[nodiscard]] Result<void> open();
  // What the host's shared log says.
  struct Expected {
    Incarnation directory;
    bool must_exist = false;  // ranges have been stored for this log, and some are still on this host
    std::function<bool(GroupId group, Index since)> has_left;
    const shared::SpaceLedger& ledger;
  };
  // Creates the database if need be, and removes the replicas that have left. Errors: `corrupt` (the database is missing
  // or of another directory), and those of the database.
  [[nodiscard]] Result<void> start(const Expected& expected);
  // Ends the threads, and closes the database. Call it after the machines were destroyed.
  void close();

  // Any thread may call these three, between `start` and `close`.
  [[nodiscard]] const std::shared_ptr<RangeTable>& table() const { return table_; }
  [[nodiscard]] const RangeOptions& options() const { return *options_.ranges; }
  [[nodiscard]] bool has_space_to_load(GroupId group) const;
  [[nodiscard]] RangeLane& lane_of(const Executor& loop);

  // Call this once per heartbeat interval. Returns the error if the database has failed.
  [[nodiscard]] std::optional<Error> tick();
  // The space that commands must leave on the disk, so that a full host can still compact its database, and send or
  // replace a range.
  [[nodiscard]] std::uint64_t working_space() const;
  // The space that all commands and snapshots must leave, because a flush that fails stops the host.
  [[nodiscard]] std::uint64_t flush_space() const { return table_->database().sizes().unflushed; }
  // Whether the database was written to since the last call.
  [[nodiscard]] bool take_growth();
  // Runs `work`, which may use the table, on the thread for scans, and then `done` here unless the store is closed first.
  template <class T, class Work>
  void run_beside_scans(Work work, Completion<T> done) {
    calls_.run(scans_, std::move(work), std::move(done));
  }
  // Gives a child its record, durably.
  void adopt(GroupId child, RangeOffer offer, Completion<void> done);
  // As RangeTable::find_again.
  void find_again(GroupId group, Completion<void> done);
  // A split pauses its parent for a flush. That one is short if another has just ended. The first call for a split begins
  // the earlier flush, and `flushed` runs after it; from then on the result is true.
  [[nodiscard]] bool has_flushed_before(Index split, Task flushed);

 private:
  [[nodiscard]] Result<void> open_database(bool may_create);
  void watch_disk();
  void keep_up();

  const HostOptions& options_;
  Executor& executor_;
  std::shared_ptr<RangeTable> table_;    // null unless the database is open
  std::shared_ptr<RangeUpkeep> upkeep_;  // set by `start`, and used by `sweeper_`
  const shared::SpaceLedger* ledger_ = nullptr;
  StoreThread scanner_;
  StoreThread flusher_;
  StoreThread sweeper_;
  std::deque<RangeLane> lanes_;
  StoreLink scans_{executor_, scanner_};
  StoreLink flushes_{executor_, flusher_};
  StoreLink sweeps_{executor_, sweeper_};
  StoreCalls calls_;
  Index flushing_before_;  // the latest split for which a flush has begun
  Index flushed_before_;
  Instant next_look_ = Instant::min();
  Instant swept_at_ = Instant::min();
  Instant next_compaction_ = Instant::min();
  std::uint64_t seen_writes_ = 0;
  bool is_sweeping_ = false;
  bool is_watching_ = false;
  bool is_keeping_up_ = false;
};

}  // namespace keel::multi
