// Which database a connection's requests use.
#include <algorithm>
#include <utility>

#include "keelkv/commands/cost.hpp"
#include "keelkv/commands/databases.hpp"
#include "keelkv/data/kv_store.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"

namespace keelkv {

// A queued SELECT changes the connection's database only if the transaction is executed.
DatabaseChoice& KvConnection::database() {
  return transaction_.is_open() ? transaction_.database() : session_.database;
}

void KvConnection::note_database_meant() {
  database().note(parser_.args());
  if (transaction_.is_open() && equal_ignoring_case(parser_.args()[0], "exec"))
    session_.database.note_exec(transaction_.database());
}

// An invalid SELECT is not queued as in Redis, where the rest of its transaction then runs in the wrong database.
//
// SELECT does not ask whether the cluster has databases yet. Until then the others are empty and refuse writes, and the
// connection works from the moment that the last member is upgraded.
std::optional<std::string_view> KvConnection::database_refusal(const CommandSpec& command) {
  if (database().refuses(command)) return DatabaseChoice::unclear_error;
  if (!command.is_select()) return std::nullopt;
  const auto number = parse_database(parser_.args()[1]);
  if (!number) return number.error();
  // A client that follows MOVED arrives at the leader in database 0.
  if (*number != 0 && server_.settings().on_follower == OnFollower::moved)
    return "ERR SELECT is not allowed in cluster mode";
  return std::nullopt;
}

// Messages and SCRIPT have the same entries in all databases, so they need no later version.
DatabaseNumber KvConnection::database_for(const CommandSpec& command) const {
  const DatabaseNumber current = session_.database.current();
  return current != 0 && uses_database(command) ? current : 0;
}

std::uint32_t KvConnection::version_of_write(const CommandSpec& command) const {
  return std::max(version_for(command, parser_.args()), database_for(command) != 0 ? first_version_with_databases : 1);
}

AdmissionCost KvConnection::admission_cost(const CommandSpec& command) {
  const KvStore& store = server_.machine().store();
  const KvStore::Selection selection(store, database().current());
  return admission_cost_of(command, parser_.args(), store);
}

// Only an array says that the transaction was executed. After TIMEOUT the database stays unclear too.
void KvConnection::selecting_exec_answered(std::string_view reply) {
  exec_selects_ = false;
  if (reply.starts_with('*') && !is_null_reply(reply)) session_.database.grant();
}

}  // namespace keelkv
