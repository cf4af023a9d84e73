// Ranges of sorted sets: parsing their bounds, finding their ranks, and the commands on them.
#include "keelkv/commands/sorted_set_ranges.hpp"

#include <string>
#include <vector>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/typed_values.hpp"

namespace keelkv {

namespace {

Slice between(std::size_t first, std::size_t end) { return first < end ? Slice{first, end - first} : Slice{}; }

// The number of members before the bound; `with`: including those equal to it.
std::size_t count_before(const SortedSetValue& set, const MemberBound& bound, bool with) {
  if (bound.infinite != 0 || set.empty()) return bound.infinite < 0 ? 0 : set.size();
  const double score = set.at(0).first;
  if (!with) return set.count_before({score, bound.member});
  std::string behind(bound.member);  // the smallest string that is greater
  behind.push_back('\0');
  return set.count_before({score, behind});
}

bool is_from(const MemberBound& min, std::string_view member) {
  if (min.infinite != 0) return min.infinite < 0;
  return min.excluded ? member > min.member : member >= min.member;
}

bool is_up_to(const MemberBound& max, std::string_view member) {
  if (max.infinite != 0) return max.infinite > 0;
  return max.excluded ? member < max.member : member <= max.member;
}

// If scores differ, members are not in lexicographic order and Redis promises nothing. This does what Redis does for a
// small set: it goes from the first member not below the range as long as members are not above it, or the reverse if
// `downwards`.
Slice ranks_with_mixed_scores(const SortedSetValue& set, const MemberBound& min, const MemberBound& max,
                              bool downwards) {
  const auto from = [&](std::size_t rank) { return is_from(min, set.at(rank).second); };
  const auto up_to = [&](std::size_t rank) { return is_up_to(max, set.at(rank).second); };
  if (!from(set.size() - 1) || !up_to(0)) return {};
  std::size_t first = 0;
  std::size_t end = set.size();
  if (downwards) {
    while (!up_to(end - 1))
      --end;
    for (first = end; first > 0 && from(first - 1);)
      --first;
  } else {
    while (!from(first))
      ++first;
    for (end = first; end < set.size() && up_to(end);)
      ++end;
  }
  return between(first, end);
}

}  // namespace

std::optional<ScoreBound> parse_score_bound(std::string_view text) {
  const bool excluded = text.starts_with('(');
  if (excluded) text.remove_prefix(1);
  if (text.empty()) return ScoreBound{.score = 0, .excluded = excluded};
  while (text.size() > 1 && text.front() == ' ')
    text.remove_prefix(1);
  const auto score = parse_double(text);
  if (!score) return std::nullopt;
  return ScoreBound{.score = *score, .excluded = excluded};
}

std::optional<MemberBound> parse_member_bound(std::string_view text) {
  if (text == "-") return MemberBound{.infinite = -1, .member = {}, .excluded = false};
  if (text == "+") return MemberBound{.infinite = 1, .member = {}, .excluded = false};
  if (!text.starts_with('[') && !text.starts_with('(')) return std::nullopt;
  return MemberBound{.infinite = 0, .member = text.substr(1), .excluded = text.front() == '('};
}

Slice ranks_between(const SortedSetValue& set, const ScoreBound& min, const ScoreBound& max) {
  return between(set.count_below(min.score, min.excluded), set.count_below(max.score, !max.excluded));
}

Slice ranks_between(const SortedSetValue& set, const MemberBound& min, const MemberBound& max, bool downwards) {
  constexpr std::size_t small = 128;  // for larger sets Redis's result depends on chance
  const bool in_order = set.empty() || set.at(0).first == set.at(set.size() - 1).first;
  if (!in_order && set.size() <= small) return ranks_with_mixed_scores(set, min, max, downwards);
  return ranks_in_order(set, min, max);
}

Slice ranks_in_order(const SortedSetValue& set, const MemberBound& min, const MemberBound& max) {
  return between(count_before(set, min, min.excluded), count_before(set, max, !max.excluded));
}

bool SortedRange::read(std::string_view min, std::string_view max, RespWriter& reply) {
  if (by == RangeBy::rank) {
    const auto from = parse_integer(min);
    const auto to = parse_integer(max);
    if (!from || !to) return reply.error(errors::not_an_integer), false;
    first = *from;
    last = *to;
  } else if (by == RangeBy::score) {
    const auto from = parse_score_bound(min);
    const auto to = parse_score_bound(max);
    if (!from || !to) return reply.error("ERR min or max is not a float"), false;
    min_score = *from;
    max_score = *to;
  } else {
    const auto from = parse_member_bound(min);
    const auto to = parse_member_bound(max);
    if (!from || !to) return reply.error("ERR min or max not valid string range item"), false;
    min_member = *from;
    max_member = *to;
  }
  return true;
}

Slice SortedRange::in(const SortedSetValue& set) const {
  if (by == RangeBy::score) return ranks_between(set, min_score, max_score);
  if (by == RangeBy::member) return ranks_between(set, min_member, max_member, reversed);
  Slice slice = slice_of(first, last, set.size());
  if (reversed && slice.count > 0) slice.first = set.size() - slice.first - slice.count;
  return slice;
}

// An existing sorted set is changed in place, so that a ZSCAN in progress misses no member that stays.
void store_sorted_set(KvStore& store, std::string_view key, std::unique_ptr<SortedSetValue> set, RespWriter& reply) {
  reply.integer(as_integer(set->size()));
  const HashedKey to(key);
  KvStore::Entry* const old = store.find(to);
  if (set->empty()) {
    if (old != nullptr) store.erase(*old);
  } else if (value_of<SortedSetValue>(old) == nullptr) {
    store.put(to, std::move(set), never);
  } else {
    store.set_expiry(*old, never);
    Edit<SortedSetValue> target(store, *old);
    for (std::size_t i = target->size(); i > 0; --i) {
      const HashedKey member(target->members().at(i - 1).first);
      if (!set->score(member)) target->remove(member);
    }
    for (std::size_t i = 0; i < set->size(); ++i)
      target->set(set->members().at(i).first, set->members().at(i).second.value);
    target.changed();
  }
}

// These numbers must never change: see cost.hpp.
CostEstimate cost_of_sorted_set(std::size_t members, std::size_t bytes) {
  return {.growth = 208 * members + bytes, .steps = 64 * members + bytes / 64};
}

namespace {

// A range command, as given by its name and its options.
struct RangeRequest {
  SortedRange range;
  bool names_kind = false;  // ZRANGE: BYSCORE or BYLEX, and REV, may each be given once
  bool stores = false;
  bool with_scores = false;
  bool limited = false;
  std::int64_t skip = 0;
  std::int64_t most = -1;
};

// Removes one option from the front. False if an error was replied.
bool take_option(Args& rest, RangeRequest& request, RespWriter& reply) {
  const auto is = [&](std::string_view word) { return equal_ignoring_case(rest[0], word); };
  std::size_t taken = 1;
  if (!request.stores && is("withscores")) {
    request.with_scores = true;
  } else if (is("limit") && rest.size() >= 3) {
    const auto skip = parse_integer(rest[1]);
    const auto most = parse_integer(rest[2]);
    if (!skip || !most) return reply.error(errors::not_an_integer), false;
    request.limited = true;
    request.skip = *skip;
    request.most = *most;
    taken = 3;
  } else if (request.names_kind && !request.range.reversed && is("rev")) {
    request.range.reversed = true;
  } else if (request.names_kind && request.range.by == RangeBy::rank && is("bylex")) {
    request.range.by = RangeBy::member;
  } else if (request.names_kind && request.range.by == RangeBy::rank && is("byscore")) {
    request.range.by = RangeBy::score;
  } else {
    return reply.error(errors::syntax), false;
  }
  rest = rest.subspan(taken);
  return true;
}

bool read_request(Args args, RangeRequest& request, RespWriter& reply) {
  for (Args rest = args.subspan(4); !rest.empty();) {
    if (!take_option(rest, request, reply)) return false;
  }
  const RangeBy by = request.range.by;
  if (request.limited && by == RangeBy::rank) {
    if (request.most != -1) {
      reply.error("ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX");
      return false;
    }
    request.limited = false;
  }
  if (request.with_scores && by == RangeBy::member) {
    reply.error("ERR syntax error, WITHSCORES not supported in combination with BYLEX");
    return false;
  }
  // In reversed ranges the greater bound comes first. Ranks are counted from the other end instead.
  const bool swapped = request.range.reversed && by != RangeBy::rank;
  return request.range.read(args[swapped ? 3 : 2], args[swapped ? 2 : 3], reply);
}

// The ranks that LIMIT leaves, in the order in which they are returned.
Slice limited(Slice ranks, const RangeRequest& request) {
  if (!request.limited) return ranks;
  if (request.skip < 0 || request.skip >= as_integer(ranks.count)) return {};
  const auto skip = static_cast<std::size_t>(request.skip);
  std::size_t count = ranks.count - skip;
  if (request.most >= 0) count = std::min(count, static_cast<std::size_t>(request.most));
  const std::size_t first = request.range.reversed ? ranks.first + ranks.count - skip - count : ranks.first + skip;
  return {first, count};
}

void reply_range(KvView& view, Args args, RangeRequest request, RespWriter& reply) {
  if (!read_request(args, request, reply)) return;
  const auto set = look_up<SortedSetValue>(view, args[1], reply);
  if (!set) return;
  const Slice ranks = set.value == nullptr ? Slice{} : limited(request.range.in(*set.value), request);
  request.with_scores ? reply.array_of_pairs(ranks.count) : reply.array(ranks.count);
  if (ranks.count == 0) return;
  const bool down = request.range.reversed;
  set.value->walk(down ? ranks.first + ranks.count - 1 : ranks.first, ranks.count, down, [&](const auto& ranked) {
    if (request.with_scores) reply.pair();
    reply.bulk(ranked.second);
    if (request.with_scores) reply.number(ranked.first);
  });
}

// ZRANGE key min max [BYSCORE | BYLEX] [REV] [LIMIT skip count] [WITHSCORES]
void zrange(KvView& view, Args args, RespWriter& reply) {
  RangeRequest request;
  request.names_kind = true;
  reply_range(view, args, request, reply);
}

// The older forms of ZRANGE, such as ZRANGEBYSCORE and ZREVRANGE.
template <RangeBy by, bool reversed>
void zrange_by(KvView& view, Args args, RespWriter& reply) {
  RangeRequest request;
  request.range.by = by;
  request.range.reversed = reversed;
  reply_range(view, args, request, reply);
}

// Visits the members that ZRANGESTORE selects in `source`, which may be null. False if an error was replied.
template <class Visit>
bool walk_stored_range(const KvStore::Entry* source, Args args, RespWriter& reply, Visit visit) {
  RangeRequest request;
  request.names_kind = true;
  request.stores = true;
  if (!read_request(args.subspan(1), request, reply) || !fits<SortedSetValue>(source, reply)) return false;
  if (const SortedSetValue* const set = value_of<SortedSetValue>(source)) {
    const Slice ranks = limited(request.range.in(*set), request);
    set->walk(ranks.first, ranks.count, false, visit);
  }
  return true;
}

// ZRANGESTORE destination source min max [BYSCORE | BYLEX] [REV] [LIMIT skip count]
void zrangestore(KvStore& store, Args args, RespWriter& reply) {
  auto result = std::make_unique<SortedSetValue>();
  const auto add_member = [&](const auto& ranked) { result->set(ranked.second, ranked.first); };
  if (walk_stored_range(store.find(args[2]), args, reply, add_member))
    store_sorted_set(store, args[1], std::move(result), reply);
}

CostEstimate estimate_stored_range(const KvStore& store, Args args) {
  std::string nothing;
  RespWriter discarded(nothing, RespVersion::resp3, 0);
  std::size_t members = 0;
  std::size_t bytes = args[1].size() + new_key_overhead;
  walk_stored_range(store.look(args[2]), args, discarded, [&](const auto& ranked) {
    ++members;
    bytes += ranked.second.size();
  });
  return cost_of_sorted_set(members, bytes);
}

// ZCOUNT key min max
template <RangeBy by>
void zcount(KvView& view, Args args, RespWriter& reply) {
  SortedRange range;
  range.by = by;
  if (!range.read(args[2], args[3], reply)) return;
  const auto set = look_up<SortedSetValue>(view, args[1], reply);
  if (set) reply.integer(set.value == nullptr ? 0 : as_integer(range.in(*set.value).count));
}

// ZREMRANGEBYRANK key first last
template <RangeBy by>
void zremrange(KvStore& store, Args args, RespWriter& reply) {
  SortedRange range;
  range.by = by;
  if (!range.read(args[2], args[3], reply)) return;
  const auto found = find_value<SortedSetValue>(store, args[1], reply);
  if (!found) return;
  if (found.entry == nullptr) return reply.integer(0);
  Edit<SortedSetValue> set(store, *found.entry);
  const bool is_of_0_1 = by == RangeBy::member && store.uses_rules_of_0_1();
  const Slice ranks = is_of_0_1 ? ranks_in_order(*set, range.min_member, range.max_member) : range.in(*set);
  for (std::size_t i = 0; i < ranks.count; ++i)
    set->remove(set->at(ranks.first).second);
  if (ranks.count > 0) set.changed();
  reply.integer(as_integer(ranks.count));
}

const CommandSpec sorted_set_ranges_table[] = {
    {"zcount", 4, zcount<RangeBy::score>, one_key, "sorted-set", "Counts the members in a range of scores."},
    {"zlexcount", 4, zcount<RangeBy::member>, one_key, "sorted-set", "Counts the members in a range of members."},
    {"zrange", -4, zrange, one_key, "sorted-set",
     "Returns a range: min max [BYSCORE | BYLEX] [REV] [LIMIT skip count] [WITHSCORES]."},
    {"zrangebylex", -4, zrange_by<RangeBy::member, false>, one_key, "sorted-set",
     "Returns a range of members: [LIMIT skip count]."},
    {"zrangebyscore", -4, zrange_by<RangeBy::score, false>, one_key, "sorted-set",
     "Returns a range of scores: [WITHSCORES] [LIMIT skip count]."},
    since_2({"zrangestore",
             -5,
             zrangestore,
             {1, 2, 1},
             "sorted-set",
             "Like ZRANGE, but stores the result in a key.",
             Cost::stores_union},
            estimate_stored_range),
    {"zremrangebylex", 4, zremrange<RangeBy::member>, one_key, "sorted-set", "Removes a range of members.",
     Cost::frees},
    {"zremrangebyrank", 4, zremrange<RangeBy::rank>, one_key, "sorted-set", "Removes a range of ranks.", Cost::frees},
    {"zremrangebyscore", 4, zremrange<RangeBy::score>, one_key, "sorted-set", "Removes a range of scores.",
     Cost::frees},
    {"zrevrange", -4, zrange_by<RangeBy::rank, true>, one_key, "sorted-set",
     "As ZRANGE with REV, by rank: [WITHSCORES]."},
    {"zrevrangebylex", -4, zrange_by<RangeBy::member, true>, one_key, "sorted-set", "As ZRANGE with BYLEX and REV."},
    {"zrevrangebyscore", -4, zrange_by<RangeBy::score, true>, one_key, "sorted-set", "As ZRANGE with BYSCORE and REV."},
};

}  // namespace

std::span<const CommandSpec> sorted_range_commands() { return sorted_set_ranges_table; }

}  // namespace keelkv
