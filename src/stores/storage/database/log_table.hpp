#pragma once

#include <string_view>
#include <vector>

#include "keel/raft/write.hpp"
#include "keel/storage/write_ahead_log.hpp"
#include "stores/storage/database/database.hpp"

namespace keel {

// Raft's persistent state in a database: the entries as they came, with their checksums, and the values `owner`,
// `raft`, `genesis`, `configuration`, `notes` and `applied`, each with a checksum. The LogDatabase keeps its own
// errors: see its `status`.
class LogTable {
 public:
  explicit LogTable(LogDatabase& db) : db_(db) {}

  // Writes the first values of a new database. Call this inside a transaction.
  void create(const LogIdentity& owner);
  // Checks whose database this is.
  Result<void> check(const LogIdentity& owner);
  // Reads and checks everything.
  Result<Recovered> recover();

  void write(const WriteBatch& batch);
  [[nodiscard]] Result<std::vector<Entry>> read(IndexRange range, std::size_t max_bytes);
  Result<void> replace(const Entry& entry);
  // Removes some of the entries that compaction has left. `write` does that too.
  void remove_compacted();
  [[nodiscard]] bool has_compacted() const { return stored_first_ <= base_.position.index; }
  void set_applied(Index index);
  // What the application's state is while the applied index is 0. It is stored as a byte after that index, which
  // releases up to 0.3 neither read nor keep.
  enum class Unapplied : std::uint8_t { unknown, empty, loading };
  void set_unapplied(Unapplied state);
  // After `recover`: whether a node could apply the whole log to a state that is not known to be empty.
  [[nodiscard]] bool must_reset_state() const;
  // Saves or loads one named value, protected by a checksum.
  void save(std::string_view name, std::vector<std::byte> value);
  Result<std::vector<std::byte>> load(std::string_view name) const;

  [[nodiscard]] Index applied() const { return applied_; }
  [[nodiscard]] Index first() const { return base_.position.index.next(); }
  [[nodiscard]] Index last() const { return last_; }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }  // of the frames stored

 private:
  [[nodiscard]] std::unexpected<Error> damage(std::string_view what) const;
  Result<void> load_state();
  Result<void> take_entry(Index index, ByteView frame, Recovered& found);
  void save_base(const LogBase& base);

  LogDatabase& db_;
  HardState hard_state_;
  LogBase base_;
  Index stored_first_{1};  // the first stored entry; compacted entries stay for a while
  Index last_;
  Index applied_;
  Unapplied unapplied_ = Unapplied::unknown;
  bool found_commands_ = false;  // `recover` has found commands in the log
  std::uint64_t bytes_ = 0;
};

}  // namespace keel
