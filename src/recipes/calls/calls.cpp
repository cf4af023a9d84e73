#include "recipes/calls/calls.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "recipes/calls/withdrawal.hpp"

namespace keel::recipes {
namespace {

class SingleRequest final : public Call {
 public:
  SingleRequest(Calls& calls, Request request, Duration timeout, Completion<Answer> done)
      : Call(calls), request_(std::move(request)), deadline_(sender().after(timeout)), done_(std::move(done)) {
    if (deadline_ == Instant::max()) return;
    unsent_.at(deadline_, [this] {
      finish(
          fail(ErrorCode::overloaded, "the call has waited behind others until its timeout, and nothing has changed"));
    });
  }

  void begin() override {
    unsent_.cancel();
    exchange_.send(std::move(request_), deadline_, [this](Result<Answer> answer) { finish(std::move(answer)); });
  }
  // A command may finish, because it may be the one that releases a lock.
  void stop() override {
    if (!is_command_) finish(stopped());
  }
  void cancel() override { finish(interruption()); }
  void abort() override {
    if (done_) done_(interruption());
  }

 private:
  [[nodiscard]] std::unexpected<Error> interruption() const {
    if (!exchange_.awaits_effect()) return stopped();
    return fail(
        ErrorCode::failed,
        "the call was stopped, or the recipes were closed, before it had a result; the change may still be made");
  }

  void finish(Result<Answer> answer) {
    withdraw(calls(), exchange_);
    Completion<Answer> done = std::move(done_);
    end();
    if (done) done(std::move(answer));
  }

  Request request_;
  const bool is_command_ = !is_query(request_.operation);
  const Instant deadline_;
  Completion<Answer> done_;
  Exchange exchange_{sender()};
  ScopedTimer unsent_{sender().executor()};
};

class AwaitedAnswer final : public Call {
 public:
  AwaitedAnswer(Calls& calls, Request query, Wait::IsAwaited is_awaited, WaitOptions options, Completion<Answer> done)
      : Call(calls),
        query_(std::move(query)),
        is_awaited_(std::move(is_awaited)),
        options_(std::move(options)),
        done_(std::move(done)) {}

  void begin() override {
    wait_.until(std::move(query_), std::move(is_awaited_), sender().after(options_.wait), options_.timeout,
                [this](Result<Answer> answer) { finish(std::move(answer)); });
  }
  void stop() override { finish(stopped()); }
  void abort() override { done_(stopped()); }

 private:
  void finish(Result<Answer> answer) {
    Completion<Answer> done = std::move(done_);
    end();
    done(std::move(answer));
  }

  Request query_;
  Wait::IsAwaited is_awaited_;
  const WaitOptions options_;
  Completion<Answer> done_;
  Wait wait_{sender(), calls().watcher()};
};

}  // namespace

Sender& Call::sender() const { return calls_.sender(); }

void Call::end() { calls_.end(id_); }

Calls::Calls(Executor& executor, Channel& channel, std::uint64_t id, std::string process)
    : mailbox_(std::make_shared<Mailbox>(executor, *this)),
      process_(std::move(process)),
      sender_(executor, channel, *mailbox_, id) {}

Calls::~Calls() { abort(); }

Result<void> Calls::admit(const Request& request) const {
  KEEL_TRY(check(request));
  if (is_closing_) return stopped();
  if (pending_.size() < RecipeBounds::pending_calls && pending_bytes_ < max_pending_bytes) return {};
  return fail(ErrorCode::overloaded,
              fmt::format("{} calls and leases of the recipes are pending, with {} bytes: wait for some to end",
                          pending_.size(), pending_bytes_));
}

std::uint64_t Calls::insert(std::unique_ptr<Call> call, std::size_t bytes) {
  const std::uint64_t id = call->id_ = ++last_id_;
  pending_[id] = {std::move(call), bytes};
  pending_bytes_ += bytes;
  return id;
}

std::uint64_t Calls::add(std::unique_ptr<Call> call, std::size_t bytes, const std::stop_token& stop) {
  const std::uint64_t id = insert(std::move(call), bytes);
  if (watch_stop(id, stop)) pending_.at(id).call->begin();
  return id;
}

// False if the call was stopped already, and has ended. A posted task would come after the caller's next call.
bool Calls::watch_stop(std::uint64_t id, const std::stop_token& stop) {
  if (!stop.stop_possible()) return true;
  pending_.at(id).on_stop = std::make_unique<OnStop>(stop, [mailbox = mailbox_, id] {
    mailbox->post([id](Calls* calls) {
      if (calls != nullptr) calls->cancel(id);
    });
  });
  if (!stop.stop_requested()) return true;
  cancel(id);
  return false;
}

void Calls::cancel(std::uint64_t id) {
  if (const auto found = pending_.find(id); found != pending_.end()) found->second.call->cancel();
}

void Calls::end(std::uint64_t id) {
  const auto ended = pending_.extract(id);
  pending_bytes_ -= ended.mapped().bytes;
  if (Lane* const lane = ended.mapped().lane) {
    if (lane->queued.erase(id) == 0) lane->sent_bytes -= ended.mapped().bytes;
    send_queued(*lane);
  }
  if (pending_.empty() && closed_) closing_.after({}, [this] { abort(); });
}

void Calls::send(Request request, Duration timeout, Completion<Answer> done, const std::stop_token& stop) {
  using enum Operation;
  const bool adds = std::ranges::count(std::array{put_item, put_job, add_count}, request.operation) > 0;
  Lane* lane = adds ? &additions_ : nullptr;
  if (request.operation == erase_item) lane = &erasures_;
  const std::size_t bytes =
      cost_of(request.name, request.key, request.value) + (request.if_value ? request.if_value->size() : 0);
  auto call = std::make_unique<SingleRequest>(*this, std::move(request), timeout, std::move(done));
  if (lane == nullptr) return (void)add(std::move(call), bytes, stop);
  const std::uint64_t id = insert(std::move(call), bytes);
  if (!watch_stop(id, stop)) return;
  pending_.at(id).lane = lane;
  lane->queued.insert(id);
  send_queued(*lane);
}

void Calls::send_queued(Lane& lane) {
  while (!lane.queued.empty() && lane.sent_bytes < max_sent_bytes) {
    const Pending& next = pending_.at(lane.queued.extract(lane.queued.begin()).value());
    lane.sent_bytes += next.bytes;
    next.call->begin();
  }
}

void Calls::await(Request query, Wait::IsAwaited is_awaited, const WaitOptions& options, Completion<Answer> done) {
  add(std::make_unique<AwaitedAnswer>(*this, std::move(query), std::move(is_awaited), options, std::move(done)), 0,
      options.stop);
}

void Calls::close(Task then) {
  is_closing_ = true;
  const std::uint64_t last = last_id_;
  for (auto each = pending_.begin(); each != pending_.end() && each->first <= last;) {
    const std::uint64_t id = each->first;
    each->second.call->stop();
    each = pending_.upper_bound(id);
  }
  closed_ = std::move(then);
  closing_.after(pending_.empty() ? Duration() : time_to_close, [this] { abort(); });
}

void Calls::abort() {
  is_closing_ = true;
  mailbox_->close();
  closing_.cancel();
  additions_ = erasures_ = {};
  for (const auto& [id, pending] : std::exchange(pending_, {}))
    pending.call->abort();
  watcher_.close();
  if (closed_) std::exchange(closed_, nullptr)();
}

}  // namespace keel::recipes
