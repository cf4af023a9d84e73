// A PosixDisk on an executor that watches descriptors, so that small writes use io_uring where the system allows it.
#include <fcntl.h>
#include <sys/stat.h>

#include <fstream>
#include <future>
#include <iterator>

#include <gtest/gtest.h>

#include "asio_loop.hpp"
#include "keel/asio/executor.hpp"
#include "keel/raft/random.hpp"
#include "keel/storage/posix_disk.hpp"
#include "stores/storage/disk/device_file.hpp"
#include "stores/storage/disk/write_ring.hpp"
#include "temporary_directory.hpp"

namespace keel {
namespace {

class DiskOnLoop : public testing::Test {
 protected:
  void SetUp() override {
    disk_->create("log", 8u << 20, [this](auto made) { file_ = std::move(made.value()); });
    ASSERT_TRUE(test::run_until(context_, [this] { return file_ != nullptr; }));
  }
  void append(std::size_t size, Completion<void> done) {
    const std::string text(size, static_cast<char>('a' + expected_.size() % 23));
    const Payload bytes = Payload::copy_of(std::as_bytes(std::span(text)));
    disk_->write_sync(*file_, expected_.size(), {{bytes.bytes(), bytes}}, std::move(done));
    expected_ += text;
  }
  [[nodiscard]] bool file_has_everything() const {
    std::string found(expected_.size() + 1, 'x');
    std::ifstream(directory_.path() / "log").read(found.data(), std::ssize(found));
    return found == expected_ + '\0';
  }

  [[nodiscard]] PrivateDescriptor open_again() const {
    return PrivateDescriptor::open([this] { return ::open((directory_.path() / "log").c_str(), O_RDWR | O_CLOEXEC); });
  }

  test::TemporaryDirectory directory_;
  boost::asio::io_context context_;
  AsioExecutor executor_{context_};
  std::unique_ptr<PosixDisk> disk_ = PosixDisk::open(directory_.path(), executor_).value();
  std::unique_ptr<File> file_;
  std::string expected_;
};

// Large ones go to the thread, and share their first and last block with small ones.
TEST_F(DiskOnLoop, SmallAndLargeWritesCompleteInOrder) {
  Random random(1);
  int completed = 0;
  for (int i = 0; i < 200; ++i) {
    append(i % 20 == 7 ? 300'000 : random.below(6'000), [&completed, i](const Result<void>& result) {
      EXPECT_TRUE(result);
      EXPECT_EQ(completed++, i);
    });
    ASSERT_LE(completed, i) << "no completion runs inside the call";
    const int awaited = i + 1 - static_cast<int>(random.below(4));
    ASSERT_TRUE(test::run_until(context_, [&] { return completed >= awaited; }));
  }
  ASSERT_TRUE(test::run_until(context_, [&] { return completed == 200; }));
  EXPECT_TRUE(file_has_everything());
}

TEST_F(DiskOnLoop, StoppingFinishesAllWritesWithoutTheirCompletions) {
  for (int i = 0; i < 5; ++i)
    append(100, [](const auto&) { ADD_FAILURE() << "the disk has stopped"; });
  disk_.reset();
  context_.restart();
  context_.poll();
  EXPECT_TRUE(file_has_everything());
}

TEST_F(DiskOnLoop, ACompletionMayDestroyTheDisk) {
  append(100, [this](const auto&) { disk_.reset(); });
  append(100, [](const auto&) { ADD_FAILURE() << "the disk has stopped"; });
  ASSERT_TRUE(test::run_until(context_, [this] { return disk_ == nullptr; }));
  EXPECT_TRUE(file_has_everything());
}

TEST_F(DiskOnLoop, AFailedWriteIsReported) {
  disk_ = PosixDisk::open_read_only(directory_.path(), executor_).value();
  file_ = disk_->open("log").value();
  std::optional<Result<void>> result;
  append(100, [&result](Result<void> written) { result = std::move(written); });
  ASSERT_TRUE(test::run_until(context_, [&] { return result.has_value(); }));
  ASSERT_FALSE(*result);
  EXPECT_EQ(result->error().message, "write and sync log: Bad file descriptor");
}

TEST_F(DiskOnLoop, AFileIsMarkedWhileTheKernelMayWriteToIt) {
  const DeviceFile other(open_again());
  const auto is_marked = [&other] {
    struct flock whole{};
    whole.l_type = F_WRLCK;
    return ::fcntl(other.number(), F_OFD_GETLK, &whole) == 0 && whole.l_type != F_UNLCK;
  };
  ASSERT_TRUE(disk_->lock());
  append(100, [](const auto&) {});
  EXPECT_EQ(is_marked(), WriteRing::open() != nullptr && other.suits_io_uring());
  EXPECT_TRUE(disk_->open("log")) << "a disk does not wait for its own mark";
  disk_->stop();
  EXPECT_FALSE(is_marked());
}

// The kernel lists those who wait for a lock with an arrow.
bool somebody_waits_for(const DeviceFile& file) {
  struct stat status{};
  ::fstat(file.number(), &status);
  std::ifstream locks("/proc/locks");
  for (std::string line; std::getline(locks, line);) {
    if (line.contains("->") && line.contains(":" + std::to_string(status.st_ino) + " ")) return true;
  }
  return false;
}

TEST_F(DiskOnLoop, OpeningWaitsForTheLastWriteOfAKilledProcess) {
  std::optional<DeviceFile> held_by_the_write(open_again());
  ASSERT_TRUE(held_by_the_write->mark_in_use());
  ASSERT_TRUE(disk_->lock());
  auto opened = std::async(std::launch::async, [this] { return disk_->open("log").has_value(); });
  const auto deadline = std::chrono::steady_clock::now() + test::patience;
  do {
    ASSERT_EQ(opened.wait_for(std::chrono::milliseconds(1)), std::future_status::timeout);
  } while (!somebody_waits_for(*held_by_the_write) && std::chrono::steady_clock::now() < deadline);
  held_by_the_write.reset();
  EXPECT_TRUE(opened.get());
}

}  // namespace
}  // namespace keel
