#include "sim/operator/operator.hpp"

#include <algorithm>
#include <ranges>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "server/admin/admin_call.hpp"
#include "server/admin/backup_offer.hpp"
#include "server/group/invitation.hpp"

namespace keel::sim {
namespace {

constexpr Duration query_timeout = std::chrono::seconds(1);
constexpr Duration command_timeout = std::chrono::seconds(10);
// How long the operator waits after the last fault. A torn log makes an election wait for an absent voter, for
// RaftOptions::absent_member_wait.
constexpr Duration longest_wait = std::chrono::seconds(120);
constexpr Duration longest_poll_pause = std::chrono::milliseconds(400);

}  // namespace

Result<std::string> Console::ask(const Server& server, std::string_view target, std::optional<std::string_view> body,
                                 Duration timeout) {
  const AdminAddress address{server.host(), std::to_string(port_for_admin), std::string(simulated_token)};
  auto reply = call_admin(platform_, {address}, target, body, timeout);
  site_.run_until([] { return true; });  // a rule may have been broken meanwhile
  if (!reply) return std::unexpected(std::move(reply).error());
  if (reply->status == 200) return std::move(reply->body);
  return fail(is_refused_with(*reply, ErrorCode::unsupported) ? ErrorCode::unsupported : ErrorCode::failed,
              refusal_in(*reply));
}

bool Console::is_ready(const Server& server) { return ask(server, "/ready", {}, query_timeout).has_value(); }

Result<NodeReport> Console::status(const Server& server) {
  const auto json = ask(server, "/status", {}, query_timeout);
  return json ? parse_report(*json) : std::unexpected(json.error());
}

Result<std::string> Console::post(const Server& server, std::string_view target, const JsonObject& body) {
  const std::string json = body.text();
  auto reply = ask(server, target, json, command_timeout);
  site_.journal().note(TraceKind::client, server.id(), "admin",
                       fmt::format("{} {}: {}", target, json, reply ? "ok" : reply.error().message));
  return reply;
}

Result<Console::Backup> Console::back_up(const Server& server) {
  const bool has_commands = server.ledger().answered() > Index();
  const auto offer = post(server, "/backup", JsonObject());
  KEEL_ASSIGN(auto info, offer ? parse_backup_offer(*offer) : std::unexpected(offer.error()));
  Backup backup{std::move(info), {}};
  const SnapshotInfo& snapshot = backup.info.snapshot;
  if (snapshot.base.time == WallTime() && has_commands)
    site_.fail("backup", server.name() + " has made a backup without the time of the log");
  while (backup.state.size() < snapshot.bytes) {
    JsonObject request;
    request.add("index", snapshot.base.position.index.value()).add("offset", backup.state.size());
    KEEL_ASSIGN(const auto part, post(server, "/backup/part", request));
    if (part.empty()) site_.fail("backup", server.name() + " has sent only a part of its backup");
    backup.state += part;
  }
  return backup;
}

Operator::Operator(Site& site, FaultInjector& injector, Users& users)
    : site_(site), injector_(injector), users_(users), random_(site.new_random()) {}

void Operator::begin_step(std::uint64_t choice, bool is_calm) {
  random_ = Random(choice);
  is_calm_ = false;
  is_calm ? calm_down() : injector_.release();
}

// The pause lets connections that were cut time out, and elections end.
void Operator::calm_down() {
  if (std::exchange(is_calm_, true)) return;
  injector_.hold();
  site_.run_for(3 * site_.election_timeout());
  settle();
}

void Operator::begin_cluster(Ledger& ledger, std::string name, const std::vector<std::string>& hosts) {
  ledger_ = &ledger;
  cluster_ = std::move(name);
  founders_.clear();
  last_id_ = 0;
  for (const std::string& host : hosts)
    founders_[new_id()] = fmt::format("{}:{}", host, peer_port);
  for (const auto& [id, address] : founders_) {
    adopt(new_server(hosts[id - 1], {.cluster = cluster_, .id = id, .members = founders_, .directory = {}},
                     Purpose::member));
  }
  users_.use(ledger, cluster_);
}

std::vector<Server*> Operator::members() const {
  const auto all = std::views::values(members_);
  return {all.begin(), all.end()};
}

Server& Operator::any_member() {
  std::vector<Server*> all = members();
  if (std::ranges::any_of(all, &Server::is_on))
    std::erase_if(all, [](const Server* server) { return !server->is_on(); });
  return *random_.pick(all);
}

MemberAddresses Operator::addresses() const {
  MemberAddresses all;
  for (const auto& [id, server] : members_)
    all[id.value()] = server->address();
  return all;
}

Server& Operator::new_server(std::string host, ReplicaOptions options, Purpose purpose) {
  options.clients.token_file = "token";
  Server& server = site_.add_server(*ledger_, std::move(host), std::move(options));
  server.set_purpose(purpose);
  return server;
}

Server& Operator::new_joiner(std::uint64_t id, std::string host) {
  if (removed_ids_.erase(id) > 0) admit(id);
  ReplicaOptions options{.cluster = random_.chance(0.5) ? cluster_ : "",
                         .id = id,
                         .members = {{id, fmt::format("{}:{}", host, peer_port)}},
                         .directory = {}};
  for (std::uint64_t ports = random_.between(1, 3); ports > 0; --ports)
    options.join_through.push_back(any_member().address(port_for_admin));
  return new_server(std::move(host), std::move(options), Purpose::joiner);
}

void Operator::switch_on(Server& server) {
  for (Server& other : site_.servers()) {
    if (other.host() == server.host()) other.switch_off();
  }
  injector_.trip(server);
  server.switch_on();
}

void Operator::stop(Server& server) {
  if (random_.chance(0.3)) return server.switch_off();
  server.close();
  until(server.name() + " has ended", [&] { return !server.is_on(); });
}

void Operator::adopt(Server& server) { members_[server.id()] = &server; }

void Operator::retire(Server& server) {
  members_.erase(server.id());
  server.set_purpose(Purpose::stray);
  retired_.push_back(&server);
}

void Operator::until(std::string_view what, const std::function<bool()>& holds) {
  const SimTime limit = std::max(site_.now(), is_calm_ ? SimTime() : SimTime(site_.schedule().storm)) + longest_wait;
  for (Duration pause = longest_poll_pause / 16; !holds(); pause = std::min(2 * pause, longest_poll_pause)) {
    if (site_.now() > limit) site_.fail("progress", fmt::format("the operator still waits until {}", what));
    site_.run_for(pause);
  }
}

bool Operator::is_settled() {
  const auto is_expected = [&](const MemberReport& member, const Server* server) {
    return member.id == server->id().value() && member.address == server->address() && !member.wanted_role &&
           member.role == (roles_.contains(server->id()) ? roles_.at(server->id()) : "voter");
  };
  const std::vector<Server*> servers = members();
  if (!std::ranges::all_of(servers, [&](const Server* server) { return server->runs() || !server->is_on(); }))
    return false;
  return std::ranges::all_of(servers, [&](const Server* server) {
    if (!server->is_on()) return true;
    const auto report = console_.status(*server);
    return report && report->ready && report->commit >= report->members_index &&
           std::ranges::equal(report->members, servers, is_expected);
  });
}

// `expected` keeps a request that was delayed from undoing a later one.
void Operator::settle(std::string_view change) {
  until(fmt::format("all members are ready and agree on the members {}", list_of(members_of(addresses()))), [&] {
    if (is_settled()) return true;
    if (change.empty()) return false;
    const Server& asked = any_member();
    if (const auto report = console_.status(asked))
      (void)console_.post(asked, "/members",
                          JsonObject().add("changes", change).add("expected", report->members_index));
    return false;
  });
  for (Server* server : members())
    server->set_purpose(Purpose::member);
}

void Operator::wait_until_spare(const Server& server) {
  until("the leader can do without " + server.name(), [&] {
    const auto asked = console_.status(any_member());
    const auto leader = asked ? members_.find(NodeId(asked->leader)) : members_.end();
    if (leader == members_.end()) return false;
    const auto report = console_.status(*leader->second);
    return report && std::ranges::any_of(report->members, [&](const MemberReport& member) {
             return member.id == server.id().value() && member.can_stop.value_or(false);
           });
  });
}

void Operator::expect_never_ready(const Server& stray) {
  const SimTime end = site_.now() + std::chrono::seconds(2) + random_.between(2, 8) * site_.election_timeout();
  until("some seconds have passed", [&] {
    // A removed member may lead until it learns that its removal is committed.
    const auto completes_removal = [&] { return !members_.contains(stray.id()) && stray.runs() && stray.leads(); };
    if (!completes_removal() && console_.is_ready(stray) && !completes_removal())
      site_.fail("identity", stray.name() + " is ready, but is not that member");
    return site_.now() >= end;
  });
}

void Operator::remove(NodeId id) {
  removed_ids_.insert(id.value());
  settle(fmt::format("{} none", id.value()));
}

void Operator::admit(std::uint64_t id) {
  until(fmt::format("node {} is admitted", id), [&] {
    const Server& asked = any_member();
    const auto report = console_.status(asked);
    if (!report) return false;
    JsonObject request;
    request.add("changes", fmt::format("{} admit", id)).add("expected", report->members_index);
    return console_.post(asked, "/members", request).has_value();
  });
}

// The member must be switched off.
Server& Operator::replace(Server& member) {
  retire(member);
  Server& successor = new_joiner(member.id().value(), random_.chance(0.5) ? member.host() : site_.new_host());
  adopt(successor);
  switch_on(successor);
  settle();
  return successor;
}

// Without faults, a node that reports ready must soon apply a new command, and so all earlier ones.
void Operator::restart(Server& member) {
  stop(member);
  switch_on(member);
  until(member.name() + " is ready", [&] { return console_.is_ready(member); });
  if (!is_calm_) return;
  if (const auto applied = users_.submit_at(member, site_.election_timeout()); !applied)
    site_.fail("readiness",
               fmt::format("{} is ready, but a command fails: {}", member.name(), applied.error().message));
}

void Operator::apply_command(Server& member) {
  until(member.name() + " has applied a command",
        [&] { return member.runs() && users_.submit_at(member, recovery_bound); });
}

}  // namespace keel::sim
