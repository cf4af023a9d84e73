// What the nodes' reports say about TLS.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/replica/report.hpp"
#include "keelctl/admin_nodes.hpp"

namespace keelctl {

// Empty if the node has TLS, and uses it with every other member.
[[nodiscard]] std::optional<std::string> why_not_all_tls(const keel::NodeReport& node);
// One line: the modes, and the certificate that expires first. Empty if no node has TLS.
[[nodiscard]] std::string tls_summary(const std::vector<keel::Result<keel::NodeReport>>& nodes);
// Prints a warning for each node with TLS that still uses older certificates or tokens, which it would lose in a
// restart.
void warn_of_bad_files(const AdminNodes& admin, const std::vector<keel::Result<keel::NodeReport>>& nodes);
// "2028-12-26 19:10:56 UTC", or "-" without TLS.
[[nodiscard]] std::string expiry_text(const keel::NodeReport& node);

}  // namespace keelctl
