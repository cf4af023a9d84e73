// Keeps a client in one history, and lets it move only to a newer one.
//
// The exchange uses pings with a body, which servers before 0.4 answer like any other ping:
//
//   client   ping with id 0: the number of the history that the following requests are meant for, or 0
//   server   answer with id 0: its HistoryRecord. It repeats this before its next answer whenever that has changed
//
// The server refuses requests that are meant for another history than its own.
#pragma once

#include <compare>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "client/protocol.hpp"
#include "keel/base/history.hpp"
#include "keel/base/time.hpp"

namespace keel::client {

[[nodiscard]] Request history_request(std::uint64_t number);
[[nodiscard]] std::optional<std::uint64_t> history_in(const Request& request);
[[nodiscard]] Answer history_answer(const HistoryRecord& history, NodeId leader);
[[nodiscard]] std::optional<HistoryRecord> history_in(const Answer& answer);

// The newest history that a client has seen. All its connections share this, on one executor.
//
//   a server's history is                                   the client
//   ------------------------------------------------------  -----------------------------------------------------------------
//   restored or recovered from the client's                 moves to it at once
//   older, or one that the client has left                  never uses it
//   any other: another restore, or one that began empty     moves to it only if a search finds no leader of its own history
//
// The last kind is often a mistake, such as a server whose disk was not mounted, or a directory that was abandoned. A
// HistorySearch asks the servers meanwhile.
class KnownHistory {
 public:
  static constexpr Duration search_time = std::chrono::seconds(2);
  // Applies if the other cluster began empty and servers of the client's own cluster answer: they may be electing a
  // leader.
  static constexpr Duration long_search_time = std::chrono::seconds(10);
  // The time between two rounds of a search. The last round begins when the search time is over.
  static constexpr Duration search_interval = std::chrono::milliseconds(250);

  [[nodiscard]] const HistoryRecord& current() const { return current_; }
  [[nodiscard]] std::uint64_t number() const { return current_.id.number; }
  // Checks the history that a server reports. Succeeds if the client may use the server; `history` is then the current
  // history, unless its number is 0 (unknown). Error: `no_leader`, which is temporary, because a server with another
  // history may take that address.
  Result<void> admit(const HistoryRecord& history, bool has_leader);
  // A server has refused the connection, so its history is unknown. The server may belong to the client's own cluster,
  // and only be full.
  void note_refusal();
  // The program has stored this history with a consumer's position.
  void remember(HistoryId stored);
  // A server of the current history has answered a request without an error.
  void mark_used() { is_used_ = true; }
  // Whether a majority of the current history has answered, as for a command or a linearizable read. Only that
  // ends the earlier history for good: a single node that was left behind must not shut a client out of a working
  // cluster.
  [[nodiscard]] bool is_confirmed() const { return confirmed_ == number(); }
  void confirm();

  // `begun` is called from `admit`.
  void on_search(std::function<void()> begun) { search_begun_ = std::move(begun); }
  // Call this before each round of a search. Returns whether the search goes on.
  [[nodiscard]] bool continue_search();

 private:
  static constexpr std::size_t max_left = 64;

  struct Search {
    HistoryRecord other;
    // Time is counted in rounds, so that a pause of this client's thread does not count as searching.
    std::int64_t rounds = 0;
    std::int64_t met_other_in = 0;
    bool has_met_own = false;
    bool has_found_leader = false;
  };

  [[nodiscard]] std::partial_ordering age_of(HistoryId other) const;
  void search_before(const HistoryRecord& other);
  void move_to(const HistoryRecord& history);

  std::function<void()> search_begun_;
  std::optional<Search> search_;
  HistoryRecord current_;
  bool is_used_ = false;
  HistoryRecord last_used_;         // the history that was last used before `current_`
  std::uint64_t confirmed_ = 0;     // the number of the latest confirmed history
  std::deque<std::uint64_t> left_;  // the numbers of the histories that were confirmed earlier
};

}  // namespace keel::client
