#include "node/state/machine_reports.hpp"

#include <algorithm>

namespace keel {
namespace {

constexpr unsigned repetitions_until_silent = 4;
constexpr unsigned longest_pause = 16;  // in multiples of the first pause

}  // namespace

void MachineReports::publish(const MachineFacts& facts) {
  if (facts == own_) return;
  own_ = facts;
  ++number_;
  for (auto& [id, peer] : peers_) {
    if (std::exchange(peer.has_ours, false) || peer.repetitions < repetitions_until_silent) peer.due = {};
  }
  next_ = Instant();
}

void MachineReports::set_members(const Configuration& configuration, NodeId self, bool keep_others) {
  self_ = self;
  for (auto& [id, peer] : peers_)
    peer.is_member = false;
  for (const Member& member : configuration.members) {
    if (member.id == self) continue;
    Peer& peer = peers_[member.id];
    // A report from before this membership may come from an earlier holder of the id, so the member is asked again.
    if (peer.added != member.added && peer.directory != member.directory) peer = Peer();
    peer.added = member.added;
    peer.is_member = true;
  }
  if (!keep_others) peers_.erase_if([](const auto& each) { return !each.second.is_member; });
  next_ = Instant();
}

bool MachineReports::receive(NodeId from, const Sender& sender, const MachineReport& report) {
  if (!peers_.contains(from) && peers_.size() >= 2 * max_members) return false;
  Peer& peer = peers_[from];
  const auto place = std::pair(sender.run.count, report.number);
  const bool is_same_directory = peer.directory == sender.incarnation;
  if (is_same_directory && place < std::pair(peer.start, peer.number)) return false;  // overtaken by a later one
  const bool is_news = !is_same_directory || place != std::pair(peer.start, peer.number);
  const bool is_same_start = is_same_directory && peer.start == sender.run.count;
  peer.has_ours = report.confirmed == number_ || (is_same_start && peer.has_ours);
  if (!is_same_start || peer.repetitions >= repetitions_until_silent) peer.due = {};
  peer.directory = sender.incarnation;
  peer.start = sender.run.count;
  peer.number = report.number;
  peer.facts = report.facts;
  peer.wants_answer = peer.wants_answer || report.wants_answer;
  peer.repetitions = 0;
  next_ = Instant();
  return is_news;
}

std::vector<std::pair<NodeId, MachineReport>> MachineReports::take_due(Instant now, Duration pause) {
  std::vector<std::pair<NodeId, MachineReport>> due;
  if (!next_ || now < *next_) return due;
  next_.reset();
  for (auto& [id, peer] : peers_) {
    const bool waits = peer.is_member && !peer.has_ours;
    if (std::exchange(peer.wants_answer, false) || (waits && now >= peer.due)) {
      due.emplace_back(id, MachineReport{number_, peer.number, waits, own_});
      if (waits && now >= peer.due) {
        peer.repetitions = std::min(peer.repetitions + 1, repetitions_until_silent + longest_pause);
        peer.due = now + pause * (std::max(peer.repetitions, repetitions_until_silent) - repetitions_until_silent + 1);
      }
    }
    if (waits) next_ = std::min(peer.due, next_.value_or(peer.due));
  }
  return due;
}

std::optional<MachineReport> MachineReports::unconfirmed_by(NodeId member) const {
  const auto found = peers_.find(member);
  if (found == peers_.end() || !found->second.is_member || found->second.has_ours) return std::nullopt;
  return MachineReport{number_, found->second.number, true, own_};
}

const MachineFacts* MachineReports::of(const Member& member) const {
  if (member.id == self_) return &own_;
  const auto found = peers_.find(member.id);
  if (found == peers_.end() || found->second.directory == Incarnation()) return nullptr;
  const bool is_current = member.directory == Incarnation() || member.directory == found->second.directory;
  return is_current ? &found->second.facts : nullptr;
}

void MachineReports::excuse(NodeId member) {
  const auto found = peers_.find(member);
  if (found != peers_.end() && !is_silent(member)) found->second.repetitions = 0;
}

bool MachineReports::is_silent(NodeId member) const {
  const auto found = peers_.find(member);
  return found != peers_.end() && found->second.repetitions >= repetitions_until_silent;
}

}  // namespace keel
