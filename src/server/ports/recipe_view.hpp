// Locks and queues on the admin port: docs/reference/admin.md. Use a node only on its executor.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "keel/node/node.hpp"
#include "keel/replica/metrics.hpp"
#include "runtime/machine/recipe_report.hpp"

namespace keel {

// The answer to GET /recipes. Error: `invalid` if the node has no recipes.
[[nodiscard]] Result<std::string> recipes_json(Node& node);
// Adds nothing if the node has no recipes.
void add_recipe_metrics(Node& node, MetricsText& out);

// The metrics of a host's recipes. It keeps the groups with the lowest ids among those that have any object.
class GroupRecipeMetrics {
 public:
  static constexpr std::size_t max_groups = 16;

  void collect(GroupId group, Node& node);
  void merge(const GroupRecipeMetrics& other);
  void add_to(MetricsText& out) const;

 private:
  void keep(GroupId group, RecipeReport report);

  std::map<GroupId, RecipeReport> reports_;
};

}  // namespace keel
