#include "group/invitation.hpp"

#include <chrono>

#include <fmt/format.h>

#include "admin/admin_call.hpp"
#include "admin/command_body.hpp"
#include "admin/hex.hpp"
#include "admin/refusal.hpp"
#include "keel/base/json.hpp"
#include "net/address.hpp"

namespace keel {
namespace {

constexpr Duration longest_answer = std::chrono::seconds(5);
// Some refusals pass: a node that has just died still counts as running until its connections have timed out, and one that
// has just founded its cluster is about to elect itself.
constexpr auto patience = std::chrono::seconds(5);
constexpr auto patience_with_founder = std::chrono::seconds(10);
constexpr auto retry_pause = std::chrono::milliseconds(200);

}  // namespace

std::string Invitation::json() const {
  JsonObject json;
  json.add("genesis", hex_of(encode(genesis).bytes())).add("members", hex_of(encode(members).bytes()));
  return json.add("leader", leader.value()).text();
}

Result<Invitation> Invitation::parse(std::string_view json) {
  const auto body = CommandBody::parse(json, {"genesis", "members", "leader"});
  if (!body) return fail(ErrorCode::corrupt, "unexpected reply: is this the admin port of a Keel node?");
  const auto field = [&](std::string_view name) {
    const auto hex = body->text(name).value_or(std::nullopt);
    return bytes_of_hex(hex.value_or("")).value_or(std::vector<std::byte>());
  };
  auto genesis = decode_genesis(field("genesis"));
  if (!genesis) return std::unexpected(genesis.error());
  auto members = decode_configuration(field("members"));
  if (!members) return std::unexpected(members.error());
  return Invitation{std::move(*genesis), std::move(*members),
                    NodeId(body->number("leader").value_or(std::nullopt).value_or(0))};
}

Result<std::vector<AdminAddress>> ports_to_join(Platform& platform, const ReplicaOptions& options) {
  std::string token;
  if (!options.admin.token_file.empty()) {
    auto read = platform.read_token(options.admin.token_file);
    if (!read) return std::unexpected(read.error());
    token = std::move(*read);
  }
  std::vector<AdminAddress> ports;
  for (const std::string& text : options.join_through) {
    auto address = net::Address::parse_typed(text, "http");
    if (!address) return std::unexpected(address.error());
    ports.push_back({.host = std::move(address->host), .port = std::to_string(address->port), .token = token});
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

Result<AdminReply> call_admin(Platform& waiting, const AdminAddress& address, std::string_view target,
                              std::optional<std::string_view> change, Duration timeout) {
  net::Network& network = waiting.network();
  // A slow name server does not count against the timeout. The call finds the result, and reports any error.
  if (const auto server = address_of(address)) (void)network.resolver().wait_for(*server, net::whole_lookup);
  std::optional<AdminCall> call;
  return wait_for<AdminReply>(waiting.runner(), [&](Completion<AdminReply> done) {
    call.emplace(network, address, target, change, timeout, std::move(done));
  });
}

Result<Invitation> ask_for_invitation(Platform& platform, const ReplicaOptions& options) {
  const auto ports = ports_to_join(platform, options);
  if (!ports) return std::unexpected(ports.error());
  const std::string target = fmt::format("/join?id={}", options.id);
  const auto waiting = platform.aside();
  Executor& executor = waiting->executor();
  const Instant began = executor.now();
  while (true) {
    std::string why;
    bool is_taken = false;
    bool may_pass = false;
    for (std::size_t i = 0; i < ports->size(); ++i) {
      const auto reply = call_admin(*waiting, (*ports)[i], target, {}, longest_answer);
      const auto invitation =
          reply && reply->status == 200 ? Invitation::parse(reply->body) : fail(ErrorCode::io, "it refused");
      if (invitation) return invitation;
      is_taken = is_taken || (reply && reply->status == 409);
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
                            is_taken ? "" : " (name the admin ports of one or more nodes that run)"));
  }
}

}  // namespace keel
