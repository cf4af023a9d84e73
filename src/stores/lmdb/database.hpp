#pragma once

#include <map>
#include <memory>
#include <optional>

#include "keel/lmdb/lmdb_log_store.hpp"
#include "stores/lmdb/file.hpp"

namespace keel {

// A log in an LMDB file of limited size.
//
// LMDB can be full with most of its pages free: a large entry needs adjacent ones, freed pages can be reused only two commits
// later, and even a removal needs some. So a transaction that does not fit is repeated in a copy of the file, without gaps and
// without the entries that it removes. The copy replaces the file at the commit. A copy also gives free pages back to the disk.
class LmdbDatabase final : public LogDatabase {
 public:
  explicit LmdbDatabase(LmdbOptions options) : options_(std::move(options)) {}
  ~LmdbDatabase() override { drop_copy(); }
  LmdbDatabase(const LmdbDatabase&) = delete;
  LmdbDatabase& operator=(const LmdbDatabase&) = delete;

  [[nodiscard]] const std::filesystem::path& path() const override { return options_.file; }
  Result<bool> open() override;
  [[nodiscard]] Result<void> status() const override;
  void fail(Error error) override;

  void begin(Face face) override;
  bool commit() override;
  [[nodiscard]] Space space() const override;

  void append(Index index, ByteView frame) override;
  std::uint64_t remove(IndexRange range) override;
  void scan(IndexRange range, const Take& take) override;
  void save(std::string_view name, ByteView value) override;
  std::vector<std::byte> load(std::string_view name) override;

 private:
  // What the current transaction has done.
  struct Changes {
    std::vector<IndexRange> removed;
    std::map<Index, std::vector<std::byte>> appended;  // and not removed again
    std::map<std::string, std::vector<std::byte>> saved;
  };

  [[nodiscard]] LmdbFile& current() { return copy_ != nullptr ? *copy_ : *file_; }
  [[nodiscard]] std::filesystem::path copy_path() const { return real_path_.string() + "-new"; }
  [[nodiscard]] std::uint64_t free_page_bytes() const;
  void check_change();
  void check(int code);
  void commit_current();
  void continue_in_copy();
  void replace_by_copy();
  void drop_copy();
  void release_pages();

  const LmdbOptions options_;
  std::filesystem::path real_path_;  // without symbolic links, which a copy must not replace
  std::unique_ptr<LmdbFile> file_;
  std::unique_ptr<LmdbFile> copy_;
  Changes changes_;
  bool may_copy_ = false;         // false once a further copy would be no smaller
  LmdbFile::Usage usage_;         // after the last commit
  std::uint64_t page_bytes_ = 0;  // likewise
  std::uint64_t least_used_bytes_ = 0;
  std::optional<Error> error_;
};

}  // namespace keel
