// Commands on pending entries: those that a consumer has read and not acknowledged.
#include <algorithm>
#include <optional>
#include <vector>

#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/delivery_budget.hpp"
#include "keelkv/commands/typed_values.hpp"
#include "keelkv/streams/consumer_groups.hpp"
#include "keelkv/streams/stream_syntax.hpp"

namespace keelkv::streams {

namespace {

// The group that a command names after its key. Null if an error was replied.
const StreamGroup* require_group(const KvStore::Entry* entry, Args args, RespWriter& reply) {
  if (!fits<StreamValue>(entry, reply)) return nullptr;
  const StreamGroup* const group = find_group(entry, args[2]);
  if (group == nullptr) reply.error(fmt::format("NOGROUP No such key '{}' or consumer group '{}'", args[1], args[2]));
  return group;
}

// Null if the entry is not pending.
const StreamDelivery* delivery_of(const StreamGroup& group, StreamId id) {
  const auto owner = group.owners.find(id);
  return owner == group.owners.end() ? nullptr : owner->second->second.pending.find(id);
}

// XACK key group id [id ...]
void xack(KvStore& store, Args args, RespWriter& reply) {
  const auto found = find_value<StreamValue>(store, args[1], reply);
  if (!found) return;
  if (find_group(found.entry, args[2]) == nullptr) return reply.integer(0);
  const auto ids = read_ids(args.subspan(3), reply);
  if (!ids) return;
  Edit<StreamValue> stream(store, *found.entry);
  std::int64_t acknowledged = 0;
  for (const StreamId id : *ids)
    acknowledged += stream->remove_pending(args[2], id) ? 1 : 0;
  reply.integer(acknowledged);
}

// XPENDING

void reply_pending_summary(const StreamGroup& group, RespWriter& reply) {
  reply.array(4);
  reply.integer(as_integer(group.owners.size()));
  if (group.owners.empty()) {
    reply.null();
    reply.null();
    return reply.null_array();
  }
  reply_id(group.owners.begin()->first, reply);
  reply_id(group.owners.rbegin()->first, reply);
  const auto has_pending = [](const auto& consumer) { return !consumer.second.pending->empty(); };
  reply.array(static_cast<std::size_t>(std::ranges::count_if(*group.consumers, has_pending)));
  for (const auto& consumer : *group.consumers) {
    if (!has_pending(consumer)) continue;
    reply.array(2);
    reply.bulk(consumer.first);
    reply.bulk(std::to_string(consumer.second.pending->size()));
  }
}

struct PendingQuery {
  std::int64_t min_idle = 0;
  StreamId start;
  StreamId end;
  std::int64_t count = 0;
  std::optional<std::string_view> consumer;
};

std::optional<PendingQuery> read_pending_query(Args rest, RespWriter& reply) {
  if (rest.size() < 3 || rest.size() > 6) return reply.error(errors::syntax), std::nullopt;
  std::optional<std::int64_t> min_idle = 0;
  if (equal_ignoring_case(rest[0], "idle")) {
    min_idle = read_integer(rest[1], reply);
    if (!min_idle) return std::nullopt;
    if (rest.size() < 5) return reply.error(errors::syntax), std::nullopt;
    rest = rest.subspan(2);
  }
  const auto count = read_integer(rest[2], reply);
  const auto start = count ? read_range_start(rest[0], reply) : std::nullopt;
  const auto end = start ? read_range_end(rest[1], reply) : std::nullopt;
  if (!end) return std::nullopt;
  return PendingQuery{*min_idle, *start, *end, *count, rest.size() > 3 ? std::optional(rest[3]) : std::nullopt};
}

// `candidates` is a map from the ids of the group's or one consumer's pending entries.
template <class Candidates>
void reply_pending(const StreamGroup& group, const Candidates& candidates, const PendingQuery& query, std::int64_t now,
                   RespWriter& reply) {
  std::vector<StreamId> ids;
  for (auto next = candidates.lower_bound(query.start);
       next != candidates.end() && next->first <= query.end && as_integer(ids.size()) < query.count; ++next) {
    if (query.min_idle <= 0 || idle_time(delivery_of(group, next->first)->time, now) >= query.min_idle)
      ids.push_back(next->first);
  }
  reply.array(ids.size());
  for (const StreamId id : ids) {
    if (reply.overflowed()) return;
    const auto& [name, owner] = *group.owners.at(id);
    const StreamDelivery& delivery = *owner.pending.find(id);
    reply.array(4);
    reply_id(id, reply);
    reply.bulk(name);
    reply.integer(idle_time(delivery.time, now));
    reply.integer(as_integer(delivery.count));
  }
}

// XPENDING key group [[IDLE min-idle-time] start end count [consumer]]
void xpending(KvView& view, Args args, RespWriter& reply) {
  const auto query = args.size() == 3 ? PendingQuery() : read_pending_query(args.subspan(3), reply);
  if (!query) return;
  const StreamGroup* const group = require_group(view.find(args[1]), args, reply);
  if (group == nullptr) return;
  if (args.size() == 3) return reply_pending_summary(*group, reply);
  if (!query->consumer) return reply_pending(*group, group->owners, *query, view.now(), reply);
  const StreamConsumer* const consumer = group->consumers.find(*query->consumer);
  consumer == nullptr ? reply.array(0) : reply_pending(*group, *consumer->pending, *query, view.now(), reply);
}

// The summary visits all consumers, and IDLE may skip all pending entries. The rest is in proportion to the reply.
CostEstimate estimate_pending(const KvStore& store, Args args) {
  constexpr std::uint64_t steps_per_lookup = 8;
  const StreamGroup* const group = find_group(store.look(args[1]), args[2]);
  if (group == nullptr) return {};
  if (args.size() == 3) return {.steps = group->consumers->size()};
  return {.steps = equal_ignoring_case(args[3], "idle") ? steps_per_lookup * group->owners.size() : 0};
}

// XCLAIM and XAUTOCLAIM

struct ClaimOptions {
  std::int64_t min_idle = 0;
  std::int64_t time = 0;      // of the delivery
  std::int64_t retries = -1;  // the new number of deliveries, unless negative
  bool force = false;         // also claims entries that are not pending
  bool just_id = false;
  StreamId last_id;
};

// Gives entries to the consumer that a command names after its key and group.
class Claim {
 public:
  Claim(KvStore& store, KvStore::Entry& entry, Args args, const ClaimOptions& options)
      : stream_(store, entry), group_(args[2]), consumer_(args[3]), options_(options), now_(store.now()) {
    mark_seen(*stream_, group_, consumer_, now_);
    if (options_.last_id > group().progress.last_delivered)
      stream_->set_group(group_, {options_.last_id, group().progress.entries_read});
  }

