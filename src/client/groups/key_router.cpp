#include "client/groups/key_router.hpp"

#include <algorithm>
#include <utility>

namespace keel::client {
namespace {

bool has_key(const FoundRange& range, std::string_view key) {
  return key >= range.begin && (range.end.empty() || key < range.end);
}

Result<FoundRanges> ranges_in(const Result<Answer>& answer, const RangeQuestion& question) {
  auto found = answer ? decode_found_ranges(answer->body) : std::unexpected(answer.error());
  if (found && (found->empty() || !has_key(found->front(), question.key)))
    return fail(ErrorCode::corrupt, "a server has named a range that does not have the key");
  return found;
}

// No bound of a range is longer than 4 KiB, so the beginning of a longer key is in the same range.
constexpr std::size_t routed_key_bytes = 4u << 10;

// While the catalogue has no majority, lookups wait for it during a tenth of the time at most.
constexpr Duration longest_confirmation = std::chrono::seconds(1);
constexpr Duration time_between_confirmations = std::chrono::seconds(10);

}  // namespace

void KeyRouter::call(std::string key, Request request, Duration timeout, Completion<Answer> done) {
  if (is_closed_) return done(fail(ErrorCode::stopping, "this client is closed"));
  key.resize(std::min(key.size(), routed_key_bytes));
  const GroupId group = group_of(key);
  // The GroupRouter limits the calls that it has, so that those for one range cannot shut out the others.
  const std::size_t waiting_bytes = calls_.bytes() - std::min(calls_.bytes(), groups_.pending_bytes());
  if (auto room = check_room_for_call(waiting_.size() + held_.size(), waiting_bytes, request.body.size());
      !room && (group == GroupId() || arriving_.contains(group)))
    return done(std::unexpected(std::move(room).error()));
  Call& call = calls_.add(std::move(request), timeout, std::move(done));
  call.key = key;  // a copy, without the capacity of a long key
  if (group != GroupId()) return send_in_order(call, group);
  waiting_.insert(call.request.id);
  look_up();
}

GroupId KeyRouter::group_of(std::string_view key) const {
  const auto after = ranges_.upper_bound(key);
  return after != ranges_.begin() && has_key(std::prev(after)->second, key) ? std::prev(after)->second.group
                                                                            : GroupId();
}

void KeyRouter::learn(const FoundRange& range) {
  auto first = ranges_.lower_bound(range.begin);
  if (first != ranges_.begin() && has_key(std::prev(first)->second, range.begin)) --first;
  ranges_.erase(first, range.end.empty() ? ranges_.end() : ranges_.lower_bound(range.end));
  ranges_.emplace(range.begin, range);
}

void KeyRouter::learn_all(const FoundRanges& found) {
  if (ranges_.size() >= max_ranges) ranges_.clear();
  for (const FoundRange& range : found)
    learn(range);
}

// A range keeps its first key for life. So two groups that claim one have replaced each other, and nothing here says
// which is the newer. Only the part around `key` is learned that has no such claim against it.
void KeyRouter::learn_unconfirmed(FoundRange range, std::string_view key, GroupId refused_by) {
  for (auto each = ranges_.lower_bound(range.begin); each != ranges_.end() && has_key(range, each->first); ++each) {
    const FoundRange& known = each->second;
    if (known.group == range.group || known.group == refused_by) continue;
    if (has_key(known, key)) return;
    if (known.begin > key) {
      range.end = known.begin;
    } else {
      range.begin = known.end;
    }
  }
  learn(range);
}

void KeyRouter::send_in_order(Call& call, GroupId group) {
  const auto others = arriving_.find(group);
  if (!keeps_order(call) || others == arriving_.end() || *others->second.begin() >= call.request.id)
    return send(call, group);
  waiting_.erase(call.request.id);
  held_.insert(call.request.id);
  expect_at(call, group);
}

// Moves the call to the `arriving_` of this group, or of none.
void KeyRouter::expect_at(Call& call, GroupId group) {
  const GroupId before = std::exchange(call.moves_to, group);
  if (before == group) return;
  if (group != GroupId()) arriving_[group].insert(call.request.id);
  if (before == GroupId()) return;
  const auto others = arriving_.find(before);
  others->second.erase(call.request.id);
  if (others->second.empty()) arriving_.erase(others);
  if (!held_.empty() && !release_.is_set() && !is_closed_) release_.after(Duration(), [this] { release_held(); });
}

// Call this when routes have changed. A command that its own range has refused holds up no other.
void KeyRouter::follow_routes() {
  for (auto& [id, call] : calls_) {
    if (!keeps_order(call)) continue;
    const GroupId group = group_of(call.key);
    const bool is_on_its_way = group != GroupId() && group != call.sent_to && group != call.refused_by;
    expect_at(call, is_on_its_way ? group : GroupId());
    if (!is_on_its_way && held_.erase(id) != 0) waiting_.insert(id);
  }
  if (!held_.empty()) release_.after(Duration(), [this] { release_held(); });
}

void KeyRouter::release_held() {
  for (const std::uint64_t id : std::set(held_)) {
    if (held_.contains(id)) send_in_order(calls_.at(id), calls_.at(id).moves_to);
  }
}

void KeyRouter::send(Call& call, GroupId group) {
  const std::uint64_t id = call.request.id;
  waiting_.erase(id);
  held_.erase(id);
  expect_at(call, GroupId());
  call.sent_to = group;
  Request request = call.request;
  request.group = group;
  groups_.call(std::move(request), call.deadline - executor_.now(),
               [this, id, group](Result<Answer> answer) { answered(id, group, std::move(answer)); });
}

void KeyRouter::answered(std::uint64_t id, GroupId group, Result<Answer> answer) {
  Call& call = calls_.at(id);
  call.sent_to = GroupId();
  const bool may_have_moved =
      !answer && (answer.error().code == ErrorCode::wrong_range || answer.error().code == ErrorCode::not_found);
  if (!answer && is_temporary(answer.error().code) && doubted_.size() < max_ranges) {
    doubted_.try_emplace(group, call.key);
    verify_routes();
  }
  if (!may_have_moved || is_closed_) return finish(id, std::move(answer));
  if (executor_.now() >= call.deadline)
    return finish(id, fail(ErrorCode::no_leader, "timed out; last error: " + answer.error().message));
  call.refused_by = group;
  call.refusal = std::move(answer).error();
  call.refused_after = lookups_;
  call.needs_fresh = false;
  if (call.moves_to != GroupId()) {  // later commands wait for this one, which must not depend on another lookup
    held_.insert(id);
    return release_.after(Duration(), [this] { release_held(); });
  }
  waiting_.insert(id);
  look_up();
}

// The groups take turns.
void KeyRouter::verify_routes() {
  if (doubted_.empty() || is_closed_ || std::exchange(is_verifying_, true)) return;
  const auto next = doubted_.upper_bound(last_verified_);
  auto doubt = doubted_.extract(next == doubted_.end() ? doubted_.begin() : next);
  last_verified_ = doubt.key();
  verify_route({true, std::move(doubt.mapped())});
}

// Without a majority for the catalogue, any host's copy is asked. It may be older than the known route.
void KeyRouter::verify_route(RangeQuestion question) {
  auto on_answer = [this, question](const Result<Answer>& answer) {
    if (is_closed_) return;
    const Result<FoundRanges> found = ranges_in(answer, question);
    if (!found && question.needs_fresh) return verify_route({false, question.key});
    if (found && question.needs_fresh) learn_all(*found);
    if (found && !question.needs_fresh && narrows_route(found->front(), question.key))
      learn_unconfirmed(found->front(), question.key, GroupId());
    follow_routes();
    look_up();
    is_verifying_ = false;
    verify_routes();
  };
  next_verification_ = executor_.at(executor_.now(), [this, body = encode_body(question), on_answer]() mutable {
    groups_.call({.kind = RequestKind::read, .body = std::move(body), .group = range_directory}, longest_attempt,
                 std::move(on_answer));
  });
}

bool KeyRouter::narrows_route(const FoundRange& range, std::string_view key) const {
  if (group_of(key) == GroupId()) return false;
  const FoundRange& known = std::prev(ranges_.upper_bound(key))->second;
  return range.begin >= known.begin && (known.end.empty() || (!range.end.empty() && range.end <= known.end));
}

// One lookup at a time, for the oldest call. After a failure the next call gets its turn, because hosts without a majority
// can still name the ranges that they know. A lookup begins in a task of its own, because a completion of the GroupRouter
// must not call that router.
void KeyRouter::look_up() {
  if (waiting_.empty() || is_closed_ || std::exchange(is_looking_up_, true)) return;
  next_lookup_ = executor_.at(executor_.now(), [this] {
    if (waiting_.empty()) {
      is_looking_up_ = false;
      return;
    }
    const auto next = waiting_.upper_bound(asked_for_);
    asked_for_ = next == waiting_.end() ? *waiting_.begin() : *next;
    const Call& call = calls_.at(asked_for_);
    RangeQuestion question{call.needs_fresh, call.key};
    ++lookups_;
    ask(question, longest_attempt, [this, question](Result<Answer> answer) {
      const bool is_doubtful = answer && answer->position == unconfirmed_ranges;
      if (is_doubtful && executor_.now() >= next_confirmation_) return confirm(question, std::move(*answer));
      looked_up(question, answer);
    });
  });
}

void KeyRouter::ask(const RangeQuestion& question, Duration timeout, Completion<Answer> then) {
  groups_.call({.kind = RequestKind::read, .body = encode_body(question), .group = range_directory}, timeout,
               [this, then = std::move(then)](Result<Answer> answer) mutable {
                 if (is_closed_) return;
                 next_lookup_ = executor_.at(
                     executor_.now(),
                     [then = std::move(then), answer = std::move(answer)]() mutable { then(std::move(answer)); });
               });
}

void KeyRouter::confirm(const RangeQuestion& question, Answer unconfirmed) {
  auto then = [this, question, unconfirmed = std::move(unconfirmed)](const Result<Answer>& fresh) {
    if (fresh || !is_temporary(fresh.error().code)) return looked_up({true, question.key}, fresh);
    next_confirmation_ = executor_.now() + time_between_confirmations;
    looked_up(question, unconfirmed);
  };
  ask({true, question.key}, longest_confirmation, std::move(then));
}

void KeyRouter::looked_up(const RangeQuestion& question, const Result<Answer>& answer) {
  const Result<FoundRanges> found = ranges_in(answer, question);
  if (!found) trouble_ = found.error().message;
  if (found && answer->position == unconfirmed_ranges) {
    const GroupId refused_by = waiting_.contains(asked_for_) ? calls_.at(asked_for_).refused_by : GroupId();
    if (ranges_.size() >= max_ranges) ranges_.clear();
    for (const FoundRange& range : *found)
      learn_unconfirmed(range, std::max(range.begin, question.key), refused_by);
  } else if (found) {
    learn_all(*found);
  }
  if (found) asked_for_ = 0;
  follow_routes();
  for (const std::uint64_t id : std::set(waiting_)) {
    if (waiting_.contains(id)) resume(calls_.at(id), question, found);
  }
  // The router may refuse at once, for example because it has too many calls.
  const bool must_pause = !found && is_temporary(found.error().code);
  const auto go_on = [this] {
    is_looking_up_ = false;
    look_up();
  };
  if (!is_closed_) next_lookup_ = executor_.at(executor_.now() + std::chrono::milliseconds(must_pause ? 20 : 0), go_on);
}

// A stale host may name a range that has refused the call earlier. The call then goes there once more, and the fresh
// lookup after that refusal ends the detour.
void KeyRouter::resume(Call& call, const RangeQuestion& question, const Result<FoundRanges>& found) {
  const std::uint64_t id = call.request.id;
  if (!found) {
    call.needs_fresh = false;  // the next host may know better, even without a majority
    const ErrorCode code = found.error().code;
    const bool concerns_call = code != ErrorCode::not_found || call.key == question.key;
    if (!is_temporary(code) && concerns_call) finish(id, std::unexpected(found.error()));
    return;
  }
  const GroupId group = group_of(call.key);
  if (group != GroupId() && group != call.refused_by) return send_in_order(call, group);
  const bool is_confirmed = question.needs_fresh && lookups_ > call.refused_after &&
                            std::ranges::count(*found, call.refused_by, &FoundRange::group) != 0;
  call.needs_fresh = group != GroupId();
  if (group != GroupId() && is_confirmed) finish(id, std::unexpected(*call.refusal));
}

void KeyRouter::expire(std::uint64_t id) {
  if (held_.contains(id))
    return finish(
        id, fail(ErrorCode::overloaded, "timed out unsent: earlier commands have not reached the key's new range"));
  if (!waiting_.contains(id)) return;
  const std::string& why = trouble_.empty() ? groups_.trouble().message : trouble_;
  finish(id, fail(ErrorCode::no_leader, "the range of the key was not found in time: " + why));
}

void KeyRouter::finish(std::uint64_t id, Result<Answer> result) {
  waiting_.erase(id);
  held_.erase(id);
  expect_at(calls_.at(id), GroupId());
  calls_.take(calls_.find(id)).done(std::move(result));
}

void KeyRouter::close() {
  is_closed_ = true;
  executor_.cancel(next_lookup_);
  executor_.cancel(next_verification_);
  release_.cancel();
  waiting_.merge(held_);
  while (!waiting_.empty())
    finish(*waiting_.begin(), fail(ErrorCode::stopping, "this client was closed"));
}

}  // namespace keel::client
