#include "node/state/forwards.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace keel {

Forwards::Forwards(std::uint64_t drawn, Duration patience)
    : patience_(patience), next_tag_((drawn << forward_count_bits) + 1) {}

ForwardRequest Forwards::add(Waiting command, Instant now) {
  const std::uint64_t tag = command.request.tag = command.judged_under.put_into(next_tag_++);
  deadlines_.add(command.deadline, tag);
  repetitions_.add(now + patience_, {tag, patience_});
  bytes_ += command.bytes;
  oldest_term_ = waiting_.empty() ? command.term : std::min(oldest_term_, command.term);
  return waiting_.emplace_hint(waiting_.end(), tag, std::move(command))->second.request;
}

std::vector<Forwards::Resend> Forwards::unconfirmed(Instant now) {
  std::vector<Resend> requests;
  std::vector<Repetition> next;
  repetitions_.expire(now, [&](const Repetition& due) {
    const auto at = waiting_.find(due.tag);
    if (at == waiting_.end() || at->second.confirmed) return false;
    requests.push_back({at->second.leader, at->second.request});
    next.push_back({due.tag, 2 * due.after});
    return true;
  });
  for (const Repetition& repetition : next)
    repetitions_.add(now + repetition.after, repetition);
  // A leader may refuse a command that a later one has overtaken.
  std::ranges::sort(requests, {}, [](const Resend& each) { return each.request.tag << (64 - forward_count_bits); });
  return requests;
}

void Forwards::confirm(Waiting& command) {
  if (std::exchange(command.confirmed, true)) return;
  command.request.command = Payload();
  repetitions_.removed([this](const Repetition& repetition) {
    const auto at = waiting_.find(repetition.tag);
    return at != waiting_.end() && !at->second.confirmed;
  });
}

std::optional<Instant> Forwards::next_deadline(const DeadlineHold& hold) const {
  const auto deadline = hold.end_of(deadlines_.next());
  const auto repetition = repetitions_.next();
  return deadline && repetition ? std::min(*deadline, *repetition) : deadline ? deadline : repetition;
}

Context Forwards::context_of(std::uint64_t tag, Term term) const {
  const auto at = waiting_.find(tag);
  return at == waiting_.end() || at->second.term != term ? nullptr : at->second.context;
}

bool Forwards::may_answer(const ForwardReply& reply, Incarnation directory) const {
  const auto at = waiting_.find(reply.tag);
  return reply.position.index != Index() || at == waiting_.end() || at->second.directory == directory;
}

void Forwards::appended(NodeId from, std::uint64_t tag, LogPosition position, CompletionQueue& completions) {
  const auto at = waiting_.find(tag);
  if (at == waiting_.end() || at->second.leader != from || at->second.term != position.term) return;
  confirm(at->second);
  at->second.index = position.index;
  if (!at->second.appended) return;
  completions.add(std::exchange(at->second.appended, nullptr), position);
}

void Forwards::refused(NodeId from, std::uint64_t tag, Error why, CompletionQueue& completions) {
  const auto at = waiting_.find(tag);
  if (at != waiting_.end() && at->second.leader == from) complete(at, std::unexpected(std::move(why)), completions);
}

void Forwards::applied(std::uint64_t tag, LogPosition position, Reply&& reply, CompletionQueue& completions) {
  const auto at = waiting_.find(tag);
  if (at == waiting_.end() || at->second.term != position.term) return;
  if (at->second.appended) completions.add(std::exchange(at->second.appended, nullptr), position);
  Reply& given = at->second.leaders_reply ? *at->second.leaders_reply : reply;
  complete(at, Applied{std::move(given), position, std::move(at->second.context)}, completions);
}

void Forwards::term_applied(LogPosition position, CompletionQueue& completions) {
  if (waiting_.empty() || oldest_term_ >= position.term) return;
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto at = next++;
    if (at->second.term >= position.term) continue;
    if (at->second.may_be_in_snapshot) {
      complete(at, fail(ErrorCode::leadership_lost, "the leader has changed; the command may have been applied"),
               completions);
      continue;
    }
    const std::string why =
        fmt::format("forwarded to node {} in term {} and never applied: an entry of term {} is committed at index {}",
                    at->second.leader.value(), at->second.term.value(), position.term.value(), position.index.value());
    complete(at, fail(ErrorCode::discarded, why), completions);
  }
  oldest_term_ = position.term;
}

