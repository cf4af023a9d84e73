// A bank whose accounts are rows in SQLite, on three servers. The log is in the same database and always fits the accounts: a
// server that is killed at any moment continues exactly where they are.
#include <sqlite3.h>

#include <iostream>
#include <keel/replica/lite.hpp>
#include <keel/sqlite/sqlite_store.hpp>
#include <sstream>

constexpr const char* schema = R"(
  CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER NOT NULL CHECK(balance >= 0)) STRICT;
  INSERT INTO account VALUES(1, 1000), (2, 1000), (3, 1000);)";

// Runs "FROM TO AMOUNT". An error undoes everything that this function did, and becomes the reply.
keel::Result<keel::Reply> transfer(sqlite3* database, const keel::Command& command) {
  std::istringstream words{std::string(command.text())};
  int from = 0, to = 0, amount = 0;
  if (!(words >> from >> to >> amount) || amount <= 0)
    return keel::fail(keel::ErrorCode::invalid, "expected FROM TO AMOUNT");
  std::ostringstream sql;  // of numbers only; bind anything else
  sql << "UPDATE account SET balance = balance + iif(id = " << to << ", 1, -1) * " << amount << " WHERE id IN (" << from
      << ", " << to << ")";
  if (sqlite3_exec(database, sql.str().c_str(), nullptr, nullptr, nullptr) != SQLITE_OK)
    return keel::fail(keel::ErrorCode::failed, sqlite3_errmsg(database));
  if (sqlite3_changes(database) != 2) return keel::fail(keel::ErrorCode::failed, "no such two accounts");
  return "done";
}

std::string balances(sqlite3* database) {
  std::string line;
  const auto add = [](void* to, int, char** values, char**) {
    *static_cast<std::string*>(to) += std::string(values[0]) + " ";
    return 0;
  };
  sqlite3_exec(database, "SELECT balance FROM account ORDER BY id", add, &line, nullptr);
  return line;
}

int main(int, char** argv) {  // bank ID DIRECTORY
  const std::string directory = argv[2];
  const std::map<std::uint64_t, std::string> all{{1, "127.0.0.1:7131"}, {2, "127.0.0.1:7132"}, {3, "127.0.0.1:7133"}};
  keel::SqliteStore store({.file = directory + "/bank.db", .schema = schema, .execute = transfer});
  auto replica =
      keel::Replica::open({.cluster = "bank",
                           .id = std::stoull(argv[1]),
                           .members = all,
                           .directory = directory,
                           .make_log = store.log(),
                           // Often, to show it: the default is 64 MiB.
                           .tune = [](keel::ReplicaSettings& settings) { settings.node.snapshot_log_bytes = 10'000; }},
                          store);
  if (!replica) return std::cerr << replica.error().message << "\n", 1;
  for (std::string line; std::getline(std::cin, line);) {  // FROM TO AMOUNT, or nothing to see the balances
    if (line.empty()) {
      const auto now = replica->read([&] { return balances(store.reader()); }).get();
      std::cout << (now ? *now : now.error().message) << std::endl;
    } else {
      const auto done = replica->submit(line).get();
      std::cout << (done ? done->reply : done.error().message) << std::endl;
    }
  }
}
