#include "node/background/check_results.hpp"

#include <algorithm>
#include <array>
#include <ranges>

namespace keel {
namespace {

constexpr std::size_t kept_checks = 4;

bool contradict(const std::optional<StateDigest>& a, const std::optional<StateDigest>& b) {
  return a && b && a->method == b->method && a->value != b->value;
}

std::optional<StateDigest> digest_of_majority(const std::vector<MemberCheck>& all, const Cluster& cluster) {
  for (const MemberCheck& candidate : all) {
    const auto has_it = [&](NodeId id) {
      const auto member = std::ranges::find(all, id, &MemberCheck::id);
      return member != all.end() && member->digest == candidate.digest;
    };
    if (candidate.digest && cluster.is_quorum(has_it)) return candidate.digest;
  }
  return std::nullopt;
}

}  // namespace

std::string_view to_string(CheckVerdict verdict) {
  constexpr std::array<std::string_view, 3> names = {"unknown", "agrees", "differs"};
  return names[static_cast<std::size_t>(verdict)];
}

std::string_view to_string(CheckOutcome outcome) {
  constexpr std::array<std::string_view, 3> names = {"equal", "incomplete", "differ"};
  return names[static_cast<std::size_t>(outcome)];
}

void CheckResults::add(NodeId member, Incarnation directory, const DigestAt& digest) {
  if (digest.index == Index()) return;
  auto& reported = checks_[digest.index].reported;
  if (reported.size() < 2 * max_members || reported.contains(member)) reported[member] = {directory, digest};
  if (checks_.size() > kept_checks) checks_.erase(checks_.begin());
}

Index CheckResults::first_after(Index index) const {
  const auto next = checks_.upper_bound(index);
  return next == checks_.end() ? Index() : next->first;
}

const DigestAt* CheckResults::find(Index index, const Member& member) const {
  const auto check = checks_.find(index);
  if (check == checks_.end()) return nullptr;
  const auto found = check->second.reported.find(member.id);
  if (found == check->second.reported.end()) return nullptr;
  const bool is_current = member.directory == Incarnation() || member.directory == found->second.directory;
  return is_current ? &found->second.digest : nullptr;
}

StateCheck CheckResults::judge(Index index, const Members& members) const {
  StateCheck check{.index = index};
  for (const Member& member : members.configuration.members) {
    const MachineFacts* facts = members.reports.of(member);
    MemberCheck& each = check.members.emplace_back(member.id);
    each.is_stopped = facts != nullptr && facts->differs_at != Index() && facts->differs_at <= index;
    const DigestAt* digest = find(index, member);
    if (digest == nullptr || digest->method == MachineReport::no_digest) continue;
    // A state that is known to be wrong must not help to outvote another.
    if (!each.is_stopped || facts->differs_at == index) each.digest = StateDigest{digest->method, digest->value};
  }
  const auto contradicts_any = [&](const MemberCheck& one) {
    return std::ranges::any_of(check.members,
                               [&](const MemberCheck& other) { return contradict(one.digest, other.digest); });
  };
  const bool is_disputed = std::ranges::any_of(check.members, contradicts_any);
  std::optional<StateDigest> standard = digest_of_majority(check.members, members.cluster);
  for (MemberCheck& each : check.members) {
    if (!standard && !is_disputed) standard = each.digest;
    if (each.digest && each.digest == standard) each.verdict = CheckVerdict::agrees;
    if (each.is_stopped || contradict(each.digest, standard)) each.verdict = CheckVerdict::differs;
  }
  const auto has = [&](CheckVerdict verdict) {
    return std::ranges::count(check.members, verdict, &MemberCheck::verdict) > 0;
  };
  if (!has(CheckVerdict::unknown)) check.outcome = CheckOutcome::equal;
  if (is_disputed || has(CheckVerdict::differs)) check.outcome = CheckOutcome::differ;
  return check;
}

bool CheckResults::is_settled(Index index, const Members& members) const {
  return std::ranges::all_of(members.configuration.members, [&](const Member& member) {
    if (find(index, member) != nullptr || members.reports.is_silent(member.id)) return true;
    const MachineFacts* facts = members.reports.of(member);
    return facts != nullptr && (!facts->is_applying || facts->check.index > index || facts->restored_at >= index);
  });
}

std::optional<StateCheck> CheckResults::latest(const Members& members) const {
  for (const auto& [index, check] : std::views::reverse(checks_)) {
    if (is_settled(index, members) || !check.named.empty()) return judge(index, members);
  }
  return std::nullopt;
}

std::vector<StatesDiffer> CheckResults::take_differences(const Members& members) {
  std::vector<StatesDiffer> found;
  for (auto& [index, check] : checks_) {
    const StateCheck judged = judge(index, members);
    if (judged.outcome != CheckOutcome::differ) continue;
    for (const MemberCheck& member : judged.members) {
      if (member.verdict != CheckVerdict::differs || std::ranges::count(check.named, member.id) > 0) continue;
      check.named.push_back(member.id);
      // Methods from 2^31 on are Keel's own, such as the hash of a snapshot: equal states may give different values.
      const bool is_exact = member.digest && member.digest->method < 0x8000'0000;
      found.push_back({index, member.id, member.is_stopped || is_exact});
    }
    if (check.named.empty() && (index < newest() || is_settled(index, members))) {
      check.named.push_back(nobody);
      found.push_back({index, nobody, false});
    }
  }
  return found;
}

}  // namespace keel
