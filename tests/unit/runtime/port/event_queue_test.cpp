#include "keel/port/event_queue.hpp"

#include <thread>

#include <gtest/gtest.h>

namespace keel::test {
namespace {

using namespace std::chrono_literals;

Event numbered(std::uint64_t number) { return {number, {}, NodeStarted{Term(number), {}}}; }

TEST(EventQueue, GivesEventsToAnotherThreadInOrder) {
  EventQueue queue;
  std::jthread node([&] {
    for (std::uint64_t i = 1; i <= 1000; ++i)
      queue.on_event(numbered(i));
    queue.on_event({1001, {}, NodeStopped{}});
  });
  std::uint64_t last = 0;
  while (const auto next = queue.take(1min)) {
    EXPECT_EQ(next->event.number, last + 1);
    EXPECT_EQ(next->missed, 0u);
    last = next->event.number;
  }
  EXPECT_EQ(last, 1001u);
  EXPECT_FALSE(queue.take(1h)) << "at once: nothing follows the end";
}

// The node does not wait. The next event that is kept says how many were not.
TEST(EventQueue, CountsWhatItCouldNotKeep) {
  EventQueue queue(all_events, 2);
  for (std::uint64_t i = 1; i <= 5; ++i)
    queue.on_event(numbered(i));
  EXPECT_EQ(queue.take()->event.number, 1u);
  queue.on_event(numbered(6));
  EXPECT_EQ(queue.take()->event.number, 2u);
  const auto after = queue.take();
  ASSERT_TRUE(after);
  EXPECT_EQ(after->event.number, 6u);
  EXPECT_EQ(after->missed, 3u);
  EXPECT_FALSE(queue.take());
}

TEST(EventQueue, AlwaysKeepsTheEnd) {
  EventQueue queue(all_events, 1);
  queue.on_event(numbered(1));
  queue.on_event(numbered(2));
  queue.on_event({3, {}, NodeStopped{}});
  EXPECT_EQ(queue.take()->event.number, 1u);
  EXPECT_EQ(queue.take()->missed, 1u);
  EXPECT_FALSE(queue.take(1h));
}

}  // namespace
}  // namespace keel::test
