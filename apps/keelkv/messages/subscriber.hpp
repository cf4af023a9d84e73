#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "keelkv/data/topic.hpp"
#include "keelkv/resp/resp_writer.hpp"

namespace keelkv {

// The topics that one connection has asked for. Changed only by the MessageHub.
class Subscriptions {
 public:
  // Both return false if nothing has changed.
  bool add(const Topic& topic) {
    if (!topics_.insert(topic).second) return false;
    ++counts_[std::to_underlying(topic.kind)];
    memory_ += topic.memory();
    return true;
  }
  bool remove(const Topic& topic) {
    if (topics_.erase(topic) == 0) return false;
    --counts_[std::to_underlying(topic.kind)];
    memory_ -= topic.memory();
    return true;
  }
  // A request that waits for its confirmation, and takes `memory` bytes meanwhile.
  void change_begun(std::size_t memory) {
    ++changes_;
    memory_ += memory;
  }
  void change_ended(std::size_t memory) {
    --changes_;
    memory_ -= memory;
  }

  [[nodiscard]] const std::set<Topic>& topics() const { return topics_; }
  [[nodiscard]] std::size_t count(TopicKind kind) const { return counts_[std::to_underlying(kind)]; }
  [[nodiscard]] bool has_changes() const { return changes_ > 0; }
  // No topics, and no request that waits.
  [[nodiscard]] bool empty() const { return memory_ == 0; }
  [[nodiscard]] std::size_t memory() const { return memory_; }

 private:
  std::size_t memory_ = 0;
  std::size_t changes_ = 0;
  std::set<Topic> topics_;
  std::array<std::size_t, topic_kinds> counts_{};
};

// A connection, as the MessageHub sees it. No call may end its subscriptions at once.
class Subscriber {
 public:
  [[nodiscard]] virtual std::uint64_t id() const = 0;
  [[nodiscard]] virtual RespVersion version() const = 0;
  [[nodiscard]] virtual Subscriptions& subscriptions() = 0;
  // For a command that is answered later: returns the function to call with its reply. The handler then writes none.
  [[nodiscard]] virtual std::move_only_function<void(std::string)> reply_later() = 0;
  virtual void close_after_reply() = 0;
  // Sends a message, or dismisses a client that has no space for it. `context` is that of the message's entry.
  virtual void push(std::initializer_list<std::string_view> words, const void* context) = 0;
  // Closes the connection at the end of this turn, and sends nothing more. `why` is for the log.
  virtual void dismiss(std::string_view why) = 0;

 protected:
  ~Subscriber() = default;
};

}  // namespace keelkv
