#include "hosts/offline/host_ports.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "core/base/timeout.hpp"
#include "core/base/try.hpp"
#include "core/wire/fields.hpp"
#include "hosts/formats/range_format.hpp"
#include "server/admin/admin_call.hpp"
#include "server/admin/hex.hpp"

namespace keel {
namespace {

constexpr Duration longest_local_answer = std::chrono::seconds(10);
constexpr Duration longest_fresh_answer = std::chrono::seconds(30);
constexpr Duration pause_before_retry = std::chrono::seconds(1);
constexpr Duration pause_between_looks = std::chrono::milliseconds(50);
constexpr std::uint64_t slowest_transfer = 1u << 20;  // bytes per second
constexpr std::uint64_t groups_per_request = 500;

ErrorCode code_of_refusal(const AdminReply& reply) {
  if (reply.status == 401) return ErrorCode::denied;
  for (int number = 0; number <= UINT8_MAX; ++number) {
    const auto code = wire::error_code_of(static_cast<std::uint8_t>(number));
    if (code && is_refused_with(reply, *code)) return *code;
  }
  return ErrorCode::failed;
}

bool may_end_by_itself(ErrorCode code) {
  using enum ErrorCode;
  constexpr std::array passing{io,        timed_out, no_leader, not_leader, leadership_lost, stopping,
                               discarded, conflict,  no_quorum, overloaded, not_found};
  return std::ranges::count(passing, code) > 0;
}

// The history is 0 on a host that has not heard from a leader yet.
bool are_of_two_clusters(const Inventory& a, const Inventory& b) {
  return a.history != b.history && a.history != hex_number(0) && b.history != hex_number(0);
}

}  // namespace

std::string name_of_group(std::uint64_t id, const std::optional<KeyRange>& keys) {
  return fmt::format("group {}{}", id, keys ? " with the keys " + multi::describe(*keys) : "");
}

Duration ReachedHosts::silence_for_question(bool has_substitute) const {
  const auto substitute = has_substitute ? waits::Substitute::next : waits::Substitute::none;
  return waits::limits_for(purpose_, waits::Request::question, substitute, attempt_).silence;
}

Result<std::size_t> ReachedHosts::port_of(std::uint64_t host) const {
  const std::size_t port = port_of_.at(host);
  if (dropped_.contains(port)) return std::unexpected(dropped_.at(port));
  return port;
}

Result<std::string> ReachedHosts::post(std::size_t port, std::string_view target, std::string_view body,
                                       Duration timeout, Duration silence) {
  const auto at_port = [&](ErrorCode code, std::string_view why) {
    return fail(code, fmt::format("{}: {}", ports_.name(port), why));
  };
  auto reply = ports_.post(port, target, body, timeout, silence);
  if (!reply && reply.error().code == ErrorCode::timed_out && purpose_ == waits::Purpose::backup)
    dropped_.emplace(port, at_port(ErrorCode::timed_out, reply.error().message).error());
  // A host that is killed closes the connection without a reply, which says nothing about its data.
  if (!reply)
    return at_port(reply.error().code == ErrorCode::corrupt ? ErrorCode::io : reply.error().code,
                   reply.error().message);
  if (reply->status == 200) return std::move(reply->body);
  if (reply->status == 404)
    return at_port(ErrorCode::unsupported, "this command needs a newer release on the host: upgrade it");
  return at_port(code_of_refusal(*reply), refusal_in(*reply));
}

Result<void> ReachedHosts::connect() {
  Result<void> connected = connect_within(silence_for_question(true));
  if (connected || dropped_.empty() || attempt_ != waits::Attempt::first) return connected;
  return connect_within(silence_for_question(false));
}

Result<void> ReachedHosts::connect_within(Duration silence) {
  dropped_.clear();
  std::map<std::uint64_t, Inventory> found;
  std::map<std::uint64_t, std::size_t> ports;
  std::optional<Error> problem;
  for (std::size_t port = 0; port < ports_.size(); ++port) {
    const auto json = post(port, inventory_path, to_json(InventoryQuery{.local = true}), longest_local_answer, silence);
    auto host = json ? parse_inventory(*json) : std::unexpected(json.error());
    if (!host) {
      if (!problem || may_end_by_itself(problem->code)) problem = host.error();
      continue;
    }
    const auto other =
        std::ranges::find_if(found, [&](const auto& each) { return are_of_two_clusters(each.second, *host); });
    if (other != found.end() && purpose_ != waits::Purpose::salvage) {
      return fail(ErrorCode::invalid, fmt::format("{} and {} are hosts of different clusters: name only one cluster's",
                                                  ports_.name(ports.at(other->first)), ports_.name(port)));
    }
    ports.emplace(host->host, port);
    found.emplace(host->host, std::move(*host));
  }
  if (found.empty()) return std::unexpected(problem.value_or(Error{ErrorCode::invalid, "no admin port was named"}));
  hosts_ = std::move(found);
  ports.merge(port_of_);  // a caller may still ask for a host that has gone
  port_of_ = std::move(ports);
  return {};
}

Result<Inventory> ReachedHosts::ask(std::uint64_t host, const InventoryQuery& query) {
  KEEL_ASSIGN(const auto port, port_of(host));
  const auto could_answer = [&](const auto& each) { return each.first != host && port_of(each.first).has_value(); };
  KEEL_ASSIGN(const auto json,
              post(port, inventory_path, to_json(query), query.local ? longest_local_answer : longest_fresh_answer,
                   silence_for_question(std::ranges::any_of(hosts_, could_answer))));
  return parse_inventory(json);
}

Result<CopyReply> ReachedHosts::send(std::uint64_t host, std::string_view target, std::string_view body,
                                     Duration timeout) {
  KEEL_ASSIGN(const auto port, port_of(host));
  KEEL_ASSIGN(const auto json, post(port, target, body, timeout, longest_timeout));
  return parse_copy_reply(json);
}

// A host that is cut off from the others answers, but would make each group wait for a leader.
Result<BackupInfo> ReachedHosts::back_up(std::uint64_t host, const std::filesystem::path& file,
                                         const BackupOptions& options, waits::Request request,
                                         waits::Substitute substitute) {
  KEEL_ASSIGN(const auto port, port_of(host));
  if (substitute == waits::Substitute::dropped && dropped_.empty()) substitute = waits::Substitute::none;
  const waits::Limits limits = waits::limits_for(purpose_, request, substitute, attempt_);
  Result<BackupInfo> made = ports_.back_up(port, file, options, limits.timeout, limits.silence);
  if (!made && made.error().code == ErrorCode::timed_out && limits.may_cut_short()) was_cut_short_ = true;
  if (!made && (made.error().code == ErrorCode::timed_out || made.error().code == ErrorCode::no_leader))
    dropped_.emplace(port, made.error());
  return made;
}

Result<Inventory> ReachedHosts::ask_any(const InventoryQuery& query) {
  auto host = hosts_.lower_bound(last_answering_);
  Result<Inventory> answer;
  for (std::size_t left = hosts_.size(); left > 0; --left, ++host) {
    if (host == hosts_.end()) host = hosts_.begin();
    last_answering_ = host->first;
    if (answer = ask(host->first, query); answer) break;
  }
  return answer;
}

Result<Inventory> ReachedHosts::list(std::uint64_t host, bool local) {
  std::vector<InventoryGroup> groups;
  for (InventoryQuery query{.limit = groups_per_request, .local = local};;) {
    KEEL_ASSIGN(auto page, host == 0 ? ask_any(query) : ask(host, query));
    std::ranges::move(page.groups, std::back_inserter(groups));
    if (page.next <= query.after) {
      page.groups = std::move(groups);
      return page;
    }
    query.after = page.next;
  }
}

Result<void> ReachedHosts::insist(const std::function<Result<void>()>& attempt) {
  note_progress();
  attempt_ = waits::Attempt::first;
  while (true) {
    was_cut_short_ = false;
    Result<void> result = attempt();
    if (result) return result;
    const bool is_late = ports_.now() >= progressed_at_ + patience_;
    const auto next = waits::attempt_after(attempt_, {.may_pass = may_end_by_itself(result.error().code) && !is_late,
                                                      .has_dropped = !dropped_.empty(),
                                                      .was_cut_short = was_cut_short_});
    if (!next) return result;
    attempt_ = *next;
    ports_.pause(pause_before_retry);
    (void)connect();  // if no host answers, the next attempt says so
  }
}

Result<InventoryGroup> ReachedHosts::await_replicas(std::uint64_t group, std::uint64_t bytes, bool only_running) {
  const Instant deadline = ports_.now() + patience_ + std::chrono::seconds(bytes / slowest_transfer);
  for (;; ports_.pause(pause_between_looks)) {
    KEEL_ASSIGN(auto now, ask_any({.id = group}));
    if (now.groups.empty()) {
      return fail(ErrorCode::failed, fmt::format("the import of group {} was given up: {}", group,
                                                 now.refusal.empty() ? "the group was removed" : now.refusal));
    }
    InventoryGroup& listed = now.groups.front();
    const bool may_wait = !only_running || std::ranges::includes(now.up, listed.voters);
    if (!listed.is_unborn && (!listed.lacks_replicas || !may_wait)) return std::move(listed);
    if (ports_.now() < deadline) continue;
    return fail(ErrorCode::timed_out,
                fmt::format("group {} has not reached all its voters yet: they must be up and have disk space. The "
                            "hosts go on with it; see `keelctl groups`",
                            group));
  }
}

}  // namespace keel
