// Locks and queues on the admin port: docs/reference/admin.md. Call both functions on the node's executor.
#pragma once

#include <string>

#include "keel/node/node.hpp"
#include "keel/replica/metrics.hpp"

namespace keel {

// The answer to GET /recipes. Error: `invalid` if the node has no recipes.
[[nodiscard]] Result<std::string> recipes_json(Node& node);
// Adds nothing if the node has no recipes.
void add_recipe_metrics(Node& node, MetricsText& out);

}  // namespace keel
