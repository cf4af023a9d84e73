// The port runs on the replica's loop, because a health check that passed while that loop is blocked would be wrong.
#include "server/ports/admin_port.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "core/raft/holds.hpp"
#include "keel/base/json.hpp"
#include "node/node_internals.hpp"
#include "runtime/net/same_address.hpp"
#include "server/admin/backup_offer.hpp"
#include "server/admin/configuration_text.hpp"
#include "server/admin/group_copies.hpp"
#include "server/group/invitation.hpp"
#include "server/ports/page.hpp"
#include "server/ports/port_access.hpp"
#include "server/ports/recipe_view.hpp"
#include "server/ports/redundancy_report.hpp"
#include "server/ports/repeated_change.hpp"

namespace keel {
namespace {

constexpr PortNames admin_port{.users = "admin requests",
                               .token_option = "`AdminOptions::token_file`",
                               .token_role = UserRole::admin,
                               .scheme = "http"};

Error has_no_groups() { return {ErrorCode::invalid, "this node is no keel::Host, and has no groups"}; }

// Health checks need no credentials, so this message reveals no details.
constexpr std::string_view has_failed = "this node has failed; its log and its status say why";

constexpr std::size_t max_admin_handshakes = 128;
constexpr Duration usual_verify_timeout = std::chrono::minutes(1);

std::string keel_version() {
  return fmt::format("{}.{}.{}", KEEL_VERSION_MAJOR, KEEL_VERSION_MINOR, KEEL_VERSION_PATCH);
}

AdminAnswer yes_or_no(const std::string& why_not) {
  if (!why_not.empty()) return refuse(503, why_not);
  return {.body = "{\"ok\":true}\n"};
}

std::string why_writes_are_refused(const AdminOptions& options) {
  try {
    return options.why_writes_are_refused ? options.why_writes_are_refused() : "";
  } catch (...) {
    return "unknown, because `AdminOptions::why_writes_are_refused` threw an exception";
  }
}

// The HTTP status for a command that failed.
unsigned status_of(ErrorCode code) {
  switch (code) {
    case ErrorCode::invalid:
    case ErrorCode::not_found: return 400;
    case ErrorCode::denied: return 403;
    case ErrorCode::not_leader:
    case ErrorCode::no_leader:
    case ErrorCode::conflict:
    case ErrorCode::exists:
    case ErrorCode::no_quorum:
    case ErrorCode::discarded:
    case ErrorCode::leadership_lost: return 409;
    case ErrorCode::timed_out: return 504;
    default: return 503;
  }
}

AdminAnswer answer_to(const Error& error) {
  JsonObject json;
  json.add("error", error.message).add("code", to_string(error.code));
  if (error.leader != 0) json.add("leader", error.leader);
  return {.status = status_of(error.code), .body = json.text() + "\n"};
}

Completion<bool> answer_with_changed(HttpServer::Answer answer) {
  return [answer = std::move(answer)](const Result<bool>& changed) mutable {
    answer(changed ? AdminAnswer{.body = JsonObject().add("changed", *changed).text() + "\n"}
                   : answer_to(changed.error()));
  };
}

// The request's details for the audit log, without any password.
std::string audit_text_of(const AdminRequest& request) {
  if (request.path() == restore_path)
    return fmt::format(" of group {}", parse_restore_request(request.body).value_or(RestoreRequest()).group.id);
  if (request.path() != "/users") {
    CommandBody body(request.body, {"changes",
                                    "settings",
                                    "expected",
                                    "to",
                                    "node",
                                    "user",
                                    "issued_until_ms",
                                    "undo",
                                    "require",
                                    "id",
                                    "voters",
                                    "data",
                                    "from",
                                    "file",
                                    "above",
                                    "above_term",
                                    "keep_position",
                                    "group",
                                    "timeout_ms",
                                    "force",
                                    "local",
                                    "without_gate_data",
                                    "whole_log",
                                    "last_index"});
    return body.status() ? " " + request.body : "";
  }
  CommandBody body(request.body, {"name", "role", "password", "enabled", "remove", "force"});
  return body.status() ? " for user " + body.text("name") : "";
}

CommandBody backup_body_of(const AdminRequest& request) {
  return CommandBody(request.body, {"local", "without_gate_data", "timeout_ms", "group", "whole_log", "last_index"});
}

// A backup of what this node has must work when the cluster has lost its majority.
bool is_local_backup(const AdminRequest& request) {
  if (request.path() == inventory_path) return parse_inventory_query(request.body).value_or(InventoryQuery()).local;
  if (request.path() != "/backup") return request.path() == "/backup/part";
  CommandBody body = backup_body_of(request);
  return body.status() && (body.flag("local") || body.flag("whole_log"));
}

// A digest is a string, because JSON readers round large numbers.
std::string json_of(const StateCheck& check) {
  std::vector<JsonObject> members;
  for (const MemberCheck& member : check.members) {
    JsonObject& json = members.emplace_back();
    json.add("id", member.id.value()).add("verdict", to_string(member.verdict));
    if (member.digest) json.add("digest", fmt::format("{}:{:016x}", member.digest->method, member.digest->value));
    json.add("stopped", member.is_stopped);
  }
  JsonObject json;
  return json.add("index", check.index.value()).add("outcome", to_string(check.outcome)).add("members", members).text();
}

std::string json_of(const ChangeDone& done, bool names_revoked) {
  JsonObject json;
  json.add("members_index", done.members_index.value()).add("changed", !done.was_in_force);
  std::vector<std::uint64_t> ids(done.absent.size());
  std::ranges::transform(done.absent, ids.begin(), [](NodeId id) { return id.value(); });
  if (names_revoked) json.add("revoked", ids);
  return json.text();
}

// A request that waits keeps its connection, so there are limits in tiers. Commands leave some connections for changes
// of access, changes of access leave some for requests that need no leader, and all leave some for health checks.
std::size_t connections_for(const AdminAuth::Need& need, bool changes_access) {
  constexpr std::size_t reserve = 2;
  if (need.role == UserRole::none) return HttpServer::max_connections;
  if (!need.needs_leader) return HttpServer::max_connections - reserve;
  return HttpServer::max_connections - (reserve * (changes_access ? 2 : 3));
}

// The member whose place this join takes without changing its address; otherwise null.
const Member* replaced_in_place(const Configuration& members, const std::vector<MemberChange>& changes) {
  if (members.format_level < format_with_peer_questions) return nullptr;  // a node of 0.6 cannot say who it is
  if (changes.size() != 1 || !changes.front().directory) return nullptr;
  const MemberChange& join = changes.front();
  const Member* const member = members.find(join.id);
  const bool is_replaced = member != nullptr && member->directory != join.directory;
  return is_replaced && net::is_same_address(member->address, join.address.value_or(member->address)) ? member
                                                                                                      : nullptr;
}

// A server has its own certificate or the admin token, unless the port needs neither.
bool speaks_for(const Caller& caller, NodeId server) {
  if (caller.kind == Caller::Kind::node) return caller.node == server;
  return caller.kind != Caller::Kind::user && caller.role == UserRole::admin;
}

}  // namespace

// One row for each path. A query answers at once; a command changes something or reveals the state, and may take its
// time.
struct Admin::Route {
  std::string_view path;
  UserRole role = UserRole::admin;
  AdminAnswer (Admin::*query)(const AdminRequest& request) = nullptr;
  void (Admin::*command)(const AdminRequest& request, Answer answer) = nullptr;
  void (AccessRoutes::*edit)(std::string_view body, Permit permit, Completion<bool> done) = nullptr;  // a command too
  bool shows_groups = false;
  void (Admin::*slow_query)(const AdminRequest& request, Answer answer) = nullptr;  // may ask another thread

