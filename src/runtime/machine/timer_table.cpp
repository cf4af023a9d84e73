#include "runtime/machine/timer_table.hpp"

#include <algorithm>
#include <charconv>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/wire/checksum.hpp"
#include "keel/raft/random.hpp"

namespace keel {
namespace {

// A timer's value is named by this prefix and the id in hexadecimal, because names are text. The value: u64 time, u64
// index, the data.
constexpr std::string_view timer_prefix = "timer.";
constexpr std::string_view passed_timer_prefix = "timer-passed.";

// `is_overtaken` examines at most this many timers. All replicas must use the same limit.
constexpr std::size_t max_overtakers = 256;

std::uint64_t ticks_of(WallTime time) { return static_cast<std::uint64_t>(time.time_since_epoch().count()); }

std::uint64_t text_bytes_of(const PendingTimer& timer) { return timer.id.size() + timer.data.size(); }

std::uint64_t hash_of(const PendingTimer& timer) {
  std::uint64_t hash = Random(ticks_of(timer.when)).next() + timer.set_by.value();
  for (const std::string* text : {&timer.id, &timer.data})
    hash = Random(hash).next() + wire::checksum_of(as_bytes(*text));
  return hash;
}

std::pair<std::string, std::string> timer_value(std::string_view id, const PendingTimer* timer) {
  std::string name(timer_prefix);
  for (const char each : id)
    fmt::format_to(std::back_inserter(name), "{:02x}", static_cast<unsigned char>(each));
  if (timer == nullptr) return {std::move(name), std::string()};
  std::vector<std::byte> head;
  ByteWriter out(head);
  out.put(ticks_of(timer->when));
  out.put(timer->set_by);
  return {std::move(name), std::string(as_text(head)) + timer->data};
}

}  // namespace

Result<void> Command::schedule(std::string_view id, WallTime when, std::string_view data) const {
  if (timers == nullptr) {
    return fail(ErrorCode::unsupported,
                "this state machine cannot have timers: it must be a SimpleMachine or a DurableMachine, or override "
                "state_is_in_memory, and it must not execute commands before they are committed");
  }
  if (format_level < format_with_directories)
    return fail(ErrorCode::wrong_version, "timers need format level 2: run `keelctl settings format_level=2`");
  return timers->schedule(index, id, when, data);
}

bool Command::cancel(std::string_view id) const { return timers != nullptr && timers->cancel(index, id); }

bool Command::claim_timer() { return timers == nullptr || timers->claim(*this); }

Result<void> TimerTable::schedule(Index command, std::string_view id, WallTime when, std::string_view data) {
  if (id.empty()) return fail(ErrorCode::invalid, "a timer's id is empty");
  if (id.size() > max_id_bytes || data.size() > max_data_bytes) {
    return fail(ErrorCode::too_large,
                fmt::format("a timer has an id of {} bytes and {} bytes of data; the limits are {} and {}", id.size(),
                            data.size(), max_id_bytes, max_data_bytes));
  }
  const std::scoped_lock lock(mutex_);
  check_not_lost();
  if (is_durable_ && !will_be_stored_) {
    return fail(ErrorCode::unsupported,
                "this DurableMachine cannot have timers: its commands must go through DurableMachine::apply");
  }
  const TimerRef old = find(id);
  const std::uint64_t others =
      text_bytes_ + by_id_.size() * bytes_per_timer - (old ? text_bytes_of(*old) + bytes_per_timer : 0);
  if (others + bytes_per_timer + id.size() + data.size() > max_total_bytes) {
    return fail(ErrorCode::overloaded, fmt::format("the {} timers that are set take all of their {} MiB", by_id_.size(),
                                                   max_total_bytes >> 20));
  }
  change(command, id, std::make_shared<PendingTimer>(PendingTimer{when, command, std::string(id), std::string(data)}));
  return {};
}

bool TimerTable::cancel(Index command, std::string_view id) {
  const std::scoped_lock lock(mutex_);
  check_not_lost();
  const bool exists = by_id_.contains(id);
  if (exists) {
    change(command, id, nullptr);
  } else if (is_durable_ && !id.empty() && id.size() <= max_id_bytes) {
    journal_.push_back({command, std::string(id), nullptr});  // for `id_used_outside`
  }
  return exists;
}

// An error that only this replica returns would make its state differ, so the machine has to stop.
void TimerTable::check_not_lost() const {
  if (!is_lost_) return;
  throw std::logic_error(
      "this state machine has kept its state over a restart, but not its timers: make it a DurableMachine, or let "
      "`applied` return 0; in a random run, set RunOptions::uses_timers");
}

void TimerTable::undo_from(Index command) {
  const std::scoped_lock lock(mutex_);
  const auto is_undone = [command](const Change& change) {
    return change.is_firing ? change.command > command : change.command >= command;
  };
  for (; !journal_.empty() && is_undone(journal_.back()); journal_.pop_back())
    replace(journal_.back().id, std::move(journal_.back().before));
  auto offer = std::ranges::upper_bound(offers_, command, {}, &Offer::index);
  for (; offer != offers_.end() && offer->fired; ++offer)
    offer->fired.reset();
}

void TimerTable::begin_batch() {
  if (!is_durable_) return;
  const std::scoped_lock lock(mutex_);
  journal_.clear();
  will_be_stored_ = false;
}

void TimerTable::will_be_stored() {
  const std::scoped_lock lock(mutex_);
  will_be_stored_ = true;
}

void TimerTable::mark_lost() {
  const std::scoped_lock lock(mutex_);
  is_lost_ = true;
}

TimerRef TimerTable::take(const Command& entry) {
  const auto named = decode_timer_entry(entry.bytes);
  const std::scoped_lock lock(mutex_);
  check_not_lost();
  TimerRef timer = named ? timer_to_fire(*named, entry) : nullptr;
  if (timer != nullptr) replace(timer->id, nullptr);
  return timer;
}

// From format level 3 on the data is not compared, because the next release of the program may encode it differently
// when it replays the log. A leader of 0.3 may name a timer in the middle of a command that then sets it again. An entry
// has no data if that would have made it too large.
TimerRef TimerTable::timer_to_fire(const TimerEntry& named, const Command& entry) const {
  TimerRef timer = find(named.id);
  if (timer == nullptr || timer->set_by != Index(named.serial) || timer->when > entry.time()) return nullptr;
  if (entry.format_level < format_with_histories && !named.data.empty() && named.data != timer->data) return nullptr;
  return is_overtaken(timer, entry) ? nullptr : timer;
}

// Whether an earlier timer was set while the entry was on its way. The leader then appends both, in their order.
// Release 0.3 fires the entry's timer in any case, so this rule begins with the format level that 0.3 cannot read.
//
//   20  timer "a", due at 1   sets "b" for the time 2
//   21  timer "c", due at 3   overtaken
//   22  timer "b"
//   23  timer "c"
//
// Timers that were set before the entry in `origin_tag` do not count: see TimerTrigger.
bool TimerTable::is_overtaken(const TimerRef& timer, const Command& entry) const {
  if (entry.format_level < format_with_histories) return false;
  auto earlier = by_time_.begin();
  for (std::size_t seen = 0; *earlier != timer && seen < max_overtakers; ++earlier, ++seen) {
    if ((*earlier)->set_by >= Index(entry.envelope.origin_tag)) return true;
  }
  return false;
}

bool TimerTable::offer(Command& entry) {
  const auto named = decode_timer_entry(entry.bytes);
  if (!named) return false;
  entry.timer_id = named->id;
  entry.bytes = as_bytes(named->data);
  const std::scoped_lock lock(mutex_);
  offers_.push_back({entry.index, *named});
  return true;
}

bool TimerTable::claim(Command& command) {
  const std::scoped_lock lock(mutex_);
  was_claimed_from_ = true;
  Offer* const offer = find_offer(command.index);
  if (offer == nullptr) return true;
  if (offer->fired) return complete(command, *offer);
  check_not_lost();
  const TimerRef timer = timer_to_fire(offer->named, command);
  offer->fired = timer;
  if (timer == nullptr) {
    passed_over_.add(command.index);
  } else {
    if (is_durable_) journal_.push_back({command.index, timer->id, timer, true});
    replace(timer->id, nullptr);
  }
  return complete(command, *offer);
}

bool TimerTable::recall(Command& command) {
  const std::scoped_lock lock(mutex_);
  const Offer* const offer = find_offer(command.index);
  return offer == nullptr || complete(command, *offer);
}

// Returns whether the timer has fired, and gives the command the data that this replica has set.
bool TimerTable::complete(Command& command, const Offer& offer) {
  const TimerRef timer = offer.fired.value_or(nullptr);
  if (timer != nullptr) command.bytes = as_bytes(timer->data);
  return timer != nullptr;
}

TimerTable::Offer* TimerTable::find_offer(Index index) {
  const auto found = std::ranges::lower_bound(offers_, index, {}, &Offer::index);
  return found != offers_.end() && found->index == index ? &*found : nullptr;
}

bool TimerTable::end_offers() {
  const std::scoped_lock lock(mutex_);
  const std::vector<Offer> offers = std::exchange(offers_, {});
  return std::ranges::all_of(offers, [](const Offer& offer) { return offer.fired.has_value(); });
}

bool TimerTable::was_claimed_from() const {
  const std::scoped_lock lock(mutex_);
  return was_claimed_from_;
}

bool TimerTable::has(std::string_view id) const {
  const std::scoped_lock lock(mutex_);
  return find(id) != nullptr;
}

TimerRef TimerTable::find(std::string_view id) const {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : found->second;
}

void TimerTable::change(Index command, std::string_view id, TimerRef timer) {
  if (is_durable_) journal_.push_back({command, std::string(id), find(id)});
  replace(id, std::move(timer));
}

void TimerTable::replace(std::string_view id, TimerRef timer) {
  if (is_durable_) changed_.emplace(id);
  if (const TimerRef old = find(id)) erase(old);
  if (timer) insert(std::move(timer));
}

void TimerTable::insert(TimerRef timer) {
  text_bytes_ += text_bytes_of(*timer);
  digest_ += hash_of(*timer);
  newest_ = std::max(newest_, timer->set_by);
  by_id_.emplace(timer->id, timer);
  by_time_.insert(by_time_.end(), std::move(timer));
}

void TimerTable::keep_for(Reader& reader, const TimerRef& timer) {
  const bool is_unread = !reader.last_read_ || ByTime()(reader.last_read_, timer);
  if (is_unread && timer->set_by <= reader.newest_) reader.removed_.insert(timer);
}

void TimerTable::erase(const TimerRef& timer) {
  for (const auto& each : readers_) {
    if (const auto reader = each.lock()) keep_for(*reader, timer);
  }
  text_bytes_ -= text_bytes_of(*timer);
  digest_ -= hash_of(*timer);
  by_id_.erase(timer->id);
  by_time_.erase(timer);
}

std::size_t TimerTable::size() const {
  const std::scoped_lock lock(mutex_);
  return by_time_.size();
}

std::optional<WallTime> TimerTable::next_time() const {
  const std::scoped_lock lock(mutex_);
  return by_time_.empty() ? std::nullopt : std::optional((*by_time_.begin())->when);
}

std::vector<TimerRef> TimerTable::due(WallTime now, std::uint64_t max_bytes) const {
  const std::scoped_lock lock(mutex_);
  std::vector<TimerRef> timers;
  std::uint64_t bytes = 0;
  for (auto each = by_time_.begin(); each != by_time_.end() && (*each)->when <= now && bytes < max_bytes; ++each) {
    timers.push_back(*each);
    bytes += text_bytes_of(**each) + bytes_per_timer;
  }
  return timers;
}

std::size_t TimerTable::count_pending(const std::vector<TimerRef>& timers) const {
  const std::scoped_lock lock(mutex_);
  return static_cast<std::size_t>(
      std::ranges::count_if(timers, [this](const TimerRef& timer) { return find(timer->id) == timer; }));
}

std::uint64_t TimerTable::digest() const {
  const std::scoped_lock lock(mutex_);
  return digest_;
}

std::shared_ptr<TimerTable::Reader> TimerTable::begin_reading() {
  const std::scoped_lock lock(mutex_);
  auto reader = std::make_shared<Reader>();
  reader->count_ = by_time_.size();
  reader->text_bytes_ = text_bytes_;
  reader->newest_ = newest_;
  std::erase_if(readers_, [](const auto& each) { return each.expired(); });
  readers_.push_back(reader);
  return reader;
}

// A timer that was removed and then brought back by a rollback is in both `by_time_` and the reader's `removed_`.
TimerRef TimerTable::read_next(Reader& reader) const {
  const std::scoped_lock lock(mutex_);
  const TimerRef removed = reader.removed_.empty() ? nullptr : *reader.removed_.begin();
  TimerRef next = removed;
  auto live = reader.last_read_ ? by_time_.upper_bound(reader.last_read_) : by_time_.begin();
  for (; next == removed && live != by_time_.end() && (!removed || ByTime()(*live, removed)); ++live) {
    if ((*live)->set_by <= reader.newest_) next = *live;
  }
  if (removed && next == removed) reader.removed_.erase(removed);
  if (next) reader.last_read_ = next;
  return next;
}

// A snapshot that is still being read keeps its unread timers, and sees nothing of the new state.
void TimerTable::clear() {
  const std::scoped_lock lock(mutex_);
  for (const auto& each : std::exchange(readers_, {})) {
    const auto reader = each.lock();
    if (reader == nullptr) continue;
    for (const TimerRef& timer : by_time_)
      keep_for(*reader, timer);
    reader->newest_ = Index();
  }
  by_id_.clear();
  by_time_.clear();
  text_bytes_ = digest_ = 0;
  passed_over_.clear();
  newest_ = Index();
  is_lost_ = false;
  offers_.clear();
  journal_.clear();
  changed_.clear();
}

bool TimerTable::load(PendingTimer timer) {
  const std::scoped_lock lock(mutex_);
  const bool fits = text_bytes_ + text_bytes_of(timer) + (by_id_.size() + 1) * bytes_per_timer <= max_total_bytes;
  if (!fits || timer.id.empty() || timer.id.size() > max_id_bytes || timer.data.size() > max_data_bytes) return false;
  if (timer.set_by == Index() || by_id_.contains(timer.id)) return false;
  insert(std::make_shared<PendingTimer>(std::move(timer)));
  return true;
}

void TimerTable::add_values(DurableMachine::Values& values) const {
  const std::scoped_lock lock(mutex_);
  for (const auto& [id, timer] : by_id_)
    values.push_back(timer_value(id, timer.get()));
  passed_over_.add_values(passed_timer_prefix, values);
}

void TimerTable::add_values_between(std::string_view begin, std::string_view end,
                                    DurableMachine::Values& values) const {
  const std::scoped_lock lock(mutex_);
  for (auto each = by_id_.lower_bound(begin); each != by_id_.end() && (end.empty() || each->first < end); ++each)
    values.push_back(timer_value(each->first, each->second.get()));
}

void TimerTable::remove_between(std::string_view begin, std::string_view end) {
  const std::scoped_lock lock(mutex_);
  for (auto each = by_id_.lower_bound(begin); each != by_id_.end() && (end.empty() || each->first < end);) {
    const TimerRef timer = (each++)->second;
    replace(timer->id, nullptr);
  }
}

std::optional<std::string> TimerTable::id_used_outside(Index command, std::string_view begin,
                                                       std::string_view end) const {
  const std::scoped_lock lock(mutex_);
  for (auto each = journal_.rbegin(); each != journal_.rend() && each->command == command; ++each) {
    if (!each->is_firing && (each->id < begin || (!end.empty() && each->id >= end))) return each->id;
  }
  return std::nullopt;
}

void TimerTable::take_changes(DurableMachine::Values& values) {
  const std::scoped_lock lock(mutex_);
  for (const std::string& id : std::exchange(changed_, {}))
    values.push_back(timer_value(id, find(id).get()));
  passed_over_.take_changes(passed_timer_prefix, values);
}

bool TimerTable::is_own_value(std::string_view name) {
  return name.starts_with(timer_prefix) || name.starts_with(passed_timer_prefix);
}

Result<void> TimerTable::take_values(DurableMachine::Values& values) {
  clear();
  mark_loaded();
  bool is_valid = true;
  std::erase_if(values, [&](const auto& each) {
    const std::string_view name = each.first;
    if (name.starts_with(timer_prefix)) {
      is_valid = is_valid && load_value(name.substr(timer_prefix.size()), each.second);
    } else if (name.starts_with(passed_timer_prefix)) {
      is_valid = is_valid && passed_over_.load_value(name.substr(passed_timer_prefix.size()), each.second);
    } else {
      return false;
    }
    return true;
  });
  if (is_valid) return {};
  return fail(ErrorCode::corrupt, "a timer in the state machine's store is malformed: let this node join again");
}

bool TimerTable::load_value(std::string_view name, std::string_view value) {
  PendingTimer timer;
  for (; name.size() >= 2; name.remove_prefix(2)) {
    unsigned char byte = 0;
    if (std::from_chars(name.data(), name.data() + 2, byte, 16).ptr != name.data() + 2) return false;
    timer.id.push_back(static_cast<char>(byte));
  }
  ByteReader in(as_bytes(value));
  timer.when = WallTime(WallTime::duration(static_cast<std::int64_t>(in.take<std::uint64_t>())));
  timer.set_by = in.id<Index>();
  timer.data = value.substr(value.size() - in.left());
  return in.ok() && name.empty() && load(std::move(timer));
}

}  // namespace keel
