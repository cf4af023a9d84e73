// What the admin port shows of a host's disk and database.
#pragma once

#include "core/base/json.hpp"
#include "hosts/host_parts.hpp"
#include "keel/replica/metrics.hpp"

namespace keel::multi {

// Both add nothing on a host that has neither ranges nor placement, because that measures nothing.
void add_storage(JsonObject& json, const HostParts& host);
void add_storage(MetricsText& out, const HostParts& host);

}  // namespace keel::multi
