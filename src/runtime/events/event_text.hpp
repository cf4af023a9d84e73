// What the admin port and a host's log say about an event. Programs read `describe_what` and the name.
#pragma once

#include <string>
#include <string_view>

#include "keel/port/observer.hpp"

namespace keel {

// The name of the event's struct: "PeerStateChanged".
[[nodiscard]] std::string_view event_name(const NodeEvent& what);
// The event for people. Like an error message, it has no capital at the start and no full stop.
[[nodiscard]] std::string event_sentence(const NodeEvent& what);

}  // namespace keel
