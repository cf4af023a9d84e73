#include <utility>

#include "keel/raft/configuration.hpp"

namespace keel {

Genesis make_genesis(std::string cluster_name, std::vector<Member> members, Duration max_promise) {
  Genesis genesis = make_genesis(std::move(cluster_name), std::move(members));
  genesis.max_promise = max_promise;
  return genesis;
}

}  // namespace keel
