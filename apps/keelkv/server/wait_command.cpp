// WAIT, for clients that were written for Redis's asynchronous replication.
#include <algorithm>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"

namespace keelkv {

namespace {

// The members of a majority, without the leader.
std::int64_t followers_in_majority(const Configuration& configuration, MemberRole Member::* role) {
  const auto votes = [&](const Member& member) {
    return member.*role == MemberRole::voter || member.*role == MemberRole::witness;
  };
  return std::ranges::count_if(configuration.members, votes) / 2;
}

// WAIT replicas timeout. A write is acknowledged only once a majority has it on disk, so there is nothing to wait for.
void wait_for_replicas(KvConnection& connection, Args args, RespWriter& reply) {
  if (!parse_integer(args[1])) return reply.error(errors::not_an_integer);
  const auto timeout = parse_integer(args[2]);
  if (!timeout) return reply.error("ERR timeout is not an integer or out of range");
  if (*timeout < 0) return reply.error("ERR timeout is negative");
  const NodeStatus status = connection.server().replica().status();
  const Configuration& members = *status.members;
  const std::int64_t followers = followers_in_majority(members, &Member::role);
  reply.integer(members.joint ? std::min(followers, followers_in_majority(members, &Member::old_role)) : followers);
}

const CommandSpec wait_table[] = {
    {"wait",
     3,
     wait_for_replicas,
     {},
     "connection",
     "Returns at once how many followers each acknowledged write needs."},
};

}  // namespace

std::span<const CommandSpec> wait_commands() { return wait_table; }

}  // namespace keelkv
