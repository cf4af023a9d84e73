// A directory of certificates, as TlsOptions names it.
#pragma once

#include <filesystem>
#include <memory>
#include <string>

#include "tls/context.hpp"

namespace keel::tls {

// Whose certificate to use.
struct Holder {
  std::filesystem::path directory;
  std::string cluster = {};   // that the certificate must name; empty: any
  NodeId node = nobody;       // node-ID, node or tls, each with .crt and .key. `nobody`: a client
  std::string user = {};      // user-NAME, user or tls. Empty: the only user-*, or those two, or none
  bool is_anonymous = false;  // a client that shows no certificate
};

// Reads and checks the files; returns `known` if that was made of the same. Blocks. Errors: `invalid`, naming the file;
// `unsupported`.
[[nodiscard]] Result<std::shared_ptr<const Context>> load(const Holder& holder, WallTime now,
                                                          std::shared_ptr<const Context> known = nullptr);

}  // namespace keel::tls
