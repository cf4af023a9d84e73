#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "keel/port/log_store.hpp"
#include "runtime/port/scoped_timer.hpp"
#include "server/group/platform.hpp"
#include "server/group/store_record.hpp"

namespace keel {

// The store from ReplicaOptions::make_log, with its StoreRecord in the data directory.
//
// A write is recorded after the store has made it durable, and before it is reported. Votes, notes and truncations are
// rare, so their record is synced. An append only writes the log's new end to the system's cache, which costs no sync
// and outlives a process that is killed. For a crash of the whole computer, the end is also synced twice a second, and
// nothing waits for that.
//
// When writes pause, the synced end is marked as exact, so that a crash leaves no doubt about an idle store. The next
// write takes the mark back, with a sync that runs beside the store's own. Commands that come one by one would each pay
// for that, so the pause that is needed grows until it is longer than theirs.
class RecordedLog final : public LogStore {
 public:
  // `disk` is that of `directory`, and is used until `close`.
  RecordedLog(std::unique_ptr<LogStore> store, Platform& platform, Disk& disk, const std::filesystem::path& directory);

  Result<Recovered> open() override { return judge(store_->open()); }
  Result<Recovered> open_corrected() override { return judge(store_->open_corrected()); }
  Result<Recovered> open_damaged() override { return judge(store_->open_damaged()); }
  void write(WriteBatch batch, Completion<void> done) override;
  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) override {
    store_->read(range, max_bytes, std::move(done));
  }
  [[nodiscard]] bool can_replace() const override { return store_->can_replace(); }
  void replace(Entry entry, Completion<void> done) override { store_->replace(std::move(entry), std::move(done)); }
  [[nodiscard]] LogStats stats() const override { return store_->stats(); }
  void close() override;

 private:
  static constexpr Duration shortest_pause = std::chrono::milliseconds(250);
  static constexpr Duration longest_pause = std::chrono::seconds(10);

  // What a batch changes in the record.
  struct Change {
    std::optional<HardState> hard_state;
    std::optional<std::vector<std::byte>> notes;
    std::optional<LogPosition> end;
    bool needs_sync = false;
  };
  // A write that waits until these versions of the record are cached and synced.
  struct Waiting {
    std::uint64_t cached = 0;
    std::uint64_t synced = 0;
    Completion<void> done;
  };

  [[nodiscard]] static Change change_of(const WriteBatch& batch);
  Result<Recovered> judge(Result<Recovered> opened);
  void record(Change change, Completion<void> done);
  Result<void> open_files();
  void take_back_mark(const Change& cause);
  void sync_on_time();
  void advance();
  void cache_end();
  void sync_record();
  void check(const Result<void>& result);

  const std::unique_ptr<LogStore> store_;
  Platform& platform_;
  Disk& disk_;
  const std::filesystem::path directory_;

  StoreRecord record_;
  std::optional<HardState> lost_vote_;  // for the first write
  bool keeps_old_record_ = false;       // the directory's record is of the store that this one may replace
  std::optional<std::size_t> slot_;     // of the newest record; empty if this store has none yet
  std::unique_ptr<File> file_;          // null until the first write is recorded
  Platform::WriteCached write_end_;
  std::string origin_;

  // Versions of the record.
  std::uint64_t cached_ = 0;
  std::uint64_t synced_ = 0;
  std::uint64_t to_sync_ = 0;
  std::uint64_t unmarked_ = 0;  // the one that has last taken the mark back
  bool is_syncing_ = false;
  net::Worker::Ticket caching_;
  std::unique_ptr<net::Worker> worker_;  // declared after `write_end_`, which its thread uses
  ScopedTimer sync_timer_{platform_.executor()};

  std::size_t writes_in_store_ = 0;
  Instant last_written_;
  Duration pause_before_mark_ = shortest_pause;

  std::deque<Waiting> waiting_;
  Result<void> status_;
  std::shared_ptr<bool> is_open_ = std::make_shared<bool>();  // completions watch it; null after `close`
};

}  // namespace keel
