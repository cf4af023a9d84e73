// A program with the slips that real ones have, in several releases, in memory or in SQLite.
#pragma once

#include <sqlite3.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "keel/port/simple_machine.hpp"
#include "keel/sqlite/sqlite_store.hpp"

namespace keel::test {

enum class Release : std::uint8_t {
  first,      // refuses orders that begin with "x", by mistake
  renamed,    // does the same
  reworded,   // stores the same, and says "kept" in place of "stored"
  fixed,      // accepts all orders
  typo,       // refuses all orders
  forgetful,  // answers as the first, and stores nothing
};
inline constexpr std::array<std::string_view, 6> release_names = {"first", "renamed", "reworded",
                                                                  "fixed", "typo",    "forgetful"};

struct OrderProgram {
  Release release = Release::first;
  bool records_results = true;
  bool has_digest = false;
  bool replies_with_count = false;  // so that results show a change of the state
  std::uint64_t hash_seed = 0;      // if set, replies differ between processes, as the order of a set does

  [[nodiscard]] bool refuses(std::string_view order) const {
    return release == Release::typo || (order.starts_with('x') && release != Release::fixed);
  }
  [[nodiscard]] std::string_view verdict(std::string_view order) const {
    if (refuses(order)) return "refused";
    return release == Release::reworded ? "kept" : "stored";
  }
  Reply execute(std::string& orders, const Command& command) const {
    if (!refuses(command.text()) && release != Release::forgetful) orders += command.text();
    const auto count = replies_with_count ? std::ranges::count(orders, ';') : 0;
    Reply reply = fmt::format("{} {} {}", verdict(command.text()), count, hash_seed);
    command.record_result(reply);
    return reply;
  }
};

class OrdersInMemory final : public SimpleMachine {
 public:
  explicit OrdersInMemory(const OrderProgram& program) : program_(program) {}

  Reply execute(const Command& command) override { return program_.execute(orders_, command); }
  [[nodiscard]] std::optional<std::string> save() const override { return orders_; }
  bool load(std::string_view state) override {
    orders_ = state;
    return true;
  }
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override {
    if (!program_.has_digest) return std::nullopt;
    return StateDigest{.value = std::hash<std::string>()(orders_)};
  }
  [[nodiscard]] MachineTraits machine_traits() override { return {.records_results = program_.records_results}; }
  // A query that forgets to copy the state.
  std::string take_orders() { return std::exchange(orders_, {}); }

 private:
  OrderProgram program_;
  std::string orders_;
};

// Returns the first value that the statement finds.
inline std::string query(sqlite3* db, const std::string& sql) {
  std::string found;
  const auto keep = [](void* into, int /*count*/, char** values, char** /*names*/) {
    *static_cast<std::string*>(into) = values[0];
    return 0;
  };
  if (sqlite3_exec(db, sql.c_str(), keep, &found, nullptr) != SQLITE_OK) throw std::runtime_error(sqlite3_errmsg(db));
  return found;
}

inline std::unique_ptr<SqliteStore> make_orders_in_sqlite(const OrderProgram& program,
                                                          const std::filesystem::path& file) {
  const auto execute = [program](sqlite3* db, const Command& command) -> Result<Reply> {
    std::string orders = query(db, "SELECT orders FROM book");
    Reply reply = program.execute(orders, command);
    query(db, fmt::format("UPDATE book SET orders = '{}'", orders));
    return reply;
  };
  return std::make_unique<SqliteStore>(
      SqliteOptions{.file = file,
                    .schema = "CREATE TABLE book(orders TEXT); INSERT INTO book VALUES('')",
                    .execute = execute,
                    .versions = {.records_results = program.records_results}});
}

}  // namespace keel::test
