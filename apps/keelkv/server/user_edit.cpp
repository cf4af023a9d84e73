#include "keelkv/server/user_edit.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "keelkv/commands/command_table.hpp"
#include "runtime/tls/password.hpp"
#include "server/access/access_editor.hpp"

namespace keelkv {
namespace {

constexpr std::size_t digest_digits = 64;

std::unexpected<Error> refused_edit(std::string why) { return fail(ErrorCode::denied, std::move(why)); }

// The message hides everything after the first password marker, because a selector, or several rules in one argument,
// may contain a password.
std::unexpected<Error> refused_rule(std::string_view rule, std::string_view why) {
  const std::size_t secret = rule.find_first_of("><#!");
  const std::string shown =
      secret == std::string_view::npos ? excerpt(rule) : excerpt(rule.substr(0, secret + 1)) + "***";
  return refused_edit(fmt::format("Error in ACL SETUSER modifier '{}': {}", shown, why));
}

bool is_about_passwords_or_state(std::string_view rule) {
  constexpr std::string_view words[] = {"on", "off", "nopass", "resetpass", "reset"};
  return std::ranges::any_of(words, [&](std::string_view word) { return equal_ignoring_case(word, rule); });
}

// Lowers the role to match the rules. The admin port checks only the role, and must not allow what the rules forbid:
// backups and changes, or the status.
UserRole role_within(UserRole role, const AclRules& rules) {
  const auto is_forbidden = [&, admin = *find_category("admin")](const CategorizedCommand& each) {
    return (each.categories & admin) != 0 && !rules.allows(*each.spec);
  };
  if (rules.keys_text() == "~*" && std::ranges::none_of(categorized_commands(), is_forbidden)) return role;
  if (!rules.allows(*CommandTable::get().find_in_full("keel|status"))) return UserRole::none;
  return role == UserRole::admin ? UserRole::read : role;
}

// Whether any user can run ACL SETUSER. Users who have only a certificate are not in the access list, but the caller
// may be such a user.
bool has_manager(const AccessList& access, const KvUsers& users, const Authorization* caller) {
  if (caller != nullptr && caller->is_by_certificate) {
    const User* listed = access.find(caller->user);
    const User own = listed == nullptr ? User() : *listed;
    if (own.is_enabled && users.rules_of(own, caller->role)->allows(*CommandTable::get().find_in_full("acl|setuser")))
      return true;
  }
  return users.can_manage(*KvUsers::find(access, default_user)) ||
         std::ranges::any_of(access.users, [&](const User& user) { return users.can_manage(user); });
}

bool only_takes_away(std::string_view rule) {
  constexpr std::string_view words[] = {"off", "reset", "resetpass", "resetkeys", "resetchannels", "nocommands"};
  return rule.find_first_of("-<!") == 0 ||
         std::ranges::any_of(words, [&](std::string_view word) { return equal_ignoring_case(word, rule); });
}

// The user with all rights removed, for when its narrower rules do not fit the access list. The user `default` keeps a
// rule, because without rules it could do everything.
User without_rights(User user) {
  if (user.name == default_user) return {.name = user.name, .is_enabled = user.is_enabled, .rules = "resetpass"};
  user.role = UserRole::none;
  user.rules.clear();
  return user;
}

// No edit may use up the space in the access list that is needed to remove all rights of the user `default`.
Result<void> check_space(const AccessList& before, const AccessList& after) {
  const auto with_default_closed = [](const AccessList& access) {
    AccessList closed{.users = access.users};
    put_user(closed, without_rights({.name = std::string(default_user)}));
    return validate(closed);
  };
  if (auto good = validate(AccessList{.users = after.users}); !good) return good;
  return with_default_closed(before) ? with_default_closed(after) : Result<void>();
}

// `caller`: null if the change revokes its certificate.
Result<void> check_outcome(const AccessList& before, const AccessList& after, const KvUsers& users,
                           const Authorization* caller) {
  if (auto good = check_space(before, after); !good) return refused_edit(good.error().message);
  if (has_administrator(before) && !has_administrator(after))
    return refused_edit("This is the last user with the role admin: add another one with 'keelctl user' first");
  if (has_manager(after, users, caller)) return {};
  return refused_edit(
      "After this change nobody could run ACL SETUSER: first add a user who can, such as 'ACL SETUSER admin on "
      ">PASSWORD ~* +@all'");
}

}  // namespace

Result<UserEdit> UserEdit::parse(std::string_view name, Args rules) {
  if (name.contains(' ') || name.contains('\0'))
    return refused_edit("Usernames can't contain spaces or null characters");
  if (auto good = validate_user_name(name); !good) return refused_edit(good.error().message);
  if (rules.size() > max_rules) return refused_edit(fmt::format("ACL SETUSER takes at most {} rules", max_rules));
  UserEdit edit;
  edit.name_ = name;
  AclRules trial;  // checks the rules first, so that no password is hashed for a command that fails anyway
  for (const std::string_view rule : rules) {
    if (rule.find_first_of("><#!") == 0) {
      if (auto added = edit.add_password_rule(rule); !added) return refused_rule(rule, added.error().message);
      continue;
    }
    if (equal_ignoring_case(rule, "reset")) trial = {};
    if (rule.size() > AclRules::max_pattern_bytes) return refused_rule(rule, "The rule is too long");
    if (!is_about_passwords_or_state(rule)) {
      if (auto good = trial.apply(rule); !good) return refused_rule(rule, good.error().message);
    }
    edit.rules_.push_back({std::string(rule), std::nullopt});
  }
  return edit;
}

Result<void> UserEdit::add_password_rule(std::string_view rule) {
  const std::string_view given = rule.substr(1);
  const bool is_digest = rule.starts_with('#') || rule.starts_with('!');
  if (!tls::check_available())
    return refused_edit(
        "This build of keelkv has no OpenSSL, which users' passwords need; requirepass works without it");
  if (is_digest &&
      (given.size() != digest_digits || given.find_first_not_of("0123456789abcdef") != std::string_view::npos))
    return refused_edit(
        "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters");
  if (given.size() > Passwords::max_password_bytes)
    return refused_edit(fmt::format("A password may have at most {} bytes", Passwords::max_password_bytes));
  const std::string digest = is_digest ? std::string(given) : tls::digest_of(given);
  const auto place =
      static_cast<std::size_t>(std::ranges::find(passwords_, digest, &Password::digest) - passwords_.begin());
  if (place == max_password_rules)
    return refused_edit(fmt::format("One command may name at most {} passwords", max_password_rules));
  if (place == passwords_.size()) passwords_.push_back({digest});
  if (rule.starts_with('>') || rule.starts_with('#')) passwords_[place].is_added = true;
  rules_.push_back({rule.front() + std::string("***"), place});
  return {};
}

void UserEdit::compare_with(std::vector<std::string> hashes) {
  compared_ = std::move(hashes);
  for (Password& password : passwords_)
    password.hash.clear();
}

// A new user is off and may do nothing, as in Redis. But a caller who has only a certificate and edits itself starts
// enabled, with the certificate's role.
Result<void> UserEdit::apply(AccessList& access, const KvUsers& users, const Authorization& caller) const {
  const User* known = KvUsers::find(access, name_);
  const bool is_own = caller.is_by_certificate && caller.user == name_;
  User user = known == nullptr
                  ? User{.name = name_, .role = is_own ? caller.role : UserRole::none, .is_enabled = is_own}
                  : *known;
  const auto is_compared = [&](const std::string& hash) { return std::ranges::count(compared_, hash) > 0; };
  if (!passwords_.empty() && !std::ranges::all_of(user.password_hashes, is_compared))
    return fail(ErrorCode::conflict, "the user's passwords were changed at the same time");

  const AclRules earlier_rules = *(is_own ? users.rules_of(user, caller.role) : users.rules_of(user));
  AclRules rules = earlier_rules;
  if (!user.password_hashes.empty() && rules.passwords() == AclRules::Passwords::nopass)
    rules.set_passwords(AclRules::Passwords::usual);
  for (const Rule& rule : rules_) {
    if (auto good = apply(rule, user, rules, users); !good) return refused_rule(rule.text, good.error().message);
  }
  // Turning a user off takes no space, so it works in a full list.
  if (known == nullptr || rules != earlier_rules) user.rules = rules.text();
  if (!user.rules.empty()) user.role = role_within(user.role, rules);
  const bool is_only_turned_on = known != nullptr && !known->is_enabled && user.is_enabled && rules_.size() == 1;
  if (is_only_turned_on && rules == AclRules() && user.password_hashes.empty() &&
      users.guard().seen().users().contains(name_))
    return refused_edit(
        "This user needs rules to be turned on: the role in a certificate does not count for a listed user");
  return store(user, access, users, caller);
}

Result<void> UserEdit::store(const User& user, AccessList& access, const KvUsers& users,
                             const Authorization& caller) const {
  const AccessList before = access;
  put_user(access, user);
  const bool must_succeed = !rules_.empty() && std::ranges::all_of(rules_, only_takes_away, &Rule::text);
  if (must_succeed && !check_space(before, access)) put_user(access, without_rights(user));
  const Guard& guard = users.guard();
  const bool revokes = must_succeed && guard.has_tls() && name_ != default_user && !check_space(before, access);
  if (revokes) remove_user(access, name_, guard.seen().revoke_until(name_, guard.trust().now));
  return check_outcome(before, access, users, revokes && caller.user == name_ ? nullptr : &caller);
}

Result<void> UserEdit::apply(const Rule& rule, User& user, AclRules& rules, const KvUsers& users) const {
  using enum AclRules::Passwords;
  const bool is_default = name_ == default_user;
  const auto is = [&](std::string_view word) { return equal_ignoring_case(rule.text, word); };
  std::vector<std::string>& hashes = user.password_hashes;
  if (rule.password) std::erase(hashes, locked_hash);
  if (rule.password && (rule.text.starts_with('>') || rule.text.starts_with('#'))) {
    const std::string& hash = passwords_[*rule.password].hash;
    if (std::ranges::count(hashes, hash) == 0) hashes.push_back(hash);
    if (rules.passwords() == nopass) rules.set_passwords(usual);
  } else if (rule.password) {
    const Password& password = passwords_[*rule.password];
    const bool takes_requirepass = is_default && rules.passwords() != reset && !users.requirepass().empty();
    const bool is_requirepass = takes_requirepass && tls::digest_of(users.requirepass()) == password.digest;
    if (std::erase(hashes, password.hash) == 0 && !is_requirepass)
      return refused_edit("The password you are trying to remove from the user does not exist");
    // Without its last password, the default user must not be open to all.
    if (is_requirepass || (is_default && hashes.empty() && !takes_requirepass)) rules.set_passwords(reset);
    // Other nodes may have no requirepass, and this one may lose it with a restart.
    if (takes_requirepass && !is_requirepass && hashes.empty()) hashes.emplace_back(locked_hash);
  } else if (is("on") || is("off")) {
    user.is_enabled = is("on");
  } else if (is_about_passwords_or_state(rule.text)) {
    if (is("reset")) rules = {};
    if (is("reset")) user.is_enabled = false;
    hashes.clear();
    rules.set_passwords(is_default ? reset : usual);
    if (is("nopass")) rules.set_passwords(nopass);
  } else {
    return rules.apply(rule.text);
  }
  return {};
}

Result<void> complete_user_change(const UserChange& change, const AccessList& before, AccessList& after) {
  using enum AclRules::Passwords;
  const bool is_default = change.name == default_user;
  const User* changed = after.find(change.name);
  if (changed == nullptr && is_default) {
    return fail(ErrorCode::invalid, change.remove ? "the user default cannot be removed: disable it instead"
                                                  : "the list of users is full: remove one first");
  }
  if (changed == nullptr) return {};
  User user = *changed;
  const AclRules implied =
      AclRules::from_text(user.rules.empty() ? AclRules::text_for(KvUsers::role_of(user)) : user.rules);
  AclRules rules = change.role == UserRole::none ? AclRules() : implied;
  if (change.password && rules.passwords() == nopass) rules.set_passwords(usual);
  if (is_default) {
    const bool was_reset = AclRules::from_text(KvUsers::find(before, default_user)->rules).passwords() == reset;
    if (was_reset || (change.password && user.password_hashes.empty())) rules.set_passwords(reset);
  }
  if (rules != implied) user.rules = rules.text();
  put_user(after, user);
  const bool may_grant = change.role.value_or(UserRole::none) != UserRole::none ||
                         !change.password.value_or("").empty() || change.is_enabled.value_or(false);
  if (may_grant) return check_space(before, after);
  if (!validate(AccessList{.users = after.users})) put_user(after, without_rights(std::move(user)));
  return {};
}

Result<std::size_t> delete_users(AccessList& access, std::span<const std::string> names, WallTime now,
                                 const KvUsers& users, const Authorization& caller) {
  const AccessList before = access;
  for (const std::string& name : names)
    remove_user(access, name, users.guard().seen().revoke_until(name, now));
  const bool is_own = std::ranges::count(names, caller.user) > 0;
  if (auto good = check_outcome(before, access, users, is_own ? nullptr : &caller); !good)
    return std::unexpected(good.error());
  return before.users.size() - access.users.size();
}

}  // namespace keelkv
