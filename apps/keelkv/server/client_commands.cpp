// CLIENT: names, lists and closes connections.
#include <algorithm>
#include <chrono>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "keelkv/commands/command_table.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"

namespace keelkv {

namespace {

std::string flags_of_client(const KvConnection& connection) {
  std::string flags = connection.subscriptions().empty() ? "" : "P";
  if (connection.is_blocked()) flags += 'b';
  return flags.empty() ? "N" : flags;
}

// A line of CLIENT LIST, without the fields that have no meaning here.
std::string describe(const KvConnection& connection, const KvSession& session, Instant now) {
  const auto seconds_since = [&](Instant then) {
    return std::chrono::duration_cast<std::chrono::seconds>(now - then).count();
  };
  const Subscriptions& topics = connection.subscriptions();
  return fmt::format(
      "id={} addr={} laddr={} name={} age={} idle={} flags={} db={} sub={} psub={} ssub={} multi={} qbuf={} omem={} "
      "tot-mem={} "
      "cmd={} user={} lib-name={} lib-ver={} resp={}\n",
      session.id, session.peer, session.local, session.name, seconds_since(session.since),
      seconds_since(session.last_active), flags_of_client(connection), session.database.current(),
      topics.count(TopicKind::channel), topics.count(TopicKind::pattern), topics.count(TopicKind::shard_channel),
      connection.transaction().queued(), connection.input_bytes(), connection.output_bytes(), connection.memory(),
      session.last_command, escape_controls(connection.access().authorization().user), session.library_name,
      session.library_version, static_cast<int>(session.version));
}

void get_name(KvConnection& connection, Args, RespWriter& reply) {
  const std::string& name = connection.session().name;
  if (name.empty()) return reply.null();
  reply.bulk(name);
}

void set_name(KvConnection& connection, Args args, RespWriter& reply) {
  const std::string_view wrong = client_name_error(args[2]);
  if (!wrong.empty()) return reply.error(fmt::format("ERR Client names {}", wrong));
  connection.session().name = std::string(args[2]);
  reply.ok();
}

void set_info(KvConnection& connection, Args args, RespWriter& reply) {
  std::string* field = nullptr;
  if (equal_ignoring_case(args[2], "lib-name")) field = &connection.session().library_name;
  if (equal_ignoring_case(args[2], "lib-ver")) field = &connection.session().library_version;
  if (field == nullptr) return reply.error(fmt::format("ERR Unrecognized option '{}'", args[2].substr(0, 128)));
  const std::string_view wrong = client_name_error(args[3]);
  if (!wrong.empty()) return reply.error(fmt::format("ERR {} {}", args[2], wrong));
  *field = std::string(args[3]);
  reply.ok();
}

void id(KvConnection& connection, Args, RespWriter& reply) {
  reply.integer(static_cast<std::int64_t>(connection.session().id));
}

void client_info(KvConnection& connection, Args, RespWriter& reply) {
  reply.text(describe(connection, connection.session(), connection.server().executor().now()));
}

enum class ClientType : std::uint8_t { normal, pubsub, only_in_redis };

// None if Redis has no such type.
std::optional<ClientType> client_type_named(std::string_view type) {
  if (equal_ignoring_case(type, "normal")) return ClientType::normal;
  if (equal_ignoring_case(type, "pubsub")) return ClientType::pubsub;
  for (const std::string_view other : {"master", "replica", "slave"}) {
    if (equal_ignoring_case(type, other)) return ClientType::only_in_redis;
  }
  return std::nullopt;
}
ClientType type_of_client(const KvConnection& connection) {
  return connection.subscriptions().empty() ? ClientType::normal : ClientType::pubsub;
}
std::string unknown_type(std::string_view type) {
  return fmt::format("ERR Unknown client type '{}'", type.substr(0, 128));
}

template <class Wanted>
void list_matching_clients(const KvServer& server, Wanted wanted, RespWriter& reply) {
  const Instant now = server.executor().now();
  std::string lines;
  for (const auto& [number, other] : server.connections()) {
    if (wanted(*other)) lines += describe(*other, other->session(), now);
  }
  reply.text(lines);
}

// CLIENT LIST [TYPE type] [ID id ...]
void client_list(KvConnection& connection, Args args, RespWriter& reply) {
  const KvServer& server = connection.server();
  if (args.size() == 2) return list_matching_clients(server, [](const KvConnection&) { return true; }, reply);
  if (args.size() == 4 && equal_ignoring_case(args[2], "type")) {
    const auto type = client_type_named(args[3]);
    if (!type) return reply.error(unknown_type(args[3]));
    return list_matching_clients(server, [&](const KvConnection& each) { return type_of_client(each) == type; }, reply);
  }
  if (args.size() == 3 || !equal_ignoring_case(args[2], "id")) return reply.error(errors::syntax);
  std::set<std::uint64_t> wanted;  // each is listed once, even if it is named several times
  for (const std::string_view text : args.subspan(3)) {
    const auto number = parse_integer(text);
    if (!number) return reply.error("ERR Invalid client ID");
    wanted.insert(static_cast<std::uint64_t>(*number));
  }
  list_matching_clients(server, [&](const KvConnection& each) { return wanted.contains(each.id()); }, reply);
}

// Selects the connections that CLIENT KILL closes: those that match all given conditions.
struct KillFilter {
  std::optional<std::uint64_t> id;
  std::optional<std::string_view> peer;
  std::optional<std::string_view> local;
  std::optional<std::string_view> user;
  std::optional<ClientType> type;
  bool skip_self = true;

