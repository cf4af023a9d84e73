// How log lines are sorted. keel/port/event_log.hpp has the rest.
#pragma once

#include <cstddef>
#include <cstdint>

namespace keel {

// What a line is about. Each subject has a level of its own, so that a program can give each its own logger.
enum class LogSubject : std::uint8_t { election, replication, membership, snapshot, log, transport, client, audit };
inline constexpr std::size_t log_subjects = 8;

// `warn` is for what an operator should look at, and for the end of such a condition: a healthy cluster has no such
// lines. `info` tells what happens seldom, such as changes of leader; `debug` and `trace` what the protocol does.
enum class LogLevel : std::uint8_t { trace, debug, info, warn, error, off };

}  // namespace keel
