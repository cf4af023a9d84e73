#include "keel-bench/slow_disk.hpp"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/options.h>

#include <atomic>
#include <cstddef>
#include <memory>
#include <string>
#include <thread>
#include <utility>

namespace bench::groups {
namespace {

thread_local bool has_slow_reads = false;
std::atomic<std::uint64_t> slow_reads = 0;

class SlowFile final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  using FSRandomAccessFileOwnerWrapper::FSRandomAccessFileOwnerWrapper;

  rocksdb::IOStatus Read(std::uint64_t offset, std::size_t bytes, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* buffer, rocksdb::IODebugContext* debug) const override {
    if (has_slow_reads) {
      ++slow_reads;
      std::this_thread::sleep_for(SlowReads::delay);
    }
    return target()->Read(offset, bytes, options, result, buffer, debug);
  }
};

class SlowFiles final : public rocksdb::FileSystemWrapper {
 public:
  SlowFiles() : FileSystemWrapper(FileSystem::Default()) {}

  [[nodiscard]] const char* Name() const override { return "bench.SlowFiles"; }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus opened = target()->NewRandomAccessFile(path, options, file, debug);
    if (opened.ok()) *file = std::make_unique<SlowFile>(std::move(*file));
    return opened;
  }
};

}  // namespace

void allow_slow_reads(rocksdb::Options& options) {
  static const std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(std::make_shared<SlowFiles>());
  options.env = env.get();
}

SlowReads::SlowReads() { has_slow_reads = true; }

SlowReads::~SlowReads() { has_slow_reads = false; }

std::uint64_t SlowReads::count() { return slow_reads; }

}  // namespace bench::groups
