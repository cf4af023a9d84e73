#include "replica/invitation.hpp"

#include <chrono>
#include <thread>

#include <fmt/format.h>

#include "keel/base/json.hpp"
#include "keel/base/secret.hpp"
#include "keel/replica.hpp"
#include "net/address.hpp"
#include "replica/admin/command_body.hpp"
#include "replica/hex.hpp"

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

Result<std::vector<AdminAddress>> ports_to_join(const ReplicaOptions& options) {
  std::string token;
  if (!options.admin.token_file.empty()) {
    auto read = read_token(options.admin.token_file);
    if (!read) return std::unexpected(read.error());
    token = std::move(*read);
  }
  std::vector<AdminAddress> ports;
  for (const std::string& text : options.join_through) {
    auto address = net::Address::parse(text);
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

bool is_refused_with(const AdminReply& reply, ErrorCode code) {
  const auto body = CommandBody::parse(reply.body, {"error", "code", "leader"});
  return body && body->text("code").value_or(std::nullopt) == to_string(code);
}

std::string refusal_in(const AdminReply& reply) {
  if (reply.status == 401) {
    return "it requires another token: name the file with its token in AdminOptions::token_file (keelkv: "
           "--admin-token-file)";
  }
  const auto body = CommandBody::parse(reply.body, {"error", "code", "leader"});
  const auto why = body ? body->text("error").value_or(std::nullopt) : std::nullopt;
  return why.value_or(fmt::format("HTTP status {}: is this the admin port of a Keel node?", reply.status));
}

Result<Invitation> ask_for_invitation(const ReplicaOptions& options) {
  const auto ports = ports_to_join(options);
  if (!ports) return std::unexpected(ports.error());
  const std::string target = fmt::format("/join?id={}", options.id);
  const auto began = std::chrono::steady_clock::now();
  while (true) {
    std::string why;
    bool is_taken = false;
    bool may_pass = false;
    for (std::size_t i = 0; i < ports->size(); ++i) {
      const auto reply = ask_admin((*ports)[i], target, {}, longest_answer);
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
    if (may_pass && std::chrono::steady_clock::now() < began + (is_taken ? patience : patience_with_founder)) {
      std::this_thread::sleep_for(retry_pause);
      continue;
    }
    return fail(is_taken ? ErrorCode::exists : ErrorCode::not_found,
                fmt::format("cannot join the cluster{}{}", why,
                            is_taken ? "" : " (name the admin ports of one or more nodes that run)"));
  }
}

}  // namespace keel
