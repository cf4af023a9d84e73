#pragma once

#include <cstdint>
#include <initializer_list>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "keel/base/latency.hpp"

namespace keel {

// Writes metrics in the text format of Prometheus, which drops a whole scrape for one bad line. So the text is valid
// for any arguments, in any order:
//   * In names, `_` replaces what is not allowed there. Control characters and invalid UTF-8 in texts are escaped.
//   * A sample is left out, with a comment, if it repeats another's name and labels, has a label twice, or its name is
//     in use for another type of metric.
//
//   metrics.counter("shop_orders_total", "Orders taken.", 17);
//   metrics.gauge("shop_stock", "Pieces in stock.", 3, {{"item", "cup"}});
//   metrics.gauge("shop_stock", "Pieces in stock.", 5, {{"item", "plate"}});
class MetricsText {
 public:
  using Labels = std::initializer_list<std::pair<std::string_view, std::string_view>>;

  // A value that goes up and down.
  void gauge(std::string_view name, std::string_view help, double value, Labels labels = {});
  // A value that only grows while the process runs. Its name ends in "_total".
  void counter(std::string_view name, std::string_view help, std::uint64_t value, Labels labels = {});
  // Its name ends in "_seconds".
  void histogram(std::string_view name, std::string_view help, const LatencyHistogram& times);

  [[nodiscard]] const std::string& text() const;

 private:
  // One metric with all its samples.
  struct Family {
    std::string_view type;
    std::string lines;
    std::set<std::string> series = {};  // the labels of each sample, in one spelling
    bool has_left_out = false;
  };
  // The lines to which a sample of this metric is added; null if it must be left out.
  std::string* place_of(const std::string& name, std::string_view help, std::string_view type, Labels labels);
  [[nodiscard]] const std::size_t* family_using(const std::string& name, std::string_view type) const;

  std::vector<Family> families_;
  std::map<std::string, std::size_t> places_;  // in `families_`, by name. A histogram also has the names of its samples
  mutable std::string text_;
};

}  // namespace keel
