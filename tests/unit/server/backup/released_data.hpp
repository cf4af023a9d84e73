// What the writer of each release's data (tests/golden/writers) and the tests that read it have in common.
#pragma once

#include <array>
#include <chrono>
#include <string_view>
#include <utility>

#include "programs.hpp"

namespace keel::test {

struct ReleasedKind {
  std::string_view name;
  Store store;
  Wrapper wrapper;
};

inline constexpr std::array released_kinds{
    ReleasedKind{"wal", Store::wal, Wrapper::none},
    ReleasedKind{"wal_sessions", Store::wal, Wrapper::sessions},
    ReleasedKind{"wal_files", Store::wal, Wrapper::gate},
    ReleasedKind{"sqlite", Store::sqlite, Wrapper::none},
    ReleasedKind{"sqlite_sessions", Store::sqlite, Wrapper::sessions},
    ReleasedKind{"rocksdb", Store::rocksdb, Wrapper::none},
    ReleasedKind{"rocksdb_sessions", Store::rocksdb, Wrapper::sessions},
    ReleasedKind{"lmdb", Store::lmdb, Wrapper::none},
};

// The data of each release has this one too, from 0.6.0 on.
inline constexpr ReleasedKind lmdb_with_sessions{"lmdb_sessions", Store::lmdb, Wrapper::sessions};

// Those with timers, consumers' names and users, from 0.3.0 on.
inline constexpr std::array kinds_with_features{
    ReleasedKind{"wal", Store::wal, Wrapper::none},
    ReleasedKind{"wal_sessions", Store::wal, Wrapper::sessions},
    ReleasedKind{"sqlite", Store::sqlite, Wrapper::none},
    ReleasedKind{"sqlite_sessions", Store::sqlite, Wrapper::sessions},
    ReleasedKind{"rocksdb", Store::rocksdb, Wrapper::none},
    ReleasedKind{"rocksdb_sessions", Store::rocksdb, Wrapper::sessions},
};

inline std::string password_of(const std::string& user) { return "password of " + user; }

// With the usual limits, a session in old data would have expired.
inline void let_sessions_last(Program& program) {
  if (program.has_sessions) program.use_sessions({.idle = std::chrono::years(100)});
}

// Calls the replica's node on its thread, and waits for the result.
template <class T, class Call>
Result<T> on_node(Replica& replica, Call call) {
  auto [done, result] = make_future<T>();
  replica.post([&replica, &call, done = std::move(done)]() mutable { call(replica.node(), std::move(done)); });
  return result.get();
}

// Unlike a Replica::Session, this can continue a session of an earlier run. Throws after an error.
inline std::string submit_in_session(Replica& replica, std::string_view command, SubmitOptions options) {
  const auto applied = on_node<Applied>(replica, [&](Node& node, auto done) {
    node.submit(std::as_bytes(std::span(command)), std::move(options), std::move(done));
  });
  const auto reply = applied ? session_reply(applied->reply) : std::unexpected(applied.error());
  if (!reply) throw std::runtime_error(reply.error().message);
  return *reply;
}

}  // namespace keel::test
