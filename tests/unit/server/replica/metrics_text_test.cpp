// MetricsText against the text format of Prometheus.
#include <fstream>
#include <limits>
#include <sstream>

#include <gtest/gtest.h>

#include "keel/replica/metrics.hpp"

namespace keel {
namespace {

// promtool reads the same file: see tests/monitoring/.
TEST(MetricsText, IsValidWhateverAProgramAdds) {
  using Limits = std::numeric_limits<double>;
  MetricsText metrics;
  metrics.gauge("ratio", "Numbers.", -Limits::quiet_NaN(), {{"of", "nothing"}});
  metrics.counter("orders_total", "A line\nand a \\, \"quoted\", \x1b[31m \xff.", ~std::uint64_t{0});
  metrics.gauge("ratio", "Another help.", Limits::infinity(), {{"of", "all"}});
  metrics.gauge("ratio", "", -Limits::infinity(), {{"of", "less"}});
  metrics.gauge("ratio", "", 1e300, {{"of", "much"}});
  metrics.gauge("ratio", "", -0.25);

  metrics.gauge("text", "Labels.", 1, {{"name", "a\nb\"c\\d"}});
  metrics.gauge("text", "", 2, {{"name", std::string_view("\x1b[2J\r\0", 6)}});
  metrics.gauge("text", "", 3, {{"name", "K\xf6ln"}});
  metrics.gauge("text", "", 4, {{"name", "Köln"}});
  metrics.gauge("2nd shop.stock-level", "Names.", 1, {{"item id", "a"}, {"__name__", "b"}, {"", "c"}});

  metrics.gauge("twice", "Repetitions.", 1, {{"a", "1"}, {"b", "2"}});
  metrics.gauge("twice", "", 2, {{"b", "2"}, {"a", "1"}});
  metrics.gauge("twice", "", 3, {{"a", "1"}, {"b", "2"}, {"c", ""}});
  metrics.gauge("twice", "", 4, {{"a", "3"}, {"a", "4"}});
  metrics.counter("twice", "", 5, {{"a", "5"}});
  metrics.gauge("twice", "", 6, {{"a", "6"}});

  std::ostringstream expected;
  expected << std::ifstream(KEEL_SOURCE_DIR "/tests/monitoring/odd_metrics.txt").rdbuf();
  EXPECT_EQ(metrics.text(), expected.str());
}

TEST(MetricsText, AHistogramOwnsTheNamesOfItsSamples) {
  MetricsText metrics;
  metrics.histogram("wait_seconds", "Waiting.", {});
  const std::string alone = metrics.text();
  metrics.histogram("wait_seconds", "Again.", {});
  metrics.gauge("wait_seconds_count", "Taken.", 7);
  EXPECT_EQ(metrics.text(),
            alone + "# A sample of wait_seconds is left out: it repeats a name, a label or another sample.\n");

  metrics = {};
  metrics.gauge("wait_seconds_sum", "First.", 7);
  metrics.histogram("wait_seconds", "Waiting.", {});
  EXPECT_FALSE(metrics.text().contains("bucket")) << metrics.text();
}

}  // namespace
}  // namespace keel
