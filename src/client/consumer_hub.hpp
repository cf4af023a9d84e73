#pragma once

#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <unordered_map>

#include "client/log_source.hpp"
#include "keel/port/executor.hpp"

namespace keel::client {

// Tracks the consumers of one replica or client, and gives them access to its executor. The consumers share ownership
// of the hub, and so may outlive the replica or client.
class ConsumerHub : public std::enable_shared_from_this<ConsumerHub> {
 public:
  // Called on the executor, at a consumer's first call.
  using MakeSource = std::function<std::unique_ptr<LogSource>()>;
  // The hub must be owned by a shared_ptr.
  explicit ConsumerHub(Executor& executor, MakeSource make_source = {})
      : executor_(executor), make_source_(std::move(make_source)) {}

  // From any thread. `make_source` replaces the hub's own.
  [[nodiscard]] Consumer follow(Index from, FollowOptions options = {}, MakeSource make_source = {});
  // From any thread. False if the hub has stopped; `task` is then left as it is.
  [[nodiscard]] bool post(Task& task);

  // On the executor. Ends the calls of all consumers, and destroys their sources. The owner must call this.
  void stop();

  // For consumers, on the executor and before `stop`.
  [[nodiscard]] Executor& executor() const { return executor_; }
  void remove(const std::shared_ptr<ConsumerCore>& consumer);

 private:
  using Consumers = std::list<std::shared_ptr<ConsumerCore>>;

  Executor& executor_;
  const MakeSource make_source_;

  std::mutex mutex_;  // guards the members below
  bool is_stopped_ = false;
  Consumers consumers_;  // the oldest first, so that they end in the same order in every run
  std::unordered_map<const ConsumerCore*, Consumers::iterator> places_;
};

}  // namespace keel::client
