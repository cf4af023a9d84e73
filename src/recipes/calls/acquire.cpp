#include "recipes/calls/acquire.hpp"

#include <algorithm>
#include <utility>

#include "recipes/calls/withdrawal.hpp"
#include "recipes/state/locks.hpp"

namespace keel::recipes {
namespace {

// A claim does not run out during an outage, so its release tries to outlast one.
void release_in_background(Calls& calls, const Request& claim) {
  calls.send(release_of(claim), std::max<Duration>(claim.time, std::chrono::hours(1)));
}

// The cluster counts a lease from a moment after its request was sent. Its clock may run a tenth faster.
Instant end_of_lease(const Request& request, Instant sent) { return sent + Duration(request.time) / 10 * 9; }

// Renews a lease after each third of it.
class Renewal final : public Call {
 public:
  Renewal(Calls& calls, std::shared_ptr<Holding> holding, Instant sent)
      : Call(calls), holding_(std::move(holding)), sent_(sent) {}

  void begin() override {
    const Request& renewal = holding_->renewal();
    const Instant until = end_of_lease(renewal, sent_);
    expiry_.at(until, [this] { stop(); });
    next_.at(sent_ + renewal.time / 3, [this, until] {
      sent_ = sender().now();
      exchange_.send(holding_->renewal(), until, [this](const Result<Answer>& answer) { renewed(answer); });
    });
  }
  // A renewal that was too late may have extended the lease all the same.
  void stop() override {
    if (holding_->end(sender().executor())) holding_->keep_releasing(calls());
    end();
  }
  void abort() override { holding_->end(sender().executor()); }

 private:
  // After an error, the lease still holds until `expiry_`.
  void renewed(const Result<Answer>& answer) {
    if (!answer) return;
    const bool is_renewed = answer->outcome.status == Status::done;
    is_renewed && holding_->extend(end_of_lease(holding_->renewal(), sent_)) ? begin() : stop();
  }

  const std::shared_ptr<Holding> holding_;
  Instant sent_;
  Exchange exchange_{sender(), Exchange::Order::at_once};
  ScopedTimer next_{sender().executor()};
  ScopedTimer expiry_{sender().executor()};
};

// Asks for the lock, and again whenever the claim is first in line, has lost its place, or would soon lose it.
class Acquisition final : public Call {
 public:
  Acquisition(Calls& calls, Request request, const WaitOptions& options, Completion<std::optional<HeldLock>> done)
      : Call(calls),
        request_(std::move(request)),
        end_(sender().after(options.wait)),
        timeout_(options.timeout),
        done_(std::move(done)) {
    request_.subject = sender().next_claim();
    request_.key = calls.process();
  }

  void begin() override {
    const Instant sent = sender().now();
    request_.waits = sent < end_;
    exchange_.send(request_, sender().after(timeout_),
                   [this, sent](const Result<Answer>& answer) { answered(answer, sent); });
  }
  void stop() override { give_up(stopped()); }
  void abort() override { done_(stopped()); }

 private:
  void answered(const Result<Answer>& answer, Instant sent) {
    if (!answer) {
      has_claim_ = has_claim_ || outcome_of(answer.error().code) == keel::Outcome::unknown;
      const bool is_outage = answer.error().code == ErrorCode::no_leader || answer.error().code == ErrorCode::timed_out;
      if (!is_outage || sender().now() >= end_) return give_up(std::unexpected(answer.error()));
      return pause_.after(std::chrono::milliseconds(100), [this] { begin(); });
    }
    const Status status = answer->outcome.status;
    has_claim_ = status != Status::declined;
    if (!has_claim_ || (status == Status::waiting && !request_.waits)) return give_up(std::nullopt);
    if (status == Status::waiting) return wait_in_line();
    if (sender().now() < end_of_lease(request_, sent)) return hand_over(answer->outcome.token, sent);
    if (++late_grants_ < 3) return begin();
    give_up(fail(ErrorCode::timed_out, "the lease was over each time the cluster's answer came: choose a longer one"));
  }

  void wait_in_line() {
    wait_.until(
        {.operation = Operation::get_holder, .name = request_.name, .subject = request_.subject},
        [](const Answer& answer) { return answer.outcome.number != std::to_underlying(Place::waiting); },
        std::min(end_, sender().now() + Locks::time_in_line / 3), timeout_,
        [this](const Result<Answer>& answer) {
          const bool has_time = sender().now() < end_;
          if (!answer)
            return has_time && may_pass(answer.error().code) ? begin() : give_up(std::unexpected(answer.error()));
          has_time || answer->outcome.number == std::to_underlying(Place::first) ? begin() : give_up(std::nullopt);
        });
  }

  void hand_over(std::uint64_t token, Instant sent) {
    const Request renewal{.operation = Operation::renew,
                          .name = request_.name,
                          .subject = request_.subject,
                          .token = token,
                          .time = request_.time};
    const auto holding = std::make_shared<Holding>(calls().mailbox(), renewal, end_of_lease(renewal, sent));
    holding->renewed_by(calls().add(std::make_unique<Renewal>(calls(), holding, sent)));
    finish(HeldLock(holding));
  }

  void give_up(Result<std::optional<HeldLock>> result) {
    if (exchange_.awaits_effect()) {
      withdraw(calls(), exchange_);
    } else if (has_claim_) {
      release_in_background(calls(), request_);
    }
    finish(std::move(result));
  }

  void finish(Result<std::optional<HeldLock>> result) {
    Completion<std::optional<HeldLock>> done = std::exchange(done_, nullptr);
    end();
    done(std::move(result));
  }

  Request request_;
  const Instant end_;
  const Duration timeout_;
  Completion<std::optional<HeldLock>> done_;
  bool has_claim_ = false;  // or may have one
  int late_grants_ = 0;
  Exchange exchange_{sender()};
  Wait wait_{sender(), calls().watcher()};
  ScopedTimer pause_{sender().executor()};
};

}  // namespace

bool Holding::is_held() const {
  const std::scoped_lock lock(mutex_);
  const std::optional<Instant> now = mailbox_->now();
  return now && *now < until_ && !is_released_;
}

bool Holding::extend(Instant until) {
  const std::scoped_lock lock(mutex_);
  if (mailbox_->now().value_or(Instant::max()) >= until_) return false;
  until_ = until;
  return true;
}

void Holding::keep_releasing(Calls& calls) {
  if (!std::exchange(keeps_releasing_, true)) release_in_background(calls, renewal_);
}

bool Holding::end(Executor& executor) {
  executor.post([ended = ended_]() mutable { ended.request_stop(); });
  return !is_released_.exchange(true);
}

void Holding::release(const std::shared_ptr<Holding>& holding, Duration timeout, Completion<void> done) {
  if (holding->is_released_.exchange(true) && !done) return;
  holding->mailbox_->post([holding, timeout, done = std::move(done)](Calls* calls) mutable {
    if (calls == nullptr) {
      if (done) done(stopped());
      return;
    }
    calls->send(release_of(holding->renewal_), timeout,
                [calls, holding, then = calls->in_own_task(std::move(done))](const Result<Answer>& answer) mutable {
                  if (!answer && may_pass(answer.error().code)) holding->keep_releasing(*calls);
                  then(answer ? Result<void>() : std::unexpected(answer.error()));
                });
    calls->cancel(holding->call_);
  });
}

void acquire(Calls& calls, Request request, const WaitOptions& options, Completion<std::optional<HeldLock>> done) {
  const std::size_t bytes = request.value.size();
  calls.add(std::make_unique<Acquisition>(calls, std::move(request), options, std::move(done)), bytes, options.stop);
}

}  // namespace keel::recipes
