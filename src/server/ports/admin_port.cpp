// The port runs on the replica's loop, because a health check that passed while that loop is blocked would be wrong.
#include "server/ports/admin_port.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "core/base/try.hpp"
#include "core/raft/holds.hpp"
#include "server/admin/configuration_text.hpp"
#include "server/admin/group_copies.hpp"
#include "server/group/invitation.hpp"
#include "server/ports/admin_answers.hpp"
#include "server/ports/page.hpp"
#include "server/ports/port_access.hpp"
#include "server/ports/recipe_view.hpp"
#include "server/ports/redundancy_report.hpp"

namespace keel {
namespace {

constexpr PortNames admin_port{.users = "admin requests",
                               .token_option = "`AdminOptions::token_file`",
                               .token_role = UserRole::admin,
                               .scheme = "http"};

// Health checks need no credentials, so this message reveals no details.
constexpr std::string_view has_failed = "this node has failed; its log and its status say why";

constexpr std::size_t max_admin_handshakes = 128;

std::string keel_version() {
  return fmt::format("{}.{}.{}", KEEL_VERSION_MAJOR, KEEL_VERSION_MINOR, KEEL_VERSION_PATCH);
}

std::string why_writes_are_refused(const AdminOptions& options) {
  try {
    return options.why_writes_are_refused ? options.why_writes_are_refused() : "";
  } catch (...) {
    return "unknown, because `AdminOptions::why_writes_are_refused` threw an exception";
  }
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

// A backup of what this node has must work when the cluster has lost its majority.
bool is_local_backup(const AdminRequest& request) {
  if (request.path() == inventory_path) return parse_inventory_query(request.body).value_or(InventoryQuery()).local;
  if (request.path() != "/backup") return request.path() == "/backup/part";
  CommandBody body = backup_body_of(request);
  return body.status() && (body.flag("local") || body.flag("whole_log"));
}

// A request that waits keeps its connection, so there are limits in tiers. Commands leave some connections for changes
// of access, changes of access leave some for requests that need no leader, and all leave some for health checks.
std::size_t connections_for(const AdminAuth::Need& need, bool changes_access) {
  constexpr std::size_t reserve = 2;
  if (need.role == UserRole::none) return HttpServer::max_connections;
  if (!need.needs_leader) return HttpServer::max_connections - reserve;
  return HttpServer::max_connections - (reserve * (changes_access ? 2 : 3));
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
  // This shows no more than the status, and must work without a leader.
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
  return changes && is_own_join(*changes, node);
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

void Admin::watch_connections() {
  look_again_.after(ConnectionWatch::interval, [this] {
    if (!was_removed())
      connections_.look(*node_.raft().configurations().current(), parts_.peers.stats(), parts_.events);
    watch_connections();
  });
}

// A node may get the entry that removes it, and never hear that the entry is committed.
bool Admin::is_held_out() const {
  const Raft& raft = node_.raft();
  return raft.leader() == nobody && keel::is_held_out(*raft.configurations().current(), raft.options().id) &&
         !node_.status().is_joining;
}

bool Admin::was_removed() const {
  return node_.raft().was_removed() || is_held_out() || (parts_.events.has_left_cluster() && !node_.raft().is_member());
}

// Why clients should not be sent to this node; empty if the node is ready.
std::string Admin::why_not_ready(const NodeStatus& status) const {
  if (status.failure) return std::string(has_failed);
  if (is_closing_ || status.state != NodeState::running) return "this node is stopping";
  if (!status.not_ready) return parts_.groups == nullptr ? "" : parts_.groups->why_not_ready();
  if (parts_.seeker != nullptr && !parts_.seeker->summary().empty()) return parts_.seeker->summary();
  const Raft& raft = node_.raft();
  if (is_held_out())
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
