// A directory of certificates, as TlsOptions names it.
#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "runtime/tls/context.hpp"

namespace keel::tls {

// Whose certificate to use.
struct Holder {
  std::filesystem::path directory;
  std::string cluster = {};   // that the certificate must name; empty: any
  NodeId node = nobody;       // node-ID, node or tls, each with .crt and .key. `nobody`: a client
  std::string user = {};      // user-NAME, user or tls. Empty: the only user-*, or those two, or none
  bool is_anonymous = false;  // a client that shows no certificate
};

// Reads and tries the files. Blocks. Errors: `invalid`, naming the file; `unsupported`.
[[nodiscard]] Result<std::shared_ptr<const Context>> load(const Holder& holder, WallTime now);

// What a reading of the files has found. The same files give the same objects.
struct Renewal {
  std::shared_ptr<const Context> in_use;         // set by the caller, whenever it takes one of the next two
  std::shared_ptr<const Context> context = {};   // to use from now on
  std::shared_ptr<const Context> fallback = {};  // with the certificate in use, for a caller that refuses the new one
  std::optional<Error> problem = {};             // why some files are not in `context`

  // The problem's text may have the time.
  bool operator==(const Renewal& other) const {
    return context == other.context && problem.has_value() == other.problem.has_value();
  }
};

// Reads the files again. The certificate in use stays while the new one is bad, or for a node, not yet valid. Changes to ca.crt
// and `identities` do not wait for that, because they may take access away. Blocks.
[[nodiscard]] Renewal renew(const Holder& holder, WallTime now, const Renewal& last);

}  // namespace keel::tls
