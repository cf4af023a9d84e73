#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "core/wire/checksum.hpp"

namespace keel {

// Turns ReplicaOptions::release into NodeOptions::release.
[[nodiscard]] inline std::uint64_t hash_of_release(std::string_view name) {
  return name.empty() ? 0 : wire::checksum_of(std::as_bytes(std::span(name)));
}

}  // namespace keel
