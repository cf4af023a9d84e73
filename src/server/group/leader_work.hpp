#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "keel/node/node.hpp"
#include "keel/port/event_log.hpp"
#include "keel/replica/leader_task.hpp"

namespace keel {

// Decides when the tasks of Replica::while_leading run, and with which token. Lives on the node's executor, whose tasks
// must be destroyed before it.
class LeaderWork final : private Observer {
 public:
  // A token is the term times this, plus the number of earlier runs in that term. Only one process ever leads a term,
  // and terms rise over every restore and recovery, which indexes do not (keel/replica/fencing.hpp). Terms below 2^33
  // give tokens that a double holds.
  static constexpr std::uint64_t runs_per_term = 1u << 20;
  // The pause before a failed task runs again. It doubles with each failure, up to `longest_pause`.
  static constexpr Duration first_pause = std::chrono::seconds(1);
  static constexpr Duration longest_pause = std::chrono::seconds(32);

  // Runs one task, on a thread or on virtual time. None of its functions waits.
  class Runner {
   public:
    virtual ~Runner() = default;
    // `ended` is called later, on the executor. No other run begins before.
    virtual void start(const Leadership& leadership, Completion<void> ended) = 0;
    virtual void ask_to_stop() = 0;
    // Asks the current run to stop. No further run will follow.
    virtual void retire() = 0;
  };

  LeaderWork(Executor& executor, const EventLog& log) : executor_(executor), log_(log) {}

  void serve(Node& node);
  // Lets go of the node, which is about to be replaced. The tasks wait for the next `serve`.
  void detach();
  void add(std::shared_ptr<Runner> runner);
  void remove(const Runner& runner);
  // Removes all tasks, and those that are added later.
  void close();
  // Runs `task` as soon as every task is removed and has ended, perhaps at once.
  void when_ended(Task task);

 private:
  struct Job {
    std::shared_ptr<Runner> runner;
    bool is_due = true;  // false from the start of a run until the next leadership, or the end of a pause
    bool is_running = false;
    bool is_removed = false;
    Duration pause = first_pause;
    TimerId retry = {};
  };

  [[nodiscard]] EventMask wants() const override;
  void on_event(const Event& event) override;

  [[nodiscard]] std::optional<Term> term_to_lead() const;
  void observe();
  void update();
  void start(const std::shared_ptr<Job>& job);
  void ended(const std::shared_ptr<Job>& job, const Leadership& leadership, const Result<void>& result);
  void retire(Job& job);
  void forget_ended();

  Executor& executor_;
  const EventLog& log_;
  Node* node_ = nullptr;
  std::vector<std::shared_ptr<Job>> jobs_;  // loops go over a copy: a runner may call this object
  std::vector<Task> waiting_;
  std::optional<Term> leading_;
  std::uint64_t next_token_ = 0;
  bool is_observing_ = false;
  bool is_closed_ = false;
};

}  // namespace keel
