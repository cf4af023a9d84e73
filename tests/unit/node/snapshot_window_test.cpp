// The window of a snapshot transfer, against senders and links of different kinds.
#include "node/snapshots/snapshot_window.hpp"

#include <algorithm>
#include <functional>
#include <map>

#include <gtest/gtest.h>

#include "keel/raft/random.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

class SnapshotWindowTest : public testing::Test {
 protected:
  using Request = SnapshotWindow::Request;
  static constexpr std::uint64_t buffer = 4u << 20;

  // Runs a transfer in steps of a millisecond, and returns its duration. `sender` gets the requests of each step.
  Duration transfer(std::size_t size, const std::function<void(const std::vector<Request>&)>& sender) {
    std::vector<std::byte> state(size);
    for (std::size_t i = 0; i < size; i += 509)
      state[i] = static_cast<std::byte>(i % 251 + 1);
    SnapshotWindow window(size, {.buffered_bytes = buffer, .timeout = 1s});
    std::size_t taken = 0;
    for (; taken < size && elapsed() < 100s; now_ += 1ms) {
      while (!answers_.empty() && answers_.begin()->first <= now_) {
        const Request answer = answers_.extract(answers_.begin()).mapped();
        window.receive(answer.offset, ByteView(state).subspan(answer.offset, answer.bytes), now_);
      }
      for (auto bytes = window.take_bytes(100'000); !bytes.empty(); bytes = window.take_bytes(100'000)) {
        EXPECT_TRUE(std::equal(bytes.begin(), bytes.end(), state.data() + taken)) << "at byte " << taken;
        taken += bytes.size();
      }
      const std::vector<Request> requests = window.take_requests(now_);
      for (const Request& request : requests)
        EXPECT_LE(request.offset + request.bytes, std::min<std::uint64_t>(size, taken + buffer));
      sender(requests);
    }
    EXPECT_EQ(taken, size);
    return elapsed();
  }
  void answer(Request request, Duration after) {
    answers_.emplace(now_ + after, request);
    sent_bytes_ += request.bytes;
  }
  void restart_clock() {
    now_ = {};
    answers_.clear();
  }
  [[nodiscard]] Duration elapsed() const { return now_ - Instant(); }
  [[nodiscard]] std::uint64_t sent_bytes() const { return sent_bytes_; }

 private:
  Instant now_{};
  std::multimap<Instant, Request> answers_;
  std::uint64_t sent_bytes_ = 0;
};

TEST_F(SnapshotWindowTest, FillsALongLinkInAFewRoundTrips) {
  const Duration time = transfer(12'000'000, [this](const std::vector<Request>& requests) {
    for (const Request& request : requests)
      answer(request, 150ms);
  });
  EXPECT_LT(time, 10 * 150ms);
  EXPECT_EQ(sent_bytes(), 12'000'000u);
}

TEST_F(SnapshotWindowTest, RecoversItsSizeAfterABreak) {
  const Duration time = transfer(20'000'000, [this](const std::vector<Request>& requests) {
    if (elapsed() > 1s && elapsed() < 11s) return;
    for (const Request& request : requests)
      answer(request, 150ms);
  });
  EXPECT_LT(time, 12s + 150ms);
}

// The small pieces that probe a link cross it sooner than any piece did before the break.
TEST_F(SnapshotWindowTest, RegainsTheSpeedOfALimitedLinkAfterABreakOfAnyLength) {
  for (const std::uint64_t bytes_per_second : {100'000u, 500'000u, 2'000'000u}) {
    for (const Duration outage : {1500ms, 3000ms, 5000ms, 20'000ms}) {
      for (const auto& [delay_before, delay_after] : {std::pair(20ms, 20ms), {140ms, 140ms}, {300ms, 40ms}}) {
        restart_clock();
        Duration busy_until{};
        const Duration time = transfer(8 * bytes_per_second, [&](const std::vector<Request>& requests) {
          if (elapsed() > 3s && elapsed() < 3s + outage) return;
          for (const Request& request : requests) {
            busy_until = std::max(busy_until, elapsed()) + Duration(1s) * request.bytes / bytes_per_second;
            answer(request, busy_until - elapsed() + (elapsed() <= 3s ? delay_before : delay_after));
          }
        });
        EXPECT_LT((time - outage) / 1ms, 10'500) << bytes_per_second << " bytes per second, a break of " << outage / 1ms
                                                 << " ms, then a delay of " << delay_after / 1ms << " ms";
      }
    }
  }
}

TEST_F(SnapshotWindowTest, DoesNotFloodASlowLink) {
  constexpr std::uint64_t bytes_per_second = 20'000;
  Duration busy_until{};
  const Duration time = transfer(1'000'000, [&](const std::vector<Request>& requests) {
    for (const Request& request : requests) {
      busy_until = std::max(busy_until, elapsed()) + Duration(1s) * request.bytes / bytes_per_second;
      answer(request, busy_until - elapsed() + 20ms);
    }
  });
  EXPECT_LT(time, 55s);
  EXPECT_LT(sent_bytes(), 1'100'000u);
}

TEST_F(SnapshotWindowTest, AsksASlowDiskForLargePieces) {
  for (const Duration each_read : {40ms, 70ms, 150ms, 220ms}) {
    const Duration began = elapsed();
    Duration busy_until{};
    const Duration end = transfer(20'000'000, [&](const std::vector<Request>& requests) {
      for (const Request& request : requests) {
        busy_until = std::max(busy_until, elapsed()) + each_read;
        answer(request, busy_until - elapsed() + 1ms);
      }
    });
    EXPECT_LT((end - began) / each_read, 80) << "reads of " << each_read / 1ms << " ms";
  }
}

// Version 0.2 with a limit on bytes per second: it keeps only the last request, and sends at most an eighth of the limit.
TEST_F(SnapshotWindowTest, UsesTheWholeLimitOfASenderThatKeepsOneRequest) {
  constexpr std::uint32_t bytes_per_second = 1'000'000;
  std::optional<Request> waiting;
  Duration next_answer{};
  const auto serve = [&] {
    if (!waiting || elapsed() < next_answer) return;
    waiting->bytes = std::min(waiting->bytes, bytes_per_second / 8);
    next_answer = elapsed() + Duration(1s) * waiting->bytes / bytes_per_second;
    answer(*std::exchange(waiting, std::nullopt), 2ms);
  };
  const Duration time = transfer(6'000'000, [&](const std::vector<Request>& requests) {
    serve();
    for (const Request& request : requests) {
      waiting = request;
      serve();
    }
  });
  EXPECT_LT(time, 7s);
}

TEST_F(SnapshotWindowTest, PutsTogetherAnswersThatAreLostShortRepeatedAndReordered) {
  Random random(7);
  transfer(3'000'000, [&](const std::vector<Request>& requests) {
    for (Request request : requests) {
      for (std::uint64_t copies = random.next() % 3; copies > 0; --copies) {
        if (random.next() % 2 == 0) request.bytes = 1 + static_cast<std::uint32_t>(random.next() % request.bytes);
        answer(request, 1ms + random.below(Duration(50ms)));
      }
    }
  });
}

}  // namespace
}  // namespace keel::test
