#pragma once

#include <cstring>

#include "core/raft/bytes.hpp"

namespace keel::wire {

using keel::little;
using keel::load;
using keel::store;

// Like memcpy, but an empty source may be null.
inline void copy_bytes(std::byte* to, ByteView from) {
  if (!from.empty()) std::memcpy(to, from.data(), from.size());
}

}  // namespace keel::wire
