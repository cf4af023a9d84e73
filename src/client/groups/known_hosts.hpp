// How a client finds all hosts of a cluster from any one of them: docs/internals/formats.md.
//
// The exchange uses a ping with a body, which replicas answer like any other ping:
//
//   client   ping with the id `hosts_ping`
//   host     answer with that id: each host of the cluster, with the addresses that it has reported
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "client/protocol.hpp"

namespace keel::client {

inline constexpr std::uint64_t hosts_ping = ~std::uint64_t{0};
[[nodiscard]] Request hosts_request();
[[nodiscard]] bool asks_for_hosts(const Request& request);

struct FoundHost {
  NodeId id;
  std::vector<std::string> addresses;  // none if the host that answers does not know them

  bool operator==(const FoundHost&) const = default;
};
using FoundHosts = std::vector<FoundHost>;

[[nodiscard]] std::string encode_found_hosts(const FoundHosts& hosts);
// Error: `corrupt`, also for an address that cannot be parsed.
[[nodiscard]] Result<FoundHosts> decode_found_hosts(std::string_view body);

// The hosts that a client has been told of. All its connections share this, on one executor.
class KnownHosts {
 public:
  static constexpr std::size_t max_addresses = 2 * max_members;

  struct Entry {
    NodeId host;
    std::string address;

    bool operator==(const Entry&) const = default;
  };

  // Whether a connection should ask now. If so, the others will not for a while. `is_urgent`: something suggests that a
  // host is missing.
  [[nodiscard]] bool take_turn_to_ask(Instant now, bool is_urgent);
  // Forgets the hosts that are not listed. One that is listed without an address keeps what is known of it.
  void learn(const FoundHosts& hosts);

  [[nodiscard]] const std::vector<Entry>& entries() const { return entries_; }
  // Rises with each change of `entries`.
  [[nodiscard]] std::uint64_t version() const { return version_; }

 private:
  std::vector<Entry> entries_;
  std::uint64_t version_ = 0;
  Instant asked_at_ = Instant::min();
};

}  // namespace keel::client
