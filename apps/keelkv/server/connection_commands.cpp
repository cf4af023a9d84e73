// Commands about the connection: HELLO, AUTH, PING, QUIT and others.
#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/resp/resp_writer.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"

namespace keelkv {
namespace {

// Checks a user's password and answers the current request, perhaps later; the connection's next requests wait for
// that. If the password is right, the connection becomes that user's, and `welcome` writes the reply. Failures are
// counted and logged without the password.
using Welcome = std::function<void(RespWriter& reply)>;

// The ACL rule #digest can set a password of more than 512 bytes.
constexpr std::size_t longest_presented_password = 16384;

struct Attempt {
  KvConnection* connection;
  std::string user;
  std::string password;
  Welcome welcome;
};

// The name of an unknown user is not logged: it may be a password in the wrong place.
void refuse_password(KvConnection& connection, std::string_view user) {
  KvServer& server = connection.server();
  const KvSession& session = connection.session();
  ++server.counters().wrong_passwords;
  server.log().info("client {} at {}: wrong password or user", session.id, session.peer);
  const User* known = server.users().find(user);
  if (known == nullptr) {
    connection.access().audit_refusal("AUTH for an unknown user");
  } else {
    connection.access().audit_refusal(
        fmt::format("AUTH for user {}: {}", user, known->is_enabled ? "wrong password" : "disabled"));
  }
  connection.release_requests("-WRONGPASS invalid username-password pair or user is disabled.\r\n");
}

void conclude(const Attempt& attempt, Credentials given) {
  KvConnection& connection = *attempt.connection;
  if (!connection.access().present(std::move(given))) return refuse_password(connection, attempt.user);
  std::string text;
  RespWriter reply(text, connection.session().version);
  attempt.welcome(reply);
  connection.release_requests(std::move(text));
}

std::optional<User> copy_of(const User* user) { return user == nullptr ? std::nullopt : std::optional(*user); }

// A user that was just made on another node may arrive while the hash is computed. Then the check is repeated, once.
void check_password(const Attempt& attempt, bool may_repeat) {
  using enum Credentials::Way;
  KvUsers& users = attempt.connection->server().users();
  const Login& earlier = attempt.connection->access().credentials().login;
  const Login login{.proof = earlier.proof, .from = earlier.from};
  const bool is_default = attempt.user == default_user;
  if (is_default && users.is_requirepass(attempt.password)) return conclude(attempt, {login, requirepass});
  if (users.needs_no_password(attempt.user, login.from)) return conclude(attempt, {login, nopass, attempt.user});
  const std::optional<User> before = copy_of(users.find(attempt.user));
  if (is_default && before && before->password_hashes.empty())
    return refuse_password(*attempt.connection, attempt.user);
  attempt.connection->await_hash(
      users.guard().sign_in(login, attempt.user, attempt.password, [=, &users](Result<Login> checked) {
        if (may_repeat && before != copy_of(users.find(attempt.user))) return check_password(attempt, false);
        checked ? conclude(attempt, {std::move(*checked), password})
                : refuse_password(*attempt.connection, attempt.user);
      }));
}

void sign_in(KvConnection& connection, std::string_view user, std::string_view password, Welcome welcome) {
  connection.hold_requests();
  if (!validate_user_name(user) || password.size() > longest_presented_password)
    return refuse_password(connection, user);
  check_password({&connection, std::string(user), std::string(password), std::move(welcome)}, true);
}

void ping(Args args, RespWriter& reply) {
  if (args.size() > 2) return reply.error("ERR wrong number of arguments for 'ping' command");
  if (args.size() == 1) return reply.status("PONG");
  reply.bulk(args[1]);
}

void echo(Args args, RespWriter& reply) { reply.bulk(args[1]); }

// KvConnection::database_refusal has checked the number.
void select(KvConnection& connection, Args, RespWriter& reply) {
  connection.session().database.grant();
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
  connection.server().messages().leave(connection);
  session.name.clear();
  connection.access().sign_out();
  connection.reauthorize();
  session.read_only = session.no_evict = session.no_touch = false;
  session.reads = {};
  session.database = DatabaseChoice();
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
      const std::string_view wrong = client_name_error(options[1]);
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
  if (connection.access().authorization().rules != nullptr) return welcome(reply);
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
    {"select", 2, select, {}, "connection", "Selects one of the databases 0 to 15."},
};

}  // namespace

std::span<const CommandSpec> connection_commands() { return connection_table; }

}  // namespace keelkv
