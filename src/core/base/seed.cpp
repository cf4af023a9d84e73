#include "keel/base/seed.hpp"

#include <random>

namespace keel {

Seed Seed::draw() {
  std::random_device device;
  return std::uniform_int_distribution<std::uint64_t>()(device);
}

}  // namespace keel