  [[nodiscard]] bool is_command() const { return command != nullptr || edit != nullptr; }
};

void Admin::handle(const AdminRequest& request, Answer answer) {
  static constexpr Route routes[] = {
      {.path = "/", .role = UserRole::none, .query = &Admin::page},
      {.path = "/health", .role = UserRole::none, .query = &Admin::health},
      {.path = "/ready", .role = UserRole::none, .query = &Admin::ready},
      {.path = "/status", .role = UserRole::read, .query = &Admin::status},
      {.path = "/redundancy", .role = UserRole::read, .query = &Admin::redundancy},
      {.path = "/metrics", .role = UserRole::read, .shows_groups = true, .slow_query = &Admin::metrics},
      {.path = "/groups", .role = UserRole::read, .query = &Admin::groups, .shows_groups = true},
      {.path = "/events", .role = UserRole::read, .query = &Admin::events},
      {.path = "/recipes", .role = UserRole::read, .slow_query = &Admin::recipes},
      {.path = "/join", .query = &Admin::join},
      {.path = "/access", .query = &Admin::access},
      {.path = "/users", .edit = &AccessRoutes::change_user},
      {.path = "/revoke", .edit = &AccessRoutes::revoke},
      {.path = "/tls", .edit = &AccessRoutes::require_tls},
      {.path = "/transfer", .command = &Admin::transfer},
      {.path = "/members", .command = &Admin::members},
      {.path = "/verify", .command = &Admin::verify},
      {.path = "/accept-release", .command = &Admin::accept_release},
      {.path = "/backup", .command = &Admin::backup},
      {.path = "/backup/part", .command = &Admin::backup_part},
      {.path = "/groups/create", .command = &Admin::change_groups},
      {.path = "/groups/move", .command = &Admin::change_groups},
      {.path = "/groups/remove", .command = &Admin::change_groups},
      {.path = "/groups/import", .command = &Admin::change_groups},
      {.path = "/groups/drain", .command = &Admin::change_groups},
      {.path = "/groups/pause", .command = &Admin::change_groups},
      {.path = "/groups/resume", .command = &Admin::change_groups},
      {.path = "/groups/keep", .command = &Admin::change_groups},
      {.path = "/groups/inventory", .command = &Admin::copy_groups},
      {.path = "/groups/recover", .command = &Admin::copy_groups},
      {.path = "/groups/restore", .command = &Admin::copy_groups},
      {.path = "/groups/restore/part", .command = &Admin::copy_groups},
  };
  const Route* route = std::ranges::find(routes, request.path(), &Route::path);
  if (route == std::end(routes)) route = nullptr;
  // This shows no more than the status, and must work without a leader. Older releases answer with an invitation.
  static constexpr Route start_question{.path = "/join", .role = UserRole::read, .slow_query = &Admin::standing};
  if (request.path() == start_question.path && request.number("start") != 0) route = &start_question;
  const UserRole elsewhere = request.path() == "*" ? UserRole::none : UserRole::read;
  const bool is_command = route != nullptr && route->is_command();
  const AdminAuth::Need need{
      .role = route != nullptr ? route->role : elsewhere,
      .is_command = is_command,
      .serves_joining = request.path() == "/join" || request.path() == "/members",
      .needs_leader = is_command && request.method == AdminRequest::Method::post && !is_local_backup(request)};
  if (server_.unanswered() > connections_for(need, is_command && route->edit != nullptr))
    return answer(refuse(503, "too many admin requests are waiting; try again", ErrorCode::overloaded));
  auth_.admit(request, need,
              [this, route, &request,
               answer = std::move(answer)](std::expected<AdminAuth::Admitted, AdminAnswer> admitted) mutable {
                if (!admitted) return answer(std::move(admitted).error());
                const Caller& caller = admitted->caller;
                if (caller.kind != Caller::Kind::node || route == nullptr || route->role == UserRole::none ||
                    asks_to_join(request, caller.node))
                  return serve(route, request, *admitted, std::move(answer));
                answer(auth_.deny(request, caller,
                                  {ErrorCode::denied, "a node's certificate allows only joining under its own id"}));
              });
}

bool Admin::asks_to_join(const AdminRequest& request, NodeId node) const {
  if (request.path() == "/join") return request.number("id") == node.value() || request.number("id") == 0;
  CommandBody body(request.body, {"changes"});
  if (!body.status()) return false;
  const auto changes = parse_member_changes(body.text("changes"));
  return changes && is_own_join(*changes, node, node_.raft().configurations().current()->format_level);
}

void Admin::serve(const Route* route, const AdminRequest& request, const AdminAuth::Admitted& admitted, Answer answer) {
  const Caller& caller = admitted.caller;
  using Method = AdminRequest::Method;
  if (request.path() == "*") return answer({.type = {}, .allow = "GET, HEAD, OPTIONS, POST"});
  if (route == nullptr) return answer(refuse(404, "no such path; docs/reference/admin.md lists them"));
  const bool is_command = route->is_command();
  if (is_command && request.method == Method::post) {
    if (route->command != &Admin::backup_part && route->path != inventory_path && route->path != restore_part_path)
      parts_.guard.audit().change(
          fmt::format("{} at {} asks for {}{}", who_is(caller), caller.address, route->path, audit_text_of(request)));
    if (route->edit != nullptr)
      return (access_routes_.*route->edit)(request.body, admitted.permit, answer_with_changed(std::move(answer)));
    return (this->*route->command)(request, std::move(answer));
  }
  if (!is_command && request.method == Method::get) {
    if (route->slow_query == &Admin::standing && parts_.seeker != nullptr) {
      if (const auto question = StartQuestion::in(request); speaks_for(caller, question.from))
        parts_.seeker->heard(question, ClusterSeeker::AskedAt::admin_port);
    }
    auto query = [this, route, request, answer = std::move(answer)]() mutable {
      if (route->query != nullptr) return answer((this->*route->query)(request));
      (this->*route->slow_query)(request, std::move(answer));
    };
    if (!route->shows_groups || parts_.groups == nullptr) return query();
    return parts_.groups->survey(route->slow_query == &Admin::metrics, std::move(query));
  }

  AdminAnswer other = refuse(405, is_command ? "use POST" : "use GET");
  // HAProxy checks with OPTIONS by default, and looks only at the status.
  if (request.method == Method::options)
    other = request.is_health_check() ? (this->*route->query)(request) : AdminAnswer{.type = {}};
  other.allow = is_command ? "OPTIONS, POST" : "GET, HEAD, OPTIONS";
  answer(std::move(other));
}

AdminAnswer Admin::page(const AdminRequest&) {
  return {.body = std::string(admin_page), .type = "text/html; charset=utf-8"};
}

// Whether to restart the process: only if it cannot recover by itself.
AdminAnswer Admin::health(const AdminRequest&) {
  return yes_or_no(node_.status().failure ? std::string(has_failed) : "");
}

AdminAnswer Admin::ready(const AdminRequest&) { return yes_or_no(why_not_ready(node_.status())); }

AdminAnswer Admin::status(const AdminRequest&) {
  NodeReport report = report_of(view());
  if (parts_.groups != nullptr) parts_.groups->add_to(report);
  if (was_removed()) report.removed = true;
  if (std::string why = why_writes_are_refused(options_); !why.empty()) report.writes_refused = std::move(why);
  return {.body = to_json(report) + "\n"};
}

AdminAnswer Admin::redundancy(const AdminRequest&) {
  Redundancy groups{.failures_tolerated = max_members, .can_stop = {}};
  if (parts_.groups != nullptr) parts_.groups->limit(groups);
  const auto of_groups = parts_.groups == nullptr ? std::nullopt : std::optional(groups.failures_tolerated);
  return {.body = to_json(redundancy_report(node_.status(), parts_.peers.stats(), of_groups)) + "\n"};
}

void Admin::metrics(const AdminRequest&, Answer answer) {
  MetricsText text;
  add_metrics(view(), parts_.events, text);
  parts_.guard.add_metrics(text);
  add_recipe_metrics(node_, text);
  if (parts_.groups != nullptr) parts_.groups->add_metrics(text);
  if (parts_.clients != nullptr)
    text.gauge("keel_clients", "Clients that are connected.", static_cast<double>(parts_.clients->clients()));
  if (const DescriptorBudget& budget = parts_.platform.network().descriptors(); budget.is_limited()) {
    const OpenFiles files = budget.files();
    text.gauge("keel_open_files", "File descriptors that the process has open.", static_cast<double>(files.open));
    text.gauge("keel_max_open_files", "The limit of open files of the process.", static_cast<double>(files.limit));
  }
  program_metrics_.add_to(std::move(text), [answer = std::move(answer)](Result<std::string> all) mutable {
    if (!all) return answer(refuse(500, all.error().message));
    answer({.body = std::move(*all), .type = "text/plain; version=0.0.4; charset=utf-8"});
  });
}

AdminAnswer Admin::events(const AdminRequest& request) {
  return {.body = parts_.events.json(request.number("run"), request.number("after")) + "\n"};
}

// Returns what a new node needs to join. If the request names the id of a running member, it is refused.
AdminAnswer Admin::join(const AdminRequest& request) {
  const Raft& raft = node_.raft();
  if (raft.commit() <= Index(1) && raft.log().last().index <= Index(2))
    return refuse(503, "this node is new itself; ask another one, or try again");
  const Configuration& members = *raft.configurations().current();
  const NodeId id(request.number("id"));
  const Member* const known = members.find(id);
  if (known != nullptr && (id == raft.options().id || parts_.peers.is_connected(*known))) {
    return refuse(409, fmt::format("node {} is a member and runs at {}: give the new node another id, or stop that one",
                                   id.value(), known->address));
  }
  return {.body =
              Invitation{*raft.genesis(), members, raft.leader(), request.number("restrictions") != 0}.json() + "\n"};
}

void Admin::standing(const AdminRequest& request, Answer answer) {
  answer_start_question(node_, parts_.seeker != nullptr && parts_.seeker->agrees(), StartQuestion::in(request),
                        [answer = std::move(answer)](const Result<Standing>& own) mutable {
                          answer(own ? AdminAnswer{.body = own->json() + "\n"} : answer_to(own.error()));
                        });
}

AdminAnswer Admin::access(const AdminRequest&) { return {.body = access_routes_.json() + "\n"}; }

AdminAnswer Admin::groups(const AdminRequest& request) {
  const auto json = parts_.groups == nullptr ? std::unexpected(has_no_groups()) : parts_.groups->list(request);
  return json ? AdminAnswer{.body = *json + "\n"} : answer_to(json.error());
}

void Admin::recipes(const AdminRequest& request, Answer answer) {
  auto send = [answer = std::move(answer)](const Result<std::string>& json) mutable {
    answer(json ? AdminAnswer{.body = *json + "\n"} : answer_to(json.error()));
  };
  if (parts_.groups == nullptr)
    return send(request.parameter("group").empty() ? recipes_json(node_) : std::unexpected(has_no_groups()));
  const GroupId group(request.number("group"));
  if (group == GroupId()) return send(fail(ErrorCode::invalid, "this node is a host: name the group with the recipes"));
  parts_.groups->list_recipes(group, std::move(send));
}

void Admin::change_groups(const AdminRequest& request, Answer answer) {
  if (parts_.groups == nullptr) return answer(answer_to(has_no_groups()));
  parts_.groups->change(request, [answer = std::move(answer)](const Result<void>& done) mutable {
    answer(done ? yes_or_no("") : answer_to(done.error()));
  });
}

void Admin::copy_groups(const AdminRequest& request, Answer answer) {
  if (parts_.groups == nullptr) return answer(answer_to(has_no_groups()));
  parts_.groups->copy(request, [answer = std::move(answer)](const Result<std::string>& json) mutable {
    answer(json ? AdminAnswer{.body = *json + "\n"} : answer_to(json.error()));
  });
}

// The body is {"to": 3}. Without "to", the best successor is chosen.
void Admin::transfer(const AdminRequest& request, Answer answer) {
  CommandBody body(request.body, {"to"});
  const NodeId to = body.node("to");
  if (!body.status()) return answer(answer_to(body.status().error()));
  node_.transfer_leadership(to, [&node = node_, to, answer = std::move(answer)](const Result<void>& done) mutable {
    // The leader refuses a transfer to itself as `invalid`.
    const bool leads_already =
        !done && done.error().code == ErrorCode::invalid && to != nobody && node.raft().leader() == to;
    if (!done && !leads_already) return answer(answer_to(done.error()));
    answer({.body = JsonObject().add("leader", node.raft().leader().value()).text() + "\n"});
  });
}

// {"changes": "4 voter 10.0.0.4:7101, 3 none", "settings": "election_timeout=2s", "expected": 41}
void Admin::members(const AdminRequest& request, Answer answer) {
  CommandBody body(request.body, {"changes", "settings", "expected"});
  const std::string text = body.text("changes");
  ChangeOptions options;
  if (const Index of_joiner(request.number("expected")); of_joiner != Index()) options.expected = of_joiner;
  if (body.has("expected")) options.expected = Index(body.number("expected"));
  const std::string settings = body.text("settings");
  if (!body.status()) return answer(answer_to(body.status().error()));
  Result<std::vector<MemberChange>> changes;
  if (body.has("changes") || !body.has("settings")) changes = parse_member_changes(text);
  if (!changes) return answer(answer_to(changes.error()));
  for (MemberChange& each : *changes) {
    if (each.role == MemberRole::none && request.number("replaces") == each.id.value()) each.hold = false;
  }
  if (body.has("settings")) {
    const Configurations& known = node_.raft().configurations();
    auto changed = change_settings(known.current()->settings, settings);
    if (!changed) return answer(answer_to(changed.error()));
    options.cluster = *changed;
    if (changed->format_level && changed->settings == known.current()->settings) options.cluster.settings.reset();
    if (options.cluster.settings) options.expected = options.expected.value_or(known.changed_at());
  }
  const Member* const replaced = replaced_in_place(*node_.raft().configurations().current(), *changes);
  if (replaced == nullptr) return change_members(std::move(*changes), options, std::move(answer));
  const Incarnation directory = changes->front().directory.value_or(Incarnation());
  auto checked = [this, join = std::move(*changes), options,
                  answer = std::move(answer)](const Result<void>& is_there) mutable {
    if (!is_there) return answer(answer_to(is_there.error()));
    change_members(std::move(join), options, std::move(answer));
  };
  parts_.addresses.confirm(*replaced, directory, std::move(checked));
}

void Admin::change_members(std::vector<MemberChange> changes, const ChangeOptions& options, Answer answer) {
  auto then = [this, answer = std::move(answer)](const Result<ChangeDone>& done) mutable {
    if (!done) return answer(answer_to(done.error()));
    auto report = [this, made = *done, answer = std::move(answer)](const Result<bool>& revoked) mutable {
      if (!revoked) return answer(answer_to(revoked.error()));
      if (*revoked) made.members_index = node_.raft().configurations().changed_at();
      answer({.body = json_of(made, *revoked && parts_.guard.has_tls()) + "\n"});
    };
    access_routes_.revoke_left_behind(done->absent, std::move(report));
  };
  const Executor& clock = parts_.platform.executor();
  if (parts_.groups == nullptr)
    return change_unless_in_force(parts_.group, clock, std::move(changes), options, std::move(then));
  change_hosts(*parts_.groups, parts_.group, clock, std::move(changes), options, std::move(then));
}

GroupId Admin::group_in(CommandBody& body) const {
  const GroupId group(body.number("group"));
  if (body.has("group") && parts_.groups == nullptr) body.refuse(has_no_groups().message);
  return group;
}

// {"timeout_ms": 60000}
void Admin::verify(const AdminRequest& request, Answer answer) {
  CommandBody body(request.body, {"timeout_ms", "group"});
  const Duration timeout = body.timeout(usual_verify_timeout);
  const GroupId group = group_in(body);
  if (!body.status()) return answer(answer_to(body.status().error()));
  auto report = [answer = std::move(answer)](const Result<StateCheck>& check) mutable {
    answer(check ? AdminAnswer{.body = json_of(*check) + "\n"} : answer_to(check.error()));
  };
  body.has("group") ? parts_.groups->verify(group, timeout, std::move(report))
                    : node_.verify(timeout, std::move(report));
}

void Admin::accept_release(const AdminRequest& request, Answer answer) {
  const CommandBody body(request.body, {});
  if (!body.status()) return answer(answer_to(body.status().error()));
  const bool was_held =
      parts_.groups == nullptr ? NodeInternals::accept_release(node_) : parts_.groups->accept_release();
  answer_with_changed(std::move(answer))(was_held);
}

// {"local": false, "without_gate_data": false, "timeout_ms": 10000}
void Admin::backup(const AdminRequest& request, Answer answer) {
  CommandBody body = backup_body_of(request);
  const BackupOptions options{.local = body.flag("local"),
                              .without_gate_data = body.flag("without_gate_data"),
                              .timeout = body.timeout(BackupOptions().timeout),
                              .group = group_in(body).value(),
                              .whole_log = body.flag("whole_log"),
                              .last_index = body.number("last_index")};
  if (!body.status()) return answer(answer_to(body.status().error()));
  auto offer = [answer = std::move(answer)](const Result<BackupInfo>& saved) mutable {
    answer(saved ? AdminAnswer{.body = backup_offer_json(*saved) + "\n"} : answer_to(saved.error()));
  };
  body.has("group") ? parts_.groups->save_for_backup(options, std::move(offer))
                    : parts_.group.save_for_backup(options, std::move(offer));
}

// {"index": 7175, "offset": 0}. The client need not say that it has abandoned a backup.
void Admin::backup_part(const AdminRequest& request, Answer answer) {
  CommandBody body(request.body, {"index", "offset", "group"});
  const Index index(body.number("index"));
  const std::uint64_t offset = body.number("offset");
  if (!body.has("index")) body.refuse("'index' is required: POST /backup returns it");
  const GroupId group = group_in(body);
  if (!body.status()) return answer(answer_to(body.status().error()));
  auto send = [answer = std::move(answer)](const Result<std::vector<std::byte>>& bytes) mutable {
    if (!bytes) return answer(answer_to(bytes.error()));
    answer({.body = std::string(as_text(*bytes)), .type = "application/octet-stream"});
  };
  body.has("group") ? parts_.groups->read_backup(group, index, offset, std::move(send))
                    : parts_.group.read_backup(index, offset, std::move(send));
}

void Admin::watch_connections() {
  look_again_.after(ConnectionWatch::interval, [this] {
    if (!was_removed())
      connections_.look(*node_.raft().configurations().current(), parts_.peers.stats(), parts_.events);
    watch_connections();
  });
}

bool Admin::was_removed() const {
  return node_.raft().was_removed() || (parts_.events.has_left_cluster() && !node_.raft().is_member());
}

// Why clients should not be sent to this node; empty if the node is ready.
std::string Admin::why_not_ready(const NodeStatus& status) const {
  if (status.failure) return std::string(has_failed);
  if (is_closing_ || status.state != NodeState::running) return "this node is stopping";
  if (!status.not_ready) return parts_.groups == nullptr ? "" : parts_.groups->why_not_ready();
  if (parts_.seeker != nullptr && !parts_.seeker->summary().empty()) return parts_.seeker->summary();
  const Raft& raft = node_.raft();
  if (raft.leader() == nobody && !status.is_joining && is_held_out(*status.members, raft.options().id))
    return why_held_out(raft.options().id) + ", and restart it with a member's admin port to join through";
  if (was_removed()) return "this node was removed, and is not a member any more";
  if (raft.leader() == nobody && !raft.is_member() && !raft.lacks_entries())
    return "no leader known, and this node is not a member";
  return std::string(describe(status.readiness));  // the error may name the leader's address
}

NodeView Admin::view() {
  NodeView view{.cluster = parts_.cluster,
                .version = options_.version.empty() ? keel_version() : options_.version,
                .status = node_.status(),
                .options = node_.raft().options(),
                .connections = parts_.peers.stats(),
                .not_ready = {},
                .now = parts_.platform.executor().now(),
                .started = started_,
                .wall_now = parts_.platform.executor().wall_now(),
                .memory = parts_.platform.resident_memory()};
  view.requires_tls = parts_.guard.requires_tls();
  if (const auto keys = parts_.guard.context()) view.certificate_expires = keys->own()->expires;
  view.not_ready = why_not_ready(view.status);
  if (parts_.groups != nullptr) view.status.release_difference = parts_.groups->release_difference();
  if (parts_.groups != nullptr && view.status.redundancy) parts_.groups->limit(*view.status.redundancy);
  return view;
}

Admin::Admin(AdminOptions options, Parts parts, const PortRules& rules)
    : options_(std::move(options)),
      parts_(std::move(parts)),
      auth_(parts_.platform.executor(), parts_.group, parts_.guard, rules, options_.host_names),
      started_(parts_.platform.executor().now()),
      server_(parts_.platform.network(),
              [this](const AdminRequest& request, Answer answer) { handle(request, std::move(answer)); }) {}

Result<std::unique_ptr<Admin>> Admin::open(AdminOptions options, Parts parts) {
  KEEL_ASSIGN(auto address, guard_address(parts.platform, parts.guard, options.listen, options.token_file, admin_port));
  std::unique_ptr<Admin> admin(new Admin(std::move(options), std::move(parts), *address.rules));
  const auto listening = admin->server_.listen(address.numeric, [&guard = admin->parts_.guard](net::Accepted accepted) {
    return guard.accepting({std::string(AdminAuth::port_name), max_admin_handshakes}, std::move(accepted));
  });
  if (!listening) return cannot_listen(admin->options_.listen, admin_port, listening.error().message);
  admin->address_ = listening->text();
  admin->watch_connections();
  return admin;
}

}  // namespace keel
