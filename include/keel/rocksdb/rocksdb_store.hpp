// The log and your state in one RocksDB database, for keel::Replica or a Node of your own. Link keel::rocksdb.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "keel/storage/database_store.hpp"

namespace rocksdb {
struct Options;  // <rocksdb/options.h>
}

namespace keel {

// Reads keys and values in the application's column families. Keys are ordered by their bytes.
class RocksdbReader {
 public:
  virtual ~RocksdbReader() = default;

  // The value of a key, if it exists.
  [[nodiscard]] virtual std::optional<std::string> get(std::string_view family, std::string_view key) = 0;
  // The first `max` keys from `from` on, and before `end` unless that is empty, with their values. To continue, start
  // from the last key with a zero byte added.
  using Pairs = std::vector<std::pair<std::string, std::string>>;
  [[nodiscard]] virtual Pairs scan(std::string_view family, std::string_view from, std::string_view end,
                                   std::size_t max) = 0;
  // The first error of these calls, which find nothing after it. A command need not ask: after an error, nothing that
  // it did counts. Errors: `invalid` (no such column family; a key and value of 4 GiB), `corrupt`, `io`, and for a
  // query `conflict` (a snapshot is replacing the state).
  [[nodiscard]] virtual Result<void> status() const = 0;
};

// The batch of a command. Reads see what it and the commands before it have written.
class RocksdbBatch : public RocksdbReader {
 public:
  virtual void put(std::string_view family, std::string_view key, std::string_view value) = 0;
  virtual void erase(std::string_view family, std::string_view key) = 0;
};

// Runs one committed command, and returns its reply. Called for every command, in log order, on every replica, on the
// store's own thread. Valid only during the call: the store commits what is in the batch, together with the applied
// index.
//
// A command that fails changes nothing, and its reply is the message of the error that this function returned or threw.
// What it writes and returns must depend on the commands alone. If RocksDB fails in a call of the batch, this node
// stops, whatever the function returns.
using RocksdbCommand = std::function<Result<Reply>(RocksdbBatch& batch, const Command& command)>;

// The database, and what to do with it.
struct RocksdbOptions {
  // The database's directory, created at the first start in an existing one. A place within a Replica's own directory
  // is good. Beside it is a file with -lock in its name, which is locked while the store is open.
  std::filesystem::path directory;
  // The application's column families, in any order. Later versions may add some, but not leave one out. `default` and
  // `keel` are taken. From format level 2 on, commands can also use families that are not listed, so replicas with
  // different lists stay equal. At level 1 such a command fails, and the list must be the same on every replica.
  std::vector<std::string> column_families;
  // Runs one committed command on a write batch, and returns its reply: see RocksdbCommand.
  RocksdbCommand execute;
  // Changes RocksDB's options before the database is opened: memory, compression, filters, threads. Replicas may differ
  // in all but the comparator. Options that would change results or durability are ignored: docs/guide/databases.md
  // lists them.
  std::function<void(rocksdb::Options&)> configure = {};
  // The version of your commands that this program has, and the version that each command needs.
  StoreVersions versions = {};
};

// A state machine whose state is in column families of a RocksDB database, and the log store in the same database.
// DatabaseStore says what holds for both.
//
//   keel::RocksdbStore store({.directory = "data/db", .column_families = {"account"}, .execute = transfer});
//   auto replica = keel::Replica::open({..., .directory = "data", .make_log = store.log()}, store);
//
// Commits. All commands of a round and the applied index are one write batch. Raft's entries, votes and notes are in a
// column family of their own, and share the database's write-ahead log.
//
// Errors. If RocksDB cannot write (`io`; `overloaded`: the disk is full) or finds damage (`corrupt`), the node stops,
// and what was not committed is dropped.
//
// Snapshots are streams of keys and values, and equal states give equal bytes; the digest is a hash of the same. While
// either is computed, RocksDB keeps what is overwritten on the disk.
class RocksdbStore final : public DatabaseStore {
 public:
  explicit RocksdbStore(RocksdbOptions options);
  ~RocksdbStore() override;

  // The state after the last applied command, for any thread; later commands do not change what it shows. Destroy it
  // soon: RocksDB keeps what is overwritten meanwhile, and the database open. Null while the log is not open. Within a
  // command, a reader shows what the command's batch shows.
  [[nodiscard]] std::unique_ptr<RocksdbReader> reader();

 private:
  [[nodiscard]] std::unique_ptr<StateDatabase> make_database() const override;

  RocksdbOptions options_;
};

}  // namespace keel
