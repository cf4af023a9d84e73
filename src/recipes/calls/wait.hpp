#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "recipes/calls/exchange.hpp"

namespace keel::recipes {

class Wait;

// Follows the commands of the recipes in the log while any Wait needs that, and tells each what concerns it.
class LogWatcher {
 public:
  explicit LogWatcher(Sender& sender) : sender_(sender), timer_(sender.executor()) {}

  // A Wait must be added before it sends its query. Returns the argument for `remove`.
  [[nodiscard]] std::uint64_t add(Wait& wait);
  void remove(std::uint64_t id) { waits_.erase(id); }
  // Makes sure that `wait` hears of all commands after `index`, or else is told to ask again.
  void follow_after(Index index, const Wait& wait);
  // After all Waits are gone.
  void close() { timer_.cancel(), consumer_.reset(); }

 private:
  void read_next();
  void take(const FollowedBatch& batch);
  void failed(const Error& why);
  void tell_all(const std::function<void(Wait&)>& tell);

  Sender& sender_;
  std::map<std::uint64_t, Wait*> waits_;
  std::uint64_t last_id_ = 0;
  std::shared_ptr<Consumer> consumer_;
  ScopedTimer timer_;
  Instant needed_at_;      // when a Wait last existed
  Index first_available_;  // from the last error
  WallTime last_time_;     // of the consumer's last command; `never` before its first
};

// Repeats a query whenever the log shows that its answer may have changed, until the answer is the awaited one.
class Wait {
 public:
  using IsAwaited = std::function<bool(const Answer&)>;
  // The commands of one batch of the log.
  struct News {
    std::multimap<std::pair<Kind, std::string>, std::pair<std::string, Index>> changes;  // by object: key and index
    Index last;
    WallTime time;  // of the last command
    std::uint64_t cost = 0;
    bool may_have_gone_back = false;  // the log time, which moves all deadlines
  };

  Wait(Sender& sender, LogWatcher& watcher) : sender_(sender), watcher_(watcher), timer_(sender.executor()) {}
  ~Wait() { watcher_.remove(id_); }
  Wait(const Wait&) = delete;
  Wait& operator=(const Wait&) = delete;

  // `done` gets the awaited answer, or the last one at `end`. It may destroy this object. Each query has `timeout`.
  void until(Request query, IsAwaited is_awaited, Instant end, Duration timeout, Completion<Answer> done);

  // Called by the LogWatcher.
  void hear(const News& news);
  void ask_again();
  void fail(const Error& why) { finish(std::unexpected(why)); }

 private:
  void ask();
  void answered(Result<Answer> answer);
  void ask_if_outdated();
  void finish(Result<Answer> result);

  Sender& sender_;
  LogWatcher& watcher_;
  std::uint64_t id_ = 0;
  std::optional<Exchange> exchange_;
  ScopedTimer timer_;
  ScopedTimer delay_{sender_.executor()};
  Request query_;
  IsAwaited is_awaited_;
  Instant end_;
  Duration timeout_{};
  Completion<Answer> done_;
  std::optional<Answer> answer_;  // empty while a query is in flight

  // What was heard since the query was sent.
  Index changed_at_;  // the last command for this object
  Index last_;
  WallTime time_{};
  std::uint64_t cost_ = 0;
  bool may_have_missed_ = false;
};

}  // namespace keel::recipes
