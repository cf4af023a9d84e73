// An error while a segment is prepared fails the log, unless space is lacking, because the next write would hit the
// same error. A failed log reports free space, so that a write comes and gets the error. With less than 1 GiB free, the
// disk is checked every second, because a full node writes nothing.
#include "stores/storage/wal/segment_pool.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <limits>
#include <utility>

#include "core/base/assert.hpp"
#include "stores/storage/fields.hpp"

namespace keel {
namespace {

constexpr Duration retry_after = std::chrono::seconds(1);
constexpr std::uint64_t low_space = 1u << 30;  // below this, the pool checks free space periodically
// Spare files are kept only while the disk has room for this many segments. Otherwise a snapshot may need their space.
constexpr std::uint64_t spare_needs_free = 4;
// A new segment takes at most this share of the free space. The log frees only whole segments, so there must always be
// room for the next one, and for the snapshot that makes the old ones unnecessary.
constexpr std::uint64_t free_space_per_segment = 8;
// A write into reserved space also commits the file system's journal. From this size on, that costs less than writing
// zeros first.
constexpr std::uint64_t large_record = 256u << 10;
// Zeros cost little in a log that takes longer than this to fill a segment.
constexpr Duration busy_time = std::chrono::minutes(1);
constexpr std::uint64_t bytes_per_read = 256u << 10;  // the executor hashes them in one turn

std::uint64_t salt_of(std::uint64_t seed, const LogIdentity& identity, std::uint64_t sequence) {
  std::vector<std::byte> bytes;
  FieldWriter out(bytes);
  out.put(identity.cluster);
  out.put(identity.group);
  out.put(identity.node);
  out.put(sequence);
  const std::uint64_t salt = wire::checksum_of(bytes, seed);
  return salt == 0 ? 1 : salt;  // 0 would match unwritten space
}

}  // namespace

SegmentPool::SegmentPool(Disk& disk, Executor& executor, const WriteAheadLogOptions& options,
                         const LogIdentity& identity, Told told)
    : disk_(disk), executor_(executor), options_(options), identity_(identity), told_(std::move(told)) {}

// Wraps a callback so that it does nothing once the pool is closed or destroyed.
template <class F>
auto SegmentPool::guarded(F f) {
  return [self = weak_from_this(), f = std::move(f)]<class T>(Result<T> result) mutable {
    const auto pool = self.lock();
    if (pool == nullptr || pool->closed_) return;
    pool->working_ = false;
    f(*pool, std::move(result));
  };
}

void SegmentPool::adopt(std::optional<Segment> ready, std::vector<Segment> spares,
                        std::vector<std::string> orphan_files, std::uint64_t live_bytes, std::uint64_t last_size) {
  last_size_ = last_size;
  ready_ = std::move(ready);
  spares_ = std::move(spares);
  orphan_files_ = std::move(orphan_files);
  allocated_ = live_bytes + (ready_ ? ready_->header.size : 0);
  for (const Segment& spare : spares_) {
    allocated_ += spare.header.size;
  }
  see(disk_.free_bytes_now().value_or(0));
  work();
}

void SegmentPool::close() {
  closed_ = true;
  executor_.cancel(retry_);
}

void SegmentPool::prepare(std::uint64_t sequence, std::uint64_t size, bool needed) {
  wanted_ = Wanted{sequence, size, needed};
  work();
}

Segment SegmentPool::take() {
  KEEL_ASSERT(ready_, "a segment is taken only when it is ready");
  wanted_.reset();
  Segment taken = std::move(*ready_);
  ready_.reset();
  last_size_ = taken.header.size;
  busy_until_ = executor_.now() + busy_time;
  return taken;
}

void SegmentPool::recycle(Segment segment) {
  spares_.push_back(std::move(segment));
  work();
}

void SegmentPool::discard(std::vector<std::string> names) {
  if (names.empty()) return;
  std::ranges::move(names, std::back_inserter(orphan_files_));
  work();
}

void SegmentPool::work() {
  if (working_ || closed_) return;
  if (wanted_ && !wanted_->needed && !ready_) wanted_->size = next_size();  // the disk may have filled since
  // The log may be waiting for a segment just after a compaction has freed many. Removing those first could take long,
  // so the log gets one of them, or a new segment if there is space. Orphans are still removed first, because one may
  // have the new segment's name.
  const bool is_urgent = wanted_ && wanted_->needed && (!ready_ || ready_->header.size < wanted_->size);
  const bool helps = is_urgent && !spares_.empty() && wanted_->size == options_.segment_bytes &&
                     spares_.back().header.size == wanted_->size;
  const bool fits = is_urgent && wanted_->size != options_.segment_bytes && wanted_->size <= std::min(free_, budget());
  if (!((helps || fits) && orphan_files_.empty()) && clean_up()) return;
  if (!wanted_ || (ready_ && ready_->header.size >= wanted_->size)) return;
  if (ready_) {  // the prepared segment is too small for one large batch
    const Segment small = std::move(*ready_);
    ready_.reset();
    return remove(small.file->name(), small.header.size);
  }
  if (may_make()) make();
}

bool SegmentPool::keeps_spares() const { return free_ / spare_needs_free >= options_.segment_bytes; }

// After a compaction the log has about the entries between two snapshots, and it needs as many files again until the
// next one. The stock goes long before a snapshot or another program could miss its space.
bool SegmentPool::may_stock(std::size_t files) const {
  const std::uint64_t size = options_.segment_bytes;
  if (!allows_prints_ || options_.spare_segments == 0 || size < SectorPrints::min_segment_bytes) return false;
  const bool is_needed = (files + stock_.size() + spares_.size()) * size <= allocated_;
  const bool has_space = free_ >= std::max(2 * allocated_, free_space_per_segment * size);
  return is_needed && has_space && allocated_ <= options_.max_log_bytes && usual_record_ < large_record &&
         executor_.now() < busy_until_;
}

bool SegmentPool::takes_from_stock() const { return !stock_.empty() && wanted_->size == options_.segment_bytes; }

// Starts removing a file that is no longer needed. False if there is none.
bool SegmentPool::clean_up() {
  if (!orphan_files_.empty()) {
    const std::string name = std::move(orphan_files_.back());
    orphan_files_.pop_back();
    remove(name, 0);
    return true;
  }
  const bool wanted = wanted_ && !ready_ && wanted_->size == options_.segment_bytes;
  const auto is_useless = [this](const Segment& spare) { return spare.header.size != options_.segment_bytes; };
  const std::size_t kept = keeps_spares() ? options_.spare_segments : 0;
  const auto has_surplus = [&] { return spares_.size() > kept + (wanted ? 1u : 0u); };
  while (has_surplus() && std::ranges::none_of(spares_, is_useless) && may_stock(stock_.size() + 1)) {
    stock_.push_back(std::move(spares_.front().file));
    spares_.erase(spares_.begin());
    schedule_space_check();
  }
  const auto useless = std::ranges::find_if(spares_, is_useless);
  if (useless == spares_.end() && !has_surplus()) return reduce_stock();
  const auto victim = useless == spares_.end() ? spares_.begin() : useless;
  const Segment gone = std::move(*victim);
  spares_.erase(victim);
  remove(gone.file->name(), gone.header.size);
  return true;
}

// The next segment comes first, because `free_bytes` has promised the stock's space.
bool SegmentPool::reduce_stock() {
  if (stock_.empty() || may_stock(stock_.size()) || (wanted_ && !ready_ && takes_from_stock())) return false;
  const std::string name = stock_.front()->name();
  stock_.erase(stock_.begin());
  remove(name, options_.segment_bytes);
  return true;
}

bool SegmentPool::may_make() {
  if (takes_from_stock()) return true;
  if (wanted_->needed || (!spares_.empty() && wanted_->size == options_.segment_bytes)) return true;
  const bool bounded = wanted_->size > options_.max_log_bytes || allocated_ > options_.max_log_bytes - wanted_->size;
  starved_ = bounded || wanted_->size > free_;
  if (!bounded && starved_) schedule_space_check();
  return !starved_;
}

void SegmentPool::make() {
  working_ = true;
  std::string name = segment_name(wanted_->sequence);
  if (!spares_.empty() && wanted_->size == options_.segment_bytes) {
    const std::shared_ptr<File> file = std::move(spares_.back().file);
    const std::uint64_t size = spares_.back().header.size;
    spares_.pop_back();
    preparing_ = size;
    return reuse(file, size);
  }
  if (takes_from_stock()) {
    const std::shared_ptr<File> file = std::move(stock_.back());
    stock_.pop_back();
    preparing_ = options_.segment_bytes;
    prints_ = std::make_shared<SectorPrints>(salt_of(options_.salt_seed.drawn, identity_, wanted_->sequence));
    return take_prints(file);
  }
  auto done = guarded([size = wanted_->size](SegmentPool& pool, Result<std::unique_ptr<File>> made) {
    if (!made) return pool.handle_create_error(made.error());
    pool.allocated_ += size;
    pool.preparing_ = size;
    pool.free_ -= std::min(pool.free_, size);
    pool.write_header(std::move(*made), size, false);
  });
  if (usual_record_ >= large_record) return disk_.reserve(std::move(name), wanted_->size, std::move(done));
  disk_.create(std::move(name), wanted_->size, std::move(done));
}

// Reads the file piece by piece. A file that cannot be read is replaced by a new one.
void SegmentPool::take_prints(const std::shared_ptr<File>& file) {
  working_ = true;
  const std::uint64_t left = SectorPrints::offset_in(preparing_) - prints_->end();
  if (left == 0) return reuse(file, preparing_);
  const auto size = static_cast<std::size_t>(std::min(left, bytes_per_read));
  disk_.read(*file, prints_->end(), size, guarded([file, size](SegmentPool& pool, Result<BlockPtr> bytes) {
    if (!bytes || (*bytes)->size() != size) {
      pool.prints_.reset();
      return pool.remove(file->name(), std::exchange(pool.preparing_, 0));
    }
    pool.prints_->add({(*bytes)->data(), size});
    pool.take_prints(file);
  }));
}

void SegmentPool::reuse(const std::shared_ptr<File>& file, std::uint64_t size) {
  working_ = true;
  disk_.rename(*file, segment_name(wanted_->sequence), guarded([file, size](SegmentPool& pool, Result<void> renamed) {
    if (renamed) return pool.prints_ != nullptr ? pool.write_prints(file) : pool.write_header(file, size, true);
    pool.orphan_files_.push_back(file->name());
    pool.allocated_ -= size;
    pool.handle_create_error(renamed.error());
  }));
}

// This comes between the new name and the header. After a crash, the file is either removed or known to have prints.
void SegmentPool::write_prints(const std::shared_ptr<File>& file) {
  working_ = true;
  const Payload bytes = Payload::copy_of(prints_->encoded());
  auto done = guarded([file](SegmentPool& pool, Result<void> written) {
    if (!written) return pool.handle_create_error(written.error());
    pool.write_header(file, pool.preparing_, true);
  });
  disk_.write_sync(*file, prints_->end(), {{bytes.bytes(), bytes}}, std::move(done));
}

void SegmentPool::write_header(const std::shared_ptr<File>& file, std::uint64_t size, bool recycled) {
  Segment segment;
  segment.header.identity = identity_;
  segment.header.sequence = *segment_sequence(file->name());
  segment.header.salt = salt_of(options_.salt_seed.drawn, identity_, segment.header.sequence);
  segment.header.size = size;
  segment.header.recycled = recycled;
  segment.file = file;
  segment.prints = prints_;
  std::vector<std::byte> bytes = encode(segment.header);
  if (prints_ != nullptr) bytes.resize(SectorPrints::block);
  const Payload header = Payload::copy_of(bytes);
  working_ = true;
  disk_.write_sync(*file, 0, {{header.bytes(), header}},
                   guarded([segment = std::move(segment)](SegmentPool& pool, Result<void> written) mutable {
                     if (!written) return pool.handle_create_error(written.error());
                     pool.starved_ = false;
                     pool.preparing_ = 0;
                     pool.prints_.reset();
                     pool.ready_ = std::move(segment);
                     const bool enough = pool.wanted_ && pool.ready_->header.size >= pool.wanted_->size;
                     const bool waited_for = enough && pool.wanted_->needed;
                     pool.look_again();
                     if (waited_for) pool.told_({});
                   }));
}

void SegmentPool::remove(const std::string& name, std::uint64_t size) {
  working_ = true;
  disk_.remove(name, guarded([name, size](SegmentPool& pool, Result<void> removed) {
                 if (removed || removed.error().code == ErrorCode::not_found) {
                   pool.allocated_ -= size;
                 } else if (pool.wanted_ && name == segment_name(pool.wanted_->sequence)) {
                   // The next segment needs this name.
                   return pool.told_(fail(ErrorCode::io, removed.error().message));
                 }
                 // Any other file that cannot be removed stays until the next open, and counts as used space.
                 pool.look_again();
               }));
}

void SegmentPool::handle_create_error(const Error& error) {
  preparing_ = 0;
  prints_.reset();
  if (error.code == ErrorCode::exists) {  // created by an earlier log on this disk that has been closed since
    orphan_files_.push_back(segment_name(wanted_->sequence));
    return work();
  }
  starved_ = true;
  const bool may_wait = error.code == ErrorCode::overloaded && !wanted_->needed;
  if (!may_wait) {  // a full disk keeps its error code: the log can be opened again once there is space
    return told_(fail(error.code == ErrorCode::overloaded ? error.code : ErrorCode::io, error.message));
  }
  schedule_space_check();
}

void SegmentPool::refresh() {
  if (!working_ && !closed_) look_again();
}

// Checks the free space, then continues.
void SegmentPool::look_again() {
  working_ = true;
  disk_.free_bytes(guarded([](SegmentPool& pool, Result<std::uint64_t> free) {
    pool.see(free.value_or(0));
    pool.work();
  }));
}

// Checks again later when space is low: a node that sees too little room stops writing, so no write would trigger a
// check. The stock is checked as often.
void SegmentPool::see(std::uint64_t free) {
  free_ = free;
  if (free_ < low_space + options_.segment_bytes || !stock_.empty()) schedule_space_check();
}

void SegmentPool::schedule_space_check() {
  executor_.cancel(retry_);
  retry_ = executor_.at(executor_.now() + retry_after, [self = weak_from_this()] {
    if (const auto pool = self.lock()) pool->refresh();
  });
}

std::uint64_t SegmentPool::usable(std::uint64_t segment_size) {
  constexpr std::uint64_t overhead = segment_prefix + 512;  // the header, and a footer of usual size
  return segment_size > overhead ? segment_size - overhead : 0;
}

std::uint64_t SegmentPool::budget() const {
  return options_.max_log_bytes > allocated_ ? options_.max_log_bytes - allocated_ : 0;
}

bool SegmentPool::disk_limits() const { return starved_ ? budget() >= next_size() : free_ < budget(); }

std::uint64_t SegmentPool::size_after(std::uint64_t size) const {
  return std::min(std::max(2 * size, options_.first_segment_bytes), options_.segment_bytes);
}

// A spare takes no further space, and whoever has filled the disk would take the space of one that is removed.
// More free space does not make a prepared segment too small.
std::uint64_t SegmentPool::next_size() const {
  const std::uint64_t usual = size_after(last_size_);
  if (const std::uint64_t prepared = prepared_bytes(); prepared != 0) return std::min(usual, prepared);
  const bool has_spare = !spares_.empty() && spares_.back().header.size == options_.segment_bytes;
  if (has_spare && (keeps_spares() || free_ < size_after(0))) return options_.segment_bytes;
  if (!stock_.empty()) return options_.segment_bytes;
  return std::min(usual, std::max(std::bit_floor(free_ / free_space_per_segment), size_after(0)));
}

// Segments shrink as the disk fills, so they can use all of it.
std::uint64_t SegmentPool::usable_in_new_segments() const {
  if (const std::uint64_t least = size_after(0); free_ < budget()) return free_ / least * usable(least);
  std::uint64_t space = budget();
  std::uint64_t sum = 0;
  for (std::uint64_t size = size_after(std::max(prepared_bytes(), last_size_)); size < options_.segment_bytes;
       size = size_after(size)) {
    if (size > space) return sum;
    space -= size;
    sum += usable(size);
  }
  return sum + space / options_.segment_bytes * usable(options_.segment_bytes);
}

std::uint64_t SegmentPool::free_bytes() const {
  const std::uint64_t with_prints = usable(SectorPrints::offset_in(options_.segment_bytes));
  std::uint64_t sum = prints_ != nullptr ? with_prints : usable(ready_ ? ready_->capacity() : preparing_);
  sum += stock_.size() * with_prints;
  for (const Segment& spare : spares_) {
    if (spare.header.size >= options_.segment_bytes) sum += usable(options_.segment_bytes);
  }
  return starved_ ? sum : sum + usable_in_new_segments();
}

}  // namespace keel
