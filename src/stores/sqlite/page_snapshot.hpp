#pragma once

#include <filesystem>
#include <optional>
#include <vector>

#include "stores/sqlite/catalog.hpp"
#include "stores/sqlite/connection.hpp"
#include "stores/sqlite/pages.hpp"
#include "stores/sqlite/settings.hpp"
#include "stores/storage/database/database.hpp"

// The snapshot from format level 2 on: the pages of the application's tables and indexes, tree by tree. No SQL of the
// application runs on either side. Keel's tables, free pages and unused bytes are left out, and so are the numbers of
// the pages: the order implies them. docs/internals/formats-storage.md describes the bytes.
namespace keel {

// What a database has besides its schema and its trees.
struct PageSnapshotHead {
  std::uint32_t page_size = 0;
  std::uint32_t user_version = 0;
  std::uint32_t application_id = 0;
  PragmaChanges pragmas;
};

class PageDump final : public Dump {
 public:
  // Nobody may commit during this call.
  PageDump(const std::filesystem::path& file, PragmaChanges pragmas);

 private:
  bool write_more() override;
  [[nodiscard]] Result<void> status() const override { return db_.status(); }
  void write_object(const SchemaObject& object);
  void write_page(std::uint32_t number, std::uint64_t overflow_bytes);
  void write_record();

  Connection db_;
  std::optional<PageReader> pages_;
  std::vector<SchemaObject> objects_;
  std::size_t next_object_ = 0;
  TreeWalk walk_;
  std::uint32_t pages_written_ = 0;
  std::vector<std::byte> record_;
  std::uint64_t checksum_ = 0;  // of the records so far
  bool has_ended_ = false;
};

// Where a PageLoad puts the pages.
class PageSink {
 public:
  virtual ~PageSink() = default;
  // The number of a page that is not used yet.
  [[nodiscard]] virtual std::uint32_t allocate() = 0;
  virtual void write(std::uint32_t number, ByteView page) = 0;
};

// Reads the records of a page snapshot, which may be any bytes. Errors: `corrupt`.
class PageLoad {
 public:
  // Whether a snapshot with this first record has pages.
  [[nodiscard]] static bool begins_with(ByteView record);
  explicit PageLoad(PageSink& sink) : sink_(sink) {}

  Result<void> take(ByteView record);
  [[nodiscard]] bool is_complete() const { return is_complete_; }
  [[nodiscard]] const PageSnapshotHead& head() const { return head_; }
  // The schema's objects, with the new numbers of their root pages.
  [[nodiscard]] const std::vector<SchemaObject>& objects() const { return objects_; }

 private:
  void take_head(FieldReader& in);
  void take_object(FieldReader& in);
  void take_page(FieldReader& in);

  PageSink& sink_;
  PageSnapshotHead head_;
  std::vector<SchemaObject> objects_;
  bool awaits_root_ = false;
  TreeWalk walk_;
  std::uint64_t checksum_ = 0;
  bool is_complete_ = false;
};

}  // namespace keel
