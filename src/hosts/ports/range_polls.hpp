#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "client/groups/poll_protocol.hpp"
#include "client/service.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel::multi {

// Answers the requests in which consumers of keys ask for many ranges at once. Lives on the host's executor, and must be
// owned by a shared_ptr.
//
// A consumer repeats its whole list after each answer, so a quiet range must cost next to nothing. Where a read has found
// the end of a log, one more read waits for the next entry. It outlasts the poll and serves all consumers, and while it
// waits, that position is known to be quiet.
class RangePolls : public std::enable_shared_from_this<RangePolls> {
 public:
  using Reply = client::Responder::Reply;
  // `ask` serves a follow request for one group.
  RangePolls(Executor& executor, std::function<void(client::Request, Reply)> ask)
      : executor_(executor), ask_(std::move(ask)) {}

  void serve(const client::Request& request, Reply reply);
  // Ends all polls. Nothing may be called afterwards.
  void stop();

 private:
  using Position = std::pair<GroupId, Index>;
  struct Pending : std::enable_shared_from_this<Pending> {
    explicit Pending(Executor& executor) : end_of_wait(executor), patience(executor) {}

    client::Poll poll;
    std::uint64_t id = 0;
    Reply reply;
    // The next three have places in `poll.ranges`.
    std::deque<std::size_t> unread;
    std::map<std::size_t, Instant> reading;  // since when
    std::vector<bool> is_quiet;
    client::PollAnswer news;
    std::size_t bytes = 0;  // of `news`
    bool has_waited = false;
    bool is_advancing = false;
    ScopedTimer end_of_wait;
    ScopedTimer patience;
  };

  void advance(Pending& pending);
  void read(Pending& pending, std::size_t place);
  void take_read(Pending& pending, std::size_t place, client::Answer answer);
  void end_slow_reads(Pending& pending);
  static void add_news(Pending& pending, std::size_t place, client::Answer answer);
  [[nodiscard]] bool is_known_quiet(const client::PolledRange& range) const;
  void watch(Position position);
  void end_watch(Position position, const client::Answer& answer);
  void finish(Pending& pending);

  Executor& executor_;
  const std::function<void(client::Request, Reply)> ask_;
  std::map<std::uint64_t, std::shared_ptr<Pending>> polls_;  // by consumer
  std::map<Position, Instant> watched_;                      // when each waiting read is due to end
};

}  // namespace keel::multi
