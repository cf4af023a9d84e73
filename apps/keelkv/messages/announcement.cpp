#include "keelkv/messages/announcement.hpp"

#include <charconv>
#include <optional>
#include <vector>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/data/kv_store.hpp"
#include "keelkv/resp/command_bytes.hpp"
#include "keelkv/resp/resp_writer.hpp"

namespace keelkv {
namespace {

constexpr std::string_view announcement_name = "keel-subscribers";
constexpr std::string_view departure_word = "gone";

// Node ids use all 64 bits.
std::optional<NodeId> announced_node(std::string_view text) {
  std::uint64_t id = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), id);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(NodeId(id)) : std::nullopt;
}

std::optional<std::vector<TopicCount>> announced_counts(Args rest) {
  if (rest.size() % 3 != 0) return std::nullopt;
  std::vector<TopicCount> counts;
  for (; !rest.empty(); rest = rest.subspan(3)) {
    const auto kind = parse_integer(rest[0]);
    const auto count = parse_integer(rest[2]);
    if (!kind || *kind < 0 || std::cmp_greater_equal(*kind, topic_kinds) || !count || *count < 0) return std::nullopt;
    counts.emplace_back(Topic{static_cast<TopicKind>(*kind), std::string(rest[1])}, *count);
  }
  return counts;
}

void apply_announcement(KvStore& store, Args args, RespWriter& reply) {
  const bool is_departure = args.size() == 3 && args[2] == departure_word;
  const auto node = announced_node(args[1]);
  const auto counts = announced_counts(is_departure ? Args() : args.subspan(2));
  if (!node || !counts) return reply.error(errors::syntax);
  if (is_departure) store.subscribers().forget(*node);
  for (const auto& [topic, count] : *counts)
    store.subscribers().set(*node, topic, count);
  store.outbox().note_announcement();
  reply.ok();
}

std::string announcement_entry(NodeId node, const std::vector<std::string>& rest) {
  const std::string id = std::to_string(node.value());
  std::vector<std::string_view> args{announcement_name, id};
  args.insert(args.end(), rest.begin(), rest.end());
  std::string entry;
  encode_command(args, entry);
  return entry;
}

}  // namespace

const CommandSpec& announcement_command() {
  static const CommandSpec command{.name = announcement_name,
                                   .arity = -2,
                                   .handler = apply_announcement,
                                   .group = "pubsub",
                                   .summary = "Records the subscribers of a node.",
                                   .cost = Cost::stores_nothing,
                                   .since = 2};
  return command;
}

std::string encode_announcement(NodeId node, std::span<const TopicCount> counts) {
  std::vector<std::string> words;
  for (const auto& [topic, count] : counts)
    words.insert(words.end(), {std::to_string(std::to_underlying(topic.kind)), topic.name, std::to_string(count)});
  return announcement_entry(node, words);
}

std::string encode_departure(NodeId node) { return announcement_entry(node, {std::string(departure_word)}); }

}  // namespace keelkv
