// The values of `keelctl cert`, as people type and read them. Errors are `invalid`.
#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"
#include "runtime/net/proof.hpp"

namespace keelctl {

// Parses a lifetime from 1 second to 100 years: "2y", "90d", "12h", or a plain number of days.
[[nodiscard]] keel::Result<std::chrono::seconds> parse_lifetime(std::string_view text);

// Parses a list of host names and addresses, each with an optional scheme, brackets and port. Appends the names of the
// local machine, and removes duplicates.
[[nodiscard]] keel::Result<std::vector<std::string>> parse_hosts(std::string_view list);
[[nodiscard]] std::vector<std::string> hosts_of(const keel::net::Certificate& certificate);

// The cluster named by the certificate's Keel URIs; empty if the certificate has no such URI.
[[nodiscard]] std::string cluster_of(const keel::net::Certificate& certificate);

}  // namespace keelctl
