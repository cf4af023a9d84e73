#pragma once

#include <filesystem>
#include <memory>
#include <string>

#include "runtime/tls/context.hpp"

namespace bench {

// Makes a new directory with an authority's certificate, and those of nodes 1 to 3 on 127.0.0.1 and of an
// administrator. Returns the administrator's keys.
[[nodiscard]] keel::Result<std::shared_ptr<const keel::tls::Context>> make_certificates(
    const std::filesystem::path& directory, const std::string& cluster);

}  // namespace bench
