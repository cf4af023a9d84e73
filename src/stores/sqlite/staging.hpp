#pragma once

#include <filesystem>
#include <optional>
#include <span>

#include "stores/sqlite/connection.hpp"
#include "stores/sqlite/page_snapshot.hpp"

namespace keel {

// A new database in a file of its own, which is filled with a snapshot's pages, and then replaces the content of the
// real one. Nothing is lost if the process ends before: the file is never synced, and is removed at the next start.
class StagingDatabase final : public PageSink {
 public:
  [[nodiscard]] static std::filesystem::path file_beside(const std::filesystem::path& database);

  StagingDatabase(std::filesystem::path file, std::uint32_t page_size);
  ~StagingDatabase() override;
  StagingDatabase(const StagingDatabase&) = delete;
  StagingDatabase& operator=(const StagingDatabase&) = delete;

  [[nodiscard]] std::uint32_t allocate() override;
  void write(std::uint32_t number, ByteView page) override;
  [[nodiscard]] Result<void> status() const { return db_->status(); }

  // Enters the trees into the schema, and adds Keel's tables as they are in `real`.
  Result<void> complete(const PageSnapshotHead& head, std::span<const SchemaObject> objects, Connection& real);
  // Replaces the contents of `real` in one transaction, so `real` must have no open transaction. Errors are kept by
  // `real`.
  void copy_to(Connection& real);

 private:
  void reopen();
  void write_at(std::int64_t offset, ByteView bytes);
  void copy_rows(Connection& real, const char* table);

  std::filesystem::path file_;
  std::uint32_t page_size_;
  std::optional<Connection> db_;
  std::uint32_t last_page_ = 0;
};

}  // namespace keel
