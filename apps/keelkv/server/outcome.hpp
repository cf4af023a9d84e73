#pragma once

#include <string>

#include "keel/base/error.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// The error replies for commands that failed. The first word says whether the command may still take effect:
//   CLUSTERDOWN, TRYAGAIN, LOADING, BUSY, MOVED, ERR   no, neither now nor later
//   TIMEOUT                                            unknown: it may still be applied
// docs/reference/keelkv.md has the full table; a test checks it against every error code.
[[nodiscard]] std::string write_failure(const Error& error);

// A read changes nothing, so it can always be retried.
[[nodiscard]] std::string read_failure(const Error& error);

// Whether that error begins with CLUSTERDOWN or TRYAGAIN.
[[nodiscard]] bool is_outage_for_write(ErrorCode code);
[[nodiscard]] inline bool is_outage_for_read(ErrorCode code) { return code != ErrorCode::overloaded; }

// Whether a call has failed without effect, and only because the leader was changing.
[[nodiscard]] inline bool is_caused_by_election(ErrorCode code) {
  return code == ErrorCode::no_leader || code == ErrorCode::not_leader || code == ErrorCode::wrong_term ||
         code == ErrorCode::discarded;
}

}  // namespace keelkv
