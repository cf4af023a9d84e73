#include "server/access/revocations.hpp"

#include <algorithm>
#include <charconv>
#include <functional>
#include <optional>
#include <ranges>
#include <tuple>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "core/raft/access_list.hpp"

namespace keel {
namespace {

// A revocation that reaches further into the future has its time from a certificate, and is not meant for later ones.
constexpr std::chrono::seconds skew_between_members{10};
// A certificate that first appears this long after the time in a removal is new, and this node has lagged.
constexpr std::chrono::minutes max_removal_delay{10};

}  // namespace

void SeenCertificates::note(const std::string& user, WallTime issued, WallTime now) {
  if (newest_.size() == max_users && !newest_.contains(user)) {
    const auto past = std::ranges::find_if(newest_, [&](const auto& each) { return each.second.issued <= now; });
    newest_.erase(past == newest_.end() ? newest_.begin() : past);
  }
  Seen& seen = newest_.try_emplace(user, Seen{issued, now}).first->second;
  if (issued > seen.issued) seen = {issued, now};
}

bool SeenCertificates::begin_confirmation(const std::string& user) {
  Confirmation& confirmation = newest_.at(user).confirmation;
  if (confirmation != Confirmation::none) return false;
  confirmation = Confirmation::in_progress;
  return true;
}

void SeenCertificates::end_confirmation(const std::string& user, WallTime issued, bool has_worked) {
  const auto seen = newest_.find(user);
  if (seen != newest_.end() && seen->second.issued == issued)
    seen->second.confirmation = has_worked ? Confirmation::done : Confirmation::none;
}

WallTime SeenCertificates::revoke_until(const std::string& user, WallTime now) const {
  const auto seen = newest_.find(user);
  return seen == newest_.end() ? now : std::max(now, seen->second.issued);
}

std::set<std::string> SeenCertificates::users() const {
  const auto names = std::views::keys(newest_);
  return {names.begin(), names.end()};
}

void SeenCertificates::list_changed(const AccessList& before, const AccessList& after, WallTime now) {
  if (before.revoked == after.revoked) return;
  std::erase_if(missed_, [&](const auto& each) {
    const WallTime until = revoked_until(after, each.first);
    return until >= each.second || until < revoked_until(before, each.first);  // extended, or undone
  });
  for (const auto& [user, seen] : newest_) {
    // Unlike a revocation, a removal means all certificates, even if the clock of the node that made it is behind.
    const bool is_removed = seen.confirmation == Confirmation::done && before.find(user) != nullptr &&
                            after.find(user) == nullptr && !is_parked(*before.find(user));
    if (seen.issued <= seen.at && !is_removed) continue;
    const WallTime until = revoked_until(after, user);
    if (until == revoked_until(before, user) || until > now + skew_between_members) continue;
    const WallTime existed_at = is_removed ? seen.at - max_removal_delay : seen.at;
    if (existed_at <= until && until < seen.issued) missed_[user] = seen.issued;
  }
}

bool SeenCertificates::was_missed(const std::string& user, WallTime issued) const {
  const auto found = missed_.find(user);
  return found != missed_.end() && issued <= found->second;
}

namespace {

constexpr std::string_view parked_prefix = "revoked:";

User parked_user(const std::string& name, WallTime until) {
  return {
      .name = name, .is_enabled = false, .rules = fmt::format("{}{}", parked_prefix, until.time_since_epoch().count())};
}

std::optional<WallTime> parked_until(const User& user) {
  if (!user.rules.starts_with(parked_prefix)) return std::nullopt;
  WallTime::rep count = 0;
  std::from_chars(user.rules.data() + parked_prefix.size(), user.rules.data() + user.rules.size(), count);
  const WallTime until{WallTime::duration(count)};
  return user == parked_user(user.name, until) ? std::optional(until) : std::nullopt;
}

std::set<std::string> names_to_park(const AccessList& access, const AccessList& stored, const SeenCertificates& seen,
                                    std::size_t count) {
  std::set<std::string_view> placed;
  for (const Revocation& each : stored.revoked)
    placed.insert(each.user);
  std::vector<std::tuple<bool, bool, WallTime, std::string>> ranked;
  for (const Revocation& each : access.revoked) {
    if (each.node != nobody || access.find(each.user) != nullptr) continue;
    const bool has_renewed = seen.revoke_until(each.user, each.issued_until) > each.issued_until;
    ranked.emplace_back(!has_renewed, !placed.contains(each.user), each.issued_until, each.user);
  }
  std::ranges::sort(ranked, std::greater());
  ranked.resize(std::min(ranked.size(), count));
  std::set<std::string> names;
  for (auto& each : ranked)
    names.insert(std::move(std::get<std::string>(each)));
  return names;
}

}  // namespace

bool is_parked(const User& user) { return parked_until(user).has_value(); }

AccessList unpark_revocations(AccessList access) {
  std::erase_if(access.users, [&](const User& user) {
    const auto until = parked_until(user);
    if (until) access.revoked.push_back({.user = user.name, .issued_until = *until});
    return until.has_value();
  });
  return access;
}

Result<void> park_revocations(AccessList& access, const AccessList& stored, const SeenCertificates& seen) {
  const auto count = static_cast<std::size_t>(std::ranges::count(access.revoked, nobody, &Revocation::node));
  if (count <= max_revocations) return {};
  const auto check_users = [&] { return validate(AccessList{.users = access.users}); };
  KEEL_TRY(check_users());
  std::set<std::string> names = names_to_park(access, stored, seen, count - max_revocations);
  std::erase_if(access.revoked, [&](const Revocation& each) {
    const bool is_chosen = names.erase(each.user) > 0;
    if (is_chosen) access.users.push_back(parked_user(each.user, each.issued_until));
    return is_chosen;
  });
  std::ranges::sort(access.users, {}, &User::name);
  if (check_users()) return {};
  // Without the time, a user who is being removed needs no more space than before.
  for (User& user : access.users) {
    const User* before = stored.find(user.name);
    if (is_parked(user) && before != nullptr && !is_parked(*before)) user.rules.clear();
  }
  if (check_users()) return {};
  return fail(ErrorCode::wrong_version,
              "the lists of users and revocations are both full: raise the format level to 3, or undo revocations "
              "whose certificates have expired");
}

}  // namespace keel
