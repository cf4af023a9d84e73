#include "hosts/replicas/removal_watch.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace keel::multi {

RemovalWatch::RemovalWatch(Needs needs) : needs_(std::move(needs)) {
  needs_.sender.when_removal_noted([this](NodeId host, RemovalNote note) {
    note.is_answer ? take_answer(host, note) : answer(host, std::move(note));
  });
}

bool RemovalWatch::was_asked(NodeId host, const PeerHost& peer) const {
  const auto asked = asked_runs_.find(host);
  return peer.is_up && asked != asked_runs_.end() && asked->second == peer.last.run;
}

bool RemovalWatch::awaits_answers() const {
  const Duration waited = needs_.executor.now() - started_at_;
  if (waited >= needs_.options.election_timeout || needs_.reconciler.splits().has_caught_up()) return false;
  const bool may_still_call = waited < needs_.options.election_timeout / 2;
  return std::ranges::any_of(needs_.links.peers(), [&](const auto& each) {
    return (each.second.is_up || may_still_call) && !was_asked(each.first, each.second);
  });
}

void RemovalWatch::run() {
  const Instant now = needs_.executor.now();
  std::erase_if(open_, [&](const auto& each) { return now >= each.second.asked_at + needs_.options.election_timeout; });
  const std::optional<Instant> returned_at = needs_.links.returned_at();
  if (returned_at && std::exchange(returned_at_, *returned_at) != *returned_at) {
    open_.clear();
    asked_runs_.clear();
  }
  if (returned_at || !needs_.reconciler.splits().has_caught_up()) {
    for (const auto& [host, peer] : needs_.links.peers()) {
      if (peer.is_up && !was_asked(host, peer) && !open_.contains(host)) begin(host, peer);
    }
  }
  maybe_end_absence();
  if (now < next_look_) return;
  next_look_ = now + (needs_.options.heartbeat_interval / 2);
  repeat_questions();
  ask_peer_ahead();
}

void RemovalWatch::maybe_end_absence() {
  if (needs_.links.returned_at() != returned_at_) return;
  const auto has_answered = [this](NodeId host) {
    const auto peer = needs_.links.peers().find(host);
    return host == needs_.links.self() || (peer != needs_.links.peers().end() && was_asked(host, peer->second));
  };
  const bool has_waited = needs_.executor.now() >= returned_at_ + (2 * needs_.options.election_timeout);
  if (has_waited || needs_.catalogue_raft.cluster().is_quorum(has_answered)) needs_.sender.end_absence();
}

// A question is lost if the connection to its peer is not up yet, which is common after a start.
void RemovalWatch::repeat_questions() {
  for (const auto& [host, inquiry] : open_) {
    if (needs_.executor.now() >= inquiry.asked_at + (needs_.options.heartbeat_interval / 2))
      needs_.sender.send_removal_note(host, inquiry.question);
  }
}

// Each change of the catalogue reaches some peer first, so only a lead that has lasted since the last look counts.
void RemovalWatch::ask_peer_ahead() {
  const Index wanted = std::exchange(ahead_, {});
  NodeId chosen = nobody;
  for (const auto& [host, peer] : needs_.links.peers()) {
    if (!peer.is_up) continue;
    ahead_ = std::max(ahead_, peer.last.followed);
    if (peer.last.followed >= wanted && (chosen == nobody || (chosen <= last_ahead_ && host > last_ahead_)))
      chosen = host;
  }
  if (chosen == nobody || !open_.empty() || wanted <= std::max(checked_, needs_.catalogue.state().index)) return;
  last_ahead_ = chosen;
  begin(chosen, needs_.links.peers().at(chosen));
}

void RemovalWatch::begin(NodeId host, const PeerHost& peer) {
  open_.emplace(host, Inquiry{peer.last.run, peer.last.followed});
  ask_next(host);
}

void RemovalWatch::ask_next(NodeId host) {
  Inquiry& inquiry = open_.at(host);
  RemovalNote& question = inquiry.question;
  question.groups.clear();
  while (question.groups.size() < RemovalNote::max_groups) {
    const HostedGroup* const next = needs_.reconciler.next_after(question.last);
    if (next == nullptr) break;
    question.last = next->id();
    question.groups.push_back({next->id(), next->label().origin.created});
  }
  inquiry.asked_at = needs_.executor.now();
  if (!question.groups.empty()) return needs_.sender.send_removal_note(host, question);
  asked_runs_[host] = inquiry.run;
  checked_ = std::max(checked_, inquiry.followed);
  open_.erase(host);
}

void RemovalWatch::answer(NodeId host, RemovalNote question) {
  std::erase_if(question.groups, [this](const RemovalNote::Group& each) {
    return !needs_.reconciler.knows_of_removal(each.id, each.created);
  });
  question.is_answer = true;
  needs_.sender.send_removal_note(host, question);
}

void RemovalWatch::take_answer(NodeId host, const RemovalNote& answer) {
  std::size_t stopped = 0;
  GroupId example;
  for (const RemovalNote::Group& each : answer.groups) {
    if (!needs_.replicas.set_aside(each.id, each.created)) continue;
    ++stopped;
    example = each.id;
  }
  if (const auto open = open_.find(host); open != open_.end() && open->second.question.last == answer.last)
    ask_next(host);
  maybe_end_absence();
  if (stopped == 0) return;
  needs_.warn(
      fmt::format("host {} reports that group {}{} was removed or replaced. This host has stopped serving it, and "
                  "deletes it when it reaches the catalogue",
                  host.value(), example.value(), stopped > 1 ? fmt::format(" (and {} more)", stopped - 1) : ""));
}

}  // namespace keel::multi
