#include "stores/sqlite/restore.hpp"

#include <fmt/format.h>

#include "core/base/try.hpp"

namespace keel {

Result<void> SqliteRestore::begin() {
  clear();
  page_size_ = static_cast<std::uint32_t>(db_.number("PRAGMA page_size"));
  return db_.status();
}

Result<void> SqliteRestore::take(ByteView record) {
  Result<void> taken;
  if (!pages_ && !statements_) {
    staging_.emplace(StagingDatabase::file_beside(file_), page_size_);
    if (PageLoad::begins_with(record)) {
      pages_.emplace(*staging_);
    } else {
      taken = begin_statements();
    }
  }
  if (taken) taken = statements_ ? statements_->run(record) : take_pages(record);
  if (!taken) clear();
  return taken;
}

Result<void> SqliteRestore::end() {
  Result<void> ended;
  if (statements_) {
    statements_.reset();
    use_disk(false);
    commands_.pragmas().capture();
  } else if (pages_ && pages_->is_complete()) {
    ended = replace(pages_->head(), pages_->objects());
    if (ended) commands_.pragmas().set(pages_->head().pragmas);
  } else {
    ended = fail(ErrorCode::corrupt, "the snapshot ends too early");
  }
  clear();
  commands_.refresh();
  return ended ? db_.status() : ended;
}

Result<void> SqliteRestore::drop_state() {
  KEEL_TRY(begin());
  staging_.emplace(StagingDatabase::file_beside(file_), page_size_);
  auto emptied = replace_by_nothing();
  clear();
  commands_.refresh();
  return emptied;
}

// Replaces the state by an empty database. Dropping the old tables would need the application's modules, and would
// leave SQLite's own tables.
Result<void> SqliteRestore::replace_by_nothing() {
  auto emptied = replace({}, {});
  if (emptied) commands_.pragmas().set({});
  return emptied;
}

Result<void> SqliteRestore::begin_statements() {
  KEEL_TRY(replace_by_nothing());
  use_disk(true);
  statements_.emplace(db_, commands_.pragmas().ignores_checks());
  return db_.status();
}

Result<void> SqliteRestore::take_pages(ByteView record) {
  KEEL_TRY(pages_->take(record));
  if (pages_->head().page_size == page_size_) return staging_->status();
  return fail(ErrorCode::wrong_version,
              fmt::format("the snapshot has pages of {} bytes, and {} has {}: build SQLite with the same "
                          "SQLITE_DEFAULT_PAGE_SIZE for all members",
                          pages_->head().page_size, db_.name(), page_size_));
}

// Only this thread writes, so the copy of the log is still the newest when it replaces the original.
Result<void> SqliteRestore::replace(const PageSnapshotHead& head, std::span<const SchemaObject> objects) {
  KEEL_TRY(staging_->complete(head, objects, db_));
  db_.execute("COMMIT; PRAGMA cache_spill = ON");
  staging_->copy_to(db_);
  staging_.reset();  // removes the staging file before a checkpoint needs the space
  db_.execute("PRAGMA cache_spill = OFF; BEGIN IMMEDIATE");
  return db_.status();
}

void SqliteRestore::clear() {
  pages_.reset();
  staging_.reset();
  if (!statements_) return;
  statements_.reset();
  use_disk(false);
  commands_.refresh();
}

// Lets SQLite spill to disk during large changes, because an index may be larger than the memory.
void SqliteRestore::use_disk(bool for_large_changes) {
  db_.execute(for_large_changes ? "COMMIT; PRAGMA cache_spill = ON; PRAGMA temp_store = FILE; BEGIN IMMEDIATE"
                                : "COMMIT; PRAGMA cache_spill = OFF; PRAGMA temp_store = MEMORY; BEGIN IMMEDIATE");
}

}  // namespace keel
