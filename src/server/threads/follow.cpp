#include <utility>

#include "keel/replica.hpp"
#include "server/threads/core.hpp"

namespace keel {

Consumer Replica::follow(Index from, FollowOptions options) {
  return core_->host().consumers().follow(from, std::move(options));
}

}  // namespace keel
