// A shared log on a simulated disk, which a test can crash and open again.
#pragma once

#include <memory>
#include <optional>

#include "hosts/log/group_stores.hpp"
#include "keel/sim/sim_disk.hpp"
#include "test_executor.hpp"

namespace keel::test {

class SharedDisk {
 public:
  explicit SharedDisk(std::uint64_t seed = 1, std::uint64_t segment_bytes = 64u << 10)
      : media(seed), segment_bytes_(segment_bytes) {}

  Result<void> open() {
    if (disk != nullptr) crash();
    disk = std::make_unique<sim::SimDisk>(*executor, media);
    const WriteAheadLogOptions options{
        .segment_bytes = segment_bytes_, .salt_seed = ++opened_, .first_segment_bytes = 16u << 10};
    log =
        std::make_shared<shared::SharedLog>(*disk, *executor, options, LogIdentity{ClusterId(1), GroupId(), NodeId(1)});
    return wait<void>([&](Completion<void> done) { log->open(std::move(done)); });
  }
  void crash() {
    disk->crash();
    log->close();
  }

  template <class T, class Begin>
  Result<T> wait(Begin begin) {
    const auto result = std::make_shared<std::optional<Result<T>>>();
    begin([result](Result<T> ended) { *result = std::move(ended); });
    executor->run_until([&] { return result->has_value() || !disk->alive(); });
    return std::move(*result).value_or(fail(ErrorCode::stopping, "no result"));
  }

  std::unique_ptr<TestExecutor> executor = std::make_unique<TestExecutor>();
  sim::SimMedia media;
  std::unique_ptr<sim::SimDisk> disk;
  std::shared_ptr<shared::SharedLog> log;

 private:
  std::uint64_t segment_bytes_;
  std::uint64_t opened_ = 0;
};

}  // namespace keel::test
