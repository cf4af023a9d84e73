#include "stores/storage/disk/disk_threads.hpp"

#include <future>
#include <string>

#include <gtest/gtest.h>

#include "test_executor.hpp"

namespace keel {
namespace {

class DiskThreadsTest : public testing::Test {
 protected:
  using enum DiskThreads::Lane;

  void add(DiskThreads::Lane lane, char name) {
    threads_.add(lane, [this, name]() -> Task { return [this, name] { ended_ += name; }; });
  }
  void hang(DiskThreads::Lane lane) {
    threads_.add(lane, [released = released_]() -> Task {
      released.wait();
      return [] {};
    });
  }
  std::string await(std::size_t count) {
    EXPECT_TRUE(loop_.run_until([&] { return ended_.size() >= count; }));
    return ended_;
  }

  std::promise<void> release_;
  std::shared_future<void> released_ = release_.get_future().share();
  std::string ended_;
  test::TestExecutor loop_;
  DiskThreads threads_{loop_};
};

TEST_F(DiskThreadsTest, ALaneKeepsItsOrderAndWaitsForNoOther) {
  hang(files);
  add(files, 'f');
  hang(reads);
  for (const char name : {'a', 'b', 'c'})
    add(writes, name);
  EXPECT_EQ(await(3), "abc");
  release_.set_value();
  EXPECT_EQ(await(4), "abcf");
}

TEST_F(DiskThreadsTest, StoppingFinishesAllWritesAndTakesNoMore) {
  hang(writes);
  for (int i = 0; i < 100; ++i)
    add(writes, 'w');
  release_.set_value();
  threads_.stop();
  add(writes, 'x');
  loop_.run_ready();
  EXPECT_EQ(ended_, std::string(100, 'w'));
}

}  // namespace
}  // namespace keel
