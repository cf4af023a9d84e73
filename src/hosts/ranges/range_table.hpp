#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <vector>

#include "hosts/formats/range_format.hpp"
#include "hosts/ranges/erased_keys.hpp"
#include "keel/port/durable_machine.hpp"

namespace keel::multi {

// All that a replica of a range has stored, apart from its keys.
struct StoredRange {
  RangeRecord record;
  RangeProgress progress = {};
  DurableMachine::Values values = {};
};

// Knows which replica has which keys of a host's database. Its rule: a key exists as long as some record covers it, and
// is erased in the same write that takes its last cover away. A crash keeps a prefix of the writes, so the rule holds
// after any crash.
//
//   parent [a, z)                                    the child gets its record: both cover [m, z)
//   parent [a, z), child [m, z)   -> parent [a, m)   the split is made: nothing is erased
//   parent [a, z), child [m, z)   -> parent [a, z)   the split is refused: nothing is erased
//   parent [a, z), child [m, z)   -> child [m, z)    the parent loads a snapshot: its old [a, m) is erased
//
// Any thread may call any function. All but `take_found`, `has_new_garbage`, `failure`, `damaged` and `start_empty` may
// block. Damage among the keys costs only replicas: see DamageRepair. The first other error of the database is kept, and
// stops the host.
class RangeTable {
 public:
  using Changes = RangeDatabase::Changes;

  // A new space that is being filled. Unless `install` has taken it, its keys are erased, at the latest after a restart.
  class Staging {
   public:
    Staging(std::shared_ptr<RangeTable> table, KeySpace space) : table_(std::move(table)), space_(space) {}
    ~Staging();
    Staging(const Staging&) = delete;
    Staging& operator=(const Staging&) = delete;

    [[nodiscard]] KeySpace space() const { return space_; }

   private:
    friend class RangeTable;
    const std::shared_ptr<RangeTable> table_;
    const KeySpace space_;
    bool is_installed_ = false;
  };

  // `folder` is for the table's own errors. Those of the database name it already.
  explicit RangeTable(std::shared_ptr<RangeDatabase> database, std::string folder = {})
      : folder_(std::move(folder)), database_(std::move(database)) {}

  // Reads all records. Call it first, before any other thread has the table. Errors: `corrupt`, `wrong_version`, `io`.
  [[nodiscard]] Result<void> load();
  [[nodiscard]] Incarnation directory() const { return directory_; }
  [[nodiscard]] Result<void> claim(Incarnation directory);
  // Whether `load` could not read the list of garbage. Then call `write_again` for all keys, before any other write.
  [[nodiscard]] bool has_lost_garbage() const { return has_lost_garbage_; }
  // RangeRecord::since of each replica.
  [[nodiscard]] std::map<GroupId, Index> replicas() const;
  // Where the replica's keys are; empty if it has no record.
  [[nodiscard]] std::optional<RangeDatabase::Span> keys_of(GroupId group) const;

  [[nodiscard]] RangeDatabase& database() const { return *database_; }
  // Closes the database, although tasks that will never run may still hold this table. No other thread may use it any more.
  void close();
  // The state of the database now, until `close` at the latest.
  using View = std::shared_ptr<std::unique_ptr<RangeDatabase::View>>;
  [[nodiscard]] View view();
  [[nodiscard]] std::vector<View::weak_type> views() const;
  // Passes the error of a read or a compaction on, as `failed`. Unless it is `corrupt`, it is kept for `failure`.
  [[nodiscard]] std::unexpected<Error> fail_with(Error why);
  // Likewise, but keeps any error.
  [[nodiscard]] std::unexpected<Error> stop_with(Error why);
  [[nodiscard]] std::optional<Error> failure() const;

  // What a replica that starts has stored; empty if nothing. Only the first call finds it.
  [[nodiscard]] std::optional<StoredRange> take_found(GroupId group, Index since);
  // Lets `take_found` find what a stopped replica has stored, and makes that durable, as it is after a start.
  [[nodiscard]] Result<void> find_again(GroupId group);
  // Lets the next `find_again` find nothing, so that the replica loads a snapshot. It keeps its keys until it has.
  void start_empty(GroupId group);
  [[nodiscard]] KeySpace new_space() { return KeySpace(++last_number_); }

