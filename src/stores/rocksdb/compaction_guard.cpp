#include "stores/rocksdb/compaction_guard.hpp"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/listener.h>

#include <filesystem>
#include <string>
#include <utility>

#include "stores/rocksdb/env_with_files.hpp"

namespace keel {
namespace {

// RocksDB announces each table on the thread that then creates its file.
thread_local bool is_for_compaction = false;

class CompactionListener final : public rocksdb::EventListener {
 public:
  void OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& table) override {
    is_for_compaction = table.reason == rocksdb::TableFileCreationReason::kCompaction;
  }
  // Such a compaction has changed nothing, and RocksDB deletes its files. An error in the manifest has another reason.
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override {
    if (reason == rocksdb::BackgroundErrorReason::kCompaction && error->IsNoSpace()) *error = rocksdb::Status::OK();
  }
};

class GuardedFiles final : public rocksdb::FileSystemWrapper {
 public:
  GuardedFiles(const std::shared_ptr<rocksdb::FileSystem>& files, std::uint64_t reserve_bytes,
               std::shared_ptr<const std::atomic<std::uint64_t>> unflushed_bytes)
      : FileSystemWrapper(files), reserve_bytes_(reserve_bytes), unflushed_bytes_(std::move(unflushed_bytes)) {}

  [[nodiscard]] const char* Name() const override { return "keel.GuardedFiles"; }
  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    if (std::exchange(is_for_compaction, false) && !has_space_for(path))
      return rocksdb::IOStatus::NoSpace("the compaction leaves the remaining space to flushes and the log");
    return target()->NewWritableFile(path, options, file, debug);
  }

 private:
  [[nodiscard]] bool has_space_for(const std::filesystem::path& path) const {
    std::error_code failed;
    const auto disk = std::filesystem::space(path.parent_path(), failed);
    return failed || disk.available >= reserve_bytes_ + *unflushed_bytes_;
  }

  const std::uint64_t reserve_bytes_;
  const std::shared_ptr<const std::atomic<std::uint64_t>> unflushed_bytes_;
};

}  // namespace

CompactionGuard::CompactionGuard(rocksdb::Options& options, std::uint64_t reserve_bytes)
    : env_(std::make_unique<EnvWithFiles>(
          options.env, std::make_shared<GuardedFiles>(options.env->GetFileSystem(), reserve_bytes, unflushed_bytes_))) {
  options.env = env_.get();
  options.listeners.push_back(std::make_shared<CompactionListener>());
}

}  // namespace keel
