#pragma once

#include <memory>

#include <boost/asio/io_context.hpp>

#include "keel/port/executor.hpp"

namespace keel {

// An Executor that runs on a Boost.Asio io_context. The io_context may also run other work (server sockets,
// coroutines). Only one thread at a time may run it, so that everything on it is serialised.
//
// Create, use and destroy it on that thread, or while no thread runs the loop. Only `post` may be called from other
// threads, and only before destruction begins. Tasks that have not run by then are destroyed without running. The
// io_context must outlive this object.
//
// An exception thrown by a task propagates out of io_context::run, as with Asio's own handlers; the next call of run
// continues with the remaining tasks. After a timer is cancelled, io_context::run may not return until the time the
// timer was set for; io_context::stop ends it at once.
class AsioExecutor final : public Executor {
 public:
  explicit AsioExecutor(boost::asio::io_context& context);
  ~AsioExecutor() override;
  AsioExecutor(const AsioExecutor&) = delete;
  AsioExecutor& operator=(const AsioExecutor&) = delete;

  void post(Task task) override;
  TimerId at(Instant when, Task task) override;
  void cancel(TimerId timer) override;
  [[nodiscard]] Instant now() const override;
  [[nodiscard]] WallTime wall_now() const override;
  // A thread counts as running the loop from its first task until the thread ends or the loop is stopped.
  [[nodiscard]] bool is_here() const override;
  [[nodiscard]] std::unique_ptr<DescriptorWatch> watch(int descriptor) override;

  // Destroys all pending tasks, and every task posted from now on. Call it on the loop's thread, or while no thread
  // runs the loop. The destructor calls it.
  void close();

  [[nodiscard]] boost::asio::io_context& context() { return context_; }

 private:
  class Tasks;
  class Timers;
  class Watch;

  boost::asio::io_context& context_;
  std::shared_ptr<Tasks> tasks_;  // shared with handlers queued in the loop, which may outlive this object
  std::shared_ptr<Timers> timers_;
};

}  // namespace keel
