#include "recipes/state/state.hpp"

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"
#include "core/wire/checksum.hpp"

namespace keel::recipes {

std::optional<Outcome> Outcomes::find(const Request& request) const {
  if (const auto found = by_id_.find(request.id); found != by_id_.end()) return found->second;
  if (request.sent_after < last_dropped_) return Outcome{Status::forgotten};
  return std::nullopt;
}

void Outcomes::add(CommandId id, Index index, Outcome outcome) {
  by_id_.emplace(id, outcome);
  order_.emplace_back(index, id, outcome);
  if (order_.size() <= max_kept) return;
  last_dropped_ = std::get<Index>(order_.front());
  by_id_.erase(std::get<CommandId>(order_.front()));
  order_.pop_front();
}

void Outcomes::save(ByteWriter& out) const {
  write(out, last_dropped_, std::uint64_t{order_.size()});
  for (const auto& [index, id, outcome] : order_)
    write(out, index, id, outcome);
}

void Outcomes::load(ByteReader& in) {
  read(in, last_dropped_);
  read_each(in, [&] {
    Index index;
    CommandId id;
    Outcome outcome;
    read(in, index, id, outcome);
    in.require(!by_id_.contains(id));
    if (in.ok()) add(id, index, outcome);
  });
}

void State::follow_level(std::uint32_t level) {
  if (level >= 4 && !std::exchange(has_level_four_, true)) maps_.begin_level_four();
}

// A refusal is remembered too. Otherwise a copy that was delayed could succeed after its sender has been told otherwise.
Answer State::execute(const Request& command, Index index, WallTime now) {
  last_command_ = index;
  advance(index, now);
  std::optional<Outcome> outcome = outcomes_.find(command);
  if (!outcome) {
    Step step = step_at(index, now);
    outcome = carry_out(command, step);
    outcomes_.add(command.id, index, *outcome);
  } else if (has_level_four_ && outcome->status == Status::done) {
    restart_lease(command, *outcome, step_at(index, now));
  }
  Answer answer{.outcome = *outcome, .index = index};
  if (command.operation == Operation::take_job && outcome->status == Status::done)
    queues_.add_payload(command.name, answer);
  plan_check(index, command.sent_after);
  return answer;
}

// A leader appends the timer only after it has applied the entry that has set it.
void State::expire(Index index, WallTime now) {
  advance(index, now);
  plan_check(index, index);
}

void State::plan_check(Index index, Index seen) {
  if (has_level_four_) clock_.plan_check(index, seen, last_time_, first_lease_deadline());
}

// If the log time has gone back, which only its repair does, each deadline first goes back with it. Otherwise a job
// that was returned, or the lock of a holder that has died, could stay away for years.
void State::advance(Index index, WallTime now) {
  if (const WallTime before = std::exchange(last_time_, now); before > now) {
    const WallTime::duration leases_by = clock_.move_back(before - now);
    maps_.move_back(leases_by);
    locks_.move_back(leases_by);
    queues_.move_back(before - now, leases_by);
  }
  clock_.skip_outage(now);
  Step step = step_at(index, now);
  maps_.expire(step);
  locks_.expire(step);
  queues_.expire(step);
}

Step State::step_at(Index index, WallTime now) {
  return {index, now, clock_, has_level_four_, last_number_, maps_.bytes() + queues_.bytes() + counter_bytes_};
}

Outcome State::carry_out(const Request& command, Step& step) {
  using enum Operation;
  switch (command.operation) {
    case put_item: return maps_.put(command, step);
    case erase_item: return maps_.erase(command, step);
    case acquire:
      if (outcomes_.contains(id_of_release(command.subject))) return {Status::declined};
      return locks_.acquire(command, step);
    case renew: return locks_.renew(command, step);
    case release: return locks_.release(command, step);
    case put_job: return queues_.put(command, step);
    case take_job: return queues_.take(command, step);
    case acknowledge:
    case retry_job:
    case extend_job: return queues_.settle(command, step);
    case add_count: return add_to_counter(command, step);
    default: return {Status::malformed};
  }
}

// The sender of a repetition lives, and could not renew while it waited for the answer. Locks need none of this,
// because their holders count from the first attempt.
void State::restart_lease(const Request& command, const Outcome& outcome, const Step& step) {
  const WallTime deadline = step.deadline_in(command.time);
  switch (command.operation) {
    case Operation::put_item: return maps_.prolong(command.name, command.key, outcome.number, deadline);
    case Operation::take_job: return queues_.prolong(command.name, outcome.number, outcome.token, deadline);
    case Operation::extend_job: return queues_.prolong(command.name, command.subject, command.token, deadline);
    default: return;
  }
}

Outcome State::add_to_counter(const Request& command, Step& step) {
  const auto old = counters_.find(command.name);
  const bool exists = old != counters_.end();
  std::int64_t sum = 0;
  if (__builtin_add_overflow(static_cast<std::int64_t>(exists ? old->second : 0),
                             static_cast<std::int64_t>(command.subject), &sum))
    return {Status::overflow};
  const std::uint64_t cost = cost_of(command.name, {}, {});
  if (!exists && !step.has_room_for(cost, 0, counter_bytes_)) return {Status::full};
  if (!exists) {
    counter_bytes_ += cost;
    saved_counter_bytes_ += saved_size(command.name) + saved_number_size;
  }
  counters_[command.name] = static_cast<std::uint64_t>(sum);
  if (sum == 0) {
    counters_.erase(command.name);
    counter_bytes_ -= cost;
    saved_counter_bytes_ -= saved_size(command.name) + saved_number_size;
  }
  return {Status::done, static_cast<std::uint64_t>(sum)};
}

Answer State::answer(const Request& query) const {
  using enum Operation;
  switch (query.operation) {
    case get_index: return {};
    case get_item: return maps_.get(query);
    case list_items: return maps_.list(query, clock_);
    case get_changes: return maps_.changes(query, clock_);
    case get_holder: return locks_.holder(query, clock_);
    case get_size: return queues_.size(query, clock_);
    case get_count: return {{Status::done, counters_.contains(query.name) ? counters_.at(query.name) : 0}};
    default: return {{Status::malformed}};
  }
}

RecipeReport State::report(std::size_t limit) const {
  RecipeReport out;
  out.maps = {maps_.count(), maps_.bytes()};
  out.counters = {counters_.size(), counter_bytes_};
  locks_.report(out, limit, clock_);
  queues_.report(out, limit);
  return out;
}

WallTime State::next_deadline() const {
  return std::min({clock_.next_check(), clock_.due(first_lease_deadline()), queues_.next_delayed()});
}

WallTime State::first_lease_deadline() const {
  return std::min({maps_.next_deadline(), locks_.next_deadline(), queues_.next_deadline()});
}

std::uint64_t State::digest() const {
  if (!was_used()) return 0;
  std::vector<std::byte> totals;
  ByteWriter out(totals);
  write(out, last_command_, last_number_, maps_.bytes(), locks_.bytes(), queues_.bytes(), counter_bytes_,
        next_deadline());
  return wire::checksum_of(totals);
}

void State::save(std::vector<std::byte>& bytes) const {
  Draft draft;
  const std::uint64_t end = bytes.size() + save(draft);
  while (!draft.empty())
    ByteWriter(bytes).bytes(as_bytes(draft.take_piece().bytes));
  KEEL_ASSERT(bytes.size() == end, "the recipes know the size of their snapshot");
}

std::uint64_t State::save(Draft& draft) const {
  std::uint64_t size = write_now(draft, [this](ByteWriter& out) { write(out, last_command_, last_number_); });
  size += maps_.save(draft);
  size += write_now(draft, [this](ByteWriter& out) { locks_.save(out); });
  size += queues_.save(draft);
  write_later(draft, counters_);
  return size + saved_counter_bytes_ + write_now(draft, [this](ByteWriter& out) { save_end(out); });
}

void State::save_end(ByteWriter& out) const {
  outcomes_.save(out);
  write(out, last_time_);
  if (!has_level_four_) return;
  clock_.save(out);
  maps_.save_level_four(out);
  locks_.save_level_four(out);
}

std::optional<State> State::load(ByteView bytes) {
  State state;
  ByteReader in(bytes);
  read(in, state.last_command_, state.last_number_);
  state.maps_.load(in);
  state.locks_.load(in);
  state.queues_.load(in);
  read_each(in, [&] {
    std::string name;
    std::uint64_t value = 0;
    read(in, name, value);
    state.counter_bytes_ += cost_of(name, {}, {});
    state.saved_counter_bytes_ += saved_size(name) + saved_number_size;
    in.require(state.counters_.emplace(std::move(name), value).second);
  });
  state.outcomes_.load(in);
  read(in, state.last_time_);
  state.has_level_four_ = in.left() > 0;
  if (state.has_level_four_) {
    state.clock_.load(in);
    state.maps_.load_level_four(in);
    state.locks_.load_level_four(in);
  }
  return in.ok() && in.left() == 0 ? std::optional(std::move(state)) : std::nullopt;
}

}  // namespace keel::recipes
