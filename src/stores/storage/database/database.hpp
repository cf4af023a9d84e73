// What a database must be able to do to keep a log, and an application's state beside it.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/port/durable_machine.hpp"
#include "keel/raft/entry.hpp"
#include "stores/storage/database/store_place.hpp"
#include "stores/storage/fields.hpp"

namespace keel {

// Dump writes a snapshot of a database, and Load reads it: a sequence of records, each after its size.
// docs/internals/formats-storage.md describes the bytes.

// Writes a snapshot in pieces. It shows the state at its construction, whatever is committed meanwhile.
class Dump {
 public:
  virtual ~Dump() = default;
  // Returns the next piece, of at most `max_bytes`. The piece is empty at the end of the snapshot.
  Result<std::vector<std::byte>> next(std::size_t max_bytes);

 protected:
  // Adds some records, or none. False at the end, and after an error.
  virtual bool write_more() = 0;
  [[nodiscard]] virtual Result<void> status() const = 0;

  // Adds one record; `fill` writes its fields.
  template <class Fill>
  void add_record(Fill fill) {
    const std::size_t begin = written_.size();
    FieldWriter out(written_);
    out.put(std::uint32_t{0});
    fill(out);
    store(written_.data() + begin, static_cast<std::uint32_t>(written_.size() - begin - sizeof(std::uint32_t)));
  }

 private:
  std::vector<std::byte> written_;  // the bytes from `returned_` on have not been returned yet
  std::size_t returned_ = 0;
};

// Replaces the application's state by that of a snapshot.
class Load {
 public:
  virtual ~Load() = default;
  // `begin`, `take` and `end` are each called in a transaction. The state is not complete before `end` has succeeded.
  // Errors: `corrupt`.
  virtual Result<void> begin() = 0;
  virtual Result<void> take(ByteView piece);
  virtual Result<void> end();

 protected:
  virtual Result<void> run(ByteView record) = 0;

 private:
  std::vector<std::byte> rest_;  // the beginning of a record
};

// The two roles of a store. Each role has its own transactions, so that no reply waits for the sync of later entries.
// Committing a transaction of the log makes it durable, together with all earlier transactions of the machine.
enum class Face : std::uint8_t { machine, log };

// How many bytes of entries are certain to fit. Either the disk sets the limit, or a setting does.
struct Space {
  std::uint64_t bytes = 0;
  bool disk_limits = true;
};

// A database with a log, for one thread at a time. It keeps its first error, and after that its calls do nothing: a
// sequence of calls needs a single check, of `status`.
class LogDatabase {
 public:
  virtual ~LogDatabase() = default;

  [[nodiscard]] virtual const std::filesystem::path& path() const = 0;
  [[nodiscard]] virtual DatabaseKind kind() const { return DatabaseKind::other; }
  // Opens the database, or creates it, and begins a transaction. True if it is new: then it exists only once this
  // transaction is committed. Everything found is durable afterwards: the process before may have been killed before
  // its last sync.
  virtual Result<bool> open() = 0;
  // As LogStore::set_aside. The default renames one file, and the journal that SQLite may have beside it.
  virtual Result<void> set_aside(std::string_view prefix);
  // A database that keeps its error elsewhere overrides both of these, and does not use `has_failed`.
  [[nodiscard]] virtual Result<void> status() const { return status_; }
  virtual void fail(Error error) {
    if (status_) status_ = std::unexpected(std::move(error));
  }

  // Ends a wait for another program's lock. Any thread may call this before the database is closed.
  virtual void stop_waiting() {}

  virtual void begin(Face face) = 0;
  // Returns whether the commit needed a sync.
  virtual bool commit() = 0;
  [[nodiscard]] virtual Space space() const = 0;  // any thread may call this

  // The log: frames by index. `append` may also put back a frame that was just removed.
  virtual void append(Index index, ByteView frame) = 0;
  virtual void append_all(std::span<const Entry> entries);
  virtual std::uint64_t remove(IndexRange range) = 0;  // returns the size of the removed frames
  // Calls `take` for each frame in this range, ascending, until it returns false.
  using Take = std::function<bool(Index, ByteView)>;
  virtual void scan(IndexRange range, const Take& take) = 0;
  // Raft's state: values by name. `load` returns no bytes for an unknown name.
  virtual void save(std::string_view name, ByteView value) = 0;
  virtual std::vector<std::byte> load(std::string_view name) = 0;

 protected:
  [[nodiscard]] bool has_failed() const { return !status_; }
  [[nodiscard]] std::uint64_t frame_bytes_in(IndexRange range);

 private:
  Result<void> status_;
};

// Computes the digest of the application's state in steps. It shows the state at its construction, whatever is
// committed meanwhile. Made, used and destroyed between other work on the database, which outlives it.
class Digester {
 public:
  virtual ~Digester() = default;
  // Works for about a millisecond. Returns the digest after the last step. An error does not stop the database.
  [[nodiscard]] virtual Result<std::optional<StateDigest>> step() = 0;
};

// A LogDatabase that also keeps the state of an application.
class StateDatabase : public LogDatabase {
 public:
  // Commits the commands up to this index, and begins another transaction.
  using CommitThrough = std::function<void(Index)>;
  // Runs a batch, which is all that the transaction has changed. Each command takes effect whole or not at all.
  // `commit_through` is empty if the batch must not be split.
  [[nodiscard]] virtual Replies run_batch(std::span<const Command> commands, const CommitThrough& commit_through) = 0;
  // `names` lists the saved values whose names begin with `prefix`. `erase` removes one saved value.
  [[nodiscard]] virtual std::vector<std::string> names(std::string_view prefix) = 0;
  virtual void erase(std::string_view name) = 0;
  // A snapshot of the state as it is now, and a way to replace it. A dump may contain only what every release that
  // reads this format level can load.
  [[nodiscard]] virtual std::unique_ptr<Dump> dump(std::uint32_t format_level) = 0;
  [[nodiscard]] virtual std::unique_ptr<Load> load_snapshot() = 0;
  // Replaces the state by that of a new database. Called in a transaction and ends in one, but may commit in between.
  virtual void reset_state() = 0;
  // The result may exist beside a Dump, and is destroyed before a Load begins.
  [[nodiscard]] virtual std::unique_ptr<Digester> digester() = 0;
  [[nodiscard]] std::uint64_t commands_begun() const { return commands_begun_; }  // any thread may call this

 protected:
  // Calls the application's function. An exception becomes the error of the command. But std::bad_alloc stops this
  // node, because other replicas may have enough memory.
  [[nodiscard]] Result<Reply> call(const std::function<Result<Reply>()>& execute);

 private:
  std::atomic<std::uint64_t> commands_begun_ = 0;
};

// Renames a file or a folder, if it exists. That is durable when this returns. Error: `io`.
[[nodiscard]] Result<void> move_durably(const std::filesystem::path& from, const std::filesystem::path& to);

// Half of the free space of the disk with this file, because a database later copies what it writes.
[[nodiscard]] Space disk_space(const std::filesystem::path& file);

}  // namespace keel
