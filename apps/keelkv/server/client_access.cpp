#include "keelkv/server/client_access.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "keelkv/commands/command_table.hpp"
#include "keelkv/data/glob.hpp"
#include "keelkv/resp/command_bytes.hpp"
#include "keelkv/server/kv_server.hpp"
#include "server/ports/port_access.hpp"

namespace keelkv {
namespace {

bool changes_auth_settings(const CommandSpec& command, Args args) {
  if (command.name != "config|set") return false;
  for (std::size_t i = 2; i < args.size(); i += 2) {
    const Setting* setting = find_setting(args[i]);
    if (setting != nullptr && (setting->name == "requirepass" || setting->name == "protected-mode")) return true;
  }
  return false;
}

bool asks_for_requirepass(const CommandSpec& command, Args args) {
  if (command.name != "config|get") return false;
  GlobSteps steps;
  return std::ranges::any_of(args.subspan(2), [&](std::string_view glob) {
    return matches_glob(glob, "requirepass", LetterCase::ignored, steps) || steps.spent();
  });
}

}  // namespace

void ClientAccess::become(Credentials given, Authorization authorization) {
  using enum Credentials::Way;
  if (given.way == none || given.way == let_in)
    given.way = authorization.rules && !authorization.is_by_certificate ? let_in : none;
  credentials_ = std::move(given);
  authorization_ = std::move(authorization);
  list_version_ = server_.users().guard().list_version();
}

Result<void> ClientAccess::present(Credentials given) {
  auto authorization = server_.users().judge(given);
  if (!authorization) return std::unexpected(std::move(authorization).error());
  become(std::move(given), std::move(*authorization));
  return {};
}

Result<void> ClientAccess::renew() {
  Result<void> good = present(credentials_);
  if (good) return good;
  audit_refusal("closing its connection: " + good.error().message);
  authorization_.rules.reset();
  return good;
}

std::optional<ClientAccess::Denial> ClientAccess::denial_of(const CommandSpec& command, Args args) const {
  if (authorization_.rules == nullptr) {
    if (is_open_to_all(command)) return std::nullopt;
    return Denial{"NOAUTH Authentication required.", "a command without a password or a user's certificate"};
  }
  const auto denial = authorization_.rules->denial(command, args);
  if (!denial) return std::nullopt;
  if (denial->channel) {
    return Denial{"NOPERM No permissions to access a channel",
                  fmt::format("user {} may not use a channel with '{}'", authorization_.user, command.name),
                  &KvCounters::denied_channels};
  }
  if (denial->key) {
    return Denial{"NOPERM No permissions to access a key",
                  fmt::format("user {} may not use a key with '{}'", authorization_.user, command.name),
                  &KvCounters::denied_keys};
  }
  return Denial{fmt::format("NOPERM User {} has no permissions to run the '{}' command",
                            escape_controls(authorization_.user), command.name),
                fmt::format("user {} may not run '{}'", authorization_.user, command.name),
                &KvCounters::denied_commands};
}

// Checks all commands of a transaction again, because the user's rules may have changed since they were queued.
std::optional<ClientAccess::Denial> ClientAccess::denial_of_transaction(std::string_view encoded) const {
  if (may_do_everything()) return std::nullopt;
  DecodedEntry entry;
  const bool is_decoded = entry.decode(std::as_bytes(std::span(encoded))).has_value();
  KEEL_ASSERT(is_decoded, "a transaction decodes as it was encoded");
  for (std::size_t i = 0; i < entry.size(); ++i) {
    const Args args = entry.command(i);
    if (auto denial = denial_of(*CommandTable::get().find_in(args), args)) return denial;
  }
  return std::nullopt;
}

Result<void> ClientAccess::still_allows(std::string_view command) {
  const auto authorization = server_.users().judge(credentials_);
  if (authorization && authorization->rules && authorization->rules->allows(*CommandTable::get().find_in_full(command)))
    return {};
  const std::string why =
      fmt::format("user {} may not run '{}' any more", escape_controls(authorization_.user), command);
  audit_refusal(why);
  return fail(ErrorCode::denied, why);
}

bool ClientAccess::may_keep(const Subscriptions& subscriptions) const {
  const auto authorization = server_.users().judge(credentials_);
  return authorization && authorization->rules && allows_subscriptions(*authorization->rules, subscriptions);
}

// Puts the user's rules into the entry, because only the replicas learn which commands its scripts call.
void ClientAccess::add_script_terms(std::string& entry) const {
  static_assert(KvSettings::most_script_steps <= ScriptTerms::most_steps);
  ScriptTerms terms = script_limits(server_.settings(), server_.allows_long_scripts());
  if (may_do_everything()) return prepend_script_terms(terms, entry);
  const std::string rules = authorization_.rules->permissions_text();
  terms.user = authorization_.user;
  terms.rules = rules;
  prepend_script_terms(terms, entry);
}

// Whether the leader must confirm the access list before the command runs. A read normally needs no confirmation: it is
// authorized again when it runs, and the list is as new as the store.
bool ClientAccess::needs_newer_list(const CommandSpec& command, Args args, const KvTransaction& transaction,
                                    std::uint64_t end) const {
  const ListState state = server_.replica().list_state();
  // A client that sets or reads requirepass under a stale access list could still sign in as `default` afterwards, and
  // even an empty list may be stale. The password does not go through the log, so a leader needs the confirmation too.
  const bool learns_password = asks_for_requirepass(command, args) && !server_.users().requirepass().empty() &&
                               credentials_.way != Credentials::Way::requirepass;
  if ((learns_password || changes_auth_settings(command, args)) && !transaction.is_open())
    return end > list_asked_until_ || list_error_.has_value();
  if (state == ListState::leads) return false;
  const bool is_confirmed = end <= list_asked_until_ && !list_error_;
  if (!enters_log(command, transaction))
    return state == ListState::incomplete && !is_confirmed && !transaction.is_open() && reads_or_administers(command);
  if (is_confirmed) return state == ListState::leaderless;
  const Guard& guard = server_.users().guard();
  return state != ListState::follows || may_be_shut_out(credentials_.login, {}, guard) || !guard.access().users.empty();
}

void ClientAccess::list_answered(std::uint64_t until, const Result<Index>& result) {
  list_asked_until_ = until;
  list_error_ = result ? std::nullopt : std::optional(result.error());
}

void ClientAccess::record(const Denial& denial) {
  if (denial.counter != nullptr) ++(server_.counters().*denial.counter);
  audit_refusal(denial.for_audit);
}

void ClientAccess::audit_refusal(std::string_view why) {
  server_.users().guard().audit().refusal(redis_port_name, credentials_.login.from, why);
}

void ClientAccess::audit_change(std::string_view what) {
  server_.users().guard().audit().change(fmt::format("user {} at {} has run {}", authorization_.user, peer_, what));
}

}  // namespace keelkv
