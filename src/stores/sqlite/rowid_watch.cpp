#include "stores/sqlite/rowid_watch.hpp"

#include <limits>
#include <new>

#include <fmt/format.h>

#include "core/wire/checksum.hpp"
#include "stores/sqlite/catalog.hpp"

namespace keel {
namespace {

constexpr std::int64_t largest_rowid = std::numeric_limits<std::int64_t>::max();

}  // namespace

void RowidWatch::install() {
  const auto changed = [](void* watch, int action, const char*, const char* table, sqlite3_int64 rowid) {
    RowidWatch& self = *static_cast<RowidWatch*>(watch);
    try {
      self.note(action, table, rowid);
    } catch (const std::bad_alloc&) {
      self.db_.check_code(SQLITE_NOMEM);
    }
  };
  sqlite3_update_hook(db_.handle(), changed, this);
}

void RowidWatch::scan() {
  for (const SchemaObject& object : application_objects(db_)) {
    if (!object.is_stored_table()) continue;
    const std::string rowid = columns_of(db_, object.name).rowid;
    if (rowid.empty()) continue;
    const std::string sql =
        fmt::format("SELECT 1 FROM main.{} NOT INDEXED WHERE {} = {}", quoted_name(object.name), rowid, largest_rowid);
    if (db_.number(sql) != 0) tables_.insert(object.name);
  }
}

void RowidWatch::enter() {
  tables_at_start_ = tables_.size();
  inserted_.reset();
}

std::optional<InsertedRowids> RowidWatch::inserted() const {
  if (!inserted_) return std::nullopt;
  return InsertedRowids{tables_at_start_, *inserted_};
}

void RowidWatch::note(int action, const char* table, std::int64_t rowid) {
  if (action == SQLITE_INSERT && knows_any() && tables_.contains(std::string_view(table)))
    inserted_ = wire::checksum_of(std::as_bytes(std::span(&rowid, 1)), inserted_.value_or(0));
  if (action != SQLITE_DELETE && rowid == largest_rowid) tables_.emplace(table);
}

}  // namespace keel
