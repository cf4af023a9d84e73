#pragma once

#include "keel/replica.hpp"

namespace keel::test {

// For ReplicaOptions::tune. Snapshots then free segments soon.
inline void use_small_files(ReplicaSettings& settings) { settings.log.segment_bytes = 1u << 20; }

}  // namespace keel::test
