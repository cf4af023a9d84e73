#pragma once

#include <rocksdb/utilities/write_batch_with_index.h>

#include <memory>
#include <optional>
#include <string>

#include "stores/rocksdb/open.hpp"

namespace keel {

// What a command reads and writes: the application's column families, with the changes that wait in a batch.
class RocksdbTables final : public RocksdbBatch {
 public:
  // What went wrong between `begin` and `end`.
  struct Failure {
    Error error;
    bool is_local;  // other replicas may not have this failure
  };

  RocksdbTables(OpenRocksdb& open, rocksdb::WriteBatchWithIndex& pending) : open_(open), pending_(pending) {}

  // The other calls have an effect only between `begin` and `end`. From format level 2 on, families need not be listed.
  void begin(std::uint32_t format_level);
  [[nodiscard]] std::optional<Failure> end();

  std::optional<std::string> get(std::string_view family, std::string_view key) override;
  Pairs scan(std::string_view family, std::string_view from, std::string_view end, std::size_t max) override;
  [[nodiscard]] Result<void> status() const override;
  void put(std::string_view family, std::string_view key, std::string_view value) override;
  void erase(std::string_view family, std::string_view key) override;

 private:
  // Calls `act` with the family, unless something has failed. `bytes` is the size of the key and the value.
  template <class Act>
  void with_family(std::string_view name, std::size_t bytes, Act act);
  [[nodiscard]] bool is_active() const { return open_.command_thread != std::thread::id(); }

  OpenRocksdb& open_;
  rocksdb::WriteBatchWithIndex& pending_;
  bool takes_unlisted_ = false;
  std::optional<Failure> failure_;
};

// What a query reads: the application's column families at one moment.
class RocksdbView final : public RocksdbReader {
 public:
  explicit RocksdbView(std::shared_ptr<OpenRocksdb> open);
  ~RocksdbView() override;
  RocksdbView(const RocksdbView&) = delete;
  RocksdbView& operator=(const RocksdbView&) = delete;

  std::optional<std::string> get(std::string_view family, std::string_view key) override;
  Pairs scan(std::string_view family, std::string_view from, std::string_view end, std::size_t max) override;
  [[nodiscard]] Result<void> status() const override;

 private:
  // Within a command, what is committed depends on how this replica groups commands into rounds. So reads within a
  // command go to the command's batch.
  [[nodiscard]] bool is_in_command() const { return open_->command_thread == std::this_thread::get_id(); }
  std::optional<RocksdbFamily> find(std::string_view name);
  void check(const rocksdb::Status& status);

  std::shared_ptr<OpenRocksdb> open_;
  rocksdb::ReadOptions options_;
  Result<void> status_;
};

}  // namespace keel
