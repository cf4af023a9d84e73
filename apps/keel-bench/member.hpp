#pragma once

#include <cstdint>
#include <string>
#include <vector>

// Runs one of the three processes of the node benchmark. Prints "leader" on stdout when it is ready to serve. Replies
// to each input line "run IN_FLIGHT SECONDS PAYLOAD WAY" with a line of Figures, and to "cpu", "applied" and "memory" with
// the same word and a number. "end" ends a run before its time. "grow" adds 1 MiB of rows or keys to the state, and "verify"
// compares the members' states; each replies with the same word, and 1 if it has succeeded.
struct MemberOptions {
  std::uint64_t id = 0;
  std::vector<int> ports;
  std::string data;
  unsigned spin_us = 0;  // see keel::run
  // wal, sqlite, rocksdb or lmdb. In sqlite and rocksdb, each command also updates a row or key. sessions: wal, and a
  // SessionMachine. The members of the sustained benchmark have further names.
  std::string store = "wal";
  std::string tls_directory;  // empty: plain text
};
int run_member(const MemberOptions& options);
