#pragma once

#include "client/service.hpp"
#include "keel/replica/ranges.hpp"

namespace keel::multi {

// Serves a client's read for a span of keys, on the replica's loop. `ranges` is null if the group is no range.
void serve_span(client::Service& service, const RangeOptions* ranges, client::Request request,
                client::Responder::Reply reply);

}  // namespace keel::multi
