#include "keel-bench/certificates.hpp"

#include <fstream>

#include "runtime/tls/authority.hpp"
#include "runtime/tls/blocking.hpp"
#include "runtime/tls/directory.hpp"

namespace bench {

// A file that cannot be written is noticed when it is loaded.
keel::Result<std::shared_ptr<const keel::tls::Context>> make_certificates(const std::filesystem::path& directory,
                                                                          const std::string& cluster) {
  const keel::tls::Validity validity{keel::tls::system_time(), std::chrono::days(365)};
  const auto authority = keel::tls::make_authority(cluster, validity);
  if (!authority) return std::unexpected(authority.error());
  std::filesystem::create_directories(directory);
  std::ofstream(directory / "ca.crt") << authority->certificate;
  for (std::uint64_t node = 0; node <= 3; ++node) {
    keel::tls::Identity identity{.cluster = cluster, .node = keel::NodeId(node)};
    if (node == 0) identity = {.cluster = cluster, .user = "bench", .role = keel::UserRole::admin};
    const auto made = keel::tls::issue(*authority, identity, {"127.0.0.1"}, validity);
    if (!made) return std::unexpected(made.error());
    const std::string stem = node == 0 ? "user-bench" : "node-" + std::to_string(node);
    std::ofstream(directory / (stem + ".crt")) << made->certificate;
    std::ofstream(directory / (stem + ".key")) << made->key;
  }
  return keel::tls::load({.directory = directory}, validity.now);
}

}  // namespace bench
