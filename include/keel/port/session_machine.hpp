// Commands that are applied exactly once, however often they are submitted (thesis, 6.3).
#pragma once

#include <chrono>
#include <cstdint>

#include "keel/port/state_machine.hpp"

namespace keel {

// Bounds of the table of sessions. They decide which sessions exist, so each new session brings the leader's limits into
// force on every replica.
struct SessionLimits {
  std::uint64_t sessions = 10'000;  // above this, a new session replaces the one that was not used for the longest time
  // Of the replies that are kept for repeated commands; at most 1 GiB counts. Above this, a replica forgets replies of
  // the sessions that have the most, and a repetition of their commands fails with `reply_lost`.
  std::uint64_t reply_bytes = 64u << 20;
  Duration idle = std::chrono::hours(24);  // a session that is not used for so long ends; in log time
};

// A Replica, a Host and a Client use sessions by themselves. With a Node, set Pilot::sessions on every member, submit
// these, and pass each reply to `session_reply`:
//
// | to | SubmitOptions | reply |
// |---|---|---|
// | open a session | .kind = EntryKind::session | its id, in decimal |
// | submit a command, also again | .session = id, .sequence = session_sequence(...) | the state machine's |
// | close it | .kind = EntryKind::session, .session = id | empty |
//
// A command that is submitted again, with the same number, is not applied again. Its caller gets the first reply, on
// every node, also after restarts. Commands without a session pass unchanged.

// The greatest distance between the numbers of two commands of a session that wait for their replies.
inline constexpr std::uint64_t max_session_window = 0xffff;

// SubmitOptions::sequence for a session's command. `number` counts the session's commands from 1. `oldest` is the
// lowest number whose reply the client still waits for, at most `number`: the replies before it are dropped.
[[nodiscard]] constexpr std::uint64_t session_sequence(std::uint64_t number, std::uint64_t oldest) {
  return number << 16 | (number - oldest);
}

// The state machine's reply to a command with a session. Errors:
// - `session_expired`: there is no such session. This submission was not applied, but an earlier one may have been.
// - `exists`: the client has said that it has the reply, or the command was applied and its reply is no longer kept.
// - `reply_lost`: the latter, for the commands of a Replica or Client.
// - `invalid`: the number is not from `session_sequence`.
// - `unsupported`: the node has no sessions.
[[nodiscard]] Result<Reply> session_reply(Reply reply);

}  // namespace keel
