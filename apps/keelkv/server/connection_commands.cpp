// Commands about the connection: HELLO, AUTH, PING, QUIT and others.
#include <algorithm>

#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/server/auth.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"

namespace keelkv {

namespace {

void ping(Args args, RespWriter& reply) {
  if (args.size() > 2) return reply.error("ERR wrong number of arguments for 'ping' command");
  if (args.size() == 1) return reply.status("PONG");
  reply.bulk(args[1]);
}

void echo(Args args, RespWriter& reply) { reply.bulk(args[1]); }

void select(Args args, RespWriter& reply) {
  if (!is_our_database(args[1], reply)) return;
  reply.ok();
}

void quit(KvConnection& connection, Args, RespWriter& reply) {
  reply.ok();
  connection.close_after_reply();
}

// AUTH [user] password
void auth(KvConnection& connection, Args args, RespWriter& reply) {
  if (args.size() > 3) return reply.error(errors::syntax);
  if (args.size() == 2 && connection.server().users().default_lacks_password()) {
    return reply.error(
        "ERR AUTH <password> called without any password configured for the default user. Are you sure your "
        "configuration is correct?");
  }
  sign_in(connection, args.size() == 3 ? args[1] : default_user, args.back(),
          [](RespWriter& welcome) { welcome.ok(); });
}

// Resets the connection, except for the library's name and version.
void reset(KvConnection& connection, Args, RespWriter& reply) {
  KvSession& session = connection.session();
  connection.forget_transaction();
  session.name.clear();
  session.credentials = {.login = {.proof = session.credentials.login.proof, .from = session.credentials.login.from}};
  connection.judge_again();
  session.read_only = session.no_evict = session.no_touch = false;
  session.reads = {};
  session.version = RespVersion::resp2;
  reply.status("RESET");
}

// A node that redirects clients presents itself as part of a cluster; one that forwards, as a single master.
void greet(KvConnection& connection, RespWriter& reply) {
  const KvServer& server = connection.server();
  const bool in_cluster = server.settings().on_follower == OnFollower::moved;
  const bool leads = !in_cluster || server.replica().leader() == server.settings().id;
  reply.map(7);
  const auto field = [&](std::string_view name, std::string_view value) {
    reply.bulk(name);
    reply.bulk(value);
  };
  field("server", "redis");  // clients choose their behaviour by this; INFO shows keelkv's version
  field("version", redis_version);
  reply.bulk("proto");
  reply.integer(static_cast<std::int64_t>(connection.session().version));
  reply.bulk("id");
  reply.integer(static_cast<std::int64_t>(connection.session().id));
  field("mode", in_cluster ? "cluster" : "standalone");
  field("role", leads ? "master" : "replica");
  reply.bulk("modules");
  reply.array(0);
}

struct HelloOptions {
  Args auth;  // the user and the password, if given
  std::string name;
};

// The options after HELLO's version: [AUTH user password] [SETNAME name]. Returns the error, or an empty string.
std::string read_hello_options(Args options, HelloOptions& read) {
  while (!options.empty()) {
    if (equal_ignoring_case(options[0], "auth") && options.size() >= 3) {
      read.auth = options.subspan(1, 2);
      options = options.subspan(3);
    } else if (equal_ignoring_case(options[0], "setname") && options.size() >= 2) {
      const std::string_view wrong = wrong_with_name(options[1]);
      if (!wrong.empty()) return fmt::format("ERR Client names {}", wrong);
      read.name = options[1];
      options = options.subspan(2);
    } else {
      return fmt::format("ERR Syntax error in HELLO option '{}'", options[0].substr(0, 128));
    }
  }
  return {};
}

// HELLO [2 | 3 [AUTH user password] [SETNAME name]]
void hello(KvConnection& connection, Args args, RespWriter& reply) {
  KvSession& session = connection.session();
  const auto version = args.size() == 1 ? static_cast<std::int64_t>(session.version) : parse_integer(args[1]);
  if (!version) return reply.error("ERR Protocol version is not an integer or out of range");
  if (*version != 2 && *version != 3) return reply.error("NOPROTO unsupported protocol version");
  HelloOptions options{.auth = {}, .name = session.name};
  const std::string error = read_hello_options(args.subspan(std::min<std::size_t>(args.size(), 2)), options);
  if (!error.empty()) return reply.error(error);
  const auto welcome = [&connection, name = options.name, is_resp3 = *version == 3](RespWriter& greeting) {
    connection.session().name = name;
    connection.session().version = is_resp3 ? RespVersion::resp3 : RespVersion::resp2;
    greeting.use(connection.session().version);
    greet(connection, greeting);
  };
  if (!options.auth.empty()) return sign_in(connection, options.auth[0], options.auth[1], welcome);
  if (session.authorization.rules != nullptr) return welcome(reply);
  reply.error(
      "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> "
      "<pass> option can be used to authenticate the client and select the RESP protocol version at the same time");
}

const CommandSpec connection_table[] = {
    {"auth", -2, auth, {}, "connection", "Authenticates the connection: AUTH [user] password."},
    {"echo", 2, echo, {}, "connection", "Returns its argument."},
    {"hello",
     -1,
     hello,
     {},
     "connection",
     "Greets the server and chooses the protocol: HELLO [2 | 3 [AUTH ...] [SETNAME ...]]."},
    {"ping", -1, ping, {}, "connection", "Returns PONG, or its argument."},
    {"quit", -1, quit, {}, "connection", "Closes the connection."},
    {"reset", 1, reset, {}, "connection", "Resets the connection to its initial state."},
    {"select", 2, select, {}, "connection", "Selects a database; the only one is 0."},
};

}  // namespace

std::span<const CommandSpec> connection_commands() { return connection_table; }

}  // namespace keelkv
