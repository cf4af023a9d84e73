#include "core/raft/access_list.hpp"

#include <algorithm>
#include <map>
#include <span>
#include <tuple>
#include <utility>

#include "core/base/try.hpp"
#include "core/raft/holds.hpp"

namespace keel {
namespace {

constexpr std::size_t bytes_per_user = 8;

template <class Length>
void put_sized(ByteWriter& out, std::string_view text) {
  out.put(static_cast<Length>(text.size()));
  out.bytes(std::as_bytes(std::span(text)));
}
template <class Length>
std::string take_sized(ByteReader& in) {
  const ByteView text = in.bytes(in.take<Length>());
  return {reinterpret_cast<const char*>(text.data()), text.size()};
}

std::unexpected<Error> bad_access(const std::string& why) { return fail(ErrorCode::invalid, why); }

bool is_of_node(const Revocation& revocation) { return revocation.node != nobody; }

Result<void> validate_users(const std::vector<User>& users) {
  std::size_t bytes = 0;
  for (const User& user : users) {
    KEEL_TRY(validate_user_name(user.name));
    if (user.role > UserRole::admin) return bad_access("user " + user.name + " has an unknown role");
    if (user.password_hashes.size() > max_passwords)
      return bad_access("user " + user.name + " has more than " + std::to_string(max_passwords) + " passwords");
    bytes += bytes_per_user + user.name.size() + user.rules.size();
    for (const std::string& hash : user.password_hashes) {
      if (hash.empty() || hash.size() > max_name_bytes)
        return bad_access("user " + user.name + " has an invalid password hash");
      bytes += hash.size();
    }
  }
  if (bytes > max_users_bytes) return bad_access("all users together would need more than 128 KiB: remove some first");
  if (std::ranges::adjacent_find(users, std::ranges::greater_equal{}, &User::name) == users.end()) return {};
  return bad_access("the names of users must be ascending and unique");
}

// The common prefix of the names of all users that the revocation covers.
std::string_view stem_of(const Revocation& revocation) {
  return std::string_view(revocation.user).substr(0, revocation.user.size() - (is_merged(revocation) ? 1 : 0));
}

// Each prefix joins two names that are neighbours in alphabetical order. The longest prefixes cover the fewest other
// users.
std::set<std::string> prefixes_to_merge(std::vector<std::string_view> names, const std::set<std::string>& spared) {
  std::ranges::sort(names);
  std::vector<std::tuple<bool, bool, std::size_t, std::string>> ranked;
  for (std::size_t i = 1; i < names.size(); ++i) {
    const std::string_view name = names[i].substr(0, max_user_name_bytes - 1);
    const std::string prefix(name.begin(), std::ranges::mismatch(name, names[i - 1]).in1);
    const auto next = spared.lower_bound(prefix);
    const bool covers_spared = next != spared.end() && next->starts_with(prefix);
    ranked.emplace_back(prefix.empty(), covers_spared, max_user_name_bytes - prefix.size(), prefix);
  }
  std::ranges::sort(ranked);
  std::set<std::string> chosen;
  for (const auto& each : std::span(ranked).first(names.size() - max_revocations))
    chosen.insert(std::get<std::string>(each));
  return chosen;
}

void merge_users(AccessList& access, std::set<std::string> spared) {
  std::vector<std::string_view> names;
  for (const Revocation& each : access.revoked) {
    if (!is_of_node(each)) names.push_back(stem_of(each));
  }
  if (names.size() <= max_revocations) return;
  for (const Revocation& each : access.revoked)
    spared.erase(each.user);
  for (const User& user : access.users)
    spared.insert(user.name);
  std::map<std::string, WallTime, std::less<>> merged;  // no prefix begins with another
  for (const std::string& prefix : prefixes_to_merge(std::move(names), spared)) {
    if (merged.empty() || !prefix.starts_with(merged.rbegin()->first)) merged[prefix] = WallTime::min();
  }
  std::erase_if(access.revoked, [&](const Revocation& each) {
    const auto after = merged.upper_bound(stem_of(each));
    if (is_of_node(each) || after == merged.begin()) return false;
    auto& [prefix, until] = *std::prev(after);
    if (!stem_of(each).starts_with(prefix)) return false;
    until = std::max(until, each.issued_until);
    return true;
  });
  for (const auto& [prefix, until] : merged)
    access.revoked.push_back({.user = prefix + '*', .issued_until = until, .removed_at = Index(1)});
}

void merge_nodes(AccessList& access, const Configuration& members) {
  const auto count = static_cast<std::size_t>(std::ranges::count_if(access.revoked, is_of_node));
  if (count <= max_revocations) return;
  const auto rank = [&](const Revocation& each) {
    return std::tuple(!is_of_node(each) || is_hold(each), !is_merged(each), members.find(each.node) != nullptr,
                      each.issued_until);
  };
  Revocation merged{.node = all_non_members};
  for (std::size_t left = count; left >= max_revocations; --left) {
    const auto earliest = std::ranges::min_element(access.revoked, {}, rank);
    merged.issued_until = std::max(merged.issued_until, earliest->issued_until);
    access.revoked.erase(earliest);
  }
  access.revoked.insert(access.revoked.begin(), std::move(merged));
}

}  // namespace

std::string_view to_string(UserRole role) {
  switch (role) {
    case UserRole::none: return "none";
    case UserRole::read: return "read";
    case UserRole::write: return "write";
    case UserRole::admin: return "admin";
  }
  return "unknown";
}

const User* AccessList::find(std::string_view name) const {
  const auto found = std::ranges::lower_bound(users, name, std::less<>(), &User::name);
  return found != users.end() && found->name == name ? &*found : nullptr;
}

Result<void> validate_user_name(std::string_view name) {
  const auto is_visible = [](char c) { return static_cast<unsigned char>(c) > ' ' && c != '\x7f'; };
  if (!name.empty() && name.size() <= max_user_name_bytes && std::ranges::all_of(name, is_visible)) return {};
  return bad_access("invalid user name: expected 1 to 64 bytes, without blanks or control characters");
}

Result<void> validate(const AccessList& access) {
  KEEL_TRY(validate_users(access.users));
  for (const Revocation& each : access.revoked) {
    if (is_of_node(each) != each.user.empty()) return bad_access("a revocation names either a node or a user");
    if (is_of_node(each)) continue;
    KEEL_TRY(validate_user_name(each.user));
  }
  const auto nodes = static_cast<std::size_t>(std::ranges::count_if(access.revoked, is_of_node));
  if (std::max(nodes, access.revoked.size() - nodes) <= max_revocations) return {};
  return bad_access(
      "more than 1024 revocations: undo those whose certificates have expired, or raise the format level to 3");
}

// Flag requires TLS, u16 number of users, the users, u16 number of revocations, the revocations.
//
//   user        name, u8 role, flag enabled, u8 number of hashes, the hashes, the rules
//   revocation  u64 node, a user's name, u64 milliseconds since 1970, u64 index of the removal or 0
//
// Names and hashes follow a u8 length, and rules a u32.
void write(ByteWriter& out, const AccessList& access) {
  out.put(static_cast<std::uint8_t>(access.requires_tls));
  out.put(static_cast<std::uint16_t>(access.users.size()));
  for (const User& user : access.users) {
    put_sized<std::uint8_t>(out, user.name);
    out.put(static_cast<std::uint8_t>(user.role));
    out.put(static_cast<std::uint8_t>(user.is_enabled));
    out.put(static_cast<std::uint8_t>(user.password_hashes.size()));
    for (const std::string& hash : user.password_hashes)
      put_sized<std::uint8_t>(out, hash);
    put_sized<std::uint32_t>(out, user.rules);
  }
  out.put(static_cast<std::uint16_t>(access.revoked.size()));
  for (const Revocation& each : access.revoked) {
    out.put(each.node);
    put_sized<std::uint8_t>(out, each.user);
    out.put(static_cast<std::uint64_t>(each.issued_until.time_since_epoch().count()));
    out.put(each.removed_at);
  }
}

AccessList read_access(ByteReader& in) {
  AccessList access;
  access.requires_tls = in.flag();
  for (auto left = in.take<std::uint16_t>(); left > 0 && in.ok(); --left) {
    User& user = access.users.emplace_back();
    user.name = take_sized<std::uint8_t>(in);
    user.role = static_cast<UserRole>(in.take<std::uint8_t>());
    user.is_enabled = in.flag();
    for (auto hashes = in.take<std::uint8_t>(); hashes > 0 && in.ok(); --hashes)
      user.password_hashes.push_back(take_sized<std::uint8_t>(in));
    user.rules = take_sized<std::uint32_t>(in);
  }
  for (auto left = in.take<std::uint16_t>(); left > 0 && in.ok(); --left) {
    Revocation& each = access.revoked.emplace_back();
    each.node = in.id<NodeId>();
    each.user = take_sized<std::uint8_t>(in);
    each.issued_until = WallTime(WallTime::duration(static_cast<WallTime::rep>(in.take<std::uint64_t>())));
    each.removed_at = in.id<Index>();
  }
  return access;
}

void revoke(AccessList& access, Revocation revocation) {
  revocation.removed_at = Index();
  const auto earlier = std::ranges::find_if(access.revoked, [&](const Revocation& each) {
    return each.node == revocation.node && each.user == revocation.user && each.removed_at == Index();
  });
  if (earlier == access.revoked.end()) return access.revoked.push_back(std::move(revocation));
  earlier->issued_until = std::max(earlier->issued_until, revocation.issued_until);
}

void revoke_leaving(AccessList& access, const Member& member, WallTime issued_until, Index index) {
  const auto earlier = std::ranges::find_if(
      access.revoked, [&](const Revocation& each) { return each.node == member.id && each.removed_at != Index(); });
  if (earlier != access.revoked.end()) {
    const Revocation before = std::move(*earlier);
    access.revoked.erase(earlier);
    issued_until = std::max(issued_until, before.issued_until);
    // An earlier member with this id must not get in while this one leaves.
    revoke(access, before);
  }
  access.revoked.push_back({.node = member.id, .issued_until = issued_until, .removed_at = index});
}

void fit_revocations(AccessList& access, const Configuration& members, std::set<std::string> in_use) {
  if (members.format_level < format_with_histories) return;
  merge_users(access, std::move(in_use));
  merge_nodes(access, members);
}

void keep_newcomers_revoked(Configuration& next, const Configuration& before) {
  for (const Member& member : next.members) {
    if (before.find(member.id) == nullptr) take_back_hold(next.access, member.id);
  }
  const auto merged = std::ranges::find(next.access.revoked, all_non_members, &Revocation::node);
  if (merged == next.access.revoked.end()) return;
  const WallTime until = merged->issued_until;
  for (const Member& member : next.members) {
    if (before.find(member.id) == nullptr) revoke(next.access, {.node = member.id, .issued_until = until});
  }
  fit_revocations(next.access, next);
}

bool is_merged(const Revocation& revocation) {
  return revocation.node == all_non_members || (revocation.removed_at != Index() && revocation.user.ends_with('*'));
}

bool covers_user(const Revocation& revocation, std::string_view user) {
  if (is_of_node(revocation) || user.empty()) return false;
  return is_merged(revocation) ? user.starts_with(stem_of(revocation)) : user == revocation.user;
}

WallTime revoked_until(const AccessList& access, std::string_view user) {
  WallTime until = WallTime::min();
  for (const Revocation& each : access.revoked) {
    if (covers_user(each, user)) until = std::max(until, each.issued_until);
  }
  return until;
}

}  // namespace keel
