#include "server/access/access_editor.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/words.hpp"
#include "core/raft/access_list.hpp"
#include "runtime/tls/password.hpp"
#include "server/access/revocations.hpp"

namespace keel {
namespace {

constexpr Duration pause_after_conflict = std::chrono::milliseconds(10);
constexpr Duration longest_edit = std::chrono::hours(24);
constexpr Duration extension_timeout = std::chrono::seconds(10);
constexpr Duration pause_after_extension = std::chrono::seconds(1);

std::unexpected<Error> editor_stopped() { return fail(ErrorCode::stopping, "this replica is closed"); }
std::unexpected<Error> editor_full() { return fail(ErrorCode::overloaded, "too many changes of users are waiting"); }

}  // namespace

bool has_administrator(const AccessList& access) {
  return std::ranges::any_of(access.users,
                             [](const User& user) { return user.is_enabled && user.role == UserRole::admin; });
}

void put_user(AccessList& access, User user) {
  const auto place = std::ranges::lower_bound(access.users, user.name, {}, &User::name);
  if (place != access.users.end() && place->name == user.name) {
    *place = std::move(user);
  } else {
    access.users.insert(place, std::move(user));
  }
}

void remove_user(AccessList& access, const std::string& name, WallTime issued_until) {
  std::erase_if(access.users, [&](const User& user) { return user.name == name; });
  revoke(access, {.user = name, .issued_until = issued_until});
}

Result<void> apply(AccessList& access, const UserChange& change, const std::string& hash, bool has_tls,
                   WallTime issued_until) {
  const bool had_administrator = has_administrator(access);
  const User* known = access.find(change.name);
  if (change.remove) {
    if (change.role || change.password || change.is_enabled)
      return fail(ErrorCode::invalid, "a user cannot be both removed and changed");
    remove_user(access, change.name, issued_until);
  } else {
    // A user who has only a certificate can be disabled, and then has no role.
    if (known == nullptr && !change.role && change.is_enabled.value_or(true))
      return fail(ErrorCode::invalid,
                  fmt::format("user {} does not exist: a new one needs a role", excerpt(change.name)));
    if (change.role > UserRole::none && known != nullptr && !known->rules.empty() && !change.force) {
      return fail(
          ErrorCode::invalid,
          fmt::format("user {} has rules, and a role would replace them, which may allow more: use `UserChange::force`",
                      excerpt(change.name)));
    }
    User user = known == nullptr ? User{.name = change.name} : *known;
    if (change.role) user.role = *change.role;
    if (change.role) user.rules.clear();
    if (change.password) user.password_hashes.assign(hash.empty() ? 0 : 1, hash);
    user.is_enabled = change.is_enabled.value_or(user.is_enabled);
    if (has_tls && !change.role && change.is_enabled.value_or(false) &&
        *known == User{.name = change.name, .is_enabled = false}) {
      return fail(
          ErrorCode::invalid,
          fmt::format("user {} needs a role to be enabled: the role in a certificate does not count for a listed user",
                      excerpt(change.name)));
    }
    const bool shuts_out = known == nullptr && (!user.is_enabled || (has_tls && user == User{.name = change.name}));
    put_user(access, std::move(user));
    // If the list has no space for the entry, the user's certificates are revoked instead, so that the user still loses
    // access.
    if (shuts_out && !validate(AccessList{.users = access.users})) remove_user(access, change.name, issued_until);
  }
  if (change.force || !had_administrator || has_administrator(access)) return {};
  return fail(ErrorCode::invalid,
              fmt::format("user {} is the last administrator: add another one first, or use `UserChange::force`",
                          excerpt(change.name)));
}

void AccessEditor::edit(AccessEdit edit, Duration timeout, Completion<bool> done, Permit permit) {
  if (is_stopped_) return done(editor_stopped());
  if (waiting_.size() >= max_waiting) return done(editor_full());
  waiting_.push_back({std::move(edit), executor_.wall_now(), executor_.now() + std::min(timeout, longest_edit),
                      std::move(done), std::move(permit)});
  if (waiting_.size() == 1) read();
}

void AccessEditor::change_user(UserChange change, Duration timeout, Completion<bool> done, Permit permit) {
  if (auto good = validate_user_name(change.name); !good) return done(std::unexpected(good.error()));
  const std::string password = change.password.value_or("");
  if (password.size() > Passwords::max_password_bytes)
    return done(fail(ErrorCode::invalid, "the password has more than 512 bytes"));
  if (typed::trimmed(password) != password || password.find_first_of("\r\n") != std::string::npos)
    return done(
        fail(ErrorCode::invalid, "the password must be one line without blanks around it, because files lose them"));
  const auto edit_with = [this, change = std::move(change)](std::string hash) -> AccessEdit {
    return [this, change, hash = std::move(hash)](AccessList& access, WallTime now) {
      const AccessList before = access;
      const bool has_tls = guard_.has_tls() && change.name != built_in_user_;
      const auto made = keel::apply(access, change, hash, has_tls, guard_.seen().revoke_until(change.name, now));
      return made && policy_ ? policy_(change, before, access) : made;
    };
  };
  if (password.empty() || is_stopped_) return edit(edit_with({}), timeout, std::move(done), std::move(permit));
  if (hashing_.size() >= max_waiting) return done(editor_full());
  const auto place = hashing_.insert(hashing_.end(), {nullptr, std::move(done)});
  place->ticket = guard_.passwords().hash(tls::digest_of(password),
                                          [this, place, edit_with, timeout, permit](Result<std::string> hash) {
                                            Completion<bool> answer = std::move(place->done);
                                            hashing_.erase(place);
                                            hash ? edit(edit_with(std::move(*hash)), timeout, std::move(answer), permit)
                                                 : answer(std::unexpected(hash.error()));
                                          });
}

void AccessEditor::extend_revocations() {
  if (guard_.seen().missed().empty() || std::exchange(is_extending_, true)) return;
  const auto extend = [this](AccessList& access, WallTime) {
    for (const auto& [user, issued] : guard_.seen().missed())
      revoke(access, {.user = user, .issued_until = issued});
    return Result<void>();
  };
  edit(extend, extension_timeout, [this](const Result<bool>&) {
    if (is_stopped_) return;
    extension_pause_.after(pause_after_extension, [this] {
      is_extending_ = false;
      extend_revocations();
    });
  });
}

Duration AccessEditor::time_left() const { return std::max(waiting_.front().deadline - executor_.now(), Duration()); }

void AccessEditor::read() {
  confirmer_.confirm(time_left(), [this](const Result<void>& confirmed) {
    confirmed ? propose() : finish(std::unexpected(confirmed.error()));
  });
}

void AccessEditor::propose() {
  Pending& pending = waiting_.front();
  const Raft& raft = group_.node().raft();
  const Configurations& known = raft.configurations();
  const Configuration& current = *known.current();
  if (current.format_level < format_with_directories)
    return retry({ErrorCode::no_leader, "the cluster is being founded or upgraded"});
  if (current.joint || known.current_index() > raft.commit())
    return retry({ErrorCode::timed_out, "another change of the configuration is not complete yet"});
  if (auto allowed = pending.permit ? pending.permit() : Result<void>(); !allowed)
    return finish(std::unexpected(allowed.error()));
  AccessList wanted = unpark_revocations(current.access);
  if (auto edited = pending.edit(wanted, pending.asked_at); !edited) return finish(std::unexpected(edited.error()));
  fit_revocations(wanted, current, guard_.seen().users());
  if (auto parked = park_revocations(wanted, current.access, guard_.seen()); !parked)
    return finish(std::unexpected(parked.error()));
  if (wanted == current.access) return finish(false);
  ChangeOptions options{
      .expected = known.changed_at(), .cluster = {.access = std::move(wanted)}, .timeout = time_left()};
  group_.calls().change_members({}, std::move(options), [this](const Result<Index>& changed) {
    if (is_stopped_) return;
    const auto is_race = [](ErrorCode code) { return code == ErrorCode::conflict || code == ErrorCode::no_quorum; };
    if (!changed)
      return is_race(changed.error().code) ? retry({ErrorCode::timed_out, changed.error().message})
                                           : finish(std::unexpected(changed.error()));
    // The leader's answer can overtake its entries.
    confirmer_.confirm(time_left(), [this](const Result<void>&) { finish(true); });
  });
}

void AccessEditor::retry(Error why) {
  if (time_left() <= pause_after_conflict) return finish(std::unexpected(std::move(why)));
  pause_.after(pause_after_conflict, [this] { read(); });
}

void AccessEditor::finish(Result<bool> result) {
  Completion<bool> done = std::move(waiting_.front().done);
  waiting_.pop_front();
  if (!waiting_.empty()) read();
  done(std::move(result));
}

void AccessEditor::stop() {
  is_stopped_ = true;
  confirmer_.stop();
  extension_pause_.cancel();
  pause_.cancel();
  for (Hashing& each : std::exchange(hashing_, {}))
    each.done(editor_stopped());
  for (Pending& each : std::exchange(waiting_, {}))
    each.done(editor_stopped());
}

}  // namespace keel