  // An entry that was deleted from the stream stops being pending.
  void try_to_claim(StreamId id) {
    const std::string* const fields = stream_->entries().find(id);
    if (fields == nullptr) {
      if (stream_->remove_pending(group_, id)) deleted_.push_back(id);
      return;
    }
    const StreamDelivery* const last = delivery_of(group(), id);
    if (last == nullptr ? !options_.force : idle_time(last->time, now_) < options_.min_idle) return;
    const std::uint64_t counted = (last == nullptr ? 1 : last->count) + (options_.just_id ? 0 : 1);
    const std::uint64_t count = options_.retries < 0 ? counted : static_cast<std::uint64_t>(options_.retries);
    stream_->set_pending(group_, consumer_, id, {options_.time, count});
    if (claimed_.empty()) mark_active(*stream_, group_, consumer_, now_);
    claimed_.push_back(id);
    if (!options_.just_id) budget_.count(fields->size());
  }

  // The number of entries that were claimed or found deleted.
  [[nodiscard]] std::size_t handled() const { return claimed_.size() + deleted_.size(); }
  [[nodiscard]] bool has_full_reply() const { return budget_.is_spent(); }

  void reply_claimed(RespWriter& reply) {
    reply.array(claimed_.size());
    for (const StreamId id : claimed_)
      options_.just_id ? reply_id(id, reply) : reply_entry(id, stream_->entries().find(id), reply);
  }
  void reply_deleted(RespWriter& reply) const {
    reply.array(deleted_.size());
    for (const StreamId id : deleted_)
      reply_id(id, reply);
  }

