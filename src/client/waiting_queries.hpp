#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "keel/node/node.hpp"

namespace keel::client {

// Runs the queries of clients on a state machine. Queries that have not begun when the machine is found to hang are
// refused, so that their clients ask another server. Must be owned by a shared_ptr. Lives on the node's executor.
class WaitingQueries : public std::enable_shared_from_this<WaitingQueries> {
 public:
  // Runs where the state may be read, and must not throw.
  using Query = std::move_only_function<Result<std::string>()>;

  WaitingQueries(Node& node, StateMachine& machine, Executor& executor)
      : node_(node), machine_(machine), executor_(executor) {}

  // `done` may be called at once.
  void run(ReadPoint point, Query query, Completion<std::string> done);

 private:
  // Shared with the machine's thread.
  struct Call {
    std::atomic<bool> is_claimed = false;  // by the query's start or by its refusal, whichever comes first
    Result<std::string> result = fail(ErrorCode::stopping, "the state machine has stopped before the query");
    Completion<std::string> done;  // only on the executor
  };

  void look_later();
  void refuse_all(const Error& why);

  Node& node_;
  StateMachine& machine_;
  Executor& executor_;
  std::map<std::uint64_t, std::weak_ptr<Call>> waiting_;  // by number; the machine owns them
  std::uint64_t last_number_ = 0;
  bool is_looking_ = false;
};

}  // namespace keel::client
