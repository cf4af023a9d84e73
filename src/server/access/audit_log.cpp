#include "server/access/audit_log.hpp"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/raft/access_list.hpp"
#include "core/raft/holds.hpp"
#include "runtime/tls/context.hpp"
#include "server/access/rights.hpp"

namespace keel {
namespace {

constexpr std::size_t longest_audit_line = 1000;

std::vector<Revocation> only_in(const AccessList& one, const AccessList& other) {
  const auto key = [](const Revocation& each) {
    return std::tuple(each.issued_until, each.node, std::string_view(each.user), each.removed_at);
  };
  std::set<decltype(key(Revocation()))> known;
  for (const Revocation& each : other.revoked)
    known.insert(key(each));
  std::vector<Revocation> rest = one.revoked;
  std::erase_if(rest, [&](const Revocation& each) { return is_hold(each) || known.contains(key(each)); });
  return rest;
}

std::string state_of(const User& user) {
  return fmt::format("role {}, {}, passwords: {}{}", to_string(user.role), user.is_enabled ? "enabled" : "disabled",
                     user.password_hashes.size(), user.rules.empty() ? "" : ", rules: " + user.rules);
}

}  // namespace

void AuditLog::refusal(std::string_view port, const net::Address& from, std::string_view why) {
  ++refusals_;
  open_window();
  why = why.substr(0, longest_audit_line);
  if (told_.size() < max_refusals && told_.insert(fmt::format("{} {} {}", port, from.host, why)).second)
    return warn(fmt::format("refused {} at {}: {}", from.text(), port, why));
  ++refusals_left_out_;
}

void AuditLog::change(std::string_view line) {
  open_window();
  if (++changes_told_ > max_changes) {
    ++changes_left_out_;
    return;
  }
  log_.write(LogSubject::audit, LogLevel::info, escape_controls(line.substr(0, longest_audit_line)));
}

void AuditLog::changes(const AccessList& before, const AccessList& after) {
  for (const User& user : before.users) {
    if (after.find(user.name) == nullptr) change(fmt::format("user {} is removed", user.name));
  }
  for (const User& user : after.users) {
    const User* earlier = before.find(user.name);
    if (earlier != nullptr && *earlier == user) continue;
    const bool has_new_password = earlier != nullptr && earlier->password_hashes != user.password_hashes;
    change(fmt::format("user {} is {}{}: {}", user.name, earlier == nullptr ? "added" : "changed",
                       has_new_password ? ", with other passwords" : "", state_of(user)));
  }
  if (before.revoked != after.revoked) {
    std::vector<NodeId> ids;
    const std::vector<NodeId> held = after.held_ids();
    std::ranges::set_symmetric_difference(before.held_ids(), held, std::back_inserter(ids));
    for (const NodeId id : ids)
      change(fmt::format("node {} is {}", id.value(),
                         std::ranges::binary_search(held, id) ? "held out" : "not held out any more"));
    const std::vector<Revocation> added = only_in(after, before);
    for (const Revocation& each : only_in(before, after)) {
      const auto replaces = [&](const Revocation& other) {
        return is_merged(other) || (other.node == each.node && other.user == each.user);
      };
      if (std::ranges::none_of(added, replaces))
        change(fmt::format("the certificates of {} are not revoked any more", holder_of(each)));
    }
    for (const Revocation& each : added) {
      change(fmt::format("the certificates of {} that were issued until {} are revoked", holder_of(each),
                         tls::time_text(each.issued_until)));
    }
  }
  if (before.requires_tls != after.requires_tls)
    change(after.requires_tls ? "the cluster requires TLS" : "the cluster does not require TLS any more");
}

void AuditLog::warn(std::string_view line) const {
  log_.write(LogSubject::audit, LogLevel::warn, escape_controls(line));
}

void AuditLog::open_window() {
  if (!window_end_.is_set() && !is_stopped_) window_end_.after(window, [this] { close_window(); });
}

void AuditLog::close_window() {
  told_.clear();
  changes_told_ = 0;
  if (const auto count = std::exchange(refusals_left_out_, 0); count > 0)
    warn(fmt::format("{} more refusals in the last 10 s are not shown", count));
  if (const auto count = std::exchange(changes_left_out_, 0); count > 0)
    warn(fmt::format("{} more changes in the last 10 s are not shown", count));
}

void AuditLog::stop() {
  is_stopped_ = true;
  window_end_.cancel();
}

}  // namespace keel
