#include "recipes/state/locks.hpp"

#include <algorithm>
#include <utility>

#include "recipes/state/tally.hpp"

namespace keel::recipes {

Outcome Locks::acquire(const Request& request, Step& step) {
  Claim* claim = find(request.name, request.subject);
  if (claim == nullptr) {
    const auto line = lines_.find(request.name);
    const std::size_t ahead = line == lines_.end() ? 0 : line->second.size();
    if (ahead > 0 && !request.waits) return {Status::declined};
    if (ahead > RecipeBounds::waiters_per_lock ||
        bytes_ + cost_of(request.name, {}, request.value) > RecipeBounds::lock_bytes)
      return {Status::full};
    claim = &append(request.name, {request.subject, request.value});
    if (step.has_level_four()) claim->process = request.key.substr(0, process_bytes);
  }
  claim->is_called = false;
  if (claim != &lines_.at(request.name).front()) {
    set_deadline(request.name, *claim, step.deadline_in(time_in_line));
    return {Status::waiting};
  }
  if (claim->token == 0) claim->token = step.next_number();
  set_deadline(request.name, *claim, step.deadline_in(request.time));
  return {.token = claim->token};
}

Outcome Locks::renew(const Request& request, Step& step) {
  Claim* const claim = find(request.name, request.subject);
  if (claim == nullptr || claim->token == 0 || claim->token != request.token) return {Status::declined};
  set_deadline(request.name, *claim, step.deadline_in(request.time));
  return {};
}

Outcome Locks::release(const Request& request, Step& step) {
  if (find(request.name, request.subject) == nullptr) return {Status::declined};
  remove(request.name, request.subject, step);
  return {};
}

void Locks::expire(Step& step) {
  for (int count = 0; count < deadlines_per_step && !deadlines_.empty() && step.has_passed(next_deadline()); ++count) {
    const auto [time, lock, id] = *deadlines_.begin();
    const Claim& first = lines_.at(lock).front();
    const bool is_silent = first.id == id && first.token == 0 && !first.is_called;
    is_silent&& step.has_level_four() ? call_roll(lock, step) : remove(lock, id, step);
  }
}

void Locks::call_roll(const std::string& lock, const Step& step) {
  for (Claim& claim : lines_.at(lock)) {
    if (!std::exchange(claim.is_called, true))
      set_deadline(lock, claim, step.deadline_in(time_to_confirm - time_to_roll_call));
  }
}

void Locks::move_back(WallTime::duration by) {
  for (auto& [lock, line] : lines_) {
    for (Claim& claim : line)
      set_deadline(lock, claim, moved_back(claim.expires, by));
  }
}

Answer Locks::holder(const Request& request, const LeaseClock& clock) const {
  const auto line = lines_.find(request.name);
  if (line == lines_.end()) return {};
  const Claim& first = line->second.front();
  Place place = Place::absent;
  const auto own = std::ranges::find(line->second, request.subject, &Claim::id);
  if (own != line->second.end()) place = own == line->second.begin() ? Place::first : Place::waiting;
  if (place == Place::waiting && own->is_called) place = Place::called;
  Answer answer{.outcome = {Status::done, std::to_underlying(place), first.token}, .due = clock.due(first.expires)};
  if (place == Place::waiting) answer.ready = static_cast<std::uint64_t>(own - line->second.begin());
  if (first.token != 0) answer.items.push_back({.value = first.value});
  return answer;
}

void Locks::report(RecipeReport& out, std::size_t limit, const LeaseClock& clock) const {
  out.locks = {lines_.size(), bytes_};
  for (const std::string& lock : largest_of(lines_, limit)) {
    const Line& line = lines_.at(lock);
    const Claim& first = line.front();
    if (first.token == 0) {
      out.longest_lines.push_back({lock, line.size()});
    } else {
      out.longest_lines.push_back(
          {lock, line.size() - 1, first.token, first.process, first.value, clock.due(first.expires)});
    }
  }
}

Locks::Claim* Locks::find(const std::string& lock, std::uint64_t id) {
  const auto line = lines_.find(lock);
  if (line == lines_.end()) return nullptr;
  const auto found = std::ranges::find(line->second, id, &Claim::id);
  return found == line->second.end() ? nullptr : &*found;
}

Locks::Claim& Locks::append(const std::string& lock, Claim claim) {
  bytes_ += cost_of(lock, {}, claim.value);
  deadlines_.emplace(claim.expires, lock, claim.id);
  return lines_[lock].emplace_back(std::move(claim));
}

void Locks::remove(const std::string& lock, std::uint64_t id, const Step& step) {
  Line& line = lines_.at(lock);
  const auto claim = std::ranges::find(line, id, &Claim::id);
  const bool was_first = claim == line.begin();
  bytes_ -= cost_of(lock, {}, claim->value);
  deadlines_.erase({claim->expires, lock, id});
  line.erase(claim);
  if (line.empty()) {
    lines_.erase(lock);
  } else if (was_first && !line.front().is_called) {
    const Milliseconds time = step.has_level_four() ? time_to_roll_call : time_to_confirm;
    set_deadline(lock, line.front(), std::min(line.front().expires, step.deadline_in(time)));
  }
}

void Locks::set_deadline(const std::string& lock, Claim& claim, WallTime expires) {
  deadlines_.erase({std::exchange(claim.expires, expires), lock, claim.id});
  deadlines_.emplace(expires, lock, claim.id);
}

void Locks::save(ByteWriter& out) const {
  write(out, std::uint64_t{lines_.size()});
  for (const auto& [lock, line] : lines_) {
    write(out, lock, std::uint64_t{line.size()});
    for (const Claim& claim : line)
      write(out, claim);
  }
}

void Locks::load(ByteReader& in) {
  read_each(in, [&] {
    std::string lock;
    read(in, lock);
    read_each(in, [&] {
      Claim claim;
      read(in, claim);
      in.require(find(lock, claim.id) == nullptr);
      if (in.ok()) append(lock, std::move(claim));
    });
  });
}

void Locks::save_level_four(ByteWriter& out) const {
  for (const auto& [lock, line] : lines_) {
    for (const Claim& claim : line)
      write(out, claim.process, claim.is_called);
  }
}

void Locks::load_level_four(ByteReader& in) {
  for (auto& [lock, line] : lines_) {
    for (Claim& claim : line)
      read(in, claim.process, claim.is_called);
  }
}

}  // namespace keel::recipes
