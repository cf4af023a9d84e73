#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "keelkv/commands/blocking_form.hpp"
#include "keelkv/local/local_node.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keelkv {

// Whether a blocking command's handler has found nothing.
[[nodiscard]] bool is_null_reply(std::string_view reply);

// The commands of waiters that are on their way through the log. If one takes elements that its client cannot get any
// more, further entries put them back. That is safe because the end of the reply was not sent.
//
// A client gets TIMEOUT at the same time as for any other write. But its pop is followed for much longer, so that the
// node learns whether it has taken anything. Nothing is ever submitted again while its outcome is unknown.
class PopAttempts {
 public:
  // Called once, with the result or with `timed_out`. Returns whether the client will get the reply, which
  // may exceed the limits of its target if it can be put back.
  using Deliver = std::move_only_function<bool(const Result<Applied>&)>;

  explicit PopAttempts(const LocalNode& node);

  void submit(std::string_view entry, const WaitPlan& plan, std::shared_ptr<ReplyTarget> target, Deliver deliver);
  // Follows a reply that is being sent. Call the result once: with none when all of the reply was sent, or else with the
  // whole reply, whose elements are then put back. The result is empty if nothing would have to be put back.
  using Sent = std::move_only_function<void(std::optional<std::string_view> undelivered)>;
  [[nodiscard]] Sent follow_sending(const WaitPlan& plan, std::string_view reply);
  // Calls `done` once, in a later task: when nothing is in flight or being sent, or after `longest`.
  void drain(Duration longest, std::function<void()> done);
  // Call it once when the node stops. Logs the elements that are not back yet.
  void report_losses() const;
  // How many replies were put back.
  [[nodiscard]] std::uint64_t returns() const { return returns_; }

 private:
  struct Flight {
    explicit Flight(Executor& executor) : timer(executor) {}

    PutBack put_back = PutBack::not_needed;
    DatabaseNumber database = 0;
    std::shared_ptr<ReplyTarget> target;
    Deliver deliver;                   // empty once it was called
    std::list<std::string> returning;  // the entries that have yet to put elements back
    Instant gives_up;                  // when they are not submitted again
    ScopedTimer timer;
  };
  using Flights = std::list<Flight>;

  void time_out_at(Flights::iterator flight, Instant deadline);
  void completed(Flights::iterator flight, const Result<Applied>& result);
  void begin_to_put_back(Flights::iterator flight, std::string_view reply);
  void put_back(Flights::iterator flight);
  void report_loss(const Flight& flight, std::string_view what) const;
  void put_back_more(Flights::iterator flight);
  void forget(Flights::iterator flight);
  void drained_after(Duration pause);

  const LocalNode node_;
  Flights flights_;
  std::uint64_t returns_ = 0;
  std::function<void()> drained_;
  ScopedTimer drain_timer_;
};

}  // namespace keelkv
