#include "recipes/calls/wait.hpp"

#include <ranges>
#include <utility>

#include "recipes/state/locks.hpp"

namespace keel::recipes {
namespace {

// The consumer is kept this long without a Wait, because a client needs a connection for each new one.
constexpr Duration time_to_keep_consumer = std::chrono::seconds(5);
constexpr Duration pause_after_error = std::chrono::milliseconds(100);
constexpr Duration delay_per_claim = std::chrono::milliseconds(2);
constexpr Duration longest_delay = (Locks::time_to_confirm - Locks::time_to_roll_call) / 2;  // in time for a roll call

// Whether the command can give a Wait the answer that it awaits, or bring a deadline forward.
bool is_news(Operation operation) { return operation != Operation::renew && operation != Operation::acknowledge; }

}  // namespace

std::uint64_t LogWatcher::add(Wait& wait) {
  waits_.emplace(++last_id_, &wait);
  return last_id_;
}

// The answers of the other Waits may be older than `index`. Those that are added later get answers that are not.
void LogWatcher::follow_after(Index index, const Wait& wait) {
  needed_at_ = sender_.now();
  if (consumer_ != nullptr || timer_.is_set()) return;
  const Index from = std::max(index.next(), std::exchange(first_available_, Index()));
  consumer_ =
      std::make_shared<Consumer>(sender_.channel().follow(from, {.wait = time_to_keep_consumer, .of_recipes = true}));
  last_time_ = never;
  read_next();
  tell_all([&](Wait& each) {
    if (&each != &wait) each.ask_again();
  });
}

void LogWatcher::read_next() {
  consumer_->next(sender_.mailbox().back_to<FollowedBatch>(
      consumer_, [this](const Result<FollowedBatch>& batch) { batch ? take(*batch) : failed(batch.error()); }));
}

void LogWatcher::take(const FollowedBatch& batch) {
  if (!waits_.empty()) needed_at_ = sender_.now();
  if (sender_.now() >= needed_at_ + time_to_keep_consumer) return consumer_.reset();
  read_next();
  if (batch.empty()) return;
  Wait::News news{.changes = {}, .last = batch.back().index, .time = batch.back().time};
  for (const FollowedCommand& command : batch) {
    if (command.time < std::exchange(last_time_, command.time)) news.may_have_gone_back = true;
  }
  if (waits_.empty()) return;
  for (const FollowedCommand& command : batch) {
    auto request = command.is_timer() ? std::nullopt : decode_request(command.text());
    if (!request || !is_news(request->operation)) continue;
    const Kind kind = kind_of(request->operation);
    if (kind == Kind::map) news.cost += cost_of(request->name, request->key, request->value);
    news.changes.emplace(std::pair(kind, std::move(request->name)), std::pair(std::move(request->key), command.index));
  }
  tell_all([&](Wait& each) { each.hear(news); });
}

void LogWatcher::failed(const Error& why) {
  consumer_.reset();
  if (why.code != ErrorCode::compacted && why.code != ErrorCode::corrupt && !may_pass(why.code))
    return tell_all([&](Wait& each) { each.fail(why); });
  first_available_ = Index(why.first_available);
  timer_.after(pause_after_error, [this] { tell_all([](Wait& each) { each.ask_again(); }); });
}

// Whatever `tell` causes may add and remove any Wait.
void LogWatcher::tell_all(const std::function<void(Wait&)>& tell) {
  const std::uint64_t last = last_id_;
  for (auto each = waits_.begin(); each != waits_.end() && each->first <= last;) {
    const std::uint64_t id = each->first;
    tell(*each->second);
    each = waits_.upper_bound(id);
  }
}

void Wait::until(Request query, IsAwaited is_awaited, Instant end, Duration timeout, Completion<Answer> done) {
  query_ = std::move(query);
  is_awaited_ = std::move(is_awaited);
  end_ = end;
  timeout_ = timeout;
  done_ = std::move(done);
  id_ = watcher_.add(*this);
  ask();
}

void Wait::ask() {
  timer_.cancel();
  delay_.cancel();
  answer_.reset();
  changed_at_ = last_ = Index();
  cost_ = 0;
  may_have_missed_ = false;
  exchange_.emplace(sender_).send(query_, sender_.after(timeout_),
                                  [this](Result<Answer> answer) { answered(std::move(answer)); });
}

void Wait::answered(Result<Answer> answer) {
  const bool has_time = sender_.now() < end_;
  if (!answer && has_time && may_pass(answer.error().code)) return timer_.after(pause_after_error, [this] { ask(); });
  if (!answer || !has_time || is_awaited_(*answer)) return finish(std::move(answer));
  if (query_.operation == Operation::get_changes) query_.token = answer->outcome.number;
  answer_ = std::move(*answer);
  // The last look shows what a replica that is cut off, or a lagging log, could not.
  if (end_ != Instant::max()) timer_.at(end_, [this] { ask(); });
  watcher_.follow_after(answer_->index, *this);
  ask_if_outdated();
}

void Wait::hear(const News& news) {
  const auto [first, end] = news.changes.equal_range({kind_of(query_.operation), query_.name});
  for (const auto& [key, index] : std::ranges::subrange(first, end) | std::views::values) {
    if (key.starts_with(query_.key)) changed_at_ = index;
  }
  last_ = news.last;
  time_ = news.time;
  cost_ += news.cost;
  if (news.may_have_gone_back && (!answer_ || answer_->due != never)) may_have_missed_ = true;
  ask_if_outdated();
}

void Wait::ask_again() {
  may_have_missed_ = true;
  ask_if_outdated();
}

// The watcher of a quiet prefix also asks while other keys change, so that its revision stays among those that are kept.
void Wait::ask_if_outdated() {
  if (!answer_) return;
  const bool is_left_behind = query_.operation == Operation::get_changes && cost_ > RecipeBounds::change_bytes / 16;
  const bool may_differ = changed_at_ > answer_->index || (last_ > answer_->index && time_ >= answer_->due);
  if (!may_have_missed_ && !is_left_behind && !may_differ) return;
  // The further back a claim is in its line, the later it asks. Otherwise each hand-over would cost a query per waiter.
  const std::uint64_t before = query_.operation == Operation::get_holder ? answer_->ready : 0;
  if (before <= 2) return ask();
  if (!delay_.is_set()) delay_.after(std::min<Duration>(before * delay_per_claim, longest_delay), [this] { ask(); });
}

void Wait::finish(Result<Answer> result) {
  watcher_.remove(std::exchange(id_, 0));
  timer_.cancel();
  delay_.cancel();
  exchange_.reset();
  answer_.reset();
  std::exchange(done_, nullptr)(std::move(result));
}

}  // namespace keel::recipes
