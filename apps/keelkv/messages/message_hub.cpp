#include "keelkv/messages/message_hub.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "keelkv/commands/command_table.hpp"

namespace keelkv {
namespace {

struct TopicWords {
  std::string_view subscribe;
  std::string_view unsubscribe;
  std::string_view message;
};

const TopicWords& words_for(TopicKind kind) {
  static constexpr std::array<TopicWords, topic_kinds> words{{{"subscribe", "unsubscribe", "message"},
                                                              {"psubscribe", "punsubscribe", "pmessage"},
                                                              {"ssubscribe", "sunsubscribe", "smessage"}}};
  return words[std::to_underlying(kind)];
}

// As in Redis, the number counts channels and patterns together, and shard channels apart.
void append_confirmation(std::string& out, Subscriber& connection, std::string_view word, TopicKind kind,
                         std::optional<std::string_view> name) {
  const Subscriptions& own = connection.subscriptions();
  const std::size_t shards = own.count(TopicKind::shard_channel);
  RespWriter reply(out, connection.version());
  reply.push(3);
  reply.bulk(word);
  name ? reply.bulk(*name) : reply.null();
  reply.integer(static_cast<std::int64_t>(kind == TopicKind::shard_channel ? shards : own.topics().size() - shards));
}

}  // namespace

bool changes_subscriptions(const CommandSpec& command) { return command.name.ends_with("subscribe"); }

bool allows_subscriptions(const AclRules& rules, const Subscriptions& subscriptions) {
  return rules.allows_everything() || std::ranges::none_of(subscriptions.topics(), [&](const Topic& topic) {
           const std::array<std::string_view, 2> args{words_for(topic.kind).subscribe, topic.name};
           return rules.denial(*CommandTable::get().find(args[0]), args).has_value();
         });
}

MessageHub::MessageHub(const LocalNode& node, std::function<void()> after_message)
    : node_(node),
      after_message_(std::move(after_message)),
      announcer_(node, [this](const Error& error) { announcement_failed(error); }),
      deadline_timer_(node.executor) {}

std::string_view MessageHub::limit_error(TopicKind kind, Args names) const {
  const bool are_patterns = kind == TopicKind::pattern;
  std::size_t added = 0;
  for (const std::string_view name : names) {
    if (are_patterns && name.size() > max_pattern_bytes) return "ERR a pattern may have at most 1024 bytes";
    if (name.size() > max_channel_bytes) return "ERR a channel's name may have at most 65536 bytes";
    const Topic topic{kind, std::string(name)};
    if (counts().count(topic) == 0) added += topic.memory();
  }
  if (are_patterns && counts().pattern_memory() + added > SubscriberTable::max_node_pattern_memory)
    return "ERR this node's clients subscribe to too many patterns";
  if (counts().memory() + added > SubscriberTable::max_node_memory)
    return "ERR this node's clients subscribe to too many channels";
  return {};
}

void MessageHub::subscribe(Subscriber& connection, TopicKind kind, Args names) {
  Change change{.connection = &connection, .subscribes = true};
  if (const std::string_view error = limit_error(kind, names); !error.empty()) {
    RespWriter(change.reply, connection.version()).error(error);
    return begin(std::move(change));
  }
  for (const std::string_view name : names) {
    Topic topic{kind, std::string(name)};
    if (connection.subscriptions().add(topic)) {
      announcer_.add(topic);
      change.topics.push_back(std::move(topic));
    }
    append_confirmation(change.reply, connection, words_for(kind).subscribe, kind, name);
  }
  begin(std::move(change));
}

void MessageHub::unsubscribe(Subscriber& connection, TopicKind kind, Args names) {
  std::vector<Topic> topics;
  for (const std::string_view name : names)
    topics.push_back({kind, std::string(name)});
  if (names.empty()) {
    const std::set<Topic>& all = connection.subscriptions().topics();
    for (auto at = all.lower_bound({kind, {}}); at != all.end() && at->kind == kind; ++at)
      topics.push_back(*at);
  }
  Change change{.connection = &connection};
  if (topics.empty()) append_confirmation(change.reply, connection, words_for(kind).unsubscribe, kind, std::nullopt);
  for (const Topic& topic : topics) {
    if (connection.subscriptions().remove(topic)) {
      announcer_.remove(topic);
      change.topics.push_back(topic);
    }
    append_confirmation(change.reply, connection, words_for(kind).unsubscribe, kind, topic.name);
  }
  begin(std::move(change));
}

void MessageHub::begin(Change change) {
  Subscriptions& own = change.connection->subscriptions();
  change.answer = change.connection->reply_later();
  if (change.topics.empty() && !own.has_changes()) return change.answer(std::move(change.reply));
  change.memory = sizeof(Change) + change.reply.size();
  for (const Topic& topic : change.topics)
    change.memory += topic.memory();
  own.change_begun(change.memory);
  change.round = announcer_.announce();
  change.began = node_.executor.now();
  change.deadline = node_.deadline();
  changes_.push_back(std::move(change));
  watch_deadline();
}

void MessageHub::confirm_first() {
  Change change = std::move(changes_.front());
  changes_.pop_front();
  Subscriber& connection = *change.connection;
  connection.subscriptions().change_ended(change.memory);
  for (const Topic& topic : change.topics) {
    if (change.subscribes) {
      receivers_[topic].emplace(connection.id(), &connection);
    } else {
      stop_receiving(connection, topic);
    }
  }
  change.answer(std::move(change.reply));
}

// Unsubscribing works without the log. A client that cannot subscribe is disconnected, so that its library connects and
// subscribes again. ioredis would give up after an error, so there is one only if trying again cannot help.
void MessageHub::fail_first(const Error& error) {
  Change& change = changes_.front();
  if (!change.subscribes || change.topics.empty()) return confirm_first();
  Subscriber& connection = *change.connection;
  if (error.code != ErrorCode::wrong_version) {
    connection.dismiss("its subscription was not recorded: " + error.message);
    return leave(connection);
  }
  change.reply.clear();
  change.topics.clear();
  RespWriter(change.reply, connection.version()).error("ERR " + error.message);
  confirm_first();
  leave(connection);
  connection.close_after_reply();
}

// A full disk lasts. Other limits give `overloaded` only for a moment, which should not cost a client its connection.
void MessageHub::announcement_failed(const Error& error) {
  constexpr Duration patience_with_limits = std::chrono::milliseconds(500);
  const bool is_busy = error.code == ErrorCode::overloaded;
  const auto ends = [&](const Change& change) {
    return !change.subscribes || error.code == ErrorCode::wrong_version ||
           (is_busy && node_.executor.now() - change.began >= patience_with_limits);
  };
  while (!changes_.empty() && ends(changes_.front()))
    fail_first(error);
  if (!changes_.empty()) announcer_.announce();
}

void MessageHub::watch_deadline() {
  if (changes_.empty() || deadline_timer_.is_set()) return;
  deadline_timer_.at(node_.log.deadline_hold().end_of(changes_.front().deadline), [this] {
    const Instant expired = node_.log.deadline_hold().expired_at(node_.executor.now());
    while (!changes_.empty() && changes_.front().deadline <= expired)
      fail_first({ErrorCode::timed_out, "no leader has confirmed it within command-timeout"});
    watch_deadline();
  });
}

void MessageHub::stop_receiving(Subscriber& connection, const Topic& topic) {
  const auto found = receivers_.find(topic);
  if (found == receivers_.end()) return;
  found->second.erase(connection.id());
  if (found->second.empty()) receivers_.erase(found);
}

void MessageHub::leave(Subscriber& connection) {
  const Subscriptions own = std::exchange(connection.subscriptions(), {});
  if (own.empty()) return;
  for (const Topic& topic : own.topics()) {
    announcer_.remove(topic);
    stop_receiving(connection, topic);
  }
  announcer_.announce();
  if (!own.has_changes()) return;
  for (Change& change : changes_) {
    if (change.connection != &connection) continue;
    for (const Topic& topic : change.topics)
      stop_receiving(connection, topic);
    change.answer({});
  }
  changes_.remove_if([&](const Change& change) { return change.connection == &connection; });
}

void MessageHub::entry_applied(const Outbox& outbox, const void* context) {
  if (outbox.has_announcement()) {
    const SubscriberAnnouncer::Round round = announcer_.applied(context);
    while (!changes_.empty() && changes_.front().round <= round)
      confirm_first();
  }
  GlobSteps steps;
  for (const Outbox::Letter& letter : outbox.letters()) {
    if (receivers_.empty()) return;
    deliver(letter, context, steps);
    after_message_();
  }
}

void MessageHub::deliver_here(const Outbox::Letter& letter, std::uint64_t last) {
  GlobSteps steps;
  deliver(letter, nullptr, steps, last);
}

bool MessageHub::has_unconfirmed(const Topic& topic) const {
  const auto found = receivers_.find(topic);
  return counts().count(topic) > (found == receivers_.end() ? 0 : found->second.size());
}

// PUBLISH has matched all patterns in the SubscriberTable within the same number of steps. So the steps run out only
// while the table lacks this node's patterns.
void MessageHub::deliver(const Outbox::Letter& letter, const void* context, GlobSteps& steps, std::uint64_t last) {
  const Topic& channel = letter.channel;
  if (const auto found = receivers_.find(channel); found != receivers_.end()) {
    for (const auto& [id, connection] : found->second) {
      if (id <= last) connection->push({words_for(channel.kind).message, channel.name, letter.text}, context);
    }
  }
  if (channel.kind != TopicKind::channel) return;
  auto at = receivers_.lower_bound({TopicKind::pattern, {}});
  for (; at != receivers_.end() && at->first.kind == TopicKind::pattern; ++at) {
    const auto& [pattern, receivers] = *at;
    if (!matches_glob(pattern.name, channel.name, LetterCase::matters, steps) && !steps.spent()) continue;
    for (const auto& [id, connection] : receivers) {
      if (id > last) break;
      steps.spent()
          ? connection->dismiss("the subscribers' patterns take too many steps to match")
          : connection->push({words_for(pattern.kind).message, pattern.name, channel.name, letter.text}, context);
    }
  }
}

void MessageHub::dismiss_all(std::string_view why) {
  for (const auto& [topic, receivers] : receivers_) {
    for (const auto& [id, connection] : receivers)
      connection->dismiss(why);
  }
  for (const Change& change : changes_)
    change.connection->dismiss(why);
}

}  // namespace keelkv
