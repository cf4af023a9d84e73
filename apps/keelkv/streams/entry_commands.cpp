// Commands that add, read and remove the entries of a stream.
#include <algorithm>
#include <optional>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/typed_values.hpp"
#include "keelkv/streams/stream_syntax.hpp"
#include "keelkv/streams/trimming.hpp"

namespace keelkv::streams {

namespace {

// The id that XADD is given: "*", "5-*" or "5-3".
struct WantedId {
  std::optional<std::uint64_t> time;
  std::optional<std::uint64_t> sequence;
};

std::optional<WantedId> parse_wanted_id(std::string_view text) {
  if (text == "*") return WantedId();
  const bool has_only_time = text.ends_with("-*") && text.find('-') == text.size() - 2;
  const auto id = parse_id(has_only_time ? text.substr(0, text.size() - 2) : text);
  if (!id) return std::nullopt;
  return WantedId{id->time, has_only_time ? std::nullopt : std::optional(id->sequence)};
}

// None if the id would not be greater than `last`, which is not the largest. Ids ascend even if the time goes back.
std::optional<StreamId> choose_id(const WantedId& wanted, StreamId last, std::int64_t now) {
  const auto time = static_cast<std::uint64_t>(std::max<std::int64_t>(now, 0));
  if (!wanted.time) return time > last.time ? StreamId{time, 0} : last.next();
  // After the largest sequence number comes 0, which is refused below.
  const StreamId id{*wanted.time, wanted.sequence.value_or(wanted.time == last.time ? last.sequence + 1 : 0)};
  return id > last ? std::optional(id) : std::nullopt;
}

struct AddRequest {
  bool creates_stream = true;
  Trimming trimming;
  WantedId id;
  Args fields;
};

std::optional<AddRequest> read_add_request(Args rest, RespWriter& reply) {
  AddRequest request;
  while (!rest.empty()) {
    if (equal_ignoring_case(rest[0], "nomkstream")) {
      request.creates_stream = false;
      rest = rest.subspan(1);
    } else if (Trimming::begins_with_option(rest)) {
      if (!request.trimming.take_option(rest, reply)) return std::nullopt;
    } else {
      const auto id = parse_wanted_id(rest[0]);
      if (!id) return reply.error(invalid_id), std::nullopt;
      request.id = *id;
      request.fields = rest.subspan(1);
      break;
    }
  }
  if (!request.trimming.check(false, reply)) return std::nullopt;
  if (request.fields.empty() || request.fields.size() % 2 != 0)
    return reply.error("ERR wrong number of arguments for 'xadd' command"), std::nullopt;
  if (request.id.time == 0u && request.id.sequence == 0u)
    return reply.error("ERR The ID specified in XADD must be greater than 0-0"), std::nullopt;
  return request;
}

// XADD key [NOMKSTREAM] [MAXLEN | MINID [= | ~] threshold [LIMIT count]] * | id field value [field value ...]
void xadd(KvStore& store, Args args, RespWriter& reply) {
  const auto request = read_add_request(args.subspan(2), reply);
  if (!request) return;
  const HashedKey key(args[1]);
  KvStore::Entry* const entry = store.find(key);
  if (!fits<StreamValue>(entry, reply)) return;
  if (entry == nullptr && !request->creates_stream) return reply.null();
  StreamHistory history = entry == nullptr ? StreamHistory() : value_of<StreamValue>(entry)->history();
  if (history.last_id == StreamId::largest())
    return reply.error("ERR The stream has exhausted the last possible ID, unable to add more items");
  const auto id = choose_id(request->id, history.last_id, store.now());
  if (!id) return reply.error("ERR The ID specified in XADD is equal or smaller than the target stream top item");
  history.last_id = *id;
  ++history.added;
  Edit<StreamValue> stream(store, entry == nullptr ? store.make<StreamValue>(key) : *entry);
  stream->set_history(history);
  stream->add_entry(*id, pack_fields(request->fields));
  request->trimming.apply(*stream);
  stream.changed();
  reply_id(*id, reply);
}

// XTRIM key MAXLEN | MINID [= | ~] threshold [LIMIT count]
void xtrim(KvStore& store, Args args, RespWriter& reply) {
  Trimming trimming;
  for (Args rest = args.subspan(2); !rest.empty();) {
    if (!Trimming::begins_with_option(rest)) return reply.error(errors::syntax);
    if (!trimming.take_option(rest, reply)) return;
  }
  if (!trimming.check(true, reply)) return;
  const auto found = find_value<StreamValue>(store, args[1], reply);
  if (!found) return;
  if (found.entry == nullptr) return reply.integer(0);
  Edit<StreamValue> stream(store, *found.entry);
  const std::size_t removed = trimming.apply(*stream);
  if (removed > 0) stream.changed();
  reply.integer(as_integer(removed));
}

// XDEL key id [id ...]
void xdel(KvStore& store, Args args, RespWriter& reply) {
  const auto found = find_value<StreamValue>(store, args[1], reply);
  if (!found) return;
  if (found.entry == nullptr) return reply.integer(0);
  const auto ids = read_ids(args.subspan(2), reply);
  if (!ids) return;
  Edit<StreamValue> stream(store, *found.entry);
  StreamHistory history = stream->history();
  std::int64_t removed = 0;
  for (const StreamId id : *ids) {
    if (!stream->remove_entry(id)) continue;
    history.max_deleted_id = std::max(history.max_deleted_id, id);
    ++removed;
  }
  stream->set_history(history);
  if (removed > 0) stream.changed();
  reply.integer(removed);
}

void xlen(KvView& view, Args args, RespWriter& reply) {
  const auto stream = look_up<StreamValue>(view, args[1], reply);
  if (stream) reply.integer(stream.value == nullptr ? 0 : as_integer(stream.value->length()));
}

// XRANGE key start end [COUNT count], and XREVRANGE key end start [COUNT count]
template <bool backwards>
void xrange(KvView& view, Args args, RespWriter& reply) {
  const auto start = read_range_start(args[backwards ? 3 : 2], reply);
  if (!start) return;
  const auto end = read_range_end(args[backwards ? 2 : 3], reply);
  if (!end) return;
  std::optional<std::int64_t> most;
  for (Args rest = args.subspan(4); !rest.empty(); rest = rest.subspan(2)) {
    if (rest.size() < 2 || !equal_ignoring_case(rest[0], "count")) return reply.error(errors::syntax);
    most = read_integer(rest[1], reply);
    if (!most) return;
  }
  const auto stream = look_up<StreamValue>(view, args[1], reply);
  if (!stream) return;
  if (stream.value == nullptr) return reply.array(0);
  if (most && *most <= 0) return reply.null_array();
  const std::size_t first = stream.value->count_before(*start);
  const std::size_t past_last = stream.value->length() - stream.value->count_after(*end);
  if (past_last <= first) return reply.array(0);
  const std::size_t count = std::min(past_last - first, static_cast<std::size_t>(most.value_or(never)));
  reply_entries(*stream.value, backwards ? past_last - 1 : first, count, backwards, reply);
}

struct HistoryChange {
  StreamId last_id;
  std::optional<std::int64_t> added;
  StreamId max_deleted_id;  // 0-0: unchanged
};

std::optional<HistoryChange> read_history_change(Args args, RespWriter& reply) {
  const auto refuse = [&](std::string_view error) {
    reply.error(error);
    return std::nullopt;
  };
  const auto last_id = parse_id(args[2]);
  if (!last_id) return refuse(invalid_id);
  HistoryChange change{*last_id, std::nullopt, {}};
  for (Args rest = args.subspan(3); !rest.empty(); rest = rest.subspan(2)) {
    if (rest.size() >= 2 && equal_ignoring_case(rest[0], "entriesadded")) {
      change.added = parse_integer(rest[1]);
      if (!change.added) return refuse(errors::not_an_integer);
      if (*change.added < 0) return refuse("ERR entries_added must be positive");
    } else if (rest.size() >= 2 && equal_ignoring_case(rest[0], "maxdeletedid")) {
      const auto id = parse_id(rest[1]);
      if (!id) return refuse(invalid_id);
      if (*last_id < *id)
        return refuse("ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
      change.max_deleted_id = *id;
    } else {
      return refuse(errors::syntax);
    }
  }
  return change;
}

// XSETID key last-id [ENTRIESADDED count] [MAXDELETEDID id]
void xsetid(KvStore& store, Args args, RespWriter& reply) {
  const auto change = read_history_change(args, reply);
  if (!change) return;
  const auto found = find_value<StreamValue>(store, args[1], reply);
  if (!found) return;
  if (found.entry == nullptr) return reply.error(errors::no_such_key);
  Edit<StreamValue> stream(store, *found.entry);
  StreamHistory history = stream->history();
  if (change->last_id < history.max_deleted_id)
    return reply.error("ERR The ID specified in XSETID is smaller than current max_deleted_entry_id");
  if (change->last_id < stream->back_id())
    return reply.error("ERR The ID specified in XSETID is smaller than the target stream top item");
  if (change->added && *change->added < as_integer(stream->length()))
    return reply.error("ERR The entries_added specified in XSETID is smaller than the target stream length");
  history.last_id = change->last_id;
  if (change->added) history.added = static_cast<std::uint64_t>(*change->added);
  if (change->max_deleted_id != StreamId()) history.max_deleted_id = change->max_deleted_id;
  stream->set_history(history);
  reply.ok();
}

const CommandSpec entry_table[] = {
    since_2({"xadd", -5, xadd, one_key, "stream",
             "Appends an entry: [NOMKSTREAM] [MAXLEN | MINID [= | ~] threshold [LIMIT count]] * | id field value ..."}),
    since_2({"xdel", -3, xdel, one_key, "stream", "Removes entries; returns how many were removed.", Cost::frees}),
    since_2({"xlen", 2, xlen, one_key, "stream", "Returns the number of entries."}),
    since_2({"xrange", -4, xrange<false>, one_key, "stream", "Returns a range of entries: start end [COUNT count]."}),
    since_2({"xrevrange", -4, xrange<true>, one_key, "stream", "As XRANGE, newest first: end start [COUNT count]."}),
    since_2({"xsetid", -3, xsetid, one_key, "stream", "Sets the last id: id [ENTRIESADDED count] [MAXDELETEDID id]."}),
    since_2({"xtrim", -4, xtrim, one_key, "stream",
             "Removes the oldest entries: MAXLEN | MINID [= | ~] threshold [LIMIT count].", Cost::frees}),
};

}  // namespace

}  // namespace keelkv::streams

std::span<const keelkv::CommandSpec> keelkv::stream_entry_commands() { return streams::entry_table; }
