#include "recipes/state/locks.hpp"

#include <algorithm>
#include <utility>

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
  }
  if (claim != &lines_.at(request.name).front()) {
    set_deadline(request.name, *claim, step.now() + time_in_line);
    return {Status::waiting};
  }
  if (claim->token == 0) claim->token = step.next_number();
  set_deadline(request.name, *claim, step.now() + request.time);
  return {.token = claim->token};
}

Outcome Locks::renew(const Request& request, Step& step) {
  Claim* const claim = find(request.name, request.subject);
  if (claim == nullptr || claim->token == 0 || claim->token != request.token) return {Status::declined};
  set_deadline(request.name, *claim, step.now() + request.time);
  return {};
}

Outcome Locks::release(const Request& request, Step& step) {
  if (find(request.name, request.subject) == nullptr) return {Status::declined};
  remove(request.name, request.subject, step.now());
  return {};
}

void Locks::expire(Step& step) {
  for (int count = 0; count < deadlines_per_step && !deadlines_.empty() && next_deadline() <= step.now(); ++count) {
    const auto [time, lock, id] = *deadlines_.begin();
    remove(lock, id, step.now());
  }
}

void Locks::move_back(WallTime::duration by) {
  for (auto& [lock, line] : lines_) {
    for (Claim& claim : line)
      set_deadline(lock, claim, moved_back(claim.expires, by));
  }
}

Answer Locks::holder(const Request& request) const {
  const auto line = lines_.find(request.name);
  if (line == lines_.end()) return {};
  const Claim& first = line->second.front();
  Place place = Place::absent;
  const auto own = std::ranges::find(line->second, request.subject, &Claim::id);
  if (own != line->second.end()) place = own == line->second.begin() ? Place::first : Place::waiting;
  Answer answer{.outcome = {Status::done, std::to_underlying(place), first.token}, .due = first.expires};
  if (place == Place::waiting) answer.ready = static_cast<std::uint64_t>(own - line->second.begin());
  if (first.token != 0) answer.items.push_back({.value = first.value});
  return answer;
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

void Locks::remove(const std::string& lock, std::uint64_t id, WallTime now) {
  Line& line = lines_.at(lock);
  const auto claim = std::ranges::find(line, id, &Claim::id);
  const bool was_first = claim == line.begin();
  bytes_ -= cost_of(lock, {}, claim->value);
  deadlines_.erase({claim->expires, lock, id});
  line.erase(claim);
  if (line.empty()) {
    lines_.erase(lock);
  } else if (was_first) {
    set_deadline(lock, line.front(), std::min(line.front().expires, now + time_to_confirm));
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

}  // namespace keel::recipes
