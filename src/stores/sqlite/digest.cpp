#include "stores/sqlite/digest.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <set>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "core/raft/bytes.hpp"

namespace keel {
namespace {

constexpr std::uint32_t digest_method = 1;
constexpr std::size_t work_per_step = 512u << 10;
constexpr std::size_t work_per_value = 64;
constexpr int blob_piece = 64 << 10;

// Versions of SQLite quote and space the text in different ways when they alter a table.
std::string without_layout(std::string sql) {
  std::erase_if(sql, [](char c) { return std::string_view(" \t\r\n\f\"'`[];").contains(c); });
  return sql;
}

// A scan compares nothing, but SQLite wants to know the collations of a key.
void add_any_collation(void*, sqlite3* db, int, const char* name) {
  sqlite3_create_collation(db, name, SQLITE_UTF8, nullptr, [](void*, int, const void*, int, const void*) { return 0; });
}

}  // namespace

SqliteDigester::SqliteDigester(const std::filesystem::path& file) {
  if (!db_.open(file, SQLITE_OPEN_READONLY)) return;
  db_.check(sqlite3_collation_needed(db_.handle(), nullptr, add_any_collation));
  db_.execute("BEGIN");
  add(static_cast<std::uint64_t>(db_.number("PRAGMA user_version")));
  end_item();
  plan(application_objects(db_));
}

void SqliteDigester::plan(const std::vector<SchemaObject>& objects) {
  std::set<std::string> internal;
  for (const ShadowTable& table : shadow_tables(objects)) {
    if (table.can_differ) internal.insert(table.name);
    if (table.name == table.owner + "_node") tables_.push_back({table.owner, true});
  }
  for (const SchemaObject& object : objects) {
    if (object.name == "sqlite_sequence") tables_.push_back({object.name});  // an empty table hashes like none
    if (object.name.starts_with("sqlite_") || internal.contains(object.name)) continue;
    if (object.is_stored_table()) tables_.push_back({object.name});
    add_text(object.name);
    add_text(without_layout(object.sql));
    end_item();
  }
}

Result<std::optional<StateDigest>> SqliteDigester::step() {
  for (work_ = 0; work_ < work_per_step && db_.ok() && !tables_.empty(); work_ += work_per_value) {
    if (!rows_) {
      begin_table();
    } else if (blob_.handle != nullptr) {
      hash_blob_piece();
    } else if (column_ < column_count_) {
      hash_value();
    } else {
      end_item();
      next_row();
    }
  }
  KEEL_TRY(db_.status());
  if (!tables_.empty()) return std::optional<StateDigest>();
  return StateDigest{digest_method, sum_};
}

// A large blob is selected as an empty one, and read in pieces. SQLite can do that only for some tables.
void SqliteDigester::begin_table() {
  const Table& table = tables_.front();
  columns_ = table.is_virtual ? TableColumns() : columns_of(db_, table.name);
  if (table.name == "sqlite_sequence") columns_.rowid.clear();
  streams_blobs_ = !columns_.rowid.empty() && !columns_.has_generated;
  std::string selected = table.is_virtual ? "*" : columns_.rowid;
  for (const std::string& name : columns_.names) {
    const std::string column = quoted_name(name);
    selected += selected.empty() ? "" : ", ";
    selected += streams_blobs_
                    ? fmt::format("iif(typeof({0}) = 'blob' AND length({0}) > {1}, x'', {0})", column, blob_piece)
                    : column;
  }
  rows_.emplace(db_, fmt::format("SELECT {} FROM {} NOT INDEXED", selected, quoted_name(table.name))).with();
  column_count_ = sqlite3_column_count(rows_->handle());
  work_ += work_per_step / 16;
  next_row();
}

void SqliteDigester::next_row() {
  column_ = 0;
  if (rows_->next()) return add_text(tables_.front().name);
  rows_.reset();
  tables_.pop_front();
}

void SqliteDigester::hash_value() {
  const int type = sqlite3_column_type(rows_->handle(), column_);
  add(static_cast<std::uint64_t>(type));
  if (type == SQLITE_INTEGER) add(rows_->number(column_));
  // The addition turns -0 into 0, as SQLite does when it stores -0 in some columns.
  if (type == SQLITE_FLOAT) add(std::bit_cast<std::uint64_t>(sqlite3_column_double(rows_->handle(), column_) + 0.0));
  if (type == SQLITE_TEXT || type == SQLITE_BLOB) {
    const ByteView bytes = rows_->bytes(column_);
    if (type == SQLITE_BLOB && bytes.empty() && streams_blobs_ && open_blob()) {
      add(static_cast<std::uint64_t>(sqlite3_blob_bytes(blob_.handle.get())));
    } else {
      add(std::uint64_t{bytes.size()});
      add(bytes);
    }
  }
  ++column_;
}

// False if the row is older than the column, and has only its default.
bool SqliteDigester::open_blob() {
  sqlite3_blob* handle = nullptr;
  const int code = sqlite3_blob_open(db_.handle(), "main", tables_.front().name.c_str(),
                                     columns_.names[static_cast<std::size_t>(column_) - 1].c_str(),
                                     sqlite3_column_int64(rows_->handle(), 0), 0, &handle);
  if (code != SQLITE_ERROR) db_.check(code);
  blob_.handle.reset(handle);
  blob_.offset = 0;
  work_ += 16 * work_per_value;
  return handle != nullptr;
}

void SqliteDigester::hash_blob_piece() {
  const int size = std::min(blob_piece, sqlite3_blob_bytes(blob_.handle.get()) - blob_.offset);
  if (size == 0) return blob_.handle.reset();
  std::vector<std::byte> piece(static_cast<std::size_t>(size));
  db_.check(sqlite3_blob_read(blob_.handle.get(), piece.data(), size, blob_.offset));
  blob_.offset += size;
  add(piece);
}

void SqliteDigester::add(std::uint64_t number) {
  std::array<std::byte, sizeof number> bytes{};
  store(bytes.data(), number);
  add(bytes);
}

void SqliteDigester::add(ByteView bytes) {
  item_.add(bytes);
  work_ += bytes.size();
}

void SqliteDigester::add_text(std::string_view text) {
  add(std::uint64_t{text.size()});
  add(as_bytes(text));
}

void SqliteDigester::end_item() {
  sum_ += item_.value();
  item_ = {};
}

}  // namespace keel
