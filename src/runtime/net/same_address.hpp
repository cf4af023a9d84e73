#pragma once

#include "runtime/net/address.hpp"

namespace keel::net {

// Whether dialling the two addresses can reach the same socket, as far as their text shows; no name is looked up. Sees
// through letter case, a name's final dot, all spellings of a numeric address, and the names of the local machine.
[[nodiscard]] bool is_same_address(const Address& one, const Address& other);
// The same for two texts of the form "host:port". An invalid one equals only itself.
[[nodiscard]] bool is_same_address(std::string_view one, std::string_view other);

}  // namespace keel::net
