#pragma once

#include <deque>
#include <memory>

#include "client/known_history.hpp"
#include "keel/port/executor.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel::client {

class Connector;

// Polls all servers of a client for their history while a KnownHistory searches. The client's own calls are not enough:
// they go only to some servers, and may end at any moment. Lives on the client's executor.
class HistorySearch {
 public:
  HistorySearch(Connector& client, std::shared_ptr<KnownHistory> known, Executor& executor);
  ~HistorySearch();
  HistorySearch(const HistorySearch&) = delete;
  HistorySearch& operator=(const HistorySearch&) = delete;

  // Stops polling permanently.
  void close();

 private:
  void ask_at(Instant when);
  void ask_all();
  void keep_probes(std::size_t most);

  Connector& client_;
  const std::shared_ptr<KnownHistory> known_;
  Executor& executor_;
  std::deque<std::unique_ptr<Connector>> probes_;  // oldest first
  ScopedTimer timer_{executor_};
};

}  // namespace keel::client
