#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <utility>

namespace bench {

// How the load of the node benchmark is submitted.
enum class Way : std::uint8_t {
  node,               // Node::submit on the node's own thread
  replica,            // Replica::submit with a callback, from one other thread
  follower,           // the same on a follower
  session,            // the same in a session
  client,             // the same through a Client
  futures,            // a thread for each command in flight, which waits with `get`
  all,                // Replica::submit_all from one other thread, which waits with `get`
  followed,           // like `replica`, while ten consumers follow that replica
  followed_remotely,  // the same, but they use a Client
};
inline constexpr std::array<std::string_view, 9> way_names{
    "node", "replica", "follower", "session", "client", "futures", "all", "followed", "followed-remotely"};
[[nodiscard]] inline std::string_view name_of(Way way) { return way_names[std::to_underlying(way)]; }

}  // namespace bench