void Forwards::expire(Instant now, CompletionQueue& completions) {
  deadlines_.expire(now, [&](std::uint64_t tag) {
    const auto at = waiting_.find(tag);
    if (at == waiting_.end()) return false;
    completions.add<Applied>(
        std::move(at->second.done),
        fail(ErrorCode::timed_out, fmt::format("forwarded to node {} and not applied in time; it may still apply",
                                               at->second.leader.value())));
    erase(at);
    return true;
  });
}

void Forwards::complete(Map::iterator at, Result<Applied> result, CompletionQueue& completions) {
  completions.add(std::move(at->second.done), std::move(result));
  erase(at);
  deadlines_.removed([this](std::uint64_t tag) { return waiting_.contains(tag); });
}

void Forwards::erase(Map::iterator at) {
  confirm(at->second);
  bytes_ -= at->second.bytes;
  waiting_.erase(at);
}

// A command with a context must be executed here, because the machine may put its result there.
void Forwards::leader_replied(std::uint64_t tag, LogPosition position, Reply reply) {
  const auto at = waiting_.find(tag);
  if (at == waiting_.end() || at->second.term != position.term || at->second.context != nullptr) return;
  at->second.index = position.index;
  at->second.leaders_reply = std::move(reply);
}

void Forwards::end_without_own_reply(std::uint64_t tag, LogPosition position, const Error& why,
                                     CompletionQueue& completions) {
  const auto at = waiting_.find(tag);
  if (at == waiting_.end() || at->second.term != position.term) return;
  at->second.leaders_reply ? applied(tag, position, {}, completions) : complete(at, std::unexpected(why), completions);
}

Index Forwards::give_leaders_replies(CompletionQueue& completions) {
  Index last;
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto& [tag, command] = *next++;
    if (!command.leaders_reply) continue;
    last = std::max(last, command.index);
    applied(tag, {command.term, command.index}, {}, completions);
  }
  return last;
}

void Forwards::end_up_to(Index last, const Error& why, CompletionQueue& completions, bool spares_unconfirmed) {
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto at = next++;
    Waiting& command = at->second;
    if (command.index > last) continue;
    if (command.leaders_reply) {
      applied(at->first, {command.term, command.index}, {}, completions);
    } else if (spares_unconfirmed && command.index == Index()) {
      command.may_be_in_snapshot = true;
    } else {
      complete(at, std::unexpected(why), completions);
    }
  }
}

void Forwards::end_all(const Error& why, CompletionQueue& completions) {
  for (auto& [tag, command] : waiting_)
    completions.add<Applied>(std::move(command.done), std::unexpected(why));
  waiting_.clear();
  bytes_ = 0;
  deadlines_.clear();
  repetitions_.clear();
}

bool SeenForwards::first_time(NodeId origin, std::uint64_t tag) {
  const std::uint64_t number = tag & ((std::uint64_t{1} << forward_count_bits) - 1);
  Run& run = run_of(origin, tag >> forward_count_bits);
  run.last_used = ++uses_;
  if (number + window <= run.highest) return false;
  if (number >= run.seen.size()) run.seen.resize(std::min<std::uint64_t>(number + 1, window));
  for (std::uint64_t i = number; i > run.highest && i + window > number; --i)
    run.seen[i % window] = false;
  run.highest = std::max(run.highest, number);
  if (run.seen[number % window]) return false;
  run.seen[number % window] = true;
  return true;
}

// Tags of one start share their count, whatever their AccessRestrictions are.
bool SeenForwards::is_overtaken(NodeId origin, std::uint64_t tag) const {
  const std::uint64_t number = tag & ((std::uint64_t{1} << forward_count_bits) - 1);
  const auto start_of = [](std::uint64_t any) { return AccessRestrictions().put_into(any) >> forward_count_bits; };
  return std::ranges::any_of(runs_, [&](const Run& each) {
    return each.origin == origin && start_of(each.run << forward_count_bits) == start_of(tag) && each.highest > number;
  });
}

SeenForwards::Run& SeenForwards::run_of(NodeId origin, std::uint64_t run) {
  const auto known = std::ranges::find_if(runs_, [&](const Run& r) { return r.origin == origin && r.run == run; });
  if (known != runs_.end()) return *known;
  if (runs_.size() == max_runs) runs_.erase(std::ranges::min_element(runs_, {}, &Run::last_used));
  return runs_.emplace_back(Run{.origin = origin, .run = run, .seen = {}});
}

}  // namespace keel
