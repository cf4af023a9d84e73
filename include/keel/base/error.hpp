#pragma once

// clang-format off: this comes first, because it rejects compilers that have no <expected>
#include "keel/base/version.hpp"
// clang-format on

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>

namespace keel {

// All error codes. For a command, they fall into three classes: see `outcome_of`.
enum class ErrorCode : std::uint8_t {
  // Not appended: the command is in no log and never will be. Retrying is safe.
  not_leader,  // `Error::leader` names the leader if it is known
  no_leader,   // no leader known; try again later
  overloaded,  // a limit was reached (commands, bytes, disk space)
  too_large,   // larger than the maximum entry size
  wrong_term,  // the command required a term that has ended
  stopping,    // the node is stopping or has stopped
  no_data,     // the command refers to data outside the log that the leader could not get (AppendGate)
  // Discarded: the command will never be applied.
  discarded,        // an entry of another term was committed at its index
  session_expired,  // its session was closed, or not used for too long; a Replica and a Client renew theirs
  // Unknown: the command may still be applied, so retrying may apply it twice. Sessions prevent this.
  timed_out,
  leadership_lost,
  storage_failed,
  // Errors of other operations.
  invalid,            // invalid arguments; for a command: not appended
  corrupt,            // damaged data: a checksum or a format does not match
  io,                 // the operating system reported an error
  wrong_cluster,      // data or peer of another cluster
  wrong_node,         // data or peer of another node or group
  wrong_incarnation,  // same node id, but another disk
  wrong_version,      // a format or machine version that some program lacks; for a command: not appended
  locked,             // another process holds the data directory
  exists,             // it exists already, or was done already
  not_found,
  compacted,  // a snapshot has replaced the entries
  unsupported,
  failed,  // the node or state machine has stopped after an earlier failure; for a command: unknown
  // Errors of membership changes.
  conflict,   // another change is in progress, or the members are not those that the caller expected
  no_quorum,  // too few of the new voters are alive, or they have not caught up
  // Errors of access control.
  denied,  // a certificate, password or role does not allow it; for a command: not appended
  // Errors of ranges (keel/replica/ranges.hpp). For a command: discarded. It is in the log, and has changed nothing.
  wrong_range,  // a key is outside the group's range
  rejected,     // RangeOptions::execute has returned an error, or has exceeded a limit
  // The command was applied, but its first answer was lost, and the replica no longer keeps its reply
  // (SessionLimits::reply_bytes). Its class is `unknown`, because it must not be submitted again.
  reply_lost,
};

// What is known about a command that ended with an error.
enum class Outcome : std::uint8_t { not_appended, discarded, unknown };

[[nodiscard]] std::string_view to_string(ErrorCode code);
[[nodiscard]] std::string_view to_string(Outcome outcome);
// The class of a command's error. Codes with which no command ends count as `unknown`, the class that promises nothing.
[[nodiscard]] Outcome outcome_of(ErrorCode code);

// `code` is for programs, `message` for people: what is wrong, where, and what to do.
struct Error {
  ErrorCode code;
  std::string message;
  std::uint64_t leader = 0;  // with `not_leader`: the leader's NodeId, 0 if not known
  std::uint64_t first_available =
      0;  // with `compacted`, for a consumer that follows the log: the lowest index that it can ask for
  // With `compacted`: the consumer's position is from another history, so it may have got commands that this cluster
  // lacks.
  bool other_history = false;

  bool operator==(const Error&) const = default;
};

// A value, or the error that explains why there is none.
template <class T>
using Result = std::expected<T, Error>;

// For `return fail(...)` in a function that returns a Result. The compiler moves such branches away from the usual
// path.
[[nodiscard, gnu::cold]] inline std::unexpected<Error> fail(ErrorCode code, std::string message) {
  return std::unexpected(Error{code, std::move(message)});
}

}  // namespace keel
