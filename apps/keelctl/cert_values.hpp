// The values of `keelctl cert`, as people type and read them. Errors are `invalid`.
#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"
#include "runtime/net/proof.hpp"

namespace keelctl {

// "90" is days; also "2y", "90d" or "12h". From a second to 100 years.
[[nodiscard]] keel::Result<std::chrono::seconds> parse_lifetime(std::string_view text);

// Names and addresses, each perhaps with a scheme, brackets and a port. The result has each once, and ends with those of the
// local machine.
[[nodiscard]] keel::Result<std::vector<std::string>> parse_hosts(std::string_view list);
[[nodiscard]] std::vector<std::string> hosts_of(const keel::net::Certificate& certificate);

// The cluster that Keel's URIs in it name; empty if it has none.
[[nodiscard]] std::string cluster_of(const keel::net::Certificate& certificate);

}  // namespace keelctl
