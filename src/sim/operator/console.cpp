#include "sim/operator/console.hpp"

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "server/admin/backup_offer.hpp"
#include "server/admin/refusal.hpp"
#include "server/group/invitation.hpp"

namespace keel::sim {
namespace {

constexpr Duration query_timeout = std::chrono::seconds(1);
constexpr Duration command_timeout = std::chrono::seconds(10);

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

}  // namespace keel::sim
