#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/consumer_core.hpp"
#include "client/groups/range_protocol.hpp"
#include "client/groups/range_state.hpp"
#include "keel/client/key_consumer.hpp"

namespace keel::client {

// Positions that cover exactly these keys, ascending. Error: `invalid` keys or options.
[[nodiscard]] Result<std::vector<RangePosition>> first_positions(const KeyRange& keys, const KeyFollowOptions& options);

// Follows a span of keys, which it divides into parts that each lie in one range. Each key is in exactly one part, and a
// part moves to a child only at the split in its parent's log. That keeps the commands of a key in order:
//
//   [a, z) in group 1 at 10    entry 12 gives the keys from m on to group 2
//   [a, m) in group 1 at 13    drops a late command for x, which the parent has refused
//   [m, z) in group 2 at 13    gets that command when its client repeats it
//
// A part's position changes only while a call is pending, and goes out with the next batch. The call after that batch
// acknowledges it, and only then may the consumer's name let go of the log before it. Lives on the hub's executor,
// and must be owned by a shared_ptr. It runs a completion as the last thing.
class KeyFeed : public std::enable_shared_from_this<KeyFeed> {
 public:
  static constexpr std::size_t max_following = 64;

  struct Sources {
    std::function<std::unique_ptr<LogSource>(GroupId)> log_of;
    std::function<void(Request, Duration, Completion<Answer>)> call;  // as GroupRouter::call
  };

  KeyFeed(std::shared_ptr<ConsumerHub> hub, Sources sources, KeyFollowOptions options,
          const std::vector<RangePosition>& positions);

  // As in KeyConsumer. One call at a time.
  void next(Completion<KeyBatch> done);
  void release(Completion<void> done);
  // Drops the pending call.
  void stop();

 private:
  // At any time a part is in one of the three queues, or has a call whose result has not been taken.
  struct Part {
    RangePosition at;
    std::optional<Consumer> consumer = {};
    RangeStateReader state = {};
    std::uint64_t asked_in = 0;  // the call of `next` in which its own last call began
    std::uint64_t quiet_in = 0;  // the last call of `next` in which the part had nothing new
    // The group whose log has last lacked the part's commands, and its Error::first_available.
    std::uint64_t lost_in = 0;
    Index first_available = {};

    [[nodiscard]] bool needs_state() const { return at.next == Index(); }
  };

  void add_part(RangePosition at);
  void enqueue(Part& part);
  void divide(Part& part, const std::string& key, std::uint64_t group, Index next);
  void changed(Part& part);
  void acknowledge();
  template <class T>
  [[nodiscard]] Completion<T> when_asked(void (KeyFeed::*take)(Part&, Result<T>), Part& part);
  void proceed_later();
  void proceed();
  void start_calls();
  void start_call(Part& part);
  void rest(Part& part);
  void give_up_turn(Part& part);
  void take_range(Part& part, Result<Answer> answer);
  void take_commands(Part& part, Result<FollowedBatch> commands);
  void take_split(Part& part, const FollowedCommand& split);
  [[nodiscard]] bool join_neighbour(Part& part);
  void take_piece(Part& part, Result<SnapshotPiece> piece);
  void take_error(Part& part, Error why);
  [[nodiscard]] Result<void> keep_own(const Part& part, FollowedBatch& commands) const;
  [[nodiscard]] Consumer open(std::uint64_t group, Index from, HistoryId history) const;
  void release_next();
  void on_released(const Result<void>& released);
  [[nodiscard]] Instant now() const { return hub_->executor().now(); }

  const std::shared_ptr<ConsumerHub> hub_;
  const Sources sources_;
  const KeyFollowOptions options_;
  std::list<Part> parts_;
  std::map<std::string, Part*> changed_;  // by first key: the parts whose positions the caller lacks
  // With a name, for each group: the first entry that a restart from the acknowledged positions would need.
  std::map<std::uint64_t, std::shared_ptr<Index>> needed_;
  bool has_new_positions_ = false;  // in the last batch

  std::deque<Part*> idle_;       // these have a turn, and wait for their next call
  std::deque<Part*> to_follow_;  // these wait for one of `max_following` turns
  std::deque<Part*> to_load_;    // each snapshot takes space on its host, so only one is read at a time
  std::size_t following_ = 0;
  bool is_loading_ = false;
  std::deque<Task> arrived_;  // each takes the result of one call

  Completion<KeyBatch> done_;
  std::optional<Result<KeyBatch>> result_;  // for `done_`
  std::uint64_t calls_ = 0;
  std::size_t quiet_ = 0;  // the parts that had nothing new in this call
  Instant wait_ends_;

  std::deque<std::uint64_t> to_release_;  // groups that still have the consumer's name
  std::optional<Consumer> releaser_;      // for the first of those
  Completion<void> released_;
  bool has_ended_ = false;  // by `release` or `stop`
};

}  // namespace keel::client
