// Converts the options of keel.h to their C++ form, except for the callbacks. Each function throws a Refusal for an
// invalid option.
#pragma once

#include "keel/client.hpp"
#include "keel/keel.h"
#include "keel/replica/options.hpp"

namespace keel::c {

[[nodiscard]] ReplicaOptions options_of(const keel_replica_options& given);
[[nodiscard]] ClientOptions options_of(const keel_client_options& given);
[[nodiscard]] FollowOptions options_of(const keel_follow_options& given);

}  // namespace keel::c
