// Keeps a client in one history, and lets it move only to a newer one.
//
// The exchange uses pings with a body:
//
//   client   ping with id 0: the number of the history that the following requests are meant for, or 0
//   server   answer with id 0: its HistoryRecord. It repeats this before its next answer whenever that has changed
//
// The server refuses requests that are meant for another history than its own.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <utility>

#include "client/protocol.hpp"
#include "keel/base/history.hpp"
#include "keel/base/time.hpp"

namespace keel::client {

[[nodiscard]] Request history_request(std::uint64_t number);
[[nodiscard]] std::optional<std::uint64_t> history_in(const Request& request);
[[nodiscard]] Answer history_answer(const HistoryRecord& history, NodeId leader);
[[nodiscard]] std::optional<HistoryRecord> history_in(const Answer& answer);

// The history that a client uses. All its connections share this, on one executor.
//
//   a server's history                              the client
//   ----------------------------------------------  ----------------------------------------------------------------
//   is older than the one that it last used         never uses it
//   began empty, as after a disk was not mounted    never moves to it
//   has no leader                                   stays where it is
//   was restored or recovered from the client's     moves to it at once
//   is any other, such as a second restore          moves to it if a HistorySearch finds no leader of its own history
//
// Only a history that has served the client binds it. From one that it has only greeted, it can go back.
class KnownHistory {
 public:
  static constexpr Duration search_time = std::chrono::seconds(2);
  // The time between two rounds of a search. The last round begins when the search time is over.
  static constexpr Duration search_interval = std::chrono::milliseconds(250);

  [[nodiscard]] const HistoryRecord& current() const { return current_; }
  [[nodiscard]] std::uint64_t number() const { return current_.id.number; }
  // Checks the history that a server reports. Succeeds if the client may use the server; `history` is then the current
  // history, unless its number is 0 (unknown). Error: `no_leader`, which is temporary, because a server with another
  // history may take that address.
  Result<void> admit(const HistoryRecord& history, bool has_leader);
  // The program has stored this history with a consumer's position.
  void remember(HistoryId stored);
  // A server of the current history has answered a request without an error.
  void mark_used() { used_ = current_; }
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
    bool has_found_leader = false;
  };

  [[nodiscard]] Result<void> check_move_to(const HistoryRecord& other) const;
  [[nodiscard]] bool is_outdated(HistoryId other) const;
  [[nodiscard]] bool may_return_to(HistoryId other) const;
  void search_before(const HistoryRecord& other);
  void move_to(const HistoryRecord& history);

  std::function<void()> search_begun_;
  std::optional<Search> search_;
  HistoryRecord current_;
  HistoryRecord used_;              // the last history that has served this client, or that the program has stored
  std::uint64_t confirmed_ = 0;     // the number of the latest confirmed history
  std::deque<std::uint64_t> left_;  // the numbers of the histories that were confirmed earlier
};

}  // namespace keel::client
