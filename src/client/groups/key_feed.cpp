#include "client/groups/key_feed.hpp"

#include <algorithm>
#include <exception>
#include <utility>

#include <fmt/format.h>

#include "client/groups/span_protocol.hpp"
#include "core/base/text.hpp"
#include "core/base/timeout.hpp"
#include "core/base/try.hpp"
#include "node/state/hold_table.hpp"

namespace keel::client {
namespace {

// Ranges that have nothing new are asked again while another one is awaited, so each must wait a little.
constexpr Duration shortest_poll = std::chrono::milliseconds(100);

Result<void> check_key_options(const KeyFollowOptions& options) {
  if (!options.key_of)
    return fail(ErrorCode::invalid, "KeyFollowOptions::key_of is empty: the consumer needs the key of each command");
  if (options.wait < Duration() || options.timeout <= Duration() || options.max_bytes == 0)
    return fail(ErrorCode::invalid, "KeyFollowOptions::timeout and max_bytes must be more than 0, and wait not less");
  return options.name.empty() ? Result<void>() : validate_consumer_name(options.name);
}

Result<FoundRange> first_range_in(const Result<Answer>& answer, const std::string& key, bool is_ancestor) {
  if (!answer) return std::unexpected(answer.error());
  if (is_ancestor) KEEL_TRY(check_extended(*answer));
  KEEL_ASSIGN(auto found, decode_found_ranges(answer->body));
  if (found.empty() || !KeyRange{found.front().begin, found.front().end}.contains(key))
    return fail(ErrorCode::corrupt, "a server has named a range that does not have the key");
  return std::move(found.front());
}

}  // namespace

Result<std::vector<RangePosition>> first_positions(const KeyRange& keys, const KeyFollowOptions& options) {
  KEEL_TRY(check_span(keys));
  KEEL_TRY(check_key_options(options));
  std::vector<RangePosition> given = options.positions;
  for (RangePosition& each : given) {
    if (each.group == 0 && each.next > Index(1))
      return fail(ErrorCode::invalid, fmt::format("the position for '{}' names no group", excerpt(each.keys.begin)));
    if (each.next == Index()) each.group = 0;
    each.keys = each.keys.intersection(keys);
  }
  std::erase_if(given, [](const RangePosition& each) { return each.keys.is_empty(); });
  std::ranges::sort(given, [](const auto& one, const auto& other) { return one.keys.begin < other.keys.begin; });

  std::vector<RangePosition> all;
  std::optional<std::string> next = keys.begin;  // the first key that `all` lacks
  for (RangePosition& each : given) {
    if (!next || each.keys.begin < *next) {
      return fail(ErrorCode::invalid,
                  fmt::format("two positions have the key '{}': a new position must replace those that it overlaps",
                              excerpt(each.keys.begin)));
    }
    if (*next < each.keys.begin) all.push_back({{*next, each.keys.begin}});
    next = each.keys.end == keys.end ? std::nullopt : std::optional(each.keys.end);
    all.push_back(std::move(each));
  }
  if (next) all.push_back({{*next, keys.end}});
  return all;
}

KeyFeed::KeyFeed(std::shared_ptr<ConsumerHub> hub, Sources sources, KeyFollowOptions options,
                 const std::vector<RangePosition>& positions)
    : hub_(std::move(hub)), sources_(std::move(sources)), options_(std::move(options)) {
  for (const RangePosition& each : positions)
    add_part(each);
}

void KeyFeed::add_part(RangePosition at) {
  Part& part = parts_.emplace_back(Part{std::move(at)});
  changed(part);
  enqueue(part);
}

void KeyFeed::changed(Part& part) {
  changed_[part.at.keys.begin] = &part;
  if (options_.name.empty() || part.at.group == 0) return;
  const Index first = std::max(part.at.next, Index(1));
  std::shared_ptr<Index>& needed = needed_[part.at.group];
  if (needed == nullptr) needed = std::make_shared<Index>(first);
  *needed = std::min(*needed, first);
}

// The caller has the present position of each part. Parts in the same group share the name, so the slowest decides.
void KeyFeed::acknowledge() {
  std::map<std::uint64_t, Index> firsts;
  for (const Part& part : parts_) {
    Index& first = firsts.try_emplace(part.at.group, part.at.next).first->second;
    first = std::min(first, part.at.next);
  }
  for (const auto& [group, needed] : needed_) {
    if (firsts.contains(group)) {
      *needed = std::max(firsts.at(group), Index(1));
    } else {
      to_release_.push_back(group);
    }
  }
  std::erase_if(needed_, [&](const auto& each) { return !firsts.contains(each.first); });
}

void KeyFeed::enqueue(Part& part) { (part.needs_state() ? to_load_ : to_follow_).push_back(&part); }

// Gives the keys from `key` on to a new part, if the part has any of them and any others.
void KeyFeed::divide(Part& part, const std::string& key, std::uint64_t group, Index next) {
  if (key <= part.at.keys.begin || !part.at.keys.contains(key)) return;
  add_part({{key, std::exchange(part.at.keys.end, key)}, group, next, part.at.history});
  changed(part);
}

void KeyFeed::next(Completion<KeyBatch> done) {
  if (has_ended_) return done(fail(ErrorCode::stopping, "this consumer has released its name: create another one"));
  done_ = std::move(done);
  ++calls_;
  quiet_ = 0;
  wait_ends_ = now() + bounded_timeout(options_.wait);
  if (std::exchange(has_new_positions_, false) && !options_.name.empty()) acknowledge();
  release_next();
  proceed();
}

template <class T>
Completion<T> KeyFeed::when_asked(void (KeyFeed::*take)(Part&, Result<T>), Part& part) {
  return [weak = weak_from_this(), take, &part](Result<T> result) {
    const auto self = weak.lock();
    if (self == nullptr || self->has_ended_) return;
    self->arrived_.emplace_back([feed = self.get(), take, &part, result = std::move(result)]() mutable {
      (feed->*take)(part, std::move(result));
    });
    self->proceed_later();
  };
}

// The completions of a GroupRouter must not call that router.
void KeyFeed::proceed_later() {
  Task task = [self = shared_from_this()] { self->proceed(); };
  if (done_) (void)hub_->post(task);
}

// Calls begin only while the caller waits, so that each part reads one batch ahead at most. A range that
// never runs out of other keys' commands, or does not answer, delays an empty batch by half the timeout at most.
void KeyFeed::proceed() {
  if (!done_) return;
  for (start_calls(); !arrived_.empty(); start_calls()) {
    Task take = std::move(arrived_.front());
    arrived_.pop_front();
    take();
    if (result_) break;
  }
  const Duration patience = quiet_ == parts_.size() ? Duration() : bounded_timeout(options_.timeout) / 2;
  if (!result_ && now() < wait_ends_ + patience) return;
  Result<KeyBatch> result = std::exchange(result_, std::nullopt).value_or(KeyBatch());
  if (result) {
    has_new_positions_ = !changed_.empty();
    for (const auto& [begin, part] : std::exchange(changed_, {}))
      result->positions.push_back(part->at);
  }
  std::exchange(done_, nullptr)(std::move(result));
}

void KeyFeed::start_calls() {
  for (; following_ < max_following && !to_follow_.empty(); to_follow_.pop_front(), ++following_)
    idle_.push_back(to_follow_.front());
  if (!to_load_.empty() && !std::exchange(is_loading_, true)) {
    idle_.push_back(to_load_.front());
    to_load_.pop_front();
  }
  for (Part* const part : std::exchange(idle_, {}))
    start_call(*part);
}

// The first command for a key is in the log of its range's oldest ancestor, and its state is in the present range.
void KeyFeed::start_call(Part& part) {
  const RangePosition& at = part.at;
  part.asked_in = calls_;
  if (at.group == 0) {
    const RangeQuestion question{true, at.keys.begin.substr(0, max_key_bytes)};
    return sources_.call({.kind = RequestKind::read,
                          .sequence = part.needs_state() ? 0u : 1u,
                          .body = encode_body(question),
                          .group = range_directory},
                         options_.timeout, when_asked(&KeyFeed::take_range, part));
  }
  // Another host may still have a snapshot that ends before the log which was too short.
  const Index from = part.needs_state() && at.group == part.lost_in ? part.first_available : at.next;
  if (!part.consumer) part.consumer = open(at.group, from, part.needs_state() ? HistoryId() : at.history);
  if (part.needs_state()) return part.consumer->read_snapshot(when_asked(&KeyFeed::take_piece, part));
  part.consumer->next(when_asked(&KeyFeed::take_commands, part));
}

Consumer KeyFeed::open(std::uint64_t group, Index from, HistoryId history) const {
  return hub_->follow(
      from,
      {.name = options_.name,
       .wait = std::clamp(options_.wait, shortest_poll, ConsumerCore::longest_poll),
       .timeout = options_.timeout,
       .max_bytes = options_.max_bytes,
       .history = history,
       .delivers_splits = true},
      [log_of = sources_.log_of, group] { return log_of(GroupId(group)); },
      needed_.contains(group) ? needed_.at(group) : nullptr);
}

// For a part that follows.
void KeyFeed::rest(Part& part) {
  if (to_follow_.size() + following_ <= max_following) return idle_.push_back(&part);
  give_up_turn(part);
  enqueue(part);
}

void KeyFeed::give_up_turn(Part& part) {
  part.consumer.reset();
  part.state = {};
  if (part.needs_state()) {
    is_loading_ = false;
  } else {
    --following_;
  }
}

void KeyFeed::take_range(Part& part, Result<Answer> answer) {
  const Result<FoundRange> found = first_range_in(answer, part.at.keys.begin, !part.needs_state());
  if (!found) return take_error(part, found.error());
  divide(part, found->end, 0, part.at.next);
  part.at.group = found->group.value();
  changed(part);
  idle_.push_back(&part);
}

void KeyFeed::take_commands(Part& part, Result<FollowedBatch> commands) {
  if (!commands) return take_error(part, std::move(commands).error());
  if (commands->empty() && part.asked_in == calls_ && std::exchange(part.quiet_in, calls_) != calls_) ++quiet_;
  const bool is_split = !commands->empty() && commands->front().is_split();
  if (auto kept = is_split ? Result<void>() : keep_own(part, *commands); !kept) {
    part.consumer.reset();  // so that the commands come again
    return take_error(part, std::move(kept).error());
  }
  if (std::exchange(part.at.next, part.consumer->position()) != part.consumer->position()) changed(part);
  if (std::exchange(part.at.history, part.consumer->history()) != part.consumer->history()) changed(part);
  if (is_split) take_split(part, commands->front());
  if (!is_split && !commands->empty()) result_ = KeyBatch{.commands = std::move(*commands)};
  if (!join_neighbour(part)) rest(part);
}

// Undoes the divisions of ranges that were merged since, or there would be ever more parts. `part` must have no call. The
// neighbour's call began at the same position, and its result is filtered only when it is taken.
bool KeyFeed::join_neighbour(Part& part) {
  const RangePosition& at = part.at;
  const auto follows = [](const KeyRange& low, const KeyRange& high) {
    return !low.end.empty() && low.end == high.begin;
  };
  const auto neighbour = std::ranges::find_if(parts_, [&](const Part& other) {
    return other.at.group == at.group && other.at.next == at.next &&
           (follows(other.at.keys, at.keys) || follows(at.keys, other.at.keys));
  });
  if (neighbour == parts_.end()) return false;
  KeyRange& keys = neighbour->at.keys;
  changed_.erase(keys.begin);
  changed_.erase(at.keys.begin);
  keys = follows(keys, at.keys) ? KeyRange{keys.begin, at.keys.end} : KeyRange{at.keys.begin, keys.end};
  changed(*neighbour);
  if (part.quiet_in == calls_) --quiet_;
  give_up_turn(part);
  parts_.remove_if([gone = &part](const Part& each) { return &each == gone; });
  return true;
}

Result<void> KeyFeed::keep_own(const Part& part, FollowedBatch& commands) const {
  try {
    std::erase_if(commands, [&](const FollowedCommand& each) {
      return !part.at.keys.contains(each.is_timer() ? std::string(each.timer_id) : options_.key_of(each.text()));
    });
    return {};
  } catch (const std::exception& thrown) {
    return fail(ErrorCode::failed, fmt::format("KeyFollowOptions::key_of threw: {}", thrown.what()));
  } catch (...) {
    return fail(ErrorCode::failed, "KeyFollowOptions::key_of threw something other than a std::exception");
  }
}

// The second entry of the same split finds none of the child's keys in the part.
void KeyFeed::take_split(Part& part, const FollowedCommand& split) {
  if (split.text() > part.at.keys.begin) return divide(part, std::string(split.text()), split.child, part.at.next);
  part.at.group = split.child;
  changed(part);
  part.consumer.reset();
}

// The snapshot may be older or newer than the lookup. If it has more keys, the splits that take them follow in the log.
void KeyFeed::take_piece(Part& part, Result<SnapshotPiece> piece) {
  if (!piece) return take_error(part, std::move(piece).error());
  if (piece->offset == 0) part.state = {};
  const bool had_bounds = part.state.bounds().has_value();
  auto pairs = part.state.take(piece->bytes, piece->is_last);
  if (!pairs) return take_error(part, std::move(pairs).error());
  KeyBatch batch{.pairs = std::move(*pairs)};
  if (const std::optional<KeyRange>& bounds = part.state.bounds(); bounds && !had_bounds) {
    if (!bounds->contains(part.at.keys.begin))
      return take_error(part, {ErrorCode::wrong_range, "the range was split or merged after its lookup"});
    divide(part, bounds->end, 0, Index());
    batch.cleared = {part.at.keys};
  }
  std::erase_if(batch.pairs, [&](const auto& pair) { return !part.at.keys.contains(pair.first); });
  if (!batch.is_empty()) result_ = std::move(batch);
  if (!piece->is_last) return idle_.push_back(&part);
  part.at.history = part.consumer->history();
  give_up_turn(part);
  part.at.next = piece->index.next();
  changed(part);
  enqueue(part);
}

// A load that fails begins again, after those of the other parts.
void KeyFeed::take_error(Part& part, Error why) {
  const bool has_lost_log =
      part.at.group != 0 && (why.code == ErrorCode::compacted || why.code == ErrorCode::not_found);
  if (has_lost_log) {
    part.lost_in = part.at.group;
    part.first_available = Index(why.first_available);
  }
  const bool loads = part.needs_state() || (has_lost_log && options_.loads_state);
  if (!loads || (!has_lost_log && why.code != ErrorCode::wrong_range)) {
    why.message =
        fmt::format("the keys from '{}' on{}: {}{}", excerpt(part.at.keys.begin),
                    part.at.group == 0 ? "" : fmt::format(", in group {}", part.at.group), why.message,
                    has_lost_log ? ". Set KeyFollowOptions::loads_state to go on with their present state" : "");
    result_ = std::unexpected(std::move(why));
  }
  if (!loads) return rest(part);
  give_up_turn(part);
  part.at = {.keys = part.at.keys, .next = Index()};
  changed(part);
  enqueue(part);
}

void KeyFeed::release(Completion<void> done) {
  if (options_.name.empty())
    return done(fail(ErrorCode::invalid, "this consumer has no name to release: set KeyFollowOptions::name"));
  if (!std::exchange(has_ended_, true)) {
    for (Part& part : parts_)
      part.consumer.reset();
    for (const auto& [group, needed] : std::exchange(needed_, {}))
      to_release_.push_back(group);
  }
  released_ = std::move(done);
  release_next();
}

// A part that has loaded its state is often back in the group that it has left.
void KeyFeed::release_next() {
  if (releaser_) return;
  std::erase_if(to_release_, [this](std::uint64_t group) { return needed_.contains(group); });
  if (to_release_.empty()) return released_ ? std::exchange(released_, nullptr)({}) : void();
  releaser_ = open(to_release_.front(), Index(1), {});
  releaser_->release([weak = weak_from_this()](const Result<void>& released) {
    if (const auto self = weak.lock(); self != nullptr && self->releaser_) self->on_released(released);
  });
}

// After an error, the next call tries again.
void KeyFeed::on_released(const Result<void>& released) {
  releaser_.reset();
  const std::uint64_t group = to_release_.front();
  to_release_.pop_front();
  if (released || released.error().code == ErrorCode::not_found) return release_next();
  to_release_.push_back(group);
  if (released_) std::exchange(released_, nullptr)(released);
}

void KeyFeed::stop() {
  has_ended_ = true;
  done_ = nullptr;
  released_ = nullptr;
  releaser_.reset();
  for (Part& part : parts_)
    part.consumer.reset();
}

}  // namespace keel::client
