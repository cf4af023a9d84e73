// XGROUP: creates, changes and removes consumer groups and their consumers.
#include <optional>

#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/typed_values.hpp"
#include "keelkv/streams/consumer_groups.hpp"
#include "keelkv/streams/stream_syntax.hpp"

namespace keelkv::streams {

namespace {

constexpr std::string_view needs_stream =
    "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option "
    "to create an empty stream automatically.";

struct GroupOptions {
  bool creates_stream = false;
  std::uint64_t entries_read = GroupProgress::unknown;
};

std::optional<GroupOptions> read_group_options(Args args, bool may_create, RespWriter& reply) {
  GroupOptions options;
  for (Args rest = args.subspan(5); !rest.empty(); rest = rest.subspan(1)) {
    if (may_create && equal_ignoring_case(rest[0], "mkstream")) {
      options.creates_stream = true;
    } else if (rest.size() >= 2 && equal_ignoring_case(rest[0], "entriesread")) {
      rest = rest.subspan(1);
      const auto count = read_integer(rest[0], reply);
      if (!count) return std::nullopt;
      if (*count < -1) return reply.error("ERR value for ENTRIESREAD must be positive or -1"), std::nullopt;
      options.entries_read = *count == -1 ? GroupProgress::unknown : static_cast<std::uint64_t>(*count);
    } else {
      return reply_invalid_options("XGROUP", args, reply), std::nullopt;
    }
  }
  return options;
}

// The stream that a subcommand names. Null if an error was replied.
KvStore::Entry* require_stream(KvStore& store, Args args, RespWriter& reply) {
  const auto found = find_value<StreamValue>(store, args[2], reply);
  if (found && found.entry == nullptr) reply.error(needs_stream);
  return found.entry;
}

// The same, if it has the group that the subcommand names.
KvStore::Entry* require_stream_with_group(KvStore& store, Args args, RespWriter& reply) {
  KvStore::Entry* const entry = require_stream(store, args, reply);
  if (entry == nullptr || find_group(entry, args[3]) != nullptr) return entry;
  reply.error(fmt::format("NOGROUP No such consumer group '{}' for key name '{}'", args[3], args[2]));
  return nullptr;
}

// XGROUP CREATE key group id | $ [MKSTREAM] [ENTRIESREAD count]
void create_group(KvStore& store, Args args, RespWriter& reply) {
  const auto options = read_group_options(args, true, reply);
  if (!options) return;
  const auto found = find_value<StreamValue>(store, args[2], reply);
  if (!found) return;
  const StreamValue* const old = value_of<StreamValue>(found.entry);
  if (old == nullptr && !options->creates_stream) return reply.error(needs_stream);
  if (args.size() > 8) return reply_invalid_options("XGROUP", args, reply);
  const StreamId last = old == nullptr ? StreamId() : old->history().last_id;
  const auto id = args[4] == "$" ? last : parse_id(args[4]);
  if (!id) return reply.error(invalid_id);
  if (args[3].size() > max_name_bytes) return reply.error(name_too_long);
  if (find_group(found.entry, args[3]) != nullptr) return reply.error("BUSYGROUP Consumer Group name already exists");
  Edit<StreamValue> stream(store, old == nullptr ? store.make<StreamValue>(args[2]) : *found.entry);
  stream->set_group(args[3], {*id, options->entries_read});
  if (old == nullptr) stream.changed();
  reply.ok();
}

// XGROUP SETID key group id | $ [ENTRIESREAD count]
void set_group_id(KvStore& store, Args args, RespWriter& reply) {
  const auto options = read_group_options(args, false, reply);
  if (!options) return;
  KvStore::Entry* const entry = require_stream_with_group(store, args, reply);
  if (entry == nullptr) return;
  if (args.size() > 7) return reply_invalid_options("XGROUP", args, reply);
  Edit<StreamValue> stream(store, *entry);
  const auto id = args[4] == "$" ? stream->history().last_id : parse_id_or_end(args[4]);
  if (!id) return reply.error(invalid_id);
  stream->set_group(args[3], {*id, options->entries_read});
  reply.ok();
}

// XGROUP DESTROY key group
void destroy_group(KvStore& store, Args args, RespWriter& reply) {
  KvStore::Entry* const entry = require_stream(store, args, reply);
  if (entry == nullptr) return;
  if (find_group(entry, args[3]) == nullptr) return reply.integer(0);
  Edit<StreamValue> stream(store, *entry);
  stream->remove_group(args[3]);
  reply.integer(1);
}

// XGROUP CREATECONSUMER key group consumer
void create_consumer(KvStore& store, Args args, RespWriter& reply) {
  KvStore::Entry* const entry = require_stream_with_group(store, args, reply);
  if (entry == nullptr) return;
  if (args[4].size() > max_name_bytes) return reply.error(name_too_long);
  if (find_group(entry, args[3])->consumers.find(args[4]) != nullptr) return reply.integer(0);
  Edit<StreamValue> stream(store, *entry);
  mark_seen(*stream, args[3], args[4], store.now());
  reply.integer(1);
}

// XGROUP DELCONSUMER key group consumer
void delete_consumer(KvStore& store, Args args, RespWriter& reply) {
  KvStore::Entry* const entry = require_stream_with_group(store, args, reply);
  if (entry == nullptr) return;
  const StreamConsumer* const consumer = find_group(entry, args[3])->consumers.find(args[4]);
  if (consumer == nullptr) return reply.integer(0);
  reply.integer(as_integer(consumer->pending->size()));
  Edit<StreamValue> stream(store, *entry);
  stream->remove_consumer(args[3], args[4]);
}

constexpr KeyPositions group_key{2, 2, 1};

const CommandSpec group_subcommands[] = {
    since_2({"xgroup|create", -5, create_group, group_key, "stream",
             "Creates a group: key group id | $ [MKSTREAM] [ENTRIESREAD count]."}),
    since_2(
        {"xgroup|createconsumer", 5, create_consumer, group_key, "stream", "Creates a consumer: key group consumer."}),
    since_2({"xgroup|delconsumer", 5, delete_consumer, group_key, "stream",
             "Removes a consumer; returns how many entries were pending for it.", Cost::frees}),
    since_2({"xgroup|destroy", 4, destroy_group, group_key, "stream", "Removes a group: key group.", Cost::frees}),
    {"xgroup|help", 2, list_subcommands, {}, "stream", "Lists the subcommands."},
    since_2({"xgroup|setid", -5, set_group_id, group_key, "stream",
             "Sets the last delivered id: key group id | $ [ENTRIESREAD count].", Cost::frees}),
};

const CommandSpec group_table[] = {
    since_2({"xgroup",
             -2,
             SessionHandler{nullptr},
             {},
             "stream",
             "Manages consumer groups.",
             Cost::arguments,
             group_subcommands}),
};

}  // namespace

}  // namespace keelkv::streams

std::span<const keelkv::CommandSpec> keelkv::stream_group_commands() { return streams::group_table; }
