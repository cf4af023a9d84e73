#include "recipes/calls/take.hpp"

#include <utility>

namespace keel::recipes {
namespace {

// Sends a command only when a query has found a job, so that idle workers write nothing to the log.
class Taking final : public Call {
 public:
  Taking(Calls& calls, Request request, const WaitOptions& options, Completion<std::optional<Job>> done)
      : Call(calls),
        request_(std::move(request)),
        end_(sender().after(options.wait)),
        timeout_(options.timeout),
        done_(std::move(done)) {}

  void begin() override {
    wait_.until(
        {.operation = Operation::get_size, .name = request_.name}, [](const Answer& size) { return size.ready > 0; },
        end_, timeout_,
        [this](const Result<Answer>& size) {
          if (!size) return finish(std::unexpected(size.error()));
          if (size->ready == 0) return finish(std::nullopt);
          exchange_.send(request_, sender().after(timeout_),
                         [this](Result<Answer> taken) { answered(std::move(taken)); });
        });
  }
  void stop() override { exchange_.awaits_effect() ? abort() : finish(stopped()); }
  void abort() override {
    if (done_) std::exchange(done_, nullptr)(stopped());
  }

 private:
  // If the outcome stays unknown, a job that was taken is delivered again after its lease.
  void answered(Result<Answer> answer) {
    const bool goes_on = done_ && sender().now() < end_;
    if (!answer) return goes_on && may_pass(answer.error().code) ? begin() : finish(std::unexpected(answer.error()));
    if (answer->items.empty()) return goes_on ? begin() : finish(std::nullopt);
    const JobReceipt receipt{answer->outcome.number, answer->outcome.token};
    if (!done_) {
      calls().send(
          {.operation = Operation::retry_job, .name = request_.name, .subject = receipt.id, .token = receipt.token},
          request_.time);
    }
    finish(Job{receipt, std::move(answer->items.front().value).value_or(""), answer->deliveries});
  }

  void finish(Result<std::optional<Job>> result) {
    Completion<std::optional<Job>> done = std::exchange(done_, nullptr);
    end();
    if (done) done(std::move(result));
  }

  const Request request_;
  const Instant end_;
  const Duration timeout_;
  Completion<std::optional<Job>> done_;  // empty once the call was stopped
  Exchange exchange_{sender()};
  Wait wait_{sender(), calls().watcher()};
};

}  // namespace

void take(Calls& calls, Request request, const WaitOptions& options, Completion<std::optional<Job>> done) {
  calls.add(std::make_unique<Taking>(calls, std::move(request), options, std::move(done)), 0, options.stop);
}

}  // namespace keel::recipes
