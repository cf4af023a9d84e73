#include "keel-bench/load_meter.hpp"

#include <chrono>

#include <gtest/gtest.h>

namespace bench::sustained {
namespace {

LoadMeter::Time at_ms(int ms) { return LoadMeter::Time(std::chrono::milliseconds(ms)); }

// Answers each command at once, except from `stop` to `resume`.
Sample run_with_pause(int stop, int resume) {
  LoadMeter meter({.in_flight = 1, .rate = 1000, .seconds = 1}, at_ms(0));
  int now = 0;
  while (!meter.is_over(at_ms(now))) {
    const auto tickets = meter.take_due(at_ms(now));
    if (now == stop) now = resume;
    if (tickets.empty()) ++now;
    for (const LoadMeter::Ticket& ticket : tickets)
      meter.succeed(ticket, at_ms(now));
  }
  return meter.figures(at_ms(now));
}

TEST(LoadMeter, APauseDelaysEveryCommandThatBecomesDue) {
  const Sample figures = run_with_pause(100, 300);
  EXPECT_EQ(figures.commands, 1000u);
  EXPECT_NEAR(*figures.p99_us, 190'000, 3000);
  EXPECT_EQ(figures.longest_pause_ms, 201);
}

TEST(LoadMeter, CommandsThatWereNeverSentCountWithTheirWait) {
  const Sample figures = run_with_pause(900, 1100);
  EXPECT_EQ(figures.commands, 901u);
  EXPECT_NEAR(*figures.p99_us, 190'000, 3000);
}

TEST(LoadMeter, AFailedCommandIsSentAgainAndKeepsItsTime) {
  LoadMeter meter({.commands = 1}, at_ms(0));
  meter.fail(meter.take_due(at_ms(0)).at(0), "leadership lost");
  EXPECT_FALSE(meter.is_over(at_ms(40)));
  meter.succeed(meter.take_due(at_ms(40)).at(0), at_ms(50));
  EXPECT_TRUE(meter.is_over(at_ms(50)));
  const Sample figures = meter.figures(at_ms(50));
  EXPECT_NEAR(*figures.p50_us, 50'000, 1000);
  EXPECT_EQ(figures.longest_pause_ms, 50);
  EXPECT_EQ(figures.failures, 1u);
}

}  // namespace
}  // namespace bench::sustained
