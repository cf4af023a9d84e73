#include "server/ports/access_routes.hpp"

#include <algorithm>
#include <limits>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "core/base/try.hpp"
#include "core/raft/access_list.hpp"
#include "core/raft/holds.hpp"
#include "server/admin/command_body.hpp"

namespace keel {
namespace {

constexpr Duration edit_timeout = std::chrono::seconds(30);

// {"name": "alice", "role": "write", "password": "...", "enabled": true}, or {"name": "alice", "remove": true}
Result<UserChange> user_change_in(std::string_view text) {
  CommandBody body(text, {"name", "role", "password", "enabled", "remove", "force"});
  UserChange change;
  change.name = body.text(body.required("name"));
  const std::string role = body.text("role");
  if (body.status() && body.has("role")) {
    KEEL_ASSIGN(change.role, tls::parse_role(role));
  }
  if (body.has("password")) change.password = body.text("password");
  if (body.has("enabled")) change.is_enabled = body.flag("enabled");
  change.remove = body.flag("remove");
  change.force = body.flag("force");
  KEEL_TRY(body.status());
  return change;
}

Result<void> undo_revocations(AccessList& access, const Revocation& named) {
  std::erase_if(access.revoked,
                [&](const Revocation& each) { return each.node == named.node && each.user == named.user; });
  const auto wider =
      std::ranges::find_if(access.revoked, [&](const Revocation& each) { return covers_user(each, named.user); });
  if (wider == access.revoked.end()) return {};
  return fail(ErrorCode::invalid,
              fmt::format("this revocation was merged into that of {}: issue a new certificate", holder_of(*wider)));
}

// The revocation of a removal is extended, so that a member that is still leaving learns of its removal.
void revoke_absent(AccessList& access, NodeId node, WallTime now) {
  const auto removal = std::ranges::find_if(
      access.revoked, [node](const Revocation& each) { return each.node == node && each.removed_at != Index(); });
  if (removal == access.revoked.end()) return revoke(access, {.node = node, .issued_until = now});
  removal->issued_until = std::max(removal->issued_until, now);
}

// {"node": 3} or {"user": "alice"}; with "issued_until_ms", or "undo": true
AccessEdit revocation_in(CommandBody& body, const SeenCertificates& seen) {
  const Revocation named{.node = body.node("node"), .user = body.text("user")};
  const auto until = body.has("issued_until_ms") ? std::optional(body.number("issued_until_ms")) : std::nullopt;
  const bool undo = body.flag("undo");
  if (body.has("node") == body.has("user")) body.refuse("expected either 'node' or 'user'");
  return [&seen, named, until, undo](AccessList& access, WallTime now) -> Result<void> {
    if (undo) return undo_revocations(access, named);
    Revocation revocation = named;
    const auto milliseconds = std::min<std::uint64_t>(until.value_or(0), std::numeric_limits<WallTime::rep>::max());
    revocation.issued_until = until ? WallTime(WallTime::duration(milliseconds)) : seen.revoke_until(named.user, now);
    keel::revoke(access, std::move(revocation));
    return {};
  };
}

}  // namespace

std::string AccessRoutes::json() const {
  const AccessList& access = guard_.access();
  std::vector<JsonObject> users;
  for (const User& user : access.users) {
    JsonObject& json = users.emplace_back();
    json.add("name", user.name).add("role", to_string(user.role)).add("enabled", user.is_enabled);
    json.add("passwords", stored_passwords(user)).add("rules", user.rules);
  }
  std::vector<JsonObject> revoked;
  for (const Revocation& each : access.revoked) {
    const auto is_later = [&](const Revocation& other) {
      return other.node == each.node && other.user == each.user && other.issued_until > each.issued_until;
    };
    // A node may have two revocations; only the later one is listed.
    if (is_hold(each) || (each.node != nobody && std::ranges::any_of(access.revoked, is_later))) continue;
    JsonObject& json = revoked.emplace_back();
    each.node != nobody ? json.add("node", each.node.value()) : json.add("user", each.user);
    json.add("issued_until_ms", each.issued_until.time_since_epoch().count())
        .add("removed", each.node != nobody && each.removed_at != Index());
    if (is_merged(each)) json.add("merged", true);
  }
  return JsonObject().add("requires_tls", access.requires_tls).add("users", users).add("revoked", revoked).text();
}

void AccessRoutes::change_user(std::string_view body, Permit permit, Completion<bool> done) {
  auto change = user_change_in(body);
  if (!change) return done(std::unexpected(change.error()));
  editor_.change_user(std::move(*change), edit_timeout, std::move(done), std::move(permit));
}

// A running member keeps its certificate: the cluster might lose the majority that could undo the revocation.
Result<void> AccessRoutes::check_unused(const Revocation& revocation) const {
  const bool is_own = revocation.node == self_ && guard_.has_tls();
  const auto in_use = is_own ? guard_.context()->own()->issued : peers_.certificate_issued(revocation.node);
  if (in_use && *in_use <= revocation.issued_until) {
    return fail(ErrorCode::conflict,
                fmt::format("member {} runs with this certificate: give it a new one first, or remove it{}",
                            revocation.node.value(), is_own ? "" : ". If it has a new one, ask that member"));
  }
  return {};
}

// Only a certificate's holder knows which peers still depend on it. Other nodes do not refuse the revocation on
// suspicion, because the key may have leaked.
Result<void> AccessRoutes::check_fallbacks(const Revocation& revocation) const {
  if (!guard_.has_tls() || revocation.node != self_) return {};
  for (const Member& peer : guard_.trust().configuration.members) {
    const net::Certificate* const shown = guard_.older().shown_to(peer.id);
    if (shown == nullptr || shown->issued > revocation.issued_until) continue;
    if (!peers_.certificate_issued(peer.id) && !guard_.older().has_refused(peer.id)) continue;
    return fail(ErrorCode::conflict,
                fmt::format("member {0} still shows this certificate to node {1}, which has not accepted the new one: "
                            "check ca.crt, identities and the clock on node {1}. Or force the revocation, which cuts "
                            "node {1} off until then",
                            self_.value(), peer.id.value()));
  }
  return {};
}

void AccessRoutes::revoke(std::string_view body, Permit permit, Completion<bool> done) {
  CommandBody fields(body, {"node", "user", "issued_until_ms", "undo", "force"});
  const bool force = fields.flag("force");
  const AccessEdit edit = revocation_in(fields, guard_.seen());
  if (!fields.status()) return done(std::unexpected(fields.status().error()));
  const auto checked = [this, force, edit](AccessList& access, WallTime now) -> Result<void> {
    const std::vector<Revocation> before = access.revoked;
    KEEL_TRY(edit(access, now));
    for (const Revocation& each : access.revoked) {
      if (guard_.trust().configuration.find(each.node) == nullptr || std::ranges::count(before, each) > 0) continue;
      KEEL_TRY(check_unused(each));
      KEEL_TRY(force ? Result<void>() : check_fallbacks(each));
    }
    return {};
  };
  editor_.edit(checked, edit_timeout, std::move(done), std::move(permit));
}

// {"require": true}
void AccessRoutes::require_tls(std::string_view body, Permit permit, Completion<bool> done) {
  CommandBody fields(body, {"require"});
  if (!fields.has("require")) fields.refuse("'require' is required: true or false");
  const bool wanted = fields.flag("require");
  if (!fields.status()) return done(std::unexpected(fields.status().error()));
  const auto edit = [this, wanted](AccessList& access, WallTime) {
    return !std::exchange(access.requires_tls, wanted) && wanted ? check_all_use_tls() : Result<void>();
  };
  editor_.edit(edit, edit_timeout, std::move(done), std::move(permit));
}

Result<void> AccessRoutes::check_all_use_tls() const {
  const TcpStats stats = peers_.stats();
  for (const Member& member : guard_.trust().configuration.members) {
    const auto peer = std::ranges::find(stats.peers, member.id, &TcpPeerStats::peer);
    if (member.id == self_ ? guard_.has_tls() : peer != stats.peers.end() && peer->encrypted) continue;
    return fail(ErrorCode::conflict,
                fmt::format("node {} is down, or does not use TLS yet: start it with its certificates, or remove it",
                            member.id.value()));
  }
  return {};
}

// An earlier revocation proves nothing, because the node may have got a certificate since.
void AccessRoutes::revoke_left_behind(std::vector<NodeId> nodes, Completion<bool> done) {
  std::erase(nodes, all_non_members);
  if (nodes.empty()) return done(false);
  const auto edit = [this, nodes = std::move(nodes)](AccessList& access, WallTime now) {
    for (const NodeId node : nodes) {
      if (guard_.trust().configuration.find(node) == nullptr) revoke_absent(access, node, now);
    }
    return Result<void>();
  };
  editor_.edit(edit, edit_timeout, std::move(done));
}

}  // namespace keel
