#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/consumer_core.hpp"
#include "client/groups/consumer_name.hpp"
#include "client/groups/range_poller.hpp"
#include "client/groups/range_state.hpp"
#include "keel/client/key_consumer.hpp"

namespace keel::client {

// Follows a span of keys, which it divides into one part for each range. Each key is in exactly one part, and a part
// moves to a child only at the split in its parent's log. That keeps the commands of a key in order:
//
//   [a, z) in group 1 at 10    entry 12 gives the keys from m on to group 2
//   [a, m) in group 1 at 13    drops a late command for x, which the parent has refused
//   [m, z) in group 2 at 13    gets that command when its client repeats it
//
// A command may change all keys of its range, so no two parts may read the same log. After a merge, the part that
// arrives first waits for the other, and they become one. So a part asks the hosts whether it is at a merge before its
// first read in a group. A part that loads a state takes all keys of that range.
//
// A RangePoller reads the logs. A part has a Consumer, and so a connection, of its own only for a snapshot, after an
// error that another replica may not have, and in another history.
//
// A part's position changes only while a call is pending, and goes out with the next batch. The call after that batch
// acknowledges it, and only then may the consumer's name let go of the log before it. Lives on the hub's executor,
// and must be owned by a shared_ptr. It runs a completion as the last thing.
class KeyFeed : public std::enable_shared_from_this<KeyFeed> {
 public:
  // So many parts at a time follow with a Consumer of their own.
  static constexpr std::size_t max_own_readers = 4;

  struct Sources {
    std::function<std::unique_ptr<LogSource>(GroupId)> log_of;
    ConsumerName::Call call;
    Connector& client;
    std::uint64_t seed;
  };

  // `positions` are ascending, and have no gaps.
  KeyFeed(std::shared_ptr<ConsumerHub> hub, Sources sources, KeyFollowOptions options,
          const std::vector<RangePosition>& positions);

  // As in KeyConsumer. One call at a time.
  void next(Completion<KeyBatch> done);
  void release(Completion<void> done);
  // Drops the pending call. The owner must call this.
  void stop();

 private:
  // At any time a part is in one of the queues, or has a call whose result has not been taken. Destroying it cancels both.
  struct Part : std::enable_shared_from_this<Part> {
    RangePosition at;
    RangePoller::Route route;
    ConsumerCheckpoint past;
    std::optional<MergeFacts> merge;  // empty until a host has answered for its group
    std::optional<Consumer> consumer;
    RangeStateReader state;
    bool has_turn = false;  // to load, or else to follow with `consumer`
    bool needs_own_reader = false;
    bool is_passive = false;     // the poller has it, or it waits for another part
    bool has_no_range = false;   // its range was removed, so no other part waits for it
    std::uint64_t asked_in = 0;  // the call of `next` in which its own last call began
    std::uint64_t quiet_in = 0;  // the last call of `next` in which the part had nothing new
    // The group whose log has last lacked the part's commands, and its Error::first_available.
    std::uint64_t lost_in = 0;
    Index first_available;

    [[nodiscard]] bool needs_state() const { return at.next == Index(); }
    [[nodiscard]] bool is_at_merge() const { return merge && merge->first != Index() && at.next == merge->first; }
  };
  using Queue = std::deque<std::weak_ptr<Part>>;
  // The result of one call.
  struct Arrival {
    Task take;
    bool is_from_poll;
  };

  // Which part has which keys: key_feed_parts.cpp.
  Part& add_part(RangePosition at);
  void remove_part(Part& part);
  void set_keys(Part& part, KeyRange keys);
  void move_to(Part& part, std::uint64_t group);
  Part* divide(Part& part, const std::string& key, std::uint64_t group, Index next);
  void changed(Part& part);
  void acknowledge();
  [[nodiscard]] std::vector<Part*> others_with(const KeyRange& keys, const Part& part) const;
  [[nodiscard]] std::vector<Part*> neighbours_in_group(const Part& part) const;
  [[nodiscard]] static bool is_other_history(HistoryId one, HistoryId other);
  void join_neighbours(Part& part);
  [[nodiscard]] bool must_wait(const Part& part) const;
  [[nodiscard]] bool must_load(const Part& part) const;
  void take_whole_range(Part& part, const KeyRange& range);
  void load_again(Part& part);
  void give_up_turn(Part& part);

  void open_name();
  template <class T>
  [[nodiscard]] auto when_asked(void (KeyFeed::*take)(Part&, T), Part& part);
  void proceed_later();
  void proceed();
  void send_polls();
  [[nodiscard]] bool is_quiet() const;
  void finish();
  void start_calls();
  void give_turns();
  void start_call(Part& part);
  void look_up(Part& part);
  void ask_for_merges();
  void read_alone(Part& part);
  void take_ranges(Part& part, Result<Answer> answer);
  void take_merge(Part& part, Result<MergeFacts> merge);
  void take_news(Part& part, RangePoller::News news);
  void take_own_read(Part& part, Result<FollowedBatch> commands);
  void take_log(Part& part, LogPart read, HistoryId history);
  void take_split(Part& part, const FollowedCommand& split);
  void take_piece(Part& part, Result<SnapshotPiece> piece);
  void take_error(Part& part, Error why);
  [[nodiscard]] Result<void> keep_own(const Part& part, FollowedBatch& commands) const;
  [[nodiscard]] Instant now() const { return hub_->executor().now(); }

  const std::shared_ptr<ConsumerHub> hub_;
  const Sources sources_;
  const KeyFollowOptions options_;
  const KeyRange keys_;
  std::map<std::string, std::shared_ptr<Part>> parts_;  // by first key
  std::set<std::string> changed_;                       // the first keys of the parts whose positions the caller lacks
  std::set<std::uint64_t> unacknowledged_;              // with a name: the groups that those parts are in, or have left
  bool has_new_positions_ = false;                      // in the last batch
  std::optional<RangePoller> poller_;                   // empty after `release` or `stop`
  std::shared_ptr<ConsumerName> name_;                  // null without a name, and before the first call

  Queue idle_;       // these are ready for their next call
  Queue waiting_;    // these wait for another part, or for the name
  Queue to_ask_;     // these may be at a merge
  Queue to_follow_;  // these wait for a turn with a Consumer
  Queue to_load_;    // each snapshot takes space on its host, so only one is read at a time
  std::size_t own_readers_ = 0;
  bool is_loading_ = false;
  std::deque<Arrival> arrived_;

  Completion<KeyBatch> done_;
  std::optional<Result<KeyBatch>> result_;  // for `done_`
  std::uint64_t calls_ = 0;
  std::uint64_t outage_in_ = 0;  // the last call that has ended because a range was out of reach
  Instant wait_ends_;
  ScopedTimer end_of_wait_{hub_->executor()};
  bool proceeds_soon_ = false;
};

}  // namespace keel::client
