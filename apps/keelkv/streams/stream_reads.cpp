#include "keelkv/streams/stream_reads.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "keelkv/commands/blocking_form.hpp"
#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/delivery_budget.hpp"
#include "keelkv/commands/typed_values.hpp"
#include "keelkv/streams/consumer_groups.hpp"
#include "keelkv/streams/stream_syntax.hpp"

namespace keelkv::streams {

namespace {

using ReadError = std::unexpected<std::string_view>;

std::expected<std::int64_t, std::string_view> parse_block_time(std::string_view text) {
  constexpr std::int64_t longest = never - (std::int64_t{1} << 42);  // the present time can be added to it
  const auto timeout = parse_integer(text);
  if (!timeout) return ReadError("ERR timeout is not an integer or out of range");
  if (*timeout < 0) return ReadError("ERR timeout is negative");
  if (*timeout > longest) return ReadError("ERR timeout is out of range");
  return *timeout;
}

// Parses an option other than STREAMS. Returns the number of its words.
std::expected<std::size_t, std::string_view> parse_read_option(Args rest, bool in_group, ReadRequest& request) {
  const auto is = [&](std::string_view option, std::size_t words) {
    return rest.size() >= words && equal_ignoring_case(rest[0], option);
  };
  if (is("block", 2)) {
    const auto timeout = parse_block_time(rest[1]);
    if (!timeout) return ReadError(timeout.error());
    request.timeout = *timeout;
    return 2;
  }
  if (is("count", 2)) {
    const auto count = parse_integer(rest[1]);
    if (!count) return ReadError(errors::not_an_integer);
    request.count = *count > 0 ? static_cast<std::size_t>(*count) : ReadRequest().count;
    return 2;
  }
  if (is("group", 3)) {
    if (!in_group) return ReadError("ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.");
    request.group = rest[1];
    request.consumer = rest[2];
    return 3;
  }
  if (!is("noack", 1)) return ReadError(errors::syntax);
  if (!in_group) return ReadError("ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead.");
  request.no_ack = true;
  return 1;
}

// One of the streams that a request names.
struct ReadSource {
  std::string_view key;
  const StreamValue* stream = nullptr;  // null if XREAD names a key that does not exist
  const StreamGroup* group = nullptr;
  std::optional<StreamId> after;  // none for ">": after what the group has read
};

std::expected<ReadSource, std::string> source_of(const KvStore::Entry* entry, const ReadRequest& request,
                                                 std::size_t i) {
  using Refusal = std::unexpected<std::string>;
  ReadSource source{request.keys[i], value_of<StreamValue>(entry), nullptr, std::nullopt};
  if (entry != nullptr && source.stream == nullptr) return Refusal(errors::wrong_type);
  if (request.group) {
    source.group = find_group(entry, *request.group);
    if (source.group == nullptr) {
      return Refusal(fmt::format("NOGROUP No such key '{}' or consumer group '{}' in XREADGROUP with GROUP option",
                                 source.key, *request.group));
    }
  }
  if (request.ids[i] == ">") {
    if (request.group) return source;
    return Refusal(
        "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.");
  }
  if (request.ids[i] == "$" && request.group) {
    return Refusal(
        "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by "
        "specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.");
  }
  const StreamId last = source.stream == nullptr ? StreamId() : source.stream->history().last_id;
  source.after = request.ids[i] == "$" ? last : parse_id(request.ids[i]);
  if (!source.after) return Refusal(invalid_id);
  return source;
}

// Checks all keys and ids before anything is read. `find` looks up a key.
template <class Find>
std::expected<std::vector<ReadSource>, std::string> sources_of(const ReadRequest& request, Find find) {
  std::vector<ReadSource> sources;
  sources.reserve(request.keys.size());
  for (std::size_t i = 0; i < request.keys.size(); ++i) {
    auto source = source_of(find(request.keys[i]), request, i);
    if (!source) return std::unexpected(std::move(source).error());
    sources.push_back(*source);
  }
  return sources;
}

// Whether the stream appears in the reply. A consumer's pending entries do, even if there are none.
bool is_answered(const ReadSource& source) {
  if (source.group != nullptr) return source.after || source.stream->back_id() > source.group->progress.last_delivered;
  return source.stream != nullptr && source.stream->back_id() > *source.after;
}

// The reply is a map from keys to entries in RESP3, and an array of pairs in RESP2.
void begin_streams(std::size_t count, RespWriter& reply) {
  if (count == 0) return reply.null_array();
  reply.version() == RespVersion::resp3 ? reply.map(count) : reply.array(count);
}

void begin_stream(std::string_view key, RespWriter& reply) {
  if (reply.version() == RespVersion::resp2) reply.array(2);
  reply.bulk(key);
}

// XREAD [COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]
void xread(KvView& view, Args args, RespWriter& reply) {
  const auto request = parse_read(args);
  if (!request) return reply.error(request.error());
  auto sources = sources_of(*request, [&](std::string_view key) { return view.find(key); });
  if (!sources) return reply.error(sources.error());
  std::erase_if(*sources, [](const ReadSource& source) { return !is_answered(source); });
  begin_streams(sources->size(), reply);
  for (const ReadSource& source : *sources) {
    const std::size_t newer = source.stream->count_after(*source.after);
    begin_stream(source.key, reply);
    reply_entries(*source.stream, source.stream->length() - newer, std::min(newer, request->count), false, reply);
  }
}

// The streams of one XREADGROUP share its limit equally, so that none of them is starved.
std::size_t deliveries_per_stream(const ReadRequest& request) {
  return std::min(request.count, std::max<std::size_t>(1, max_deliveries / request.keys.size()));
}

using Delivered = std::vector<std::pair<StreamId, const std::string*>>;  // ids and fields, as for `reply_entry`

Delivered deliver_new(StreamValue& stream, const StreamGroup& group, const ReadRequest& request, std::int64_t now) {
  const std::size_t most = deliveries_per_stream(request);
  Delivered delivered;
  DeliveryBudget budget(request.keys.size());
  GroupProgress progress = group.progress;
  for (auto entry = stream.entries()->upper_bound(progress.last_delivered);
       entry != stream.entries()->end() && delivered.size() < most && !budget.is_spent(); ++entry) {
    budget.count(entry->second.size());
    delivered.emplace_back(entry->first, &entry->second);
    progress = advanced(stream, progress, entry->first);
    if (!request.no_ack) stream.set_pending(*request.group, request.consumer, entry->first, {now, 1});
  }
  stream.set_group(*request.group, progress);
  if (!request.no_ack) mark_active(stream, *request.group, request.consumer, now);
  return delivered;
}

Delivered deliver_again(StreamValue& stream, const ReadSource& source, const ReadRequest& request, std::int64_t now) {
  const std::size_t most = deliveries_per_stream(request);
  const StreamConsumer::Pending& pending = source.group->consumers.find(request.consumer)->pending;
  Delivered delivered;
  DeliveryBudget budget(request.keys.size());
  for (auto next = pending->upper_bound(*source.after);
       next != pending->end() && delivered.size() < most && !budget.is_spent();) {
    const auto [id, delivery] = *next++;  // a copy, because `set_pending` replaces the element
    const std::string* const fields = stream.entries().find(id);
    budget.count(fields == nullptr ? 0 : fields->size());
    delivered.emplace_back(id, fields);
    if (fields != nullptr) stream.set_pending(*request.group, request.consumer, id, {now, delivery.count + 1});
  }
  return delivered;
}

// XREADGROUP GROUP group consumer [COUNT count] [BLOCK milliseconds] [NOACK] STREAMS key [key ...] id [id ...]
//
// The reply is written last: if a key is named twice, the first read decides whether the second finds anything.
void xreadgroup(KvStore& store, Args args, RespWriter& reply) {
  const auto request = parse_read(args);
  if (!request) return reply.error(request.error());
  const auto sources = sources_of(*request, [&](std::string_view key) { return store.find(key); });
  if (!sources) return reply.error(sources.error());
  std::vector<std::pair<std::string_view, Delivered>> answers;
  for (const ReadSource& source : *sources) {
    Edit<StreamValue> stream(store, *store.find(source.key));
    mark_seen(*stream, *request->group, request->consumer, store.now());
    if (!is_answered(source)) continue;
    answers.emplace_back(source.key, source.after ? deliver_again(*stream, source, *request, store.now())
                                                  : deliver_new(*stream, *source.group, *request, store.now()));
  }
  begin_streams(answers.size(), reply);
  for (const auto& [key, delivered] : answers) {
    begin_stream(key, reply);
    reply.array(delivered.size());
    for (const auto& [id, fields] : delivered)
      reply_entry(id, fields, reply);
  }
}

CostEstimate estimate_group_read(const KvStore& store, Args args) {
  const auto request = parse_read(args);
  if (!request) return {};
  CostEstimate cost;
  for (std::size_t i = 0; i < request->keys.size(); ++i) {
    const KvStore::Entry* const entry = store.look(request->keys[i]);
    const StreamGroup* const group = find_group(entry, *request->group);
    if (group == nullptr) continue;
    const bool reads_new = request->ids[i] == ">";
    const std::size_t there =
        reads_new ? value_of<StreamValue>(entry)->count_after(group->progress.last_delivered) : group->owners.size();
    const std::size_t count = std::min(there, deliveries_per_stream(*request));
    cost.growth += memory_if_new(*group, request->consumer);
    if (reads_new && !request->no_ack) cost.growth += count * StreamValue::pending_overhead;
    cost.steps += (1 + count) * steps_per_delivery;
  }
  cost.growth = counted_growth(store, cost.growth);
  return cost;
}

// A request that is invalid reads no key.
std::vector<std::string_view> keys_of_read(Args args) {
  const auto request = parse_read(args);
  return request ? std::vector(request->keys.begin(), request->keys.end()) : std::vector<std::string_view>();
}

constexpr CommandSpec may_block(CommandSpec command) {
  command.blocking = &stream_read_form;
  return command;
}

const CommandSpec read_table[] = {
    may_block(
        since_2({"xread",
                 -4,
                 xread,
                 {.find = keys_of_read},
                 "stream",
                 "Returns the entries after given ids: [COUNT count] [BLOCK milliseconds] STREAMS key ... id ..."})),
    may_block(
        since_2({"xreadgroup",
                 -7,
                 xreadgroup,
                 {.find = keys_of_read},
                 "stream",
                 "As XREAD, for a consumer of a group: GROUP group consumer [NOACK] ...; the id > reads new entries."},
                estimate_group_read)),
};

}  // namespace

std::expected<ReadRequest, std::string_view> parse_read(Args args) {
  const bool in_group = equal_ignoring_case(args[0], "xreadgroup");
  ReadRequest request;
  Args rest = args.subspan(1);
  while (rest.size() < 2 || !equal_ignoring_case(rest[0], "streams")) {
    const auto words = parse_read_option(rest, in_group, request);
    if (!words) return ReadError(words.error());
    rest = rest.subspan(*words);
  }
  rest = rest.subspan(1);
  if (rest.size() % 2 != 0) {
    return ReadError(
        in_group ? "ERR Unbalanced 'xreadgroup' list of streams: for each stream key an ID or '>' must be specified."
                 : "ERR Unbalanced 'xread' list of streams: for each stream key an ID or '$' must be specified.");
  }
  if (in_group && !request.group) return ReadError("ERR Missing GROUP option for XREADGROUP");
  if (request.consumer.size() > max_name_bytes) return ReadError(name_too_long);
  request.keys = rest.first(rest.size() / 2);
  request.ids = rest.last(rest.size() / 2);
  return request;
}

StreamId last_id_of(KvView& view, std::string_view key) {
  const StreamValue* const stream = value_of<StreamValue>(view.find(key));
  return stream == nullptr ? StreamId() : stream->history().last_id;
}

Readiness readiness_of(KvView& view, const ReadRequest& request) {
  const auto sources = sources_of(request, [&](std::string_view key) { return view.find(key); });
  if (!sources || std::ranges::any_of(*sources, is_answered)) return Readiness::answer;
  const auto lacks_consumer = [&](const ReadSource& source) {
    return source.group != nullptr && source.group->consumers.find(request.consumer) == nullptr;
  };
  return std::ranges::any_of(*sources, lacks_consumer) ? Readiness::new_consumer : Readiness::nothing;
}

}  // namespace keelkv::streams

std::span<const keelkv::CommandSpec> keelkv::stream_read_commands() { return streams::read_table; }