  // Writes changes within a replica's record.
  [[nodiscard]] Result<void> write(const Changes& changes);
  // Likewise, and replaces the record. The values of another replica of the group are erased.
  [[nodiscard]] Result<void> write(GroupId group, const RangeRecord& record, Changes changes);
  [[nodiscard]] static Result<std::shared_ptr<Staging>> stage(const std::shared_ptr<RangeTable>& table);
  // Makes the staged keys the replica's whole state.
  [[nodiscard]] Result<void> install(GroupId group, Staging& staging, const StoredRange& state);
  // Gives a child the keys that its parent has offered: see RangeRecord::cut. The space is the parent's. Error: `stopping` if
  // the parent's replica has no such split any more. Without a parent, the child begins empty in a new space.
  [[nodiscard]] Result<void> adopt(GroupId parent, GroupId child, StoredRange state);
  // Does nothing if the group's record is of a later replica.
  [[nodiscard]] Result<void> remove(GroupId group, Index since);

  // Counts the writes that have returned.
  [[nodiscard]] std::uint64_t writes() const { return writes_; }
  // Makes that many writes durable. Only one thread at a time flushes, so callers share their flushes.
  [[nodiscard]] Result<void> flush(std::uint64_t writes);

  [[nodiscard]] bool has_new_garbage() const { return has_new_garbage_; }
  // Frees the disk space of erased keys, as far as that is worth its cost.
  [[nodiscard]] Result<void> sweep(bool is_short_of_space);
  // As RangeDatabase::compact_all.
  [[nodiscard]] Result<void> compact_all();
  [[nodiscard]] ErasedKeys& erased() { return erased_; }

  // Keys that must exist.
  struct Cover {
    GroupId group;  // none for a Staging
    KeySpace space;
    RangeDatabase::Span span;
  };
  [[nodiscard]] std::vector<Cover> covers() const;
  // Returns a space that is not below any in use. No later one has keys in a file with these bounds, or lies between them
  // if they are both among the keys.
  [[nodiscard]] KeySpace close_spaces_in(const RangeDatabase::Span& bounds);
  // Writes the identity and the list of garbage again, and erases all keys within `bounds` that nothing covers. Older
  // writes to any of those then no longer matter.
  [[nodiscard]] Result<void> write_again(const RangeDatabase::Span& bounds);

  struct DamagedReplica {
    KeySpace space;
    std::string message;
  };
  using DamagedReplicas = std::map<GroupId, DamagedReplica>;
  // The replicas that have lost keys. Each is listed only while it has that space.
  [[nodiscard]] DamagedReplicas damaged() const;
  void set_damaged(DamagedReplicas replicas);

 private:
  using Span = RangeDatabase::Span;

  [[nodiscard]] Result<void> load_span(const Span& span);
  [[nodiscard]] Result<void> load_beside_damage(const Span& span, Error why);
  [[nodiscard]] std::vector<Cover> locked_covers() const;
  [[nodiscard]] Result<void> load_key(std::string_view key, std::string_view value);
  [[nodiscard]] Result<void> replace(GroupId group, const RangeRecord* record, Changes changes);
  [[nodiscard]] std::vector<KeyRange> uncovered(const RangeRecord& old) const;
  void add_garbage(std::uint64_t serial, Span span);

  std::string folder_;
  std::shared_ptr<RangeDatabase> database_;
  Incarnation directory_;
  bool has_lost_garbage_ = false;
  ErasedKeys erased_;
  std::atomic<std::uint64_t> last_number_ = 0;  // of a space or of garbage
  std::atomic<std::uint64_t> writes_ = 0;
  std::atomic<bool> has_new_garbage_ = false;

  mutable std::mutex records_mutex_;  // held from a change of `records_` to the end of its write
  std::map<GroupId, RangeRecord> records_;

  std::mutex flush_mutex_;
  std::uint64_t flushed_ = 0;

  mutable std::mutex mutex_;  // guards the members below; never held while the database is called
  std::map<GroupId, StoredRange> found_;
  std::map<std::uint64_t, Span> garbage_;  // by serial
  std::vector<Span> unerased_;             // garbage that may still have its keys
  std::set<KeySpace> staged_;              // of each Staging; grows only under `records_mutex_`
  std::set<GroupId> starting_empty_;
  DamagedReplicas damaged_;
  std::vector<View::weak_type> views_;
  std::optional<Error> failure_;
};

// The error for damage that no reload of a replica can repair.
[[nodiscard]] Error lost_records(std::string_view damage);

// Adds the changes that store a replica's progress, and these values.
void add_progress(RangeDatabase::Changes& changes, GroupId group, const RangeProgress& progress,
                  DurableMachine::Values values);

}  // namespace keel::multi
