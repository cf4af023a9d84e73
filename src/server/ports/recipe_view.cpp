#include "server/ports/recipe_view.hpp"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/json.hpp"
#include "core/base/text.hpp"
#include "core/wire/checksum.hpp"
#include "node/node_internals.hpp"

namespace keel {
namespace {

constexpr std::size_t recipes_in_lists = 1000;
constexpr std::size_t recipes_in_metrics = 100;

// A text that is escaped or cut ends in a hash of the original, so that two names do not become one.
std::string display_text(std::string_view text) {
  constexpr std::size_t longest = 100;
  std::string shown;
  for (std::string_view left = text; !left.empty() && shown.size() < longest;) {
    const std::size_t length = std::max<std::size_t>(utf8_length(left), 1);
    shown += escape_controls(left.substr(0, length));
    left.remove_prefix(length);
  }
  return shown == text ? shown : fmt::format("{}~{:08x}", shown, wire::checksum_of(as_bytes(text)) & 0xffff'ffffu);
}

// Each sample also gets the labels in `common`.
void add_recipe_samples(const RecipeReport& report, MetricsText& out, const auto&... common) {
  for (const auto& [kind, total] : {std::pair("map", report.maps),
                                    {"lock", report.locks},
                                    {"queue", report.queues},
                                    {"counter", report.counters}}) {
    out.gauge("keel_recipe_objects", "Objects that are not empty.", static_cast<double>(total.objects),
              {common..., {"kind", kind}});
    out.gauge("keel_recipe_bytes", "What the objects count against their limit.", static_cast<double>(total.bytes),
              {common..., {"kind", kind}});
  }
  for (const LockReport& lock : report.longest_lines) {
    const std::string name = display_text(lock.name);
    out.gauge("keel_lock_waiters", "Calls that wait for a lock.", static_cast<double>(lock.waiters),
              {common..., {"lock", name}});
    if (lock.token == 0) continue;
    out.gauge("keel_lock_held", "1 for the holder of a lock.", 1,
              {common..., {"lock", name}, {"holder", display_text(lock.process)}, {"value", display_text(lock.value)}});
  }
  for (const QueueReport& queue : report.longest_queues) {
    const std::string name = display_text(queue.name);
    for (const auto& [state, jobs] :
         {std::pair("ready", queue.ready), {"delayed", queue.delayed}, {"taken", queue.taken}})
      out.gauge("keel_queue_jobs", "Jobs in a queue.", static_cast<double>(jobs),
                {common..., {"queue", name}, {"state", state}});
  }
}

}  // namespace

// A token is a string, because JSON readers round large numbers.
Result<std::string> recipes_json(Node& node) {
  const detail::RecipeReporter* const recipes = NodeInternals::recipes_of(node);
  if (recipes == nullptr) return fail(ErrorCode::invalid, "this replica has no recipes, and so no locks or queues");
  const RecipeReport report = recipes->report(recipes_in_lists);
  std::vector<JsonObject> locks;
  for (const LockReport& lock : report.longest_lines) {
    JsonObject& json = locks.emplace_back().add("name", display_text(lock.name)).add("waiters", lock.waiters);
    if (lock.token == 0) continue;
    json.add("holder", display_text(lock.process)).add("value", display_text(lock.value));
    json.add("token", std::to_string(lock.token)).add("expires_ms", lock.expires.time_since_epoch().count());
  }
  std::vector<JsonObject> queues;
  for (const QueueReport& queue : report.longest_queues) {
    JsonObject& json = queues.emplace_back().add("name", display_text(queue.name)).add("ready", queue.ready);
    json.add("delayed", queue.delayed).add("taken", queue.taken).add("bytes", queue.bytes);
  }
  JsonObject json;
  json.add("total_locks", report.locks.objects).add("total_queues", report.queues.objects);
  return json.add("locks", locks).add("queues", queues).text();
}

void add_recipe_metrics(Node& node, MetricsText& out) {
  const detail::RecipeReporter* const recipes = NodeInternals::recipes_of(node);
  if (recipes != nullptr) add_recipe_samples(recipes->report(recipes_in_metrics), out);
}

void GroupRecipeMetrics::collect(GroupId group, Node& node) {
  if (reports_.size() == max_groups && group > reports_.rbegin()->first) return;
  const detail::RecipeReporter* const recipes = NodeInternals::recipes_of(node);
  if (recipes == nullptr) return;
  RecipeReport report = recipes->report(recipes_in_metrics);
  if (report.maps.objects + report.locks.objects + report.queues.objects + report.counters.objects > 0)
    keep(group, std::move(report));
}

void GroupRecipeMetrics::merge(const GroupRecipeMetrics& other) {
  for (const auto& [group, report] : other.reports_)
    keep(group, report);
}

void GroupRecipeMetrics::keep(GroupId group, RecipeReport report) {
  reports_.emplace(group, std::move(report));
  if (reports_.size() > max_groups) reports_.erase(std::prev(reports_.end()));
}

void GroupRecipeMetrics::add_to(MetricsText& out) const {
  for (const auto& [group, report] : reports_) {
    const std::string id = std::to_string(group.value());
    add_recipe_samples(report, out, MetricsText::Labels::value_type("group", id));
  }
}

}  // namespace keel
