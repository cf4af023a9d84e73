#pragma once

#include <deque>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/wire/checksum.hpp"
#include "stores/sqlite/catalog.hpp"
#include "stores/sqlite/connection.hpp"
#include "stores/storage/database/database.hpp"

namespace keel {

// A hash of the schema, the rows with their rowids, and user_version. It is the sum of the hashes of these, so no order
// matters.
//
// A difference takes a member out of service. So the digest leaves out what can differ between correct replicas: the
// layout of full-text indexes and R-trees, which depends on SQLite's version and on where transactions end, and what
// the snapshots of older releases lose: statistics, application_id, pragmas, and the order of the schema.
class SqliteDigester final : public Digester {
 public:
  explicit SqliteDigester(const std::filesystem::path& file);
  [[nodiscard]] Result<std::optional<StateDigest>> step() override;

 private:
  struct Table {
    std::string name;
    bool is_virtual = false;
  };
  // A large value of the current row that is read in pieces.
  struct OpenBlob {
    std::unique_ptr<sqlite3_blob, int (*)(sqlite3_blob*)> handle{nullptr, sqlite3_blob_close};
    int offset = 0;
  };

  void plan(const std::vector<SchemaObject>& objects);
  void begin_table();
  void next_row();
  void hash_value();
  bool open_blob();
  void hash_blob_piece();
  void add(std::uint64_t number);
  void add(ByteView bytes);
  void add_text(std::string_view text);
  void end_item();

  Connection db_;
  std::deque<Table> tables_;
  TableColumns columns_;  // the columns of the table that is being hashed, the first in `tables_`
  bool streams_blobs_ = false;
  std::optional<Statement> rows_;
  int column_ = 0;  // the next column of the current row
  int column_count_ = 0;
  OpenBlob blob_;
  wire::RunningChecksum item_;
  std::uint64_t sum_ = 0;
  std::size_t work_ = 0;  // the work done in this step, roughly in bytes
};

}  // namespace keel
