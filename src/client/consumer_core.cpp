#include "client/consumer_core.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "client/groups/range_protocol.hpp"
#include "core/base/text.hpp"
#include "core/base/timeout.hpp"
#include "core/wire/checksum.hpp"
#include "keel/raft/log.hpp"
#include "node/identity/history_rank.hpp"
#include "node/state/hold_table.hpp"
#include "runtime/machine/recipe_marks.hpp"

namespace keel::client {

Consumer ConsumerHub::follow(Index from, FollowOptions options, MakeSource make_source,
                             const ConsumerCheckpoint& past) {
  return Consumer(make(from, std::move(options), std::move(make_source), past));
}

// A consumer that takes splits learns from them where the keys of a merged range continue.
Consumer ConsumerHub::follow_group(GroupId group, Index from, FollowOptions options, MakeSource make_source) {
  const bool needs_range = group.value() > first_automatic_id && !options.delivers_splits;
  auto consumer = make(from, std::move(options), std::move(make_source), {});
  Task announce = [consumer] { consumer->keep_announcing(); };
  if (needs_range) (void)post(announce);
  return Consumer(std::move(consumer));
}

std::shared_ptr<ConsumerCore> ConsumerHub::make(Index from, FollowOptions options, MakeSource make_source,
                                                const ConsumerCheckpoint& past) {
  if (!make_source) make_source = make_source_;
  auto consumer =
      std::make_shared<ConsumerCore>(shared_from_this(), from, std::move(options), std::move(make_source), past);
  add(consumer);
  return consumer;
}

void ConsumerHub::add(const std::shared_ptr<Member>& consumer) {
  const std::scoped_lock lock(mutex_);
  if (!is_stopped_) places_[consumer.get()] = consumers_.insert(consumers_.end(), consumer);
}

bool ConsumerHub::post(Task& task) {
  const std::scoped_lock lock(mutex_);
  if (!is_stopped_) executor_.post(std::move(task));
  return !is_stopped_;
}

void ConsumerHub::stop() {
  std::unique_lock lock(mutex_);
  is_stopped_ = true;
  const auto consumers = std::exchange(consumers_, {});
  places_.clear();
  lock.unlock();
  for (const auto& consumer : consumers)
    consumer->end();
}

void ConsumerHub::remove(const std::shared_ptr<Member>& consumer) {
  const std::scoped_lock lock(mutex_);
  if (const auto place = places_.extract(consumer.get())) consumers_.erase(place.mapped());
}

ConsumerCheckpoint::Fingerprint ConsumerCheckpoint::fingerprint_of(const FollowedCommand& command) {
  return {{command.term, command.index}, command.time, wire::checksum_of(command.bytes)};
}

void ConsumerCheckpoint::got(const FollowedCommand& last) { last_ = fingerprint_of(last); }

std::optional<Index> ConsumerCheckpoint::last_index() const {
  return last_ ? std::optional(last_->position.index) : std::nullopt;
}

bool ConsumerCheckpoint::is_in(const HistoryRecord& next, HistoryId own, const Result<LogPart>& read) const {
  if (!last_) return false;
  if (next.taken_until != Index() && last_->position.index > next.taken_until) return false;
  if (read) return !read->commands.empty() && fingerprint_of(read->commands.front()) == *last_;
  return next.parent == own.number && last_->position.index <= next.shared_until;
}

// Following from `first_available` misses no command that the new history has added.
Error other_history_error(const HistoryRecord& next, HistoryId own, Index position) {
  const Index first = next.parent == own.number ? std::min(position, next.shared_until.next()) : Index(1);
  return {.code = ErrorCode::compacted,
          .message = fmt::format("entry {} is a position from before the cluster was restored or recovered, and the "
                                 "cluster may lack commands that this consumer has got: start from a snapshot",
                                 position.value()),
          .first_available = first.value(),
          .other_history = true};
}

namespace {

constexpr Duration retry_pause = std::chrono::milliseconds(20);
// The watchdog fires this long after the deadline, because a source's own error is more informative.
constexpr Duration watchdog_delay = std::chrono::milliseconds(100);

FollowOptions within_bounds(FollowOptions options) {
  for (Duration* time : {&options.wait, &options.timeout, &options.linger})
    *time = std::min(*time, longest_timeout);
  options.max_bytes = std::min(options.max_bytes, max_batch_bytes);
  return options;
}

Result<void> check_options(const FollowOptions& options, bool needs_name) {
  if (options.wait < Duration() || options.linger < Duration())
    return fail(ErrorCode::invalid, "`FollowOptions::wait` and `FollowOptions::linger` must not be negative");
  if (options.timeout <= Duration() || options.max_bytes == 0)
    return fail(ErrorCode::invalid, "`FollowOptions::timeout` and max_bytes must be more than 0");
  if (!options.name.empty()) return validate_consumer_name(options.name);
  if (needs_name) return fail(ErrorCode::invalid, "this consumer has no name to release: set `FollowOptions::name`");
  return {};
}

void refuse_call(ConsumerCore::Call& call, const Error& why) {
  std::visit(
      [&](auto& done) {
        if (done) done(std::unexpected(why));
      },
      call);
}

template <class T>
void answer_call(ConsumerCore::Call call, Result<T> result) {
  if (auto& done = std::get<Completion<T>>(call)) done(std::move(result));
}

Error closed_error() { return {ErrorCode::stopping, "this consumer is closed, or its replica or client is"}; }

Error split_error(const FollowedCommand& split) {
  return {
      ErrorCode::wrong_range,
      fmt::format("the range was split or merged: the keys from '{}' on continue in group {}, at entry {}. Call `next` "
                  "again for any remaining keys, or follow all with `Client::Keys::follow`",
                  excerpt(split.text()), split.child, split.index.next().value())};
}

// Recording a hold twice does no harm, so errors with an unknown outcome are retried too.
bool hold_may_succeed_later(ErrorCode code) {
  return code == ErrorCode::not_leader || code == ErrorCode::no_leader || code == ErrorCode::overloaded ||
         code == ErrorCode::wrong_term || code == ErrorCode::discarded || code == ErrorCode::timed_out ||
         code == ErrorCode::leadership_lost;
}

}  // namespace

ConsumerCore::ConsumerCore(std::shared_ptr<ConsumerHub> hub, Index from, FollowOptions options,
                           ConsumerHub::MakeSource make_source, const ConsumerCheckpoint& past)
    : hub_(std::move(hub)),
      make_source_(std::move(make_source)),
      options_(within_bounds(std::move(options))),
      position_(std::max(from, Index(1))),
      history_(options_.history),
      needed_(position_.load()),
      past_(past) {}

HistoryId ConsumerCore::history() const {
  const std::scoped_lock lock(mutex_);
  return history_;
}

// The hub ends the pending call when it stops, so no call may become pending after the hub has stopped.
void ConsumerCore::call(Call call) {
  std::unique_lock lock(mutex_);
  if (!is_closed_ && !pending_) {
    Task task = [self = shared_from_this(), wanted = static_cast<Wanted>(call.index())] { self->begin(wanted); };
    if (hub_->post(task)) {
      pending_ = std::move(call);
      return;
    }
    is_closed_ = true;
  }
  const Error why =
      is_closed_ ? closed_error() : Error{ErrorCode::conflict, "another call of this consumer is pending; wait for it"};
  lock.unlock();
  Task refusal = [call = std::move(call), why]() mutable { refuse_call(call, why); };
  if (!hub_->post(refusal)) refusal();
}

void ConsumerCore::close() {
  const std::scoped_lock lock(mutex_);
  if (std::exchange(is_closed_, true)) return;
  Task task = [self = shared_from_this()] { self->end(); };
  (void)hub_->post(task);  // otherwise the hub has called `end`, or is about to
}

void ConsumerCore::end() {
  if (std::exchange(has_ended_, true)) return;
  {
    const std::scoped_lock lock(mutex_);
    is_closed_ = true;
  }
  Call call = finish();
  hub_->executor().cancel(next_announcement_);
  source_.reset();
  hub_->remove(shared_from_this());
  try {
    refuse_call(call, closed_error());
  } catch (...) {  // NOLINT(bugprone-empty-catch): the owner must go on stopping
  }
}

// Returns an empty completion if no call is pending.
ConsumerCore::Call ConsumerCore::finish() {
  ++calls_finished_;
  hub_->executor().cancel(std::exchange(pause_, TimerId()));
  hub_->executor().cancel(std::exchange(watchdog_, TimerId()));
  const std::scoped_lock lock(mutex_);
  return std::exchange(pending_, std::nullopt).value_or(Call());
}

// A completion for the source. `then` runs in a task of its own, so it may call the source and the user.
template <class T, class Then>
Completion<T> ConsumerCore::later(Then then) {
  return [weak = weak_from_this(), number = calls_finished_, then](Result<T> result) {
    const auto self = weak.lock();
    if (self == nullptr || self->calls_finished_ != number) return;
    self->hub_->executor().post(
        [self, number, then, history = self->source_->history(), result = std::move(result)]() mutable {
          if (self->calls_finished_ != number) return;
          self->answered_in_ = history;
          then(std::move(result));
        });
  };
}

void ConsumerCore::open_source() {
  if (source_ != nullptr) return;
  source_ = make_source_();
  source_->remember(history_);
}

void ConsumerCore::keep_announcing() {
  if (has_ended_) return;
  next_announcement_ =
      hub_->executor().at(now() + announce_interval, [self = shared_from_this()] { self->keep_announcing(); });
  open_source();
  source_->announce();
}

void ConsumerCore::begin(Wanted wanted) {
  if (has_ended_) return;
  if (auto valid = check_options(options_, wanted == Wanted::release); !valid) return failed(valid.error(), false);
  open_source();
  wanted_ = wanted;
  wait_ends_ = now() + (wanted == Wanted::batch ? options_.wait : Duration());
  deadline_ = wait_ends_ + options_.timeout;
  watchdog_ = hub_->executor().at(deadline_ + watchdog_delay, [self = shared_from_this()] {
    self->failed({ErrorCode::timed_out, "no result within `FollowOptions::timeout`; try again"}, false);
  });
  step();
}

void ConsumerCore::step() {
  if (wanted_ == Wanted::release) return hold(Index());
  const bool is_due = held_ == Index() || needed_ < held_ || (needed_ > held_ && now() >= hold_at_);
  if (!options_.name.empty() && is_due) return hold(needed_);
  if (wanted_ == Wanted::batch) return read_batch();
  source_->read_snapshot(snapshot_, std::max(position(), first_available_), options_.max_bytes, time_left(),
                         later<SnapshotBytes>([this](Result<SnapshotBytes> piece) {
                           if (piece) return take_piece(std::move(*piece));
                           // Retry if the snapshot was replaced, or during an election.
                           const ErrorCode code = piece.error().code;
                           failed(piece.error(), code == ErrorCode::not_found || code == ErrorCode::no_leader);
                         }));
}

// Moving a hold forward only frees space, so the consumer goes on if that fails.
void ConsumerCore::hold(Index from) {
  const bool is_optional = held_ != Index() && from > held_;
  if (!is_optional) held_ = Index();
  const Duration timeout = std::min(time_left(), is_optional ? longest_poll : options_.timeout);
  source_->hold(options_.name, from, is_optional ? timeout / 2 : timeout,
                later<void>([this, from, is_optional](const Result<void>& held) {
                  hold_at_ = now() + hold_interval;
                  if (held) held_ = from;
                  if (!held && !is_optional) return failed(held.error(), hold_may_succeed_later(held.error().code));
                  from == Index() ? answer_call<void>(finish(), {}) : step();
                }));
}

void ConsumerCore::read_batch() {
  if (const Instant when = std::min(read_at_, wait_ends_); now() < when) return step_at(when);
  const Duration wait = std::clamp(wait_ends_ - now(), Duration(), longest_poll);
  source_->read(position(), options_.max_bytes, wait, time_left(),
                later<LogPart>([this](Result<LogPart> part) { take_read(std::move(part)); }));
}

void ConsumerCore::take_read(Result<LogPart> part) {
  if (!part && part.error().code != ErrorCode::compacted)  // a machine that seems to hang may only be slow
    return failed(part.error(), part.error().code == ErrorCode::no_leader);
  if (refuses_older_history()) return;
  const bool has_got_nothing = needed_ == Index(1) && position() == Index(1);
  if (is_in_other_history() && !has_got_nothing) return compare_histories(part);
  adopt_history();
  part ? take_batch(std::move(*part)) : failed(part.error(), false);
}

bool ConsumerCore::is_in_other_history() const {
  return history_.number != 0 && answered_in_.id.number != 0 && answered_in_.id.number != history_.number;
}

bool ConsumerCore::refuses_older_history() {
  if (!is_in_other_history() || !(compare_age(answered_in_.id, {history_}) < 0)) return false;
  failed(
      {ErrorCode::wrong_cluster,
       "this replica has an older history than `FollowOptions::history`, so it is from before a restore or recovery: "
       "follow the newer cluster"},
      false);
  return true;
}

// `found` is what the new history has at the consumer's position. The consumer goes on after its last command, because
// the new history may have commands where the old one had other entries.
void ConsumerCore::compare_histories(const Result<LogPart>& found) {
  Error other = other_history_error(answered_in_, history_, position());
  if (!found) other.first_available = std::max(other.first_available, found.error().first_available);
  const std::optional<Index> last = past_.last_index();
  if (!last) return failed(other, false);
  auto compare = [this, other, last = *last](const Result<LogPart>& part) {
    if (!part && part.error().code != ErrorCode::compacted)
      return failed(part.error(), part.error().code == ErrorCode::no_leader);
    if (!past_.is_in(answered_in_, history_, part)) return failed(other, false);
    position_ = last.next();
    adopt_history();
    step();
  };
  if (!found) return compare(found);  // the last command is gone too
  source_->read(*last, 1, std::min(longest_poll, time_left() / 2), time_left(), later<LogPart>(std::move(compare)));
}

// A new history has not recorded the consumer's name, and has other snapshots.
void ConsumerCore::adopt_history() {
  if (answered_in_.id.number == 0 || answered_in_.id == history_) return;
  if (is_in_other_history()) {
    held_ = Index();
    first_available_ = Index();
  } else if (answered_in_.id.rank < history_.rank) {
    return;
  }
  const std::scoped_lock lock(mutex_);
  history_ = answered_in_.id;
}

void ConsumerCore::take_batch(LogPart part) {
  const bool has_moved = position_.exchange(part.next) != part.next;
  if (part.commands.empty() && now() < (has_moved ? deadline_ - options_.timeout / 2 : wait_ends_)) return step();
  const bool has_commands = !part.commands.empty();
  std::size_t bytes = 0;
  for (const FollowedCommand& command : part.commands)
    bytes += command.bytes.size() + Log::entry_overhead;
  if (has_commands) {
    past_.got(part.commands.back());
    needed_ = part.commands.back().index.next();
    read_at_ = bytes < options_.max_bytes / 2 ? now() + options_.linger : now();
  }
  if (has_commands && part.commands.front().is_split()) {
    if (!options_.delivers_splits) return failed(split_error(part.commands.front()), false);
    return answer_call<FollowedBatch>(finish(), std::move(part.commands));
  }
  std::erase_if(part.commands, [this](const auto& each) { return is_marked_for_recipes(each) != options_.of_recipes; });
  if (has_commands && part.commands.empty() && now() < wait_ends_) return step();
  answer_call<FollowedBatch>(finish(), std::move(part.commands));
}

void ConsumerCore::take_piece(SnapshotBytes piece) {
  if (refuses_older_history()) return;
  snapshot_ = piece.place;
  snapshot_.offset += piece.bytes.size();
  if (piece.is_last) {
    position_ = needed_ = piece.place.index.next();
    snapshot_ = {};
    past_.forget();
    adopt_history();
  }
  answer_call<SnapshotPiece>(
      finish(), SnapshotPiece{piece.place.index, piece.place.offset, std::move(piece.bytes), piece.is_last});
}

void ConsumerCore::failed(const Error& why, bool may_pass) {
  if (may_pass && time_left() > 2 * retry_pause) return step_at(now() + retry_pause);
  first_available_ = std::max(first_available_, Index(why.first_available));
  Call call = finish();
  refuse_call(call, why);
}

void ConsumerCore::step_at(Instant when) {
  pause_ = hub_->executor().at(when, [self = shared_from_this()] { self->step(); });
}

Duration ConsumerCore::time_left() const { return std::max(deadline_ - now(), Duration(1)); }

}  // namespace keel::client
