#include "keelkv/server/auth.hpp"

#include <optional>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"

namespace keelkv {
namespace {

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
    connection.audit_refusal("AUTH for an unknown user");
  } else {
    connection.audit_refusal(
        fmt::format("AUTH for user {}: {}", user, known->is_enabled ? "wrong password" : "disabled"));
  }
  connection.release_requests("-WRONGPASS invalid username-password pair or user is disabled.\r\n");
}

void conclude(const Attempt& attempt, Credentials given) {
  KvConnection& connection = *attempt.connection;
  if (!connection.present(std::move(given))) return refuse_password(connection, attempt.user);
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
  const Login& earlier = attempt.connection->session().credentials.login;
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

}  // namespace

void sign_in(KvConnection& connection, std::string_view user, std::string_view password, Welcome welcome) {
  connection.hold_requests();
  if (!validate_user_name(user) || password.size() > longest_presented_password)
    return refuse_password(connection, user);
  check_password({&connection, std::string(user), std::string(password), std::move(welcome)}, true);
}

}  // namespace keelkv
