#include "hosts/ranges/range_store.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "core/base/try.hpp"
#include "stores/storage/catalogue_group.hpp"

namespace keel::multi {
namespace {

constexpr std::uint64_t least_split_bytes = 4u << 10;
constexpr std::uint64_t least_range_memory = 8u << 20;
constexpr Duration time_between_looks = std::chrono::seconds(1);
constexpr Duration time_between_sweeps = std::chrono::seconds(30);
constexpr Duration time_between_sweeps_if_full = std::chrono::seconds(3);

constexpr std::string_view lost_ranges_advice =
    "Put this host's own folder back. Otherwise move the whole directory aside, and let this host join with an empty "
    "one";

// It may call the application's `configure`, on a loop that would only log an exception.
Result<std::shared_ptr<RangeDatabase>> call_opener(const OpenRangeDatabase& open, const RangeDatabaseRequest& request) {
  try {
    return open(request);
  } catch (const std::exception& thrown) {
    return fail(ErrorCode::failed,
                fmt::format("{}: ranges.database threw: {}", request.directory.string(), thrown.what()));
  } catch (...) {
    return fail(ErrorCode::failed, "ranges.database threw something other than a std::exception");
  }
}

CommandThreads::Overlap overlap_for(const HostOptions& options, const RangeOptions& ranges) {
  if (!ranges.overlapping_calls && !ranges.concurrent_queries) return {};
  const Duration stall = options.max_machine_stall;
  return {true, stall > Duration() ? std::max<std::int64_t>(stall / options.heartbeat_interval, 1) : 0};
}

}  // namespace

Result<void> check_ranges(const RangeOptions& options) {
  if (!options.database)
    return fail(ErrorCode::invalid,
                "ranges.database is empty: set it to keel::rocksdb_ranges(), and link keel::rocksdb");
  if (!options.execute) return fail(ErrorCode::invalid, "ranges.execute is empty: a range needs it for each command");
  if (options.split_bytes != 0 && options.split_bytes < least_split_bytes) {
    return fail(ErrorCode::invalid,
                fmt::format("ranges.split_bytes is {}; it must be 4 KiB or more, or 0 for never", options.split_bytes));
  }
  if (options.memory_bytes < least_range_memory)
    return fail(ErrorCode::invalid,
                fmt::format("ranges.memory_bytes is {}; it must be 8 MiB or more", options.memory_bytes));
  if (options.merge_after < Duration())
    return fail(ErrorCode::invalid, "ranges.merge_after is negative; it must be more than 0, or 0 for never");
  if (options.versions.machine_version == 0)
    return fail(ErrorCode::invalid, "ranges.versions.machine_version is 0; it must be 1 or more");
  return {};
}

void StoreThread::end() {
  std::unique_lock lock(mutex_);
  const std::unique_ptr<Executor> ending = std::move(thread_);
  lock.unlock();  // the task that runs may post
}

void StoreThread::post(Task task) {
  const std::scoped_lock lock(mutex_);
  if (thread_ != nullptr) thread_->post(std::move(task));
}

TimerId StoreThread::at(Instant /*when*/, Task /*task*/) {
  KEEL_ASSERT(false, "a thread of the store gets no timers");
  return {};
}

RangeStore::RangeStore(Platform& platform, const HostOptions& options, std::span<Executor* const> loops)
    : options_(options),
      executor_(platform.executor()),
      scanner_(platform.make_thread()),
      flusher_(platform.make_thread()),
      sweeper_(platform.make_thread()) {
  for (Executor* const loop : loops)
    lanes_.emplace_back(*this, *loop, platform, overlap_for(options, this->options()), scanner_, flusher_);
}

RangeLane& RangeStore::lane_of(const Executor& loop) {
  return *std::ranges::find(lanes_, &loop, [](const RangeLane& lane) { return &lane.loop; });
}

// The copy for a backup must leave the working space too.
bool RangeStore::has_space_to_load(GroupId group) const {
  const bool is_full = ledger_->pressure() == Pressure::full;
  return table_->database().has_space_to_flush() && (group.value() < first_copy || !is_full);
}

// A replica that lags needs a range's size twice, and the four segments at which its load would pause. A range outgrows
// `split_bytes` a little.
std::uint64_t RangeStore::working_space() const {
  const RangeDatabase::Sizes sizes = table_->database().sizes();
  const std::uint64_t range = std::min(sizes.files, options().split_bytes);
  return std::max((range / 4 * 9) + (range == 0 ? 0 : std::min(sizes.files, 4 * options_.segment_bytes)),
                  sizes.compaction);
}

bool RangeStore::take_growth() {
  const std::uint64_t writes = table_->writes();
  return std::exchange(seen_writes_, writes) != writes;
}

// Commands stop while the log has four segments left, so the log can spare two of them for freeing space.
Result<void> RangeStore::open_database(bool may_create) {
  const RangeDatabaseRequest request{options_.directory / folder_of_ranges, may_create, options().memory_bytes,
                                     2 * options_.segment_bytes};
  KEEL_ASSIGN(auto database, call_opener(options().database, request));
  if (database == nullptr) return fail(ErrorCode::invalid, "ranges.database has returned null");
  auto table = std::make_shared<RangeTable>(std::move(database), request.directory.string());
  KEEL_TRY(table->load());
  table_ = std::move(table);
  return {};
}

Result<void> RangeStore::open() {
  auto opened = open_database(false);
  return opened || opened.error().code == ErrorCode::not_found ? Result<void>() : opened;
}

// A database without replicas belongs to nobody: a first start may end before its directory's identity is final.
Result<void> RangeStore::start(const Expected& expected) {
  ledger_ = &expected.ledger;
  const bool is_own = table_ != nullptr && table_->directory() == expected.directory;
  if (!is_own && (expected.must_exist || (table_ != nullptr && !table_->replicas().empty()))) {
    const std::string_view what = table_ == nullptr ? "this host has ranges, and their database is missing"
                                                    : "this database is from another directory than the host's log";
    return fail(ErrorCode::corrupt,
                fmt::format("{}: {}. {}", (options_.directory / folder_of_ranges).string(), what, lost_ranges_advice));
  }
  if (table_ == nullptr) KEEL_TRY(open_database(true));
  if (!is_own) KEEL_TRY(table_->claim(expected.directory));
  if (table_->has_lost_garbage()) KEEL_TRY(table_->write_again(span_of(RangeTag::data)));
  upkeep_ = std::make_shared<RangeUpkeep>(table_, options().scrub_bytes_per_second);
  for (const auto& [group, since] : table_->replicas()) {
    if (group.value() >= first_copy || expected.has_left(group, since)) KEEL_TRY(table_->remove(group, since));
  }
  return {};
}

void RangeStore::close() {
  calls_.cancel();
  if (table_ != nullptr) table_->database().interrupt();
  for (RangeLane& lane : lanes_)
    lane.commands.end();
  for (StoreThread* const thread : {&scanner_, &flusher_, &sweeper_})
    thread->end();
  if (table_ != nullptr) table_->close();
  upkeep_.reset();
  table_.reset();
}

void RangeStore::watch_disk() {
  if (std::exchange(is_watching_, true)) return;
  calls_.run<void>(
      scans_, [table = table_] { return table->database().watch_disk(), Result<void>(); },
      [this](const Result<void>&) { is_watching_ = false; });
}

void RangeStore::keep_up() {
  using Progress = ErasedKeys::Progress;
  if (std::exchange(is_keeping_up_, true)) return;
  const Instant began = executor_.now();
  calls_.run<Progress>(
      sweeps_, [upkeep = upkeep_, may_compact = began >= next_compaction_] { return upkeep->run(may_compact); },
      [this, began](const Result<Progress>& progress) {
        is_keeping_up_ = false;
        if (progress == Progress::nothing_due) return;
        const Instant now = executor_.now();
        next_compaction_ = now + RangeUpkeep::pause_after(progress.value_or(Progress::done), now - began);
      });
}

std::optional<Error> RangeStore::tick() {
  if (auto failure = table_->failure()) return failure;
  const Instant now = executor_.now();
  const bool is_due = now >= next_look_;
  if (is_due || ledger_->room_for(SpaceUse::command) / 2 < options_.log_bytes) watch_disk();
  if (!is_due) return std::nullopt;
  next_look_ = now + time_between_looks;
  keep_up();
  const bool is_short_of_space = ledger_->pressure() >= Pressure::high;
  const bool is_full = ledger_->pressure() == Pressure::full;
  const Duration pause = is_full ? time_between_sweeps_if_full : time_between_sweeps;
  if (is_sweeping_ || (!table_->has_new_garbage() && now < swept_at_ + pause)) return std::nullopt;
  is_sweeping_ = true;
  calls_.run<void>(
      sweeps_,
      [table = table_, is_short_of_space, is_full]() -> Result<void> {
        KEEL_TRY(table->sweep(is_short_of_space));
        return is_full ? table->compact_all() : Result<void>();
      },
      [this](const Result<void>&) {
        is_sweeping_ = false;
        swept_at_ = executor_.now();
      });
  return std::nullopt;
}

void RangeStore::adopt(GroupId child, RangeOffer offer, Completion<void> done) {
  auto work = [table = table_, child, offer = std::move(offer)]() mutable -> Result<void> {
    KEEL_TRY(table->adopt(offer.parent, child, std::move(offer.state)));
    return table->flush(table->writes());
  };
  calls_.run(flushes_, std::move(work), std::move(done));
}

void RangeStore::find_again(GroupId group, Completion<void> done) {
  calls_.run(flushes_, [table = table_, group] { return table->find_again(group); }, std::move(done));
}

bool RangeStore::has_flushed_before(Index split, Task flushed) {
  if (split <= flushing_before_) return split <= flushed_before_;
  flushing_before_ = split;
  calls_.run<void>(
      flushes_, [table = table_, writes = table_->writes()] { return table->flush(writes); },
      [this, split, flushed = std::move(flushed)](const Result<void>&) mutable {
        flushed_before_ = split;
        flushed();
      });
  return false;
}

}  // namespace keel::multi
