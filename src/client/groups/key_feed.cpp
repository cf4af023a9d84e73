#include "client/groups/key_feed.hpp"

#include <algorithm>
#include <exception>
#include <iterator>
#include <type_traits>
#include <utility>

#include <fmt/format.h>

#include "client/groups/span_protocol.hpp"
#include "client/pending_calls.hpp"
#include "core/base/text.hpp"
#include "core/base/timeout.hpp"
#include "core/base/try.hpp"
#include "keel/raft/log.hpp"
#include "runtime/machine/recipe_marks.hpp"

namespace keel::client {
namespace {

// Hosts that have nothing new are asked again while another one is awaited, so each must wait a little.
constexpr Duration shortest_poll = std::chrono::milliseconds(100);

Result<FoundRanges> ranges_in(const Result<Answer>& answer, const std::string& key) {
  if (!answer) return std::unexpected(answer.error());
  KEEL_ASSIGN(auto found, decode_found_ranges(answer->body));
  if (found.empty() || !KeyRange{found.front().begin, found.front().end}.contains(key))
    return fail(ErrorCode::corrupt, "a server has named a range that does not have the key");
  return found;
}

Result<MergeAnswer> merges_in(const Result<Answer>& answer, std::size_t places) {
  if (!answer) return std::unexpected(answer.error());
  KEEL_ASSIGN(auto merges, decode_merge_answer(answer->body));
  if (merges.size() != places || std::ranges::none_of(merges, &MergeFacts::is_known))
    return fail(ErrorCode::corrupt, "a server has answered for other ranges than were named");
  return merges;
}

}  // namespace

KeyFeed::KeyFeed(std::shared_ptr<ConsumerHub> hub, Sources sources, KeyFollowOptions options,
                 const std::vector<RangePosition>& positions)
    : hub_(std::move(hub)),
      sources_(std::move(sources)),
      options_(std::move(options)),
      keys_{positions.front().keys.begin, positions.back().keys.end} {
  poller_.emplace(sources_.client, hub_->executor(),
                  RangePoller::Options{options_.max_bytes, options_.timeout, sources_.seed},
                  [this] { proceed_later(); });
  for (const RangePosition& each : positions) {
    sources_.client.history().remember(each.history);
    add_part(each);
  }
}

void KeyFeed::open_name() {
  if (name_ != nullptr || options_.name.empty()) return;
  const auto knows_all_groups = [this] {
    return std::ranges::all_of(
        parts_, [](const auto& each) { return each.second->at.group != 0 || each.second->needs_state(); });
  };
  name_ = std::make_shared<ConsumerName>(ConsumerName::Needs{hub_->executor(), sources_.call, options_.name, keys_,
                                                             options_.timeout, knows_all_groups,
                                                             [this] { proceed_later(); }});
  for (const auto& [begin, part] : parts_)
    changed(*part);
  name_->start();
}

void KeyFeed::next(Completion<KeyBatch> done) {
  if (!poller_) return done(fail(ErrorCode::stopping, "this consumer has released its name: create another one"));
  done_ = std::move(done);
  ++calls_;
  poller_->begin_round();
  wait_ends_ = now() + bounded_timeout(options_.wait);
  open_name();
  if (std::exchange(has_new_positions_, false) && name_ != nullptr) acknowledge();
  proceed();
}

// The feed owns the part, so it lives as long as that does.
template <class T>
auto KeyFeed::when_asked(void (KeyFeed::*take)(Part&, T), Part& part) {
  return [this, take, weak = part.weak_from_this()](T result) {
    if (weak.expired()) return;
    Task task = [this, take, weak, result = std::move(result)]() mutable {
      if (const auto alive = weak.lock()) (this->*take)(*alive, std::move(result));
    };
    arrived_.push_back({std::move(task), std::is_same_v<T, RangePoller::News>});
    proceed_later();
  };
}

// The completions of a router must not call that router.
void KeyFeed::proceed_later() {
  if (!done_ || std::exchange(proceeds_soon_, true)) return;
  Task task = [self = shared_from_this()] {
    self->proceeds_soon_ = false;
    self->proceed();
  };
  (void)hub_->post(task);
}

// Hosts are polled only while the caller waits and their answers are taken, so the feed reads one answer of each ahead at
// most. Polls do not wait for other results, because a part that reads alone may have one ready for every call. A range
// that never runs out of other keys' commands, or does not answer, delays an empty batch by half the timeout at most.
void KeyFeed::proceed() {
  if (!done_) return;
  const bool had_news = std::ranges::any_of(arrived_, &Arrival::is_from_poll);
  while (!result_) {
    start_calls();
    if (arrived_.empty()) break;
    Task take = std::move(arrived_.front().take);
    arrived_.pop_front();
    take();
  }
  if (result_ && !had_news) send_polls();
  const Instant patience_ends = wait_ends_ + bounded_timeout(options_.timeout) / 2;
  if (result_ || now() >= patience_ends || (now() >= wait_ends_ && is_quiet())) return finish();
  send_polls();
  if (!end_of_wait_.is_set())
    end_of_wait_.at(now() < wait_ends_ ? wait_ends_ : patience_ends, [this] { proceed_later(); });
}

void KeyFeed::send_polls() { poller_->send(std::clamp(wait_ends_ - now(), shortest_poll, ConsumerCore::longest_poll)); }

// A program may end after an empty batch, so the name must have left the ranges that it has read.
bool KeyFeed::is_quiet() const {
  const auto has_nothing = [this](const auto& each) {
    return each.second->is_passive || each.second->quiet_in == calls_;
  };
  return poller_->is_quiet() && (name_ == nullptr || name_->is_settled()) && std::ranges::all_of(parts_, has_nothing);
}

void KeyFeed::finish() {
  end_of_wait_.cancel();
  Result<KeyBatch> result = std::exchange(result_, std::nullopt).value_or(KeyBatch());
  if (result) {
    has_new_positions_ = !changed_.empty();
    for (const std::string& begin : std::exchange(changed_, {}))
      result->positions.push_back(parts_.at(begin)->at);
  }
  std::exchange(done_, nullptr)(std::move(result));
}

void KeyFeed::start_calls() {
  std::ranges::move(std::exchange(waiting_, {}), std::back_inserter(idle_));
  for (give_turns(); !idle_.empty(); give_turns()) {
    for (const std::weak_ptr<Part>& each : std::exchange(idle_, {})) {
      if (const auto part = each.lock()) start_call(*part);
    }
  }
  while (!to_ask_.empty())
    ask_for_merges();
}

void KeyFeed::give_turns() {
  const auto take_first = [this](Queue& queue) {
    const auto part = queue.front().lock();
    queue.pop_front();
    if (part == nullptr) return false;
    idle_.push_back(part);
    return part->has_turn = true;
  };
  while (own_readers_ < max_own_readers && !to_follow_.empty())
    own_readers_ += take_first(to_follow_) ? 1 : 0;
  while (!is_loading_ && !to_load_.empty())
    is_loading_ = take_first(to_load_);
}

void KeyFeed::start_call(Part& part) {
  part.asked_in = calls_;
  part.is_passive = false;
  if (part.needs_state() && !part.has_turn) return to_load_.push_back(part.weak_from_this());
  if (part.at.group == 0) return look_up(part);
  if (!part.needs_state()) join_neighbours(part);
  if (name_ != nullptr && !name_->lets_read(part.at.group)) {
    std::optional<Error> refusal = name_->take_refusal(part.at.group);
    return refusal ? when_asked(&KeyFeed::take_error, part)(std::move(*refusal))
                   : waiting_.push_back(part.weak_from_this());
  }
  if (part.needs_state()) return read_alone(part);
  if (!part.merge && part.at.keys != keys_) return to_ask_.push_back(part.weak_from_this());
  const bool waits = must_wait(part);
  if (!waits && must_load(part)) {
    part.lost_in = part.at.group;
    part.first_available = part.at.next.next();  // a snapshot of the range's birth would lead here again
    return load_again(part);
  }
  if (waits || part.needs_own_reader) part.route.history.reset();
  if (!waits && part.needs_own_reader)
    return part.has_turn ? read_alone(part) : to_follow_.push_back(part.weak_from_this());
  give_up_turn(part);
  part.is_passive = true;
  if (waits) return waiting_.push_back(part.weak_from_this());
  poller_->watch(GroupId(part.at.group), part.at.next,
                 std::shared_ptr<RangePoller::Route>(part.shared_from_this(), &part.route),
                 when_asked(&KeyFeed::take_news, part));
}

// The first command for a key is in the log of its range's oldest ancestor, and its state is in the present range.
void KeyFeed::look_up(Part& part) {
  const RangeQuestion question{true, part.at.keys.begin.substr(0, max_key_bytes)};
  sources_.call({.kind = RequestKind::read,
                 .sequence = part.needs_state() ? 0u : 1u,
                 .body = encode_body(question),
                 .group = range_directory},
                options_.timeout, when_asked(&KeyFeed::take_ranges, part));
}

void KeyFeed::ask_for_merges() {
  MergeQuestion places;
  std::vector<Completion<MergeFacts>> takers;
  for (; !to_ask_.empty() && places.size() < max_places_in_question; to_ask_.pop_front()) {
    const auto part = to_ask_.front().lock();
    if (part == nullptr) continue;
    places.push_back({GroupId(part->at.group), part->at.next});
    takers.emplace_back(when_asked(&KeyFeed::take_merge, *part));
  }
  if (places.empty()) return;
  sources_.call({.kind = RequestKind::read,
                 .sequence = sequence_of_merge_questions,
                 .body = encode_body(places),
                 .group = range_directory},
                options_.timeout, [takers = std::move(takers)](const Result<Answer>& answer) mutable {
                  const Result<MergeAnswer> merges = merges_in(answer, takers.size());
                  for (std::size_t place = 0; place < takers.size(); ++place)
                    takers[place](merges ? Result<MergeFacts>((*merges)[place]) : std::unexpected(merges.error()));
                });
}

void KeyFeed::read_alone(Part& part) {
  const RangePosition& at = part.at;
  // Another host may still have a snapshot that ends before the log which was too short.
  const Index from = part.needs_state() && at.group == part.lost_in ? part.first_available : at.next;
  if (!part.consumer) {
    const FollowOptions options{.wait = std::clamp(options_.wait, shortest_poll, ConsumerCore::longest_poll),
                                .timeout = options_.timeout,
                                .max_bytes = options_.max_bytes,
                                .history = part.needs_state() ? HistoryId() : at.history,
                                .delivers_splits = true};
    part.consumer = hub_->follow(
        from, options, [log_of = sources_.log_of, group = at.group] { return log_of(GroupId(group)); }, part.past);
  }
  if (part.needs_state()) return part.consumer->read_snapshot(when_asked(&KeyFeed::take_piece, part));
  part.consumer->next(when_asked(&KeyFeed::take_own_read, part));
}

void KeyFeed::take_ranges(Part& part, Result<Answer> answer) {
  const Result<FoundRanges> found = ranges_in(answer, part.at.keys.begin);
  if (!found) return take_error(part, found.error());
  part.has_no_range = false;
  idle_.push_back(part.weak_from_this());
  if (part.needs_state()) {
    take_whole_range(part, {found->front().begin, found->front().end});
    return move_to(part, found->front().group.value());
  }
  Part* rest = &part;
  for (const FoundRange& range : *found) {
    if (rest == nullptr || !KeyRange{range.begin, range.end}.contains(rest->at.keys.begin)) return;
    move_to(*rest, range.group.value());
    rest = divide(*rest, range.end, 0, part.at.next);
  }
}

void KeyFeed::take_merge(Part& part, Result<MergeFacts> merge) {
  if (!merge) return take_error(part, std::move(merge).error());
  if (merge->is_known) part.merge = std::move(*merge);
  idle_.push_back(part.weak_from_this());
}

void KeyFeed::take_news(Part& part, RangePoller::News news) {
  if (!news.part && !news.needs_own_reader) return take_error(part, std::move(news.part).error());
  const HistoryId own = part.at.history;
  const HistoryId answered = news.history.id;
  part.needs_own_reader = news.needs_own_reader || is_other_history(own, answered);
  if (part.needs_own_reader || must_wait(part)) return idle_.push_back(part.weak_from_this());
  take_log(part, std::move(*news.part), answered.number == 0 || answered.rank < own.rank ? own : answered);
}

// A part that has much to catch up on stays with the replica that has its log.
void KeyFeed::take_own_read(Part& part, Result<FollowedBatch> commands) {
  const Index reached = part.consumer->position();
  const HistoryId history = part.consumer->history();
  if (!to_follow_.empty()) give_up_turn(part);
  if (!commands) return take_error(part, std::move(commands).error());
  if (commands->empty() && part.asked_in == calls_) part.quiet_in = calls_;
  std::size_t bytes = 0;
  for (const FollowedCommand& command : *commands)
    bytes += command.bytes.size() + Log::entry_overhead;
  part.needs_own_reader = bytes >= std::min(options_.max_bytes, max_batch_bytes) / 2;
  take_log(part, {std::move(*commands), reached}, history);
}

void KeyFeed::take_log(Part& part, LogPart read, HistoryId history) {
  FollowedBatch& commands = read.commands;
  const bool is_split = !commands.empty() && commands.front().is_split();
  for (const Part* const other : neighbours_in_group(part)) {
    if (is_split || other->at.next <= part.at.next || other->at.next >= read.next) continue;
    read.next = other->at.next;  // where the two can join
    std::erase_if(commands, [&](const FollowedCommand& each) { return each.index >= read.next; });
    part.consumer.reset();
  }
  const std::optional<FollowedCommand> last = commands.empty() ? std::nullopt : std::optional(commands.back());
  if (auto kept = is_split ? Result<void>() : keep_own(part, commands); !kept) {
    part.consumer.reset();  // so that the commands come again
    return take_error(part, std::move(kept).error());
  }
  if (last) part.past.got(*last);
  if (name_ != nullptr && last) name_->note_command(part.at.group, last->index);
  if (name_ != nullptr && is_other_history(part.at.history, history)) name_->record_again(part.at.group);
  part.has_no_range = false;
  if (std::exchange(part.at.next, read.next) != read.next) changed(part);
  if (std::exchange(part.at.history, history) != history) changed(part);
  if (is_split) take_split(part, commands.front());
  if (!is_split && !commands.empty()) result_ = KeyBatch{.commands = std::move(commands), .keys = part.at.keys};
  idle_.push_back(part.weak_from_this());
}

Result<void> KeyFeed::keep_own(const Part& part, FollowedBatch& commands) const {
  try {
    std::erase_if(commands, [&](const FollowedCommand& each) {
      return is_marked_for_recipes(each) ||
             !part.at.keys.contains(each.is_timer() ? std::string(each.timer_id) : options_.key_of(each.text()));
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
  if (name_ != nullptr) name_->note_split(part.at.group, split.index, split.child);
  if (split.text() <= part.at.keys.begin) return move_to(part, split.child);
  divide(part, std::string(split.text()), split.child, part.at.next);
}

// The snapshot may be older or newer than the lookup. If it has more keys, so has the log after it, whose commands for
// those may change this part's keys too.
void KeyFeed::take_piece(Part& part, Result<SnapshotPiece> piece) {
  if (!piece) return take_error(part, std::move(piece).error());
  if (piece->offset == 0) part.state = {};
  const bool had_bounds = part.state.bounds().has_value();
  auto pairs = part.state.take(piece->bytes, piece->is_last);
  if (!pairs) return take_error(part, std::move(pairs).error());
  KeyBatch batch{.pairs = std::move(*pairs)};
  if (const std::optional<KeyRange>& bounds = part.state.bounds(); bounds && !had_bounds) {
    divide(part, bounds->end, 0, Index());
    if (bounds->intersection(keys_) != part.at.keys) {
      part.lost_in = part.at.group;
      part.first_available = piece->index.next().next();
      return take_error(part, {ErrorCode::wrong_range, "the snapshot has other keys than the lookup"});
    }
    batch.cleared = {part.at.keys};
  }
  std::erase_if(batch.pairs, [&](const auto& pair) { return !part.at.keys.contains(pair.first); });
  batch.keys = part.at.keys;
  if (!batch.is_empty()) result_ = std::move(batch);
  idle_.push_back(part.weak_from_this());
  if (!piece->is_last) return;
  part.at.history = part.consumer->history();
  give_up_turn(part);
  part.at.next = piece->index.next();
  changed(part);
  if (name_ != nullptr) name_->note_split(part.at.group, piece->index, 0);  // the state may include splits
}

// A load that fails begins again, after those of the other parts. An outage fails the calls of many parts, and the caller
// hears of it once: a part whose call had begun by then tries again. A range that stays down fails the new call too.
void KeyFeed::take_error(Part& part, Error why) {
  const bool has_lost_log =
      part.at.group != 0 && (why.code == ErrorCode::compacted || why.code == ErrorCode::not_found);
  if (has_lost_log) {
    part.lost_in = part.at.group;
    part.first_available = Index(why.first_available);
  }
  const bool loads = part.needs_state() || (has_lost_log && options_.loads_state);
  const bool is_outage = is_temporary(why.code) && why.code != ErrorCode::failed;
  const bool is_solved_by_load = loads && (has_lost_log || why.code == ErrorCode::wrong_range);
  const bool is_reported = is_outage ? part.asked_in > outage_in_ : !is_solved_by_load;
  part.has_no_range = is_reported && why.code == ErrorCode::not_found;
  if (is_reported && is_outage) outage_in_ = calls_;
  if (is_reported) {
    why.message =
        fmt::format("the keys from '{}' on{}: {}{}", excerpt(part.at.keys.begin),
                    part.at.group == 0 ? "" : fmt::format(", in group {}", part.at.group), why.message,
                    has_lost_log ? ". Set KeyFollowOptions::loads_state to go on with their present state" : "");
    result_ = std::unexpected(std::move(why));
  }
  loads ? load_again(part) : idle_.push_back(part.weak_from_this());
}

void KeyFeed::release(Completion<void> done) {
  if (options_.name.empty())
    return done(fail(ErrorCode::invalid, "this consumer has no name to release: set KeyFollowOptions::name"));
  open_name();
  poller_.reset();
  parts_.clear();
  arrived_.clear();
  name_->release(std::move(done));
}

void KeyFeed::stop() {
  done_ = nullptr;
  end_of_wait_.cancel();
  parts_.clear();
  arrived_.clear();
  poller_.reset();
  name_.reset();
}

}  // namespace keel::client
