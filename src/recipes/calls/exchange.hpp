#pragma once

#include <memory>
#include <optional>

#include "recipes/calls/barriers.hpp"
#include "recipes/calls/channel.hpp"
#include "recipes/calls/mailbox.hpp"
#include "recipes/format.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel::recipes {

// What all calls of one Recipes object share. Like them, it lives on the executor.
class Sender {
 public:
  Sender(Executor& executor, Channel& channel, Mailbox& mailbox, std::uint64_t id)
      : executor_(executor), channel_(channel), mailbox_(mailbox), last_id_{.sender = id} {}

  [[nodiscard]] Executor& executor() const { return executor_; }
  [[nodiscard]] Channel& channel() const { return channel_; }
  [[nodiscard]] Mailbox& mailbox() const { return mailbox_; }
  [[nodiscard]] Barriers& barriers() { return barriers_; }
  [[nodiscard]] Instant now() const { return executor_.now(); }
  // `now() + duration`; Instant::max() for a duration of a year or more.
  [[nodiscard]] Instant after(Duration duration) const;

  [[nodiscard]] CommandId next_id() { return ++last_id_.number, last_id_; }
  // A number that no other claim of a lock has, unless by a chance of one in 2^64.
  [[nodiscard]] std::uint64_t next_claim() { return last_id_.sender + next_id().number * 0x9e37'79b9'7f4a'7c15; }

  // An index that the cluster has applied, if one was seen within the last second.
  [[nodiscard]] std::optional<Index> recent_index() const;
  [[nodiscard]] bool was_answered() const { return seen_at_.has_value(); }
  void saw(Index index) { seen_ = index, seen_at_ = now(), removal_.reset(); }

  // For a call that has found no leader: the error of a replica that was removed from its cluster, and never finds one.
  // It is the result of the previous look, and this function begins the next.
  [[nodiscard]] std::optional<Error> look_for_removal();

 private:
  Executor& executor_;
  Channel& channel_;
  Mailbox& mailbox_;
  Barriers barriers_;
  CommandId last_id_;
  Index seen_;
  std::optional<Instant> seen_at_;
  std::shared_ptr<Consumer> probe_;
  std::optional<Error> removal_;
};

// Sends one request at a time, and repeats it until there is an answer. A command takes effect at most once: it has an id,
// and names an index from before its first attempt, so the state knows whether it could have forgotten that id.
class Exchange {
 public:
  enum class Order : std::uint8_t { after_barriers, at_once };

  explicit Exchange(Sender& sender, Order order = Order::after_barriers)
      : sender_(sender), order_(order), pause_(sender.executor()) {}
  ~Exchange() { sender_.barriers().leave(place_); }
  Exchange(const Exchange&) = delete;
  Exchange& operator=(const Exchange&) = delete;

  // An answer has the status `done`, `declined` or `waiting`; any other becomes an error. `done` may destroy this object.
  // A command gets a new id unless it has one.
  void send(Request request, Instant deadline, Completion<Answer> done);
  // Whether the last command may be in the log or on its way there, and has no answer. An error does not end that.
  [[nodiscard]] bool awaits_effect() const { return !was_answered_ && (is_submitted_ || may_have_effect_); }
  // Whether the state has decided on the last request, also if that has become an error.
  [[nodiscard]] bool was_answered() const { return was_answered_; }
  [[nodiscard]] const Request& request() const { return request_; }

 private:
  void attempt();
  void transmit();
  void received(Result<std::string> reply, bool is_for_index);
  void refused(Error why);
  void finish(Result<Answer> result);

  Sender& sender_;
  const Order order_;
  std::uint64_t place_ = 0;  // of the last wait for barriers
  const std::shared_ptr<void> alive_ = std::make_shared<bool>();
  ScopedTimer pause_;
  Request request_;
  Instant deadline_;
  Completion<Answer> done_;
  Duration patience_{};           // of the next attempt
  bool has_index_ = false;        // Request::sent_after is set
  bool is_submitted_ = false;     // an attempt of a command is in flight
  bool may_have_effect_ = false;  // an earlier attempt has ended with an unknown outcome
  bool was_answered_ = false;
};

}  // namespace keel::recipes
