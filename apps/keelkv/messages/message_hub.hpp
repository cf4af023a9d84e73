#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <list>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "keelkv/commands/acl_rules.hpp"
#include "keelkv/data/outbox.hpp"
#include "keelkv/messages/announcer.hpp"
#include "keelkv/messages/subscriber.hpp"

namespace keelkv {

// Whether a command subscribes or unsubscribes.
[[nodiscard]] bool changes_subscriptions(const CommandSpec& command);
// Whether the rules allow all these subscriptions.
[[nodiscard]] bool allows_subscriptions(const AclRules& rules, const Subscriptions& subscriptions);

// Delivers the messages of applied entries to this node's subscribers.
//
// A subscription begins and ends at the log entry that announces it, and the client's reply is written at that point.
// So a subscriber gets exactly the messages whose PUBLISH has counted it, in log order, and none from a log that is
// replayed.
class MessageHub {
 public:
  static constexpr std::size_t max_channel_bytes = 64u << 10;
  static constexpr std::size_t max_pattern_bytes = 1u << 10;

  // `after_message` is called after each message was delivered, and may close connections.
  MessageHub(const LocalNode& node, std::function<void()> after_message);

  // Both answer the connection's current request, usually later. Without names, `unsubscribe` means all of the kind.
  void subscribe(Subscriber& connection, TopicKind kind, Args names);
  void unsubscribe(Subscriber& connection, TopicKind kind, Args names);
  // Ends all subscriptions of a connection at once, without replies.
  void leave(Subscriber& connection);
  // Call this before a client's write is submitted, so that it follows the subscriptions that have arrived before it.
  // Many libraries do not wait for the reply to SUBSCRIBE before they cause a message on another connection.
  void announce_now() { announcer_.announce_now(); }

  void entry_applied(const Outbox& outbox, const void* context);
  // Sends a message of this node's own, which is not in the log, to its subscribers with ids up to `last`.
  void deliver_here(const Outbox::Letter& letter, std::uint64_t last);
  // Disconnects all subscribers, because they have missed messages or cannot get any.
  void dismiss_all(std::string_view why);
  // Call this at the start, and after a snapshot was loaded.
  void watch_table() { announcer_.watch_table(); }
  void stop() { announcer_.stop(); }

  // The subscriptions on this node.
  [[nodiscard]] const TopicCounts& counts() const { return announcer_.counts(); }
  // Whether a subscription to this topic waits for its reply.
  [[nodiscard]] bool has_unconfirmed(const Topic& topic) const;
  [[nodiscard]] std::size_t unannounced() const { return announcer_.unannounced(); }
  [[nodiscard]] bool empty() const { return counts().empty() && changes_.empty(); }

 private:
  // A request that waits for its announcement.
  struct Change {
    Subscriber* connection = nullptr;
    bool subscribes = false;
    std::vector<Topic> topics = {};  // those that it adds or removes
    std::string reply = {};
    std::size_t memory = 0;
    std::move_only_function<void(std::string)> answer = {};
    SubscriberAnnouncer::Round round = 0;
    Instant began = {};
    Instant deadline = {};
  };
  // Orders connections by their ids, so that runs on virtual time repeat.
  using Receivers = std::map<std::uint64_t, Subscriber*>;

  [[nodiscard]] std::string_view limit_error(TopicKind kind, Args names) const;
  void begin(Change change);
  void confirm_first();
  void fail_first(const Error& error);
  void announcement_failed(const Error& error);
  void watch_deadline();
  void stop_receiving(Subscriber& connection, const Topic& topic);
  void deliver(const Outbox::Letter& letter, const void* context, GlobSteps& steps,
               std::uint64_t last = std::numeric_limits<std::uint64_t>::max());

  const LocalNode node_;
  std::function<void()> after_message_;
  SubscriberAnnouncer announcer_;
  std::list<Change> changes_;             // in the order of their requests
  std::map<Topic, Receivers> receivers_;  // confirmed subscriptions
  ScopedTimer deadline_timer_;            // for the first of `changes_`
};

}  // namespace keelkv
