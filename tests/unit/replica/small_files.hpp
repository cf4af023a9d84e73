#pragma once

#include "keel/replica.hpp"

namespace keel::test {

// For ReplicaOptions::tune. Otherwise each new replica writes 128 MiB of zeros, which takes longer than most tests.
inline void use_small_files(ReplicaSettings& settings) { settings.log.segment_bytes = 1u << 20; }

}  // namespace keel::test
