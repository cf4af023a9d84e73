#include "recipes/calls/withdrawal.hpp"

#include <memory>

namespace keel::recipes {
namespace {

// The state applies only the first command with an id, so one that changes nothing can take the place of another. An
// acknowledgement without a receipt is such a command in every release, wakes no waiter, and passes a full disk.
Request replacement_of(const Request& command) {
  if (command.operation == Operation::acquire) return release_of(command);
  if (command.operation == Operation::acknowledge) return command;  // or finished work would be done again
  return {.operation = Operation::acknowledge, .name = command.name, .id = command.id};
}

class Withdrawal final : public Call {
 public:
  Withdrawal(Calls& calls, const Request& command)
      : Call(calls),
        request_(replacement_of(command)),
        may_have_job_(command.operation == Operation::take_job),
        target_(Barriers::target_of(command)),
        barrier_(sender().barriers().raise(target_)) {}

  // It tries in rounds, because the patience of one exchange keeps growing, and other calls wait meanwhile.
  void begin() override {
    constexpr Duration round = std::chrono::seconds(15);
    exchange_.send(request_, sender().after(round), [this](const Result<Answer>& answer) { answered(answer); });
  }
  void stop() override {}
  void abort() override {}

 private:
  // If the command came first, the answer has its outcome, which may be a refusal.
  void answered(const Result<Answer>& answer) {
    if (!exchange_.was_answered() && may_pass(answer.error().code)) return begin();
    if (answer && may_have_job_ && answer->outcome.status == Status::done) {
      may_have_job_ = false;
      request_ = {.operation = Operation::retry_job,
                  .name = request_.name,
                  .subject = answer->outcome.number,
                  .token = answer->outcome.token};
      return begin();
    }
    sender().barriers().lower(barrier_, target_);
    end();
  }

  Request request_;
  bool may_have_job_;
  const Barriers::Target target_;
  const std::uint64_t barrier_;
  Exchange exchange_{sender(), Exchange::Order::at_once};
};

}  // namespace

// A release does no harm however late it is, because no claim is used twice.
void withdraw(Calls& calls, const Exchange& exchange) {
  if (!exchange.awaits_effect() || exchange.request().operation == Operation::release) return;
  calls.add(std::make_unique<Withdrawal>(calls, exchange.request()));
}

}  // namespace keel::recipes