 private:
  const StreamGroup& group() { return *stream_->groups().find(group_); }

  Edit<StreamValue> stream_;
  std::string_view group_;
  std::string_view consumer_;
  ClaimOptions options_;
  std::int64_t now_;
  DeliveryBudget budget_;
  std::vector<StreamId> claimed_;
  std::vector<StreamId> deleted_;
};

// Parses one option of XCLAIM. Returns the number of its words, or 0 if an error was replied.
std::size_t read_claim_option(Args rest, std::int64_t now, ClaimOptions& options, RespWriter& reply) {
  const auto is = [&](std::string_view option) { return equal_ignoring_case(rest[0], option); };
  if (is("force") || is("justid")) {
    (is("force") ? options.force : options.just_id) = true;
    return 1;
  }
  if (rest.size() >= 2 && is("lastid")) {
    const auto id = parse_id(rest[1]);
    if (!id) return reply.error(invalid_id), 0;
    options.last_id = *id;
    return 2;
  }
  for (const std::string_view name : {"IDLE", "TIME", "RETRYCOUNT"}) {
    if (rest.size() < 2 || !is(name)) continue;
    const auto number = parse_integer(rest[1]);
    if (!number) return reply.error(fmt::format("ERR Invalid {} option argument for XCLAIM", name)), 0;
    if (name == "RETRYCOUNT") {
      options.retries = *number;
    } else if (*number < 0 || *number > now) {  // the client's clock may differ, so this is not an error
      options.time = now;
    } else {
      options.time = name == "TIME" ? *number : now - *number;
    }
    return 2;
  }
  return reply.error(fmt::format("ERR Unrecognized XCLAIM option '{}'", rest[0])), 0;
}

// XCLAIM key group consumer min-idle-time id [id ...] [IDLE ms] [TIME ms] [RETRYCOUNT n] [FORCE] [JUSTID] [LASTID id]
void xclaim(KvStore& store, Args args, RespWriter& reply) {
  KvStore::Entry* const entry = store.find(args[1]);
  if (require_group(entry, args, reply) == nullptr) return;
  const auto min_idle = read_integer(args[4], reply, "ERR Invalid min-idle-time argument for XCLAIM");
  if (!min_idle) return;
  ClaimOptions options;
  options.min_idle = *min_idle;
  options.time = store.now();
  std::vector<StreamId> ids;
  Args rest = args.subspan(5);
  for (; !rest.empty(); rest = rest.subspan(1)) {
    const auto id = parse_id(rest[0]);
    if (!id) break;
    ids.push_back(*id);
  }
  while (!rest.empty()) {
    const std::size_t words = read_claim_option(rest, store.now(), options, reply);
    if (words == 0) return;
    rest = rest.subspan(words);
  }
  if (args[3].size() > max_name_bytes) return reply.error(name_too_long);
  Claim claim(store, *entry, args, options);
  for (const StreamId id : ids)
    claim.try_to_claim(id);
  claim.reply_claimed(reply);
}

CostEstimate estimate_claim(const KvStore& store, Args args) {
  const StreamGroup* const group = find_group(store.look(args[1]), args[2]);
  if (group == nullptr) return {};
  const Args rest = args.subspan(5);
  const bool forces =
      std::ranges::any_of(rest, [](std::string_view word) { return equal_ignoring_case(word, "force"); });
  const std::uint64_t bytes =
      memory_if_new(*group, args[3]) + (forces ? rest.size() * StreamValue::pending_overhead : 0);
  return {.growth = counted_growth(store, bytes), .steps = rest.size() * steps_per_delivery};
}

struct AutoClaimOptions {
  std::size_t count = 100;
  bool just_id = false;

