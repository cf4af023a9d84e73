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
  std::string cluster = {};  // the cluster that the certificate must name; empty: any
  // Selects the files node-ID, node or tls, each with .crt and .key. `nobody` means a client.
  NodeId node = nobody;
  // Selects the files user-NAME, user or tls. If empty: the only user-* files, else user or tls, else no certificate.
  std::string user = {};
  bool is_anonymous = false;  // a client that shows no certificate
};

// Reads and tries the files. Blocks. Errors: `invalid`, naming the file; `unsupported`.
[[nodiscard]] Result<std::shared_ptr<const Context>> load(const Holder& holder, WallTime now);

// What a reading of the files has found. The same files give the same objects.
struct Renewal {
  std::shared_ptr<const Context> in_use;         // set by the caller when it adopts `context` or `fallback`
  std::shared_ptr<const Context> context = {};   // to use from now on
  std::shared_ptr<const Context> fallback = {};  // with the certificate in use, for a caller that refuses the new one
  std::optional<Error> problem = {};             // why some files are not in `context`

  // The text of `problem` is not compared, because it may contain the current time.
  bool operator==(const Renewal& other) const {
    return context == other.context && problem.has_value() == other.problem.has_value();
  }
};

// Reads the files again. The certificate in use stays while the new one is bad, or for a node, not yet valid. Changes
// to ca.crt and `identities` do not wait for that, because they may take access away. Blocks.
[[nodiscard]] Renewal renew(const Holder& holder, WallTime now, const Renewal& last);

}  // namespace keel::tls
