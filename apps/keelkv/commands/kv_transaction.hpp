#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "keel/base/ids.hpp"
#include "keelkv/commands/cost.hpp"
#include "keelkv/commands/databases.hpp"
#include "keelkv/data/release.hpp"
#include "keelkv/namespace.hpp"
#include "keelkv/resp/command_bytes.hpp"

namespace keelkv {

// The keys that a connection watches, and the commands it has queued since MULTI.
class KvTransaction {
 public:
  [[nodiscard]] bool is_open() const { return open_; }
  [[nodiscard]] bool is_broken() const { return broken_; }
  // `of_connection` is the choice at MULTI.
  void open(const DatabaseChoice& of_connection) {
    open_ = true;
    database_ = of_connection;
    first_database_ = database_.current();
    if (first_database_ != 0) need_version(first_version_with_databases);
  }
  // The choice after the queued commands.
  [[nodiscard]] DatabaseChoice& database() { return database_; }
  // Marks the transaction as failed: EXEC will reply with an error.
  void mark_broken() { broken_ = open_; }
  void queue(std::span<const std::string_view> args, const AdmissionCost& cost) {
    append_queued(args, commands_);
    cost_.add(cost);
    ++count_;
  }
  void mark_script() { has_script_ = true; }
  [[nodiscard]] bool has_script() const { return has_script_; }
  // The version of the state machine that the transaction needs.
  void need_version(std::uint32_t version) { version_ = std::max(version_, version); }
  [[nodiscard]] std::uint32_t version() const {
    const bool watches_other_database = !watched_.empty() && watched_.rbegin()->first.first != 0;
    return std::max(version_, watches_other_database ? first_version_with_databases : 1);
  }
  // Watches the key as of `index`. A key that is already watched keeps its earlier index.
  void watch(DatabaseNumber database, std::string_view key, Index index) {
    if (watched_.try_emplace({database, std::string(key)}, index).second) watched_bytes_ += key.size() + watch_overhead;
  }
  [[nodiscard]] bool is_watching() const { return !watched_.empty(); }
  void unwatch() {
    watched_.clear();
    watched_bytes_ = 0;
  }
  void clear() {
    open_ = broken_ = has_script_ = false;
    version_ = 1;
    count_ = 0;
    cost_ = {};
    release(commands_);
    unwatch();
  }

  void encode(std::string& out, std::uint64_t max_memory) const {
    std::vector<WatchedKey> keys;
    keys.reserve(watched_.size());
    for (const auto& [key, index] : watched_)
      keys.push_back({key.second, index, key.first});
    encode_transaction(keys, count_, commands_, out, max_memory, first_database_);
  }

  // The number of queued commands, or -1 without a transaction.
  [[nodiscard]] std::int64_t queued() const { return open_ ? static_cast<std::int64_t>(count_) : -1; }
  [[nodiscard]] const AdmissionCost& cost() const { return cost_; }
  [[nodiscard]] std::size_t queued_bytes() const { return commands_.size(); }
  [[nodiscard]] std::size_t memory() const { return commands_.capacity() + watched_bytes_; }

 private:
  static constexpr std::size_t watch_overhead = 64;

  bool open_ = false;
  bool broken_ = false;
  bool has_script_ = false;
  std::uint32_t version_ = 1;
  std::size_t count_ = 0;
  AdmissionCost cost_;
  std::string commands_;
  DatabaseNumber first_database_ = 0;
  DatabaseChoice database_;
  std::map<std::pair<DatabaseNumber, std::string>, Index> watched_;
  std::size_t watched_bytes_ = 0;
};

}  // namespace keelkv
