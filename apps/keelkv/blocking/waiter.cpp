#include "keelkv/blocking/waiter.hpp"

#include <utility>

namespace keelkv {
namespace {

constexpr Duration pause_after_failed_step = std::chrono::milliseconds(50);
constexpr std::chrono::years longest_timeout{100};  // a longer one would overflow the clock, and counts as none
constexpr std::size_t memory_of_place = 256;

}  // namespace

Waiter::Waiter(WaitingRoom& room, const CommandSpec& command, Args args, WaitPlan plan, std::function<void()> wake)
    : room_(room),
      command_(command),
      plan_(std::move(plan)),
      wake_(std::move(wake)),
      words_(args.begin(), args.end()),
      args_(words_.begin(), words_.end()) {
  for (const std::string_view arg : args)
    memory_ += sizeof(std::string) + sizeof(std::string_view) + arg.size();
  for (const std::string_view key : args.subspan(plan_.first_key, plan_.keys)) {
    places_.push_back(room_.join(plan_.database, key, plan_.line));
    memory_ += memory_of_place + key.size() + plan_.line.size();
  }
  if (plan_.timeout.count() > 0 && plan_.timeout < longest_timeout) ends_ = room_.executor().now() + plan_.timeout;
}

Waiter::~Waiter() {
  leave_sleepers();
  give_up_turn();
  for (const WaitingRoom::Place place : places_)
    room_.leave(place);
  if (is_blocked_) room_.count_blocked(false);
  for (auto& told : told_)
    told(has_ended_);
}

// A write may run on the evidence of a slightly stale store, because the log decides what it gets. But "there was nothing" is a
// read: it needs a store that was current when the time ran out.
Waiter::Step Waiter::next() {
  if (end_) {
    has_ended_ = true;
    return end_->empty() ? Step::time_out : Step::fail;
  }
  const Instant now = room_.executor().now();
  if (room_.is_closed()) return sleep_until(std::nullopt);
  if (std::exchange(must_pause_, false)) return sleep_until(now + pause_after_failed_step);
  const bool is_late = ends_ && now >= *ends_;
  const bool is_current = confirmed_at_ && (!is_late || *confirmed_at_ >= *ends_);
  may_take_ = may_take_ || room_.keeps_up();
  if ((takes() || confirmed_at_) && finds_something(is_late)) return may_take_ || !takes() ? Step::run : Step::confirm;
  if (!is_current) return Step::confirm;
  if (is_late) return Step::time_out;
  failing_since_.reset();
  if (!std::exchange(is_blocked_, true)) room_.count_blocked(true);
  for (std::size_t place = 0; place < places_.size(); ++place)
    places_[place]->second.sleepers.try_emplace(ticket_, WaitingRoom::Sleeper{this, place});
  return sleep_until(ends_);
}

Finding Waiter::look(std::size_t place, std::size_t ahead) const {
  const KvStore::Selection selection(room_.store(), plan_.database);
  KvView view(room_.store(), room_.store().now(), 0);
  return command_.blocking->look(view, args_, plan_, plan_.first_key + place, ahead);
}

// At least the number of waiters that are served from this place first.
std::size_t Waiter::ahead_in(std::size_t place) const {
  const WaitingRoom::Line& line = places_[place]->second;
  const bool has_older = takes() && !line.sleepers.empty() && line.sleepers.begin()->first < ticket_;
  return line.turns + (has_older ? line.sleepers.size() : 0);
}

// A late waiter ignores the turns of others, who may yet leave without the element.
bool Waiter::finds_something(bool is_late) {
  if (turn_ && look(*turn_, 0) == Finding::something) return true;
  give_up_turn();
  for (std::size_t place = 0; place < places_.size(); ++place) {
    const Finding finding = look(place, is_late ? 0 : ahead_in(place));
    if (finding == Finding::only_if_new && !is_blocked_) return true;
    if (finding != Finding::something) continue;
    take_turn(place);
    return true;
  }
  return false;
}

void Waiter::take_turn(std::size_t place) {
  if (!takes()) return;
  turn_ = place;
  ++places_[place]->second.turns;
}

void Waiter::give_up_turn() {
  if (!turn_) return;
  const WaitingRoom::Place place = places_[*std::exchange(turn_, std::nullopt)];
  --place->second.turns;
  room_.mark_changed(place);
}

bool Waiter::offer(std::size_t place) {
  if (look(place, places_[place]->second.turns) != Finding::something) return false;
  take_turn(place);
  interrupt();
  return true;
}

Waiter::Step Waiter::sleep_until(std::optional<Instant> when) {
  is_asleep_ = true;
  may_take_ = false;
  if (when) timer_.at(*when, [this] { interrupt(); });
  return Step::sleep;
}

void Waiter::leave_sleepers() {
  for (const WaitingRoom::Place place : places_)
    place->second.sleepers.erase(ticket_);
}

void Waiter::interrupt() {
  if (!std::exchange(is_asleep_, false)) return;
  timer_.cancel();
  leave_sleepers();
  wake_();
}

void Waiter::end(std::string error, std::move_only_function<void(bool)> told) {
  if (!end_) end_ = std::move(error);
  if (told) told_.push_back(std::move(told));
  interrupt();
}

void Waiter::confirmed() {
  if (!confirmed_at_ && command_.blocking->pin != nullptr) {
    const KvStore::Selection selection(room_.store(), plan_.database);
    KvView view(room_.store(), room_.store().now(), 0);
    command_.blocking->pin(view, plan_, words_);
    args_.assign(words_.begin(), words_.end());
  }
  confirmed_at_ = room_.executor().now();
  room_.note_confirmation();
}

void Waiter::found_nothing() {
  const Instant now = room_.executor().now();
  confirmed_at_ = now;
  failing_since_.reset();
  give_up_turn();
  if (ends_ && now >= *ends_) end({});
}

bool Waiter::may_retry(Instant began, Duration patience) {
  if (!failing_since_) failing_since_ = began;
  must_pause_ = true;
  return room_.executor().now() - *failing_since_ < patience;
}

}  // namespace keelkv
