#pragma once

#include <string_view>

#include "keel/wire/handshake.hpp"

namespace keel {

// A connection to the port for peers that begins with these bytes continues in HTTP: see server/ports/peer_routes.hpp.
// No handshake can begin with them, and no web page can make a browser send them.
inline constexpr std::string_view http_preamble = "KEELhttp";
static_assert(http_preamble.size() == wire::handshake_prefix_bytes);

}  // namespace keel