  [[nodiscard]] bool fits(KvConnection& connection) const {
    const KvSession& session = connection.session();
    return (!type || type == type_of_client(connection)) && id.value_or(session.id) == session.id &&
           peer.value_or(session.peer) == session.peer && local.value_or(session.local) == session.local &&
           user.value_or(connection.access().authorization().user) == connection.access().authorization().user;
  }
};

// Reads one pair of name and value. Returns the error, or an empty string.
std::string read_filter(KillFilter& filter, std::string_view name, std::string_view value) {
  const auto is = [&](std::string_view known) { return equal_ignoring_case(name, known); };
  if (is("id")) {
    const auto number = parse_integer(value);
    if (!number || *number < 1) return "ERR client-id should be greater than 0";
    filter.id = static_cast<std::uint64_t>(*number);
  } else if (is("addr")) {
    filter.peer = value;
  } else if (is("laddr")) {
    filter.local = value;
  } else if (is("type")) {
    filter.type = client_type_named(value);
    if (!filter.type) return unknown_type(value);
  } else if (is("user")) {
    filter.user = value;
  } else if (is("skipme") && (equal_ignoring_case(value, "yes") || equal_ignoring_case(value, "no"))) {
    filter.skip_self = equal_ignoring_case(value, "yes");
  } else {
    return std::string(errors::syntax);
  }
  return {};
}

// A user who has only a certificate is known by its connections.
bool is_known_user(KvServer& server, std::string_view name) {
  return server.users().find(name) != nullptr || std::ranges::any_of(server.connections(), [&](const auto& each) {
           return each.second->access().authorization().user == name;
         });
}

std::int64_t close_matching_clients(KvConnection& own, const KillFilter& filter) {
  std::vector<boost::intrusive_ptr<KvConnection>> found;  // closing a connection removes it from the server's map
  for (const auto& [number, other] : own.server().connections()) {
    const bool spared = other.get() == &own && filter.skip_self;
    if (!spared && filter.fits(*other)) found.push_back(other);
  }
  for (const auto& other : found)
    other.get() == &own ? own.close_after_reply() : other->close();
  return static_cast<std::int64_t>(found.size());
}

// CLIENT KILL addr, or CLIENT KILL [ID id] [ADDR addr] [LADDR addr] [TYPE type] [USER name] [SKIPME yes|no]
void kill(KvConnection& connection, Args args, RespWriter& reply) {
  KillFilter filter;
  if (args.size() == 3) {
    filter.peer = args[2];
    filter.skip_self = false;
    return close_matching_clients(connection, filter) == 0 ? reply.error("ERR No such client") : reply.ok();
  }
  for (std::size_t i = 2; i < args.size(); i += 2) {
    if (i + 1 == args.size()) return reply.error(errors::syntax);
    if (const std::string wrong = read_filter(filter, args[i], args[i + 1]); !wrong.empty()) return reply.error(wrong);
  }
  if (filter.user && !is_known_user(connection.server(), *filter.user))
    return reply.error(fmt::format("ERR No such user '{}'", filter.user->substr(0, 128)));
  reply.integer(close_matching_clients(connection, filter));
}

// CLIENT UNBLOCK id [TIMEOUT | ERROR]. If the client's pop is in flight, the reply waits for its outcome.
void unblock_client(KvConnection& connection, Args args, RespWriter& reply) {
  if (args.size() > 4) {
    return reply.error(
        fmt::format("ERR unknown subcommand or wrong number of arguments for '{}'. Try CLIENT HELP.", args[1]));
  }
  const bool with_error = args.size() == 4 && equal_ignoring_case(args[3], "error");
  if (args.size() == 4 && !with_error && !equal_ignoring_case(args[3], "timeout"))
    return reply.error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
  const auto number = parse_integer(args[2]);
  if (!number) return reply.error(errors::not_an_integer);
  const KvServer::Connections& all = connection.server().connections();
  const auto found = all.find(static_cast<std::uint64_t>(*number));
  if (found == all.end() || !found->second->is_blocked()) return reply.integer(0);
  connection.hold_requests();
  found->second->unblock(with_error ? "UNBLOCKED client unblocked via CLIENT UNBLOCK" : "",
                         [self = boost::intrusive_ptr(&connection)](bool has_ended) {
                           self->release_requests(has_ended ? ":1\r\n" : ":0\r\n");
                         });
}

// Nothing is ever evicted, and key accesses are not tracked. Accepted for clients that expect these commands.
void switch_flag(bool& flag, std::string_view value, RespWriter& reply) {
  if (!equal_ignoring_case(value, "on") && !equal_ignoring_case(value, "off")) return reply.error(errors::syntax);
  flag = equal_ignoring_case(value, "on");
  reply.ok();
}
void no_evict(KvConnection& connection, Args args, RespWriter& reply) {
  switch_flag(connection.session().no_evict, args[2], reply);
}
void no_touch(KvConnection& connection, Args args, RespWriter& reply) {
  switch_flag(connection.session().no_touch, args[2], reply);
}

const CommandSpec client_subcommands[] = {
    {"client|getname", 2, get_name, {}, "connection", "Returns the connection's name."},
    {"client|help", 2, list_subcommands, {}, "connection", "Lists the subcommands."},
    {"client|id", 2, id, {}, "connection", "Returns the connection's id."},
    {"client|info", 2, client_info, {}, "connection", "Describes the connection."},
    {"client|kill", -3, kill, {}, "connection", "Closes connections: by ID, ADDR, LADDR, TYPE, USER."},
    {"client|list", -2, client_list, {}, "connection", "Describes all connections, or those of a TYPE or with an ID."},
    {"client|no-evict", 3, no_evict, {}, "connection", "Accepted without effect: nothing is ever evicted."},
    {"client|no-touch", 3, no_touch, {}, "connection", "Accepted without effect: key accesses are not tracked."},
    {"client|setinfo", 4, set_info, {}, "connection", "Names the client's library: LIB-NAME or LIB-VER."},
    {"client|setname", 3, set_name, {}, "connection", "Names the connection."},
    {"client|unblock", -3, unblock_client, {}, "connection", "Ends a client's blocking command: id [TIMEOUT | ERROR]."},
};

const CommandSpec client_table[] = {
    {"client",
     -2,
     SessionHandler{nullptr},
     {},
     "connection",
     "About connections.",
     Cost::arguments,
     client_subcommands},
};

}  // namespace

std::span<const CommandSpec> client_commands() { return client_table; }

}  // namespace keelkv
