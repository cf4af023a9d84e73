// SENTINEL and ROLE. Every node is a Sentinel, and names the leader as the master. Clients drop their connections when
// the answers differ, so a follower that forwards writes does not name itself.
#include <algorithm>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"

namespace keelkv {
namespace {

// Long enough for most elections, and short enough for a client to ask the next node in time.
constexpr Duration longest_wait_for_master = std::chrono::seconds(2);

// What this node can say about the cluster.
struct SentinelView {
  std::optional<RosterEntry> master;  // none unless it has just confirmed a read
  std::vector<RosterEntry> replicas;  // that serve reads
  std::size_t other_nodes = 0;
  Term term;
};

bool is_reachable_node(const RosterEntry& node) { return node.alive && node.client; }

// A follower that redirects would answer a Sentinel client's reads with MOVED. Without replicas, clients read from the
// master.
SentinelView sentinel_view(KvServer& server, bool is_confirmed) {
  const auto nodes = roster_of(server);
  if (!is_confirmed || nodes.empty() || !nodes.front().leads || !nodes.front().client) return {};
  SentinelView view{
      .master = nodes.front(), .replicas = {}, .other_nodes = nodes.size() - 1, .term = server.replica().term()};
  server.master_watch().named(*view.master->client);
  if (server.settings().on_follower == OnFollower::moved) return view;
  const NodeStatus status = server.replica().status();
  for (const RosterEntry& node : nodes) {
    const auto fitness = status.peer_fitness.find(node.id);
    const bool is_unfit = fitness != status.peer_fitness.end() && fitness->second <= Fitness::loading;
    if (!node.leads && is_reachable_node(node) && !is_unfit) view.replicas.push_back(node);
  }
  return view;
}

// A follower believes in a dead leader for an election timeout, so only a read shows that the leader serves. But a
// read would wait for a long script, and clients give a Sentinel little time.
template <class Write>
void answer_with_view(KvConnection& connection, Write write) {
  KvServer& server = connection.server();
  const Instant deadline = std::min(server.deadline(), server.executor().now() + longest_wait_for_master);
  connection.hold_requests();
  auto answer = [self = boost::intrusive_ptr(&connection), write = std::move(write)](const Result<Index>& confirmed) {
    if (self->is_closed()) return;
    std::string text;
    RespWriter reply(text, self->version());
    write(sentinel_view(self->server(), confirmed.has_value()), reply);
    self->release_requests(std::move(text));
  };
  if (server.machine().is_inside_script()) return server.executor().post(std::bind_front(std::move(answer), Index()));
  server.replica().read({.deadline = deadline}, std::move(answer));
}

bool is_master_name(KvConnection& connection, std::string_view name) {
  return std::ranges::count(master_names(connection.server().settings()), name) > 0;
}

// Replies with Redis's error if the name is unknown.
bool check_master_name(KvConnection& connection, std::string_view name, RespWriter& reply) {
  const bool is_known = is_master_name(connection, name);
  if (!is_known) reply.error("ERR No such master with that name");
  return is_known;
}

// Sentinel gives numbers as strings too.
using SentinelFields = std::initializer_list<std::pair<std::string_view, std::string>>;

void describe_instance(std::string_view name, const RosterEntry& node, SentinelFields more, RespWriter& reply) {
  const SentinelFields common = {{"name", std::string(name)},
                                 {"ip", node.client->host},
                                 {"port", std::to_string(node.client->port)},
                                 {"runid", node.name()}};
  reply.map(common.size() + more.size());
  for (const SentinelFields& fields : {common, more}) {
    for (const auto& [field, value] : fields) {
      reply.bulk(field);
      reply.bulk(value);
    }
  }
}

void describe_master(std::string_view name, const SentinelView& view, RespWriter& reply) {
  describe_instance(name, *view.master,
                    {{"flags", "master"},
                     {"role-reported", "master"},
                     {"config-epoch", std::to_string(view.term.value())},
                     {"num-slaves", std::to_string(view.replicas.size())},
                     {"num-other-sentinels", std::to_string(view.other_nodes)},
                     {"quorum", std::to_string((view.other_nodes + 1) / 2 + 1)}},
                    reply);
}

// Without a master the reply is no error, because some clients would not ask the next node after one.
void sentinel_master_address(KvConnection& connection, Args args, RespWriter& at_once) {
  if (!is_master_name(connection, args[2])) return at_once.null_array();
  answer_with_view(connection, [](const SentinelView& view, RespWriter& reply) {
    if (!view.master) return reply.null_array();
    reply.array(2);
    reply.bulk(view.master->client->host);
    reply.bulk(std::to_string(view.master->client->port));
  });
}

void sentinel_masters(KvConnection& connection, Args, RespWriter&) {
  answer_with_view(connection,
                   [&settings = connection.server().settings()](const SentinelView& view, RespWriter& reply) {
                     if (!view.master) return reply.array(0);
                     const auto names = master_names(settings);
                     reply.array(names.size());
                     for (const std::string_view name : names)
                       describe_master(name, view, reply);
                   });
}

void sentinel_master(KvConnection& connection, Args args, RespWriter& at_once) {
  if (!check_master_name(connection, args[2], at_once)) return;
  answer_with_view(connection, [name = std::string(args[2])](const SentinelView& view, RespWriter& reply) {
    view.master ? describe_master(name, view, reply) : reply.error("CLUSTERDOWN no leader known; ask another node");
  });
}

void sentinel_replicas(KvConnection& connection, Args args, RespWriter& at_once) {
  if (!check_master_name(connection, args[2], at_once)) return;
  answer_with_view(connection, [](const SentinelView& view, RespWriter& reply) {
    reply.array(view.replicas.size());
    for (const RosterEntry& node : view.replicas) {
      describe_instance(to_string(*node.client), node,
                        {{"flags", "slave"},
                         {"role-reported", "slave"},
                         {"master-link-status", "ok"},
                         {"master-host", view.master->client->host},
                         {"master-port", std::to_string(view.master->client->port)},
                         {"slave-repl-offset", std::to_string(node.replicated.value())}},
                        reply);
    }
  });
}

void sentinel_peers(KvConnection& connection, Args args, RespWriter& reply) {
  if (!check_master_name(connection, args[2], reply)) return;
  auto nodes = roster_of(connection.server());
  std::erase_if(nodes, [](const RosterEntry& node) { return node.is_self || !is_reachable_node(node); });
  reply.array(nodes.size());
  for (const RosterEntry& node : nodes)
    describe_instance(node.name(), node, {{"flags", "sentinel"}}, reply);
}

// Agrees with SENTINEL, even where INFO calls a follower a master because it accepts writes.
void replication_role(KvConnection& connection, Args, RespWriter& reply) {
  auto nodes = roster_of(connection.server());
  const auto offset = static_cast<std::int64_t>(connection.server().applied().value());
  const bool is_led = !nodes.empty() && nodes.front().leads && nodes.front().client;
  if (!is_led || !nodes.front().is_self) {
    reply.array(5);
    reply.bulk("slave");
    reply.bulk(is_led ? nodes.front().client->host : "");
    reply.integer(is_led ? nodes.front().client->port : 0);
    reply.bulk(is_led ? "connected" : "connect");
    return reply.integer(offset);
  }
  std::erase_if(nodes, [](const RosterEntry& node) { return node.leads || !is_reachable_node(node); });
  reply.array(3);
  reply.bulk("master");
  reply.integer(offset);
  reply.array(nodes.size());
  for (const RosterEntry& node : nodes) {
    reply.array(3);
    reply.bulk(node.client->host);
    reply.bulk(std::to_string(node.client->port));
    reply.bulk(std::to_string(node.replicated.value()));
  }
}

// A script must get the same error for these commands on every member, and those of 0.4 do not know them.
constexpr CommandSpec sentinel_command(CommandSpec command) {
  command.since = 4;
  return command;
}

// They are in @connection, because a client needs them to connect.
const CommandSpec sentinel_subcommands[] = {
    sentinel_command({"sentinel|get-master-addr-by-name",
                      3,
                      sentinel_master_address,
                      {},
                      "connection",
                      "Returns the leader's address."}),
    sentinel_command({"sentinel|help",
                      2,
                      list_subcommands,
                      {},
                      "connection",
                      "Lists the subcommands. To change the cluster, use keelctl."}),
    sentinel_command({"sentinel|master", 3, sentinel_master, {}, "connection", "Describes the leader."}),
    sentinel_command({"sentinel|masters",
                      2,
                      sentinel_masters,
                      {},
                      "connection",
                      "Describes the leader under each of the master's names."}),
    sentinel_command(
        {"sentinel|replicas", 3, sentinel_replicas, {}, "connection", "Describes the followers that serve reads."}),
    sentinel_command({"sentinel|sentinels", 3, sentinel_peers, {}, "connection", "Describes the other nodes."}),
    sentinel_command({"sentinel|slaves", 3, sentinel_replicas, {}, "connection", "The same as REPLICAS."}),
};

const CommandSpec sentinel_table[] = {
    sentinel_command(
        {"role", 1, replication_role, {}, "server", "Returns master on the leader, and slave on other nodes."}),
    sentinel_command({"sentinel",
                      -2,
                      SessionHandler{nullptr},
                      {},
                      "connection",
                      "Describes the cluster in Redis Sentinel's format.",
                      Cost::arguments,
                      sentinel_subcommands}),
};

}  // namespace

std::span<const CommandSpec> sentinel_commands() { return sentinel_table; }

}  // namespace keelkv
