// A bank on a RocksdbStore.
#pragma once

#include <cstdio>
#include <string>

#include <fmt/format.h>

#include "crash_files.hpp"
#include "keel/rocksdb/rocksdb_store.hpp"
#include "store_life.hpp"

namespace keel::test {

inline int balance_of(RocksdbReader& bank, const std::string& account) {
  return std::stoi(bank.get("account", account).value_or("100"));
}

// "FROM TO AMOUNT" moves money, and fails only once it has written.
inline Result<Reply> run_in_bank(RocksdbBatch& bank, const Command& command) {
  int from = 0;
  int to = 0;
  int amount = 0;
  if (std::sscanf(std::string(command.text()).c_str(), "%d %d %d", &from, &to, &amount) != 3)
    return fail(ErrorCode::invalid, "expected FROM TO AMOUNT");
  const auto add = [&bank](int account, int change) {
    const std::string key = std::to_string(account);
    const int balance = balance_of(bank, key) + change;
    bank.put("account", key, std::to_string(balance));
    return balance;
  };
  add(to, amount);
  bank.put("history", fmt::format("{:04}", command.index.value()), command.text());
  if (add(from, -amount) < 0) return fail(ErrorCode::failed, "not enough money");
  return "done";
}

// One run of the store, from `open` to its end.
struct BankLife : StoreLife<RocksdbStore> {
  explicit BankLife(const std::filesystem::path& directory, RocksdbCommand execute = run_in_bank)
      : StoreLife(RocksdbOptions{.directory = directory / "db",
                                 .column_families = {"history", "account"},
                                 .execute = std::move(execute),
                                 .configure = CrashFiles::use}) {}

  // Balances, and the positions of all transfers.
  std::string state() {
    const auto reader = store.reader();
    std::string text;
    for (const char* const account : {"1", "2", "3"})
      text += fmt::format("{} ", balance_of(*reader, account));
    for (const auto& [key, value] : reader->scan("history", "", "", 1000))
      text += fmt::format(", {}", std::stoi(key));
    EXPECT_TRUE(reader->status());
    return text;
  }
};

}  // namespace keel::test
