#include "server/access/seen_certificates.hpp"

#include <algorithm>
#include <ranges>

#include "core/raft/access_list.hpp"
#include "server/access/parked_revocations.hpp"

namespace keel {
namespace {

// A revocation that reaches further into the future has its time from a certificate, and is not meant for later ones.
constexpr std::chrono::seconds skew_between_members{10};
// A certificate that first appears this long after the time in a removal is new, and this node has lagged.
constexpr std::chrono::minutes slowest_remover{10};

}  // namespace

void SeenCertificates::note(const std::string& user, WallTime issued, WallTime now) {
  if (newest_.size() == max_users && !newest_.contains(user)) {
    const auto past = std::ranges::find_if(newest_, [&](const auto& each) { return each.second.issued <= now; });
    newest_.erase(past == newest_.end() ? newest_.begin() : past);
  }
  Seen& seen = newest_.try_emplace(user, Seen{issued, now}).first->second;
  if (issued > seen.issued) seen = {issued, now};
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
    const bool is_removed =
        before.find(user) != nullptr && after.find(user) == nullptr && !is_parked(*before.find(user));
    if (seen.issued <= seen.at && !is_removed) continue;
    const WallTime until = revoked_until(after, user);
    if (until == revoked_until(before, user) || until > now + skew_between_members) continue;
    const WallTime existed_at = is_removed ? seen.at - slowest_remover : seen.at;
    if (existed_at <= until && until < seen.issued) missed_[user] = seen.issued;
  }
}

bool SeenCertificates::was_missed(const std::string& user, WallTime issued) const {
  const auto found = missed_.find(user);
  return found != missed_.end() && issued <= found->second;
}

}  // namespace keel
