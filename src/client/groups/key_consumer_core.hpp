#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "client/consumer_core.hpp"
#include "client/groups/key_feed.hpp"

namespace keel::client {

// Implements KeyConsumer: accepts one call at a time from any thread, and passes it to a KeyFeed on the hub's executor.
class KeyConsumerCore final : public ConsumerHub::Member, public std::enable_shared_from_this<KeyConsumerCore> {
 public:
  using Call = std::variant<Completion<KeyBatch>, Completion<void>>;

  // From any thread. `sources` are used on the executor, until the hub stops.
  [[nodiscard]] static KeyConsumer follow(const std::shared_ptr<ConsumerHub>& hub, KeyFeed::Sources sources,
                                          KeyRange keys, KeyFollowOptions options);
  KeyConsumerCore(std::shared_ptr<ConsumerHub> hub, KeyFeed::Sources sources, KeyRange keys, KeyFollowOptions options);

  // These three too.
  void call(Call call);
  void close();
  [[nodiscard]] std::vector<RangePosition> positions() const;

  void end() override;

 private:
  void begin(bool is_release);
  template <class T>
  void finish(Result<T> result);

  const std::shared_ptr<ConsumerHub> hub_;
  const KeyFeed::Sources sources_;
  const KeyFollowOptions options_;
  const Result<std::vector<RangePosition>> first_;
  std::shared_ptr<KeyFeed> feed_;  // only on the executor

  mutable std::mutex mutex_;  // guards the members below
  std::optional<Call> pending_;
  bool is_closed_ = false;
  std::map<std::string, RangePosition> delivered_;  // by first key
};

}  // namespace keel::client
