// XINFO: describes a stream, its groups and their consumers.
#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/typed_values.hpp"
#include "keelkv/streams/consumer_groups.hpp"
#include "keelkv/streams/stream_syntax.hpp"
#include "keelkv/streams/trimming.hpp"

namespace keelkv::streams {

namespace {

// Each `show` writes one pair of a map.

void show(std::string_view name, std::string_view text, RespWriter& reply) {
  reply.bulk(name);
  reply.bulk(text);
}

void show(std::string_view name, StreamId id, RespWriter& reply) {
  reply.bulk(name);
  reply_id(id, reply);
}

void show(std::string_view name, std::optional<std::int64_t> number, RespWriter& reply) {
  reply.bulk(name);
  number ? reply.integer(*number) : reply.null();
}

// Shows an array of the first `most` elements of a map.
template <class Map, class Describe>
void show_first(const Map& map, std::size_t most, RespWriter& reply, Describe describe) {
  std::size_t left = std::min(most, map.size());
  reply.array(left);
  for (auto element = map.begin(); left > 0 && !reply.overflowed(); --left, ++element)
    describe(element->first, element->second);
}

template <class Map, class Describe>
void show_all(const Map& map, RespWriter& reply, Describe describe) {
  show_first(map, map.size(), reply, describe);
}

// Null if an error was replied.
const StreamValue* stream_to_describe(KvView& view, std::string_view key, RespWriter& reply) {
  const auto stream = look_up<StreamValue>(view, key, reply);
  if (stream && stream.value == nullptr) reply.error(errors::no_such_key);
  return stream.value;
}

// Three pairs.
void show_progress(const StreamValue& stream, const GroupProgress& progress, RespWriter& reply) {
  const bool is_known = progress.entries_read != GroupProgress::unknown;
  show("last-delivered-id", progress.last_delivered, reply);
  show("entries-read", is_known ? std::optional(as_integer(progress.entries_read)) : std::nullopt, reply);
  show("lag", lag_of(stream, progress), reply);
}

// Seven pairs. There is no radix tree, so its figures are estimates for Redis with small entries.
void show_stream(const StreamValue& stream, RespWriter& reply) {
  const std::size_t blocks = (stream.length() + Trimming::entries_in_block - 1) / Trimming::entries_in_block;
  show("length", as_integer(stream.length()), reply);
  show("radix-tree-keys", as_integer(blocks), reply);
  show("radix-tree-nodes", as_integer(blocks + 1), reply);
  show("last-generated-id", stream.history().last_id, reply);
  show("max-deleted-entry-id", stream.history().max_deleted_id, reply);
  show("entries-added", as_integer(stream.history().added), reply);
  show("recorded-first-entry-id", stream.front_id(), reply);
}

void describe_briefly(const StreamValue& stream, RespWriter& reply) {
  const auto show_entry = [&](std::string_view name, StreamId id) {
    reply.bulk(name);
    stream.length() == 0 ? reply.null() : reply_entry(id, stream.entries().find(id), reply);
  };
  reply.map(10);
  show_stream(stream, reply);
  show("groups", as_integer(stream.groups()->size()), reply);
  show_entry("first-entry", stream.front_id());
  show_entry("last-entry", stream.back_id());
}

void describe_consumer_fully(std::string_view name, const StreamConsumer& consumer, std::size_t most,
                             RespWriter& reply) {
  reply.map(5);
  show("name", name, reply);
  show("seen-time", consumer.times.seen, reply);
  show("active-time", consumer.times.active, reply);
  show("pel-count", as_integer(consumer.pending->size()), reply);
  reply.bulk("pending");
  show_first(*consumer.pending, most, reply, [&](StreamId id, const StreamDelivery& delivery) {
    reply.array(3);
    reply_id(id, reply);
    reply.integer(delivery.time);
    reply.integer(as_integer(delivery.count));
  });
}

void describe_group_fully(const StreamValue& stream, std::string_view name, const StreamGroup& group, std::size_t most,
                          RespWriter& reply) {
  reply.map(7);
  show("name", name, reply);
  show_progress(stream, group.progress, reply);
  show("pel-count", as_integer(group.owners.size()), reply);
  reply.bulk("pending");
  show_first(group.owners, most, reply, [&](StreamId id, const StreamGroup::Consumers::Element* owner) {
    const StreamDelivery& delivery = *owner->second.pending.find(id);
    reply.array(4);
    reply_id(id, reply);
    reply.bulk(owner->first);
    reply.integer(delivery.time);
    reply.integer(as_integer(delivery.count));
  });
  reply.bulk("consumers");
  show_all(*group.consumers, reply, [&](std::string_view consumer_name, const StreamConsumer& consumer) {
    describe_consumer_fully(consumer_name, consumer, most, reply);
  });
}

// `most` limits the entries, and each list of pending entries.
void describe_fully(const StreamValue& stream, std::size_t most, RespWriter& reply) {
  reply.map(9);
  show_stream(stream, reply);
  reply.bulk("entries");
  reply_entries(stream, 0, std::min(most, stream.length()), false, reply);
  reply.bulk("groups");
  show_all(*stream.groups(), reply, [&](std::string_view name, const StreamGroup& group) {
    describe_group_fully(stream, name, group, most, reply);
  });
}

// XINFO STREAM key [FULL [COUNT count]]
void xinfo_stream(KvView& view, Args args, RespWriter& reply) {
  constexpr std::int64_t default_count = 10;
  const StreamValue* const stream = stream_to_describe(view, args[2], reply);
  if (stream == nullptr) return;
  if (args.size() == 3) return describe_briefly(*stream, reply);
  const bool is_counted = args.size() == 6 && equal_ignoring_case(args[4], "count");
  if (!equal_ignoring_case(args[3], "full") || (args.size() > 4 && !is_counted))
    return reply_invalid_options("XINFO", args, reply);
  const auto count = is_counted ? read_integer(args[5], reply) : default_count;
  if (!count) return;
  const std::int64_t most = *count < 0 ? default_count : *count == 0 ? never : *count;
  describe_fully(*stream, static_cast<std::size_t>(most), reply);
}

// XINFO GROUPS key
void xinfo_groups(KvView& view, Args args, RespWriter& reply) {
  const StreamValue* const stream = stream_to_describe(view, args[2], reply);
  if (stream == nullptr) return;
  show_all(*stream->groups(), reply, [&](std::string_view name, const StreamGroup& group) {
    reply.map(6);
    show("name", name, reply);
    show("consumers", as_integer(group.consumers->size()), reply);
    show("pending", as_integer(group.owners.size()), reply);
    show_progress(*stream, group.progress, reply);
  });
}

// XINFO CONSUMERS key group
void xinfo_consumers(KvView& view, Args args, RespWriter& reply) {
  const StreamValue* const stream = stream_to_describe(view, args[2], reply);
  if (stream == nullptr) return;
  const StreamGroup* const group = stream->groups().find(args[3]);
  if (group == nullptr)
    return reply.error(fmt::format("NOGROUP No such consumer group '{}' for key name '{}'", args[3], args[2]));
  show_all(*group->consumers, reply, [&](std::string_view name, const StreamConsumer& consumer) {
    const auto [seen, active] = consumer.times;
    reply.map(4);
    show("name", name, reply);
    show("pending", as_integer(consumer.pending->size()), reply);
    show("idle", idle_time(seen, view.now()), reply);
    show("inactive", active == ConsumerTimes::never_active ? active : idle_time(active, view.now()), reply);
  });
}

constexpr KeyPositions described_key{2, 2, 1};

const CommandSpec info_subcommands[] = {
    since_2({"xinfo|consumers", 4, xinfo_consumers, described_key, "stream", "Lists a group's consumers: key group."}),
    since_2({"xinfo|groups", 3, xinfo_groups, described_key, "stream", "Lists a stream's groups."}),
    {"xinfo|help", 2, list_subcommands, {}, "stream", "Lists the subcommands."},
    since_2(
        {"xinfo|stream", -3, xinfo_stream, described_key, "stream", "Describes a stream: key [FULL [COUNT count]]."}),
};

const CommandSpec info_table[] = {
    since_2(
        {"xinfo", -2, SessionHandler{nullptr}, {}, "stream", "Inspects a stream.", Cost::arguments, info_subcommands}),
};

}  // namespace

}  // namespace keelkv::streams

std::span<const keelkv::CommandSpec> keelkv::stream_info_commands() { return streams::info_table; }
