#include "keelkv/server/write_batcher.hpp"

#include <string>

#include <gtest/gtest.h>

#include "test_executor.hpp"

namespace keelkv {
namespace {

using namespace std::chrono_literals;

class WriteBatches : public testing::Test {
 protected:
  void submit(std::size_t writes, bool is_batched = true) {
    for (; writes > 0; --writes)
      batcher_.submitted(is_batched);
    executor_.run_ready();
  }
  void answer(std::size_t writes) {
    for (; writes > 0; --writes)
      batcher_.answered();
  }
  void wait(char name) {
    batcher_.wait([this, name] { said_ += name; });
  }
  // A client writes in each turn of the event loop.
  void keep_writing(std::size_t turns) {
    if (turns == 0 || !batcher_.is_holding()) return;
    wait('n');
    executor_.post([this, turns] { keep_writing(turns - 1); });
  }

  keel::test::TestExecutor executor_;
  std::string said_;
  WriteBatcher batcher_{executor_, 2ms, [this](bool holds) { said_ += holds ? '(' : ')'; }};
};

TEST_F(WriteBatches, NothingWaitsForFewClientsOrPipelinesOrLargeBatches) {
  submit(WriteBatcher::least_clients - 1);
  submit(WriteBatcher::least_clients - 1);
  submit(50, false);
  submit(WriteBatcher::most_writes);
  EXPECT_EQ(said_, "");
}

TEST_F(WriteBatches, WritesWaitForTheBatchAndForThoseWhoWriteAgain) {
  submit(10);
  wait('a');
  answer(9);
  wait('b');
  executor_.run_ready();
  EXPECT_EQ(said_, "(");
  answer(1);
  keep_writing(5);
  executor_.run_ready();
  EXPECT_EQ(said_, "()abnnnnn");
}

TEST_F(WriteBatches, LaterWritesOfAPipelineHoldNobodyUp) {
  submit(10);
  wait('a');
  submit(5, false);
  answer(10);
  executor_.run_ready();
  EXPECT_EQ(said_, "()a");
}

TEST_F(WriteBatches, ASlowBatchHoldsOthersOnlyForTheLongestWait) {
  submit(10);
  wait('a');
  executor_.advance(1999us);
  EXPECT_EQ(said_, "(");
  executor_.advance(1us);
  EXPECT_EQ(said_, "()a");
}

TEST_F(WriteBatches, AFullBatchWaitsForNothing) {
  submit(10);
  answer(10);
  keep_writing(1000);
  executor_.run_ready();
  EXPECT_EQ(said_, "()" + std::string(WriteBatcher::most_writes, 'n'));
  submit(10);
  keep_writing(WriteBatcher::most_writes);
  executor_.run_ready();
  executor_.advance(0us);
  EXPECT_FALSE(batcher_.is_holding());
}

}  // namespace
}  // namespace keelkv