  // How many pending entries the command may examine.
  [[nodiscard]] std::size_t attempts() const { return std::min(10 * count, max_deliveries); }
};

std::expected<AutoClaimOptions, std::string_view> parse_auto_claim_options(Args rest) {
  AutoClaimOptions options;
  for (; !rest.empty(); rest = rest.subspan(1)) {
    if (equal_ignoring_case(rest[0], "justid")) {
      options.just_id = true;
    } else if (rest.size() >= 2 && equal_ignoring_case(rest[0], "count")) {
      rest = rest.subspan(1);
      const auto count = parse_integer(rest[0]);
      if (!count || *count < 1 || *count > never / 16) return std::unexpected("ERR COUNT must be > 0");
      options.count = static_cast<std::size_t>(*count);
    } else {
      return std::unexpected(errors::syntax);
    }
  }
  return options;
}

// XAUTOCLAIM key group consumer min-idle-time start [COUNT count] [JUSTID]
void xautoclaim(KvStore& store, Args args, RespWriter& reply) {
  const auto min_idle = read_integer(args[4], reply, "ERR Invalid min-idle-time argument for XAUTOCLAIM");
  const auto start = min_idle ? read_range_start(args[5], reply) : std::nullopt;
  if (!start) return;
  const auto options = parse_auto_claim_options(args.subspan(6));
  if (!options) return reply.error(options.error());
  KvStore::Entry* const entry = store.find(args[1]);
  const StreamGroup* const group = require_group(entry, args, reply);
  if (group == nullptr) return;
  if (args[3].size() > max_name_bytes) return reply.error(name_too_long);
  Claim claim(store, *entry, args,
              {.min_idle = *min_idle, .time = store.now(), .just_id = options->just_id, .last_id = {}});
  auto next = group->owners.lower_bound(*start);
  for (std::size_t left = options->attempts(); left > 0 && next != group->owners.end(); --left) {
    const StreamId id = (next++)->first;  // claiming replaces the element
    claim.try_to_claim(id);
    if (claim.handled() == options->count || claim.has_full_reply()) break;
  }
  reply.array(3);
  reply_id(next == group->owners.end() ? StreamId() : next->first, reply);
  claim.reply_claimed(reply);
  claim.reply_deleted(reply);
}

CostEstimate estimate_auto_claim(const KvStore& store, Args args) {
  const StreamGroup* const group = find_group(store.look(args[1]), args[2]);
  const auto options = parse_auto_claim_options(args.subspan(6));
  if (group == nullptr || !options) return {};
  return {.growth = counted_growth(store, memory_if_new(*group, args[3])),
          .steps = std::min(options->attempts(), group->owners.size()) * steps_per_delivery};
}

const CommandSpec pending_table[] = {
    since_2({"xack", -4, xack, one_key, "stream", "Acknowledges pending entries: group id ...", Cost::frees}),
    since_2({"xautoclaim", -6, xautoclaim, one_key, "stream",
             "Takes over idle pending entries: group consumer min-idle-time start [COUNT count] [JUSTID]."},
            estimate_auto_claim),
    since_2({"xclaim", -6, xclaim, one_key, "stream",
             "Takes over the pending entries named: group consumer min-idle-time id ... [options]."},
            estimate_claim),
    since_2({"xpending", -3, xpending, one_key, "stream",
             "Lists pending entries: group [[IDLE min-idle-time] start end count [consumer]]."},
            estimate_pending),
};

}  // namespace

}  // namespace keelkv::streams

std::span<const keelkv::CommandSpec> keelkv::stream_pending_commands() { return streams::pending_table; }
