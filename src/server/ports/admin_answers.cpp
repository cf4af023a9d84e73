#include "server/ports/admin_answers.hpp"

#include <utility>

#include "core/base/json.hpp"

namespace keel {
namespace {

// The HTTP status for a command that failed.
unsigned status_of(ErrorCode code) {
  switch (code) {
    case ErrorCode::invalid:
    case ErrorCode::not_found: return 400;
    case ErrorCode::denied: return 403;
    case ErrorCode::not_leader:
    case ErrorCode::no_leader:
    case ErrorCode::conflict:
    case ErrorCode::exists:
    case ErrorCode::no_quorum:
    case ErrorCode::discarded:
    case ErrorCode::leadership_lost: return 409;
    case ErrorCode::timed_out: return 504;
    default: return 503;
  }
}

}  // namespace

Error has_no_groups() { return {ErrorCode::invalid, "this node is no keel::Host, and has no groups"}; }

AdminAnswer yes_or_no(const std::string& why_not) {
  if (!why_not.empty()) return refuse(503, why_not);
  return {.body = "{\"ok\":true}\n"};
}

AdminAnswer answer_to(const Error& error) {
  JsonObject json;
  json.add("error", error.message).add("code", to_string(error.code));
  if (error.leader != 0) json.add("leader", error.leader);
  return {.status = status_of(error.code), .body = json.text() + "\n"};
}

Completion<bool> answer_with_changed(HttpServer::Answer answer) {
  return [answer = std::move(answer)](const Result<bool>& changed) mutable {
    answer(changed ? AdminAnswer{.body = JsonObject().add("changed", *changed).text() + "\n"}
                   : answer_to(changed.error()));
  };
}

CommandBody backup_body_of(const AdminRequest& request) {
  return CommandBody(request.body, {"local", "without_gate_data", "timeout_ms", "group", "whole_log", "last_index"});
}

}  // namespace keel
