// PUBLISH and PUBSUB. They depend only on the replicated state, so they also run in transactions and scripts.
#include <optional>
#include <set>

#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/typed_values.hpp"

namespace keelkv {
namespace {

constexpr std::uint64_t steps_to_list_topic = 32;
constexpr std::uint64_t steps_to_try_pattern = 4;

std::uint64_t pattern_subscribers(const SubscriberTable& table, std::string_view channel, GlobSteps& steps) {
  std::uint64_t total = 0;
  for (const auto& [node, counts] : table.nodes()) {
    for (const auto& [pattern, count] : counts.of_kind(TopicKind::pattern)) {
      if (!steps.take(steps_to_try_pattern)) return total;
      if (matches_glob(pattern.name, channel, LetterCase::matters, steps)) total += count;
    }
  }
  return total;
}

// PUBLISH channel message
template <TopicKind kind>
void publish_message(KvStore& store, Args args, RespWriter& reply) {
  const auto refuse = [&](std::string_view why) {
    store.outbox().note_refusal(why);
    reply.error(fmt::format("ERR not published: {}", why));
  };
  Topic channel{kind, std::string(args[1])};
  std::uint64_t receivers = store.subscribers().count(channel);
  if (kind == TopicKind::channel) {
    GlobSteps& steps = store.outbox().pattern_steps();
    receivers += pattern_subscribers(store.subscribers(), channel.name, steps);
    if (steps.spent()) return refuse("the subscribers' patterns take too many steps to match");
  }
  if (!store.outbox().add(std::move(channel), args[2], receivers))
    return refuse("the messages of one transaction or script may take at most 32 MiB");
  reply.integer(static_cast<std::int64_t>(receivers));
}

// The topics that have subscribers on any node. None if that takes too many steps.
std::optional<std::set<std::string_view>> active_topics(KvView& view, TopicKind kind, std::string_view pattern) {
  std::set<std::string_view> names;
  GlobSteps& steps = view.pattern_steps();
  for (const auto& [node, counts] : view.subscribers().nodes()) {
    for (const auto& [topic, count] : counts.of_kind(kind)) {
      steps.allow_for(topic.name);
      if (!steps.take(steps_to_list_topic)) return std::nullopt;
      if (matches_glob(pattern, topic.name, LetterCase::matters, steps)) names.insert(topic.name);
    }
  }
  if (steps.spent()) return std::nullopt;
  return names;
}

// PUBSUB CHANNELS [pattern]
template <TopicKind kind>
void list_channels(KvView& view, Args args, RespWriter& reply) {
  if (args.size() > 3) {
    return reply.error(
        fmt::format("ERR unknown subcommand or wrong number of arguments for '{}'. Try PUBSUB HELP.", args[1]));
  }
  const auto names = active_topics(view, kind, args.size() == 3 ? args[2] : "*");
  if (!names) return reply.error(GlobSteps::error);
  reply.array(names->size());
  for (const std::string_view name : *names)
    reply.bulk(name);
}

// PUBSUB NUMSUB [channel ...]
template <TopicKind kind>
void count_subscribers(KvView& view, Args args, RespWriter& reply) {
  reply.array(2 * (args.size() - 2));
  for (const std::string_view name : args.subspan(2)) {
    reply.bulk(name);
    reply.integer(static_cast<std::int64_t>(view.subscribers().count({kind, std::string(name)})));
  }
}

void count_patterns(KvView& view, Args, RespWriter& reply) {
  const auto names = active_topics(view, TopicKind::pattern, "*");
  names ? reply.integer(as_integer(names->size())) : reply.error(GlobSteps::error);
}

constexpr CommandSpec message_command(std::string_view name, int arity, CommandHandler handler,
                                      std::string_view summary) {
  return {.name = name,
          .arity = arity,
          .handler = handler,
          .group = "pubsub",
          .summary = summary,
          .cost = Cost::stores_nothing,
          .since = 2};
}

const CommandSpec pubsub_subcommands[] = {
    message_command("pubsub|channels", -2, list_channels<TopicKind::channel>,
                    "Returns the channels that have subscribers on any node: [pattern]."),
    {"pubsub|help", 2, list_subcommands, {}, "server", "Lists the subcommands."},
    message_command("pubsub|numpat", 2, count_patterns, "Returns the number of patterns that have subscribers."),
    message_command("pubsub|numsub", -2, count_subscribers<TopicKind::channel>,
                    "Returns each channel's number of subscribers on all nodes."),
    message_command("pubsub|shardchannels", -2, list_channels<TopicKind::shard_channel>,
                    "As CHANNELS, for shard channels."),
    message_command("pubsub|shardnumsub", -2, count_subscribers<TopicKind::shard_channel>,
                    "As NUMSUB, for shard channels."),
};

const CommandSpec publish_table[] = {
    message_command("publish", 3, publish_message<TopicKind::channel>,
                    "Sends a message to a channel's subscribers on all nodes, and returns their number."),
    {"pubsub", -2, SessionHandler{nullptr}, {}, "pubsub", "About subscribers.", Cost::arguments, pubsub_subcommands},
    message_command("spublish", 3, publish_message<TopicKind::shard_channel>, "As PUBLISH, for a shard channel."),
};

}  // namespace

std::span<const CommandSpec> publish_commands() { return publish_table; }

}  // namespace keelkv
