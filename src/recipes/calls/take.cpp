#include "recipes/calls/take.hpp"

#include <utility>

#include "recipes/calls/withdrawal.hpp"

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
          exchange_.emplace(sender()).send(request_, sender().after(timeout_),
                                           [this](Result<Answer> taken) { answered(std::move(taken)); });
        });
  }
  void stop() override { finish(stopped()); }
  void abort() override { done_(stopped()); }

 private:
  void answered(Result<Answer> answer) {
    drop_exchange();
    const bool goes_on = sender().now() < end_;
    if (!answer) return goes_on && may_pass(answer.error().code) ? begin() : finish(std::unexpected(answer.error()));
    if (answer->items.empty()) return goes_on ? begin() : finish(std::nullopt);
    const JobReceipt receipt{answer->outcome.number, answer->outcome.token};
    finish(Job{receipt, std::move(answer->items.front().value).value_or(""), answer->deliveries});
  }

  void drop_exchange() {
    if (exchange_) withdraw(calls(), *exchange_);
    exchange_.reset();
  }

  void finish(Result<std::optional<Job>> result) {
    drop_exchange();
    Completion<std::optional<Job>> done = std::exchange(done_, nullptr);
    end();
    done(std::move(result));
  }

  const Request request_;
  const Instant end_;
  const Duration timeout_;
  Completion<std::optional<Job>> done_;
  std::optional<Exchange> exchange_;
  Wait wait_{sender(), calls().watcher()};
};

}  // namespace

void take(Calls& calls, Request request, const WaitOptions& options, Completion<std::optional<Job>> done) {
  calls.add(std::make_unique<Taking>(calls, std::move(request), options, std::move(done)), 0, options.stop);
}

}  // namespace keel::recipes
