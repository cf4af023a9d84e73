#include "server/group/invitation.hpp"

#include <algorithm>
#include <chrono>
#include <iterator>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "core/base/try.hpp"
#include "core/raft/holds.hpp"
#include "runtime/net/address.hpp"
#include "runtime/tls/directory.hpp"
#include "runtime/tls/tls_stream.hpp"
#include "server/admin/admin_call.hpp"
#include "server/admin/command_body.hpp"
#include "server/admin/hex.hpp"

namespace keel {
namespace {

constexpr Duration longest_answer = std::chrono::seconds(5);
// Some refusals are temporary: a node that has just died still counts as running until its connections have timed out,
// and a node that has just founded its cluster is about to elect itself.
constexpr auto patience = std::chrono::seconds(5);
constexpr auto patience_with_founder = std::chrono::seconds(10);
constexpr auto retry_pause = std::chrono::milliseconds(200);

}  // namespace

std::string Invitation::json() const {
  Configuration shown = members;
  shown.access = {};
  std::ranges::copy_if(members.access.revoked, std::back_inserter(shown.access.revoked), is_hold);
  shown.schema.clear();
  JsonObject json;
  if (has_restrictions) {
    shown.access = {.revoked = members.access.revoked, .requires_tls = members.access.requires_tls};
    std::erase_if(shown.access.revoked, [](const Revocation& each) { return each.node == nobody; });
    json.add("restrictions", true);
  }
  json.add("genesis", hex_of(encode(genesis).bytes())).add("members", hex_of(encode(shown).bytes()));
  return json.add("leader", leader.value()).text();
}

Result<Invitation> Invitation::parse(std::string_view json) {
  CommandBody body(json, {"genesis", "members", "leader", "restrictions"});
  if (!body.status()) return fail(ErrorCode::corrupt, "unexpected reply: is this the admin port of a Keel node?");
  const auto field = [&](std::string_view name) {
    return bytes_of_hex(body.text(name)).value_or(std::vector<std::byte>());
  };
  KEEL_ASSIGN(auto genesis, decode_genesis(field("genesis")));
  KEEL_ASSIGN(auto members, decode_configuration(field("members")));
  return Invitation{std::move(genesis), std::move(members), NodeId(body.number("leader")), body.flag("restrictions")};
}

Result<std::vector<AdminTarget>> ports_to_join(Platform& platform, const ReplicaOptions& options,
                                               const net::Protect& protect) {
  std::string token;
  if (!options.admin.token_file.empty()) {
    KEEL_ASSIGN(auto read, platform.read_tokens(options.admin.token_file));
    token = std::move(read.front());
  }
  std::vector<AdminTarget> ports;
  for (const std::string& text : options.join_through) {
    KEEL_ASSIGN(auto address, net::Address::parse_typed(text, "http"));
    const AdminAddress port{.host = std::move(address.host), .port = std::to_string(address.port), .token = token};
    ports.push_back({.address = port,
                     .protect = protect,
                     .is_tls_optional = options.tls.mode == TlsMode::optional,
                     .waits_for_handshake = true});
  }
  return ports;
}

Result<void> check_address_is_free(const Invitation& invitation, NodeId id, const std::string& address) {
  for (const Member& member : invitation.members.members) {
    if (member.id == id || member.role == MemberRole::none || member.address != address) continue;
    return fail(
        ErrorCode::exists,
        fmt::format("cannot join: member {0} has the address {1} already; start this node with id {0} to take its "
                    "place, or remove that member first",
                    member.id.value(), address));
  }
  return {};
}

net::Protect protect_blocking(Executor& executor, std::shared_ptr<const tls::Context> context,
                              const std::string& host) {
  if (context == nullptr) return {};
  const tls::DialOptions dialling{
      std::move(context), std::make_shared<net::Worker>(executor, net::Worker::Kind::at_once), host, {}};
  return [&executor, dialling](std::unique_ptr<net::Stream> stream) {
    return tls::dial(executor, std::move(stream), dialling);
  };
}

Result<AdminReply> call_admin(Platform& waiting, const AdminTarget& port, std::string_view target,
                              std::optional<std::string_view> change, Duration timeout) {
  net::Network& network = waiting.network();
  // A slow name server does not count against the timeout. The call finds the result, and reports any error.
  if (const auto server = address_of(port.address)) (void)network.resolver().wait_for(*server, net::max_lookup_wait);
  std::optional<AdminCall> call;
  return wait_for<AdminReply>(waiting.runner(), [&](Completion<AdminReply> done) {
    call.emplace(network, port, target, change, timeout, std::move(done));
  });
}

Result<net::Protect> blocking_protection(Platform& waiting, const ReplicaOptions& options) {
  Executor& executor = waiting.executor();
  Result<std::shared_ptr<const tls::Context>> context;
  if (!options.tls.directory.empty() && options.tls.mode != TlsMode::off)
    context = tls::load({.directory = options.tls.directory, .node = NodeId(options.id)}, executor.wall_now());
  if (!context) return std::unexpected(context.error());
  return protect_blocking(executor, *context, {});
}

Result<Invitation> ask_for_invitation(Platform& platform, const ReplicaOptions& options) {
  const auto waiting = platform.aside();
  Executor& executor = waiting->executor();
  KEEL_ASSIGN(const auto protect, blocking_protection(*waiting, options));
  KEEL_ASSIGN(const auto ports, ports_to_join(*waiting, options, protect));
  const std::string target = fmt::format("/join?id={}", options.id);
  const Instant began = executor.now();
  while (true) {
    std::string why;
    bool is_taken = false;
    bool may_pass = false;
    bool is_denied = false;
    for (std::size_t i = 0; i < ports.size(); ++i) {
      const auto reply = call_admin(*waiting, ports[i], target, {}, longest_answer);
      const auto invitation =
          reply && reply->status == 200 ? Invitation::parse(reply->body) : fail(ErrorCode::io, "it refused");
      if (invitation) return invitation;
      is_taken = is_taken || (reply && reply->status == 409);
      is_denied =
          is_denied || (reply ? is_refused_with(*reply, ErrorCode::denied) : reply.error().code == ErrorCode::denied);
      may_pass = may_pass || (reply && (reply->status == 409 || reply->status == 503));
      why += fmt::format("; {}: {}", options.join_through[i],
                         !reply                 ? reply.error().message
                         : reply->status == 200 ? invitation.error().message
                                                : refusal_in(*reply));
    }
    if (may_pass && executor.now() < began + (is_taken ? patience : patience_with_founder)) {
      const auto paused = wait_for<void>(waiting->runner(), [&](Completion<void> done) {
        executor.at(executor.now() + retry_pause, [done = std::move(done)]() mutable { done({}); });
      });
      if (paused) continue;
    }
    return fail(is_taken ? ErrorCode::exists : ErrorCode::not_found,
                fmt::format("cannot join the cluster{}{}", why,
                            is_taken || is_denied ? "" : " (name the admin ports of one or more nodes that run)"));
  }
}

}  // namespace keel
