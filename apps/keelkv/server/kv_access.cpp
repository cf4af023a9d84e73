// Authentication and authorization of a connection's client, and the requests that wait for them.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "keelkv/commands/command_table.hpp"
#include "keelkv/data/glob.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"
#include "keelkv/server/outcome.hpp"
#include "server/ports/port_access.hpp"

namespace keelkv {
namespace {

constexpr Duration longest_wait_for_hash = std::chrono::seconds(10);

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

Result<void> KvConnection::present(Credentials given) {
  auto authorization = server_.users().judge(given);
  if (!authorization) return std::unexpected(std::move(authorization).error());
  become(std::move(given), std::move(*authorization));
  return {};
}

void KvConnection::become(Credentials given, Authorization authorization) {
  using enum Credentials::Way;
  if (given.way == none || given.way == let_in)
    given.way = authorization.rules && !authorization.is_by_certificate ? let_in : none;
  session_.credentials = std::move(given);
  session_.authorization = std::move(authorization);
  list_version_ = server_.users().guard().list_version();
}

// A connection whose requests are held is authorized again only when they resume, because it may be changing its own
// user.
void KvConnection::reauthorize() {
  if (!subscriptions_.empty()) reauthorize_subscriptions();
  if (waiter_ != nullptr) waiter_->interrupt();
  if (held_ || expulsion_) return;
  const auto good = present(session_.credentials);
  if (good) return;
  audit_refusal("closing its connection: " + good.error().message);
  session_.authorization.rules.reset();
  expulsion_ = "NOAUTH " + good.error().message;
  expulsion_timer_.after(last_replies_timeout, [self = boost::intrusive_ptr(this)] { self->close(); });
  server_.touched(*this);
}

Result<void> KvConnection::still_allows(std::string_view command) {
  const auto authorization = server_.users().judge(session_.credentials);
  if (authorization && authorization->rules && authorization->rules->allows(*CommandTable::get().find_in_full(command)))
    return {};
  const std::string why =
      fmt::format("user {} may not run '{}' any more", escape_controls(session_.authorization.user), command);
  audit_refusal(why);
  return fail(ErrorCode::denied, why);
}

bool KvConnection::enters_log(const CommandSpec& command) const {
  return transaction_.is_open() ? command.name == "exec" && !transaction_.is_broken() : command.is_write();
}

// Whether the leader must confirm the access list before the command runs. A read normally needs no confirmation: it is
// authorized again when it runs, and the list is as new as the store.
bool KvConnection::needs_newer_list(const CommandSpec& command) const {
  const ListState state = server_.replica().list_state();
  // A client that sets or reads requirepass under a stale access list could still sign in as `default` afterwards, and
  // even an empty list may be stale. The password does not go through the log, so a leader needs the confirmation too.
  const bool learns_password = asks_for_requirepass(command, parser_.args()) &&
                               !server_.users().requirepass().empty() &&
                               session_.credentials.way != Credentials::Way::requirepass;
  if ((learns_password || changes_auth_settings(command, parser_.args())) && !transaction_.is_open())
    return !has_asked_for_list() || list_error_.has_value();
  if (state == ListState::leads) return false;
  const bool is_confirmed = has_asked_for_list() && !list_error_;
  if (!enters_log(command))
    return state == ListState::incomplete && !is_confirmed && !transaction_.is_open() && reads_or_administers(command);
  if (is_confirmed) return state == ListState::leaderless;
  const Guard& guard = server_.users().guard();
  return state != ListState::follows || may_be_shut_out(session_.credentials.login, {}, guard) ||
         !guard.access().users.empty();
}

// One confirmation of the access list covers all requests that have arrived completely. They are authorized again when
// they resume.
bool KvConnection::confirm_list(const CommandSpec& command) {
  if (has_asked_for_list() && list_error_) {
    const bool is_write = enters_log(command);
    if (!refuse(is_write ? write_failure(*list_error_) : read_failure(*list_error_))) return false;
    if (transaction_.is_open()) transaction_.clear();  // the refused command was EXEC
    if (is_write) ++server_.counters().not_appended;
    return true;
  }
  wait(Waiting::for_read);
  server_.replica().confirm_list(server_.deadline(), [self = boost::intrusive_ptr(this),
                                                      until = consumed_ + input_bytes()](const Result<Index>& result) {
    if (self->closed_) return;
    self->list_asked_until_ = until;
    self->list_error_ = result ? std::nullopt : std::optional(result.error());
    self->process();
    self->server_.touched(*self);
  });
  return false;
}

// Ends the connection once the writes in flight are answered. If a request is waiting, `error` is its reply.
bool KvConnection::leave(std::string_view error) {
  const bool has_request = parser_.parse(input_.readable()) == RespParser::Status::complete && !parser_.args().empty();
  if (!has_request || refuse(error)) ending_ = true;
  return false;
}

void KvConnection::audit_refusal(std::string_view why) {
  server_.users().guard().audit().refusal(redis_port_name, session_.credentials.login.from, why);
}

void KvConnection::audit_change(std::string_view what) {
  server_.users().guard().audit().change(
      fmt::format("user {} at {} has run {}", session_.authorization.user, session_.peer, what));
}

std::optional<KvConnection::Denial> KvConnection::denial_of(const CommandSpec& command, Args args) const {
  const Authorization& authorization = session_.authorization;
  if (authorization.rules == nullptr) {
    if (is_open_to_all(command)) return std::nullopt;
    return Denial{"NOAUTH Authentication required.", "a command without a password or a user's certificate"};
  }
  const auto denial = authorization.rules->denial(command, args);
  if (!denial) return std::nullopt;
  if (denial->channel) {
    return Denial{"NOPERM No permissions to access a channel",
                  fmt::format("user {} may not use a channel with '{}'", authorization.user, command.name),
                  &KvCounters::denied_channels};
  }
  if (denial->key) {
    return Denial{"NOPERM No permissions to access a key",
                  fmt::format("user {} may not use a key with '{}'", authorization.user, command.name),
                  &KvCounters::denied_keys};
  }
  return Denial{fmt::format("NOPERM User {} has no permissions to run the '{}' command",
                            escape_controls(authorization.user), command.name),
                fmt::format("user {} may not run '{}'", authorization.user, command.name),
                &KvCounters::denied_commands};
}

// Checks all commands of a transaction again, because the user's rules may have changed since they were queued.
std::optional<KvConnection::Denial> KvConnection::denial_of_transaction(std::string_view encoded) const {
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

// Puts the user's rules into the entry in the scratch buffer, because only the replicas learn which commands its
// scripts call.
void KvConnection::add_script_terms() {
  static_assert(KvSettings::most_script_steps <= ScriptTerms::most_steps);
  const std::uint64_t steps = server_.settings().max_script_steps;
  if (may_do_everything()) return prepend_script_terms({.max_steps = steps}, server_.scratch());
  const std::string rules = session_.authorization.rules->permissions_text();
  prepend_script_terms({.max_steps = steps, .user = session_.authorization.user, .rules = rules}, server_.scratch());
}

bool KvConnection::deny(const Denial& denial, bool is_exec) {
  if (!transaction_.is_open()) {
    if (!refuse(denial.error)) return false;
  } else if (!(is_exec ? abort_transaction(denial.error) : break_transaction(denial.error))) {
    return false;
  }
  if (denial.counter != nullptr) ++(server_.counters().*denial.counter);
  audit_refusal(denial.for_audit);
  return true;
}

void KvConnection::hold_requests() { held_ = replies_.open(); }

void KvConnection::release_requests(std::string reply) {
  await_hash(nullptr);
  if (closed_ || !held_) return;
  replies_.finish(*held_, std::move(reply), output_);
  server_.touched(*this);
}

// The wait for a password hash has a timeout. Otherwise clients that send a password and disconnect would still count
// towards max-clients.
void KvConnection::await_hash(net::Worker::Ticket ticket) {
  Executor& executor = server_.executor();
  executor.cancel(std::exchange(hash_timer_, TimerId()));
  hash_ = closed_ ? nullptr : std::move(ticket);
  if (hash_ == nullptr) return;
  hash_timer_ = executor.at(executor.now() + longest_wait_for_hash, [this] {
    release_requests("-BUSY too many passwords are being checked; nothing was done, try again later\r\n");
  });
}

}  // namespace keelkv
