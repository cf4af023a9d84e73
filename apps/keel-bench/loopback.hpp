// Blocking TCP connections on 127.0.0.1, for a member's process. Nothing here is released before that process ends.
#pragma once

#include <string_view>

namespace bench {

// Unless `is_good`, prints `what` with errno's text and ends the process.
void require_call(bool is_good, const char* what);

[[nodiscard]] int listen_on(int port);
[[nodiscard]] int accept_from(int listener);
// Waits up to 30 s for a listener.
[[nodiscard]] int connect_to(int port);
// False if the connection has ended.
bool send_all(int socket, std::string_view bytes);

// Returns the port on which to listen for connections to `port`. If `round_trip_us` is not 0, that is another port, and
// threads pass the bytes on between the two, each way after half of that time. Unlike the kernel's netem, such a relay
// works on every machine and without privileges.
[[nodiscard]] int port_behind_delay(int port, unsigned round_trip_us);

}  // namespace bench
