#include "keelkv/server/outcome.hpp"

#include <fmt/format.h>

#include "core/base/text.hpp"

namespace keelkv {

namespace {

// After a wait for a leader, the message is NodeStatus::why_no_leader, which may be empty.
std::string cause_in(const Error& error) {
  return error.message.empty() ? "" : fmt::format(" ({})", escape_controls(error.message));
}

bool is_fault_of_command(ErrorCode code) {
  return code == ErrorCode::too_large || code == ErrorCode::wrong_version || code == ErrorCode::denied ||
         code == ErrorCode::invalid;
}

std::string not_appended(const Error& error) {
  if (is_fault_of_command(error.code)) return fmt::format("ERR {}; nothing was written", error.message);
  switch (error.code) {
    case ErrorCode::no_leader: return "CLUSTERDOWN no leader known; nothing was written, try again" + cause_in(error);
    case ErrorCode::stopping: return "CLUSTERDOWN this node is stopping; nothing was written, use another node";
    case ErrorCode::overloaded: return fmt::format("BUSY {}; nothing was written, try again later", error.message);
    case ErrorCode::wrong_term:  // a leader's refusal has only this code for both causes
      return "TRYAGAIN the write was delayed on its way to the leader, and later writes or an election came first; "
             "nothing was written";
    default:
      return fmt::format(
          "TRYAGAIN leadership is changing, or this node cannot follow the log ({}); nothing was written",
          to_string(error.code));
  }
}

}  // namespace

std::string write_failure(const Error& error) {
  switch (outcome_of(error.code)) {
    case Outcome::not_appended: return not_appended(error);
    case Outcome::discarded:
      return "TRYAGAIN the command was discarded when the leader changed and will never be applied";
    case Outcome::unknown: break;
  }
  return fmt::format("TIMEOUT the command may or may not have been applied, or may still be applied later ({}{}{})",
                     to_string(error.code), error.message.empty() ? "" : ": ", error.message);
}

bool is_outage_for_write(ErrorCode code) {
  return outcome_of(code) != Outcome::unknown && code != ErrorCode::overloaded && !is_fault_of_command(code);
}

std::string read_failure(const Error& error) {
  switch (error.code) {
    case ErrorCode::no_leader: return "CLUSTERDOWN no leader known; try again" + cause_in(error);
    case ErrorCode::stopping: return "CLUSTERDOWN this node is stopping; use another node";
    case ErrorCode::overloaded: return fmt::format("BUSY {}; try again later", error.message);
    case ErrorCode::failed:
      return fmt::format("CLUSTERDOWN this node has failed ({}); use another node", error.message);
    default: return fmt::format("TRYAGAIN the read could not be confirmed ({})", to_string(error.code));
  }
}

}  // namespace keelkv
