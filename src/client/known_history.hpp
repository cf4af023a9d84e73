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
#include <optional>
#include <string>

#include "client/protocol.hpp"
#include "keel/base/history.hpp"
#include "keel/port/executor.hpp"

namespace keel::client {

[[nodiscard]] Request history_request(std::uint64_t number);
[[nodiscard]] std::optional<std::uint64_t> history_in(const Request& request);
[[nodiscard]] Answer history_answer(const HistoryRecord& history, NodeId leader);
[[nodiscard]] std::optional<HistoryRecord> history_in(const Answer& answer);

// The newest history that a client has seen. All its connections share this, on one executor.
class KnownHistory {
 public:
  // A cluster that was founded empty may be a mistake, for example of a server whose disk was not mounted. So the client moves
  // to one only after it has looked for a leader of its own history for this long.
  static constexpr Duration search_time = std::chrono::seconds(2);

  explicit KnownHistory(const Executor& executor) : executor_(executor) {}

  [[nodiscard]] const HistoryRecord& current() const { return current_; }
  [[nodiscard]] std::uint64_t number() const { return current_.id.number; }
  // A server has this history. Succeeds if the client may use that server; the history is then the current one, if it is known.
  // Where the order of the two is unknown, the client moves only to a cluster that has a leader. Error: `no_leader`, which is
  // temporary, because a server with another history may take that address.
  Result<void> admit(const HistoryRecord& history, bool has_leader);
  // The program has stored this history with a consumer's position.
  void remember(HistoryId stored);
  // Whether a majority of the current history has answered, as for a command or a linearizable read. Only that
  // ends the earlier history for good: a single node that was left behind must not shut a client out of a working cluster.
  [[nodiscard]] bool is_confirmed() const { return confirmed_ == number(); }
  void confirm();

 private:
  static constexpr std::size_t max_left = 64;

  struct Search {
    Instant last_attempt;
    Duration length = {};
  };

  [[nodiscard]] std::partial_ordering age_of(HistoryId other) const;
  [[nodiscard]] bool has_searched_in_vain();

  const Executor& executor_;
  std::optional<Search> search_;  // since a leader of the current history was last heard of
  HistoryRecord current_;
  std::uint64_t confirmed_ = 0;     // the number of the latest history that was
  std::deque<std::uint64_t> left_;  // and of those before it
};

}  // namespace keel::client
