#include "keel/replica/metrics.hpp"

#include <algorithm>
#include <future>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "c/arguments.hpp"
#include "c/callbacks.hpp"
#include "c/handles.hpp"
#include "c/sql.hpp"

// Samples are kept until the replica's thread writes them, because they may arrive after their request was answered.
struct keel_metrics {
  struct Sample {
    std::string name;
    std::string help;
    std::variant<double, std::uint64_t> value;  // of a gauge, or of a counter
    keel::c::Pairs labels;
  };
  std::vector<Sample> samples;
};

namespace keel::c {
namespace {

constexpr std::size_t max_labels = 8;
constexpr std::size_t max_samples = 10'000;

// The replica's thread sends no heartbeat while it waits for the machine's.
Duration patience_for_metrics(const keel_replica_options& given) {
  constexpr Duration longest = std::chrono::milliseconds(250);
  return std::min(longest, duration_of(given.election_timeout_ms, 4 * longest, "election_timeout_ms") / 4);
}

// MetricsText takes an initializer_list, whose length is fixed at compile time. So each step adds one label to a pack.
template <class... Labels>
void write_sample(const keel_metrics::Sample& sample, MetricsText& text, const Labels&... labels) {
  if constexpr (constexpr std::size_t taken = sizeof...(labels); taken < max_labels) {
    if (taken < sample.labels.size()) return write_sample(sample, text, labels..., sample.labels[taken]);
  }
  const MetricsText::Labels all{MetricsText::Labels::value_type(labels.first, labels.second)...};
  if (const double* gauge = std::get_if<double>(&sample.value))
    return text.gauge(sample.name, sample.help, *gauge, all);
  text.counter(sample.name, sample.help, std::get<std::uint64_t>(sample.value), all);
}

// Used on the replica's thread.
class Collector {
 public:
  Collector(const keel_replica_options& given, Executor* machine)
      : function_(given.metrics),
        user_(given.user),
        sqlite_file_(sqlite_file_of(given)),
        machine_(machine),
        patience_(patience_for_metrics(given)) {}

  void write(MetricsText& text) {
    refresh();
    for (const keel_metrics::Sample& sample : latest_.samples)
      write_sample(sample, text);
  }

 private:
  void refresh() {
    const auto collect = [function = function_, user = user_, file = sqlite_file_] {
      const SqlQuery sql(file);
      keel_metrics metrics;
      notify(function, user, &metrics);
      return metrics;
    };
    if (machine_ == nullptr) {
      latest_ = collect();
      return;
    }
    if (pending_.valid() && !take_within({})) return;
    pending_ = LentThread::begin_on(*machine_, collect);
    take_within(patience_);
  }

  // A machine that has failed drops its tasks, which breaks the promise.
  bool take_within(Duration patience) {
    if (!arrives(pending_, patience)) return false;
    keel_error_free(guarded([this] { latest_ = pending_.get(); }));
    return true;
  }

  void (*const function_)(void*, keel_metrics*);
  void* const user_;
  const std::filesystem::path sqlite_file_;
  Executor* const machine_;
  const Duration patience_;
  std::future<keel_metrics> pending_;
  keel_metrics latest_;
};

keel_error* add_sample(keel_metrics* metrics, const char* name, const char* help,
                       std::variant<double, std::uint64_t> value, const keel_pair* labels, std::size_t count) {
  return guarded([&] {
    std::vector<keel_metrics::Sample>& samples = required(metrics, "metrics").samples;
    if (required(name, "name") == '\0') refuse(ErrorCode::invalid, "the name of a metric is empty");
    if (count > max_labels)
      refuse(ErrorCode::invalid, fmt::format("a metric has {} labels: expected at most {}", count, max_labels));
    if (samples.size() == max_samples)
      refuse(ErrorCode::overloaded, fmt::format("there are {} samples already: use fewer labels", max_samples));
    samples.push_back({name, text_or_empty(help), value, pairs_of(labels, count, "labels")});
  });
}

}  // namespace

std::function<void(MetricsText&)> metrics_of(const keel_replica_options& given, Executor* machine) {
  if (given.metrics == nullptr) return {};
  if (text_or_empty(given.admin_listen).empty()) refuse(ErrorCode::invalid, "`metrics` needs admin_listen");
  return [collector = std::make_shared<Collector>(given, machine)](MetricsText& text) { collector->write(text); };
}

extern "C" keel_error* keel_metrics_gauge(keel_metrics* metrics, const char* name, const char* help, double value,
                                          const keel_pair* labels, size_t count) {
  return add_sample(metrics, name, help, value, labels, count);
}

extern "C" keel_error* keel_metrics_counter(keel_metrics* metrics, const char* name, const char* help, uint64_t value,
                                            const keel_pair* labels, size_t count) {
  return add_sample(metrics, name, help, value, labels, count);
}

}  // namespace keel::c
