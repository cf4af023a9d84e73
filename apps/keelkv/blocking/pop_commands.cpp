// The commands that take elements from the first of several lists or sorted sets, and their blocking forms.
#include <algorithm>
#include <cmath>
#include <expected>
#include <limits>
#include <type_traits>

#include "keelkv/commands/blocking_form.hpp"
#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/delivery_budget.hpp"
#include "keelkv/commands/typed_values.hpp"

namespace keelkv {
namespace {

struct PopRequest {
  std::size_t first_key = 1;
  std::size_t keys = 1;
  bool from_front = true;            // of a sorted set: the lowest score
  std::optional<std::size_t> count;  // none: one element, and a flat reply
  std::chrono::milliseconds timeout{};
};
// The request, or the error to reply with.
using ParsedPop = std::expected<PopRequest, std::string_view>;
using PopParser = ParsedPop (*)(Args args);

ParsedPop with_timeout(PopRequest request, std::string_view seconds) {
  const auto parsed = parse_double(seconds);
  if (!parsed) return std::unexpected("ERR timeout is not a float or out of range");
  const double milliseconds = std::ceil(*parsed * 1000);
  if (milliseconds < 0) return std::unexpected("ERR timeout is negative");
  if (milliseconds >= static_cast<double>(std::numeric_limits<std::int64_t>::max()))
    return std::unexpected("ERR timeout is out of range");
  request.timeout = std::chrono::milliseconds(static_cast<std::int64_t>(milliseconds));
  return request;
}

// Whether the word names the front of a T; none if it names no end.
template <class T>
std::optional<bool> names_front(std::string_view word) {
  constexpr bool is_list = std::is_same_v<T, ListValue>;
  if (equal_ignoring_case(word, is_list ? "left" : "min")) return true;
  if (equal_ignoring_case(word, is_list ? "right" : "max")) return false;
  return std::nullopt;
}

// BLPOP key [key ...] timeout
template <bool from_front>
ParsedPop parse_single_pop(Args args) {
  return with_timeout({.keys = args.size() - 2, .from_front = from_front, .count = std::nullopt}, args.back());
}

// LMPOP numkeys key [key ...] LEFT | RIGHT [COUNT count]. BLMPOP has a timeout before `numkeys`.
template <class T, bool has_timeout>
ParsedPop parse_multiple_pop(Args args) {
  constexpr std::size_t first_key = has_timeout ? 3 : 2;
  const auto keys = parse_integer(args[first_key - 1]);
  if (!keys || *keys < 1) return std::unexpected("ERR numkeys should be greater than 0");
  if (*keys >= as_integer(args.size() - first_key)) return std::unexpected(errors::syntax);
  const Args rest = args.subspan(first_key + static_cast<std::size_t>(*keys));
  const auto from_front = names_front<T>(rest[0]);
  const bool has_count = rest.size() >= 3 && equal_ignoring_case(rest[1], "count");
  if (!from_front) return std::unexpected(errors::syntax);
  const auto count = has_count ? parse_integer(rest[2]) : 1;
  if (!count || *count < 1) return std::unexpected("ERR count should be greater than 0");
  if (rest.size() != (has_count ? 3 : 1)) return std::unexpected(errors::syntax);
  const PopRequest request{.first_key = first_key,
                           .keys = static_cast<std::size_t>(*keys),
                           .from_front = *from_front,
                           .count = static_cast<std::size_t>(*count)};
  return has_timeout ? with_timeout(request, args[1]) : request;
}

// BLMOVE from to LEFT | RIGHT LEFT | RIGHT timeout, or BRPOPLPUSH from to timeout
ParsedPop parse_blocking_move(Args args) {
  const bool has_ends = args.size() == 6;
  if (has_ends && !(names_front<ListValue>(args[3]).has_value() && names_front<ListValue>(args[4]).has_value()))
    return std::unexpected(errors::syntax);
  return with_timeout({}, args.back());
}

std::string_view element_at(const ListValue& list, std::size_t position) { return list.elements()[position].text; }
std::string_view element_at(const SortedSetValue& set, std::size_t rank) { return set.at(rank).second; }

template <class T>
std::size_t count_to_take(const T& value, const PopRequest& request) {
  const std::size_t most = std::min(request.count.value_or(1), value.size());
  std::size_t count = 0;
  for (DeliveryBudget budget; count < most && !budget.is_spent(); ++count)
    budget.count(element_at(value, request.from_front ? count : value.size() - 1 - count).size());
  return count;
}

void reply_taken(ListValue& list, const PopRequest& request, RespWriter& reply) {
  reply.bulk((request.from_front ? list.pop_front() : list.pop_back()).text);
}

void reply_taken(SortedSetValue& set, const PopRequest& request, RespWriter& reply) {
  const auto [score, member] = set.at(request.from_front ? 0 : set.size() - 1);
  if (request.count) reply.array(2);
  reply.bulk(member);
  reply.number(score);
  set.remove(member);
}

template <class T, PopParser parse>
void pop_from_first(KvStore& store, Args args, RespWriter& reply) {
  const ParsedPop request = parse(args);
  if (!request) return reply.error(request.error());
  for (const std::string_view key : args.subspan(request->first_key, request->keys)) {
    const auto found = find_value<T>(store, key, reply);
    if (!found) return;
    if (found.entry == nullptr) continue;
    Edit<T> value(store, *found.entry);
    const std::size_t taken = count_to_take(*value, *request);
    reply.array(request->count || std::is_same_v<T, ListValue> ? 2 : 3);
    reply.bulk(key);
    if (request->count) reply.array(taken);
    for (std::size_t i = 0; i < taken; ++i)
      reply_taken(*value, *request, reply);
    return value.changed();
  }
  reply.null_array();
}

// Runs LMOVE or RPOPLPUSH.
void move_without_timeout(KvStore& store, Args args, RespWriter& reply) {
  if (const ParsedPop request = parse_blocking_move(args); !request) return reply.error(request.error());
  const CommandSpec* const plain = CommandTable::get().find(args[0].substr(1));
  std::get<WriteHandler>(plain->handler)(store, args.first(args.size() - 1), reply);
}

template <class T, PopParser parse, bool keeps_element>
std::optional<WaitPlan> plan_pop(Args args) {
  const ParsedPop request = parse(args);
  if (!request) return std::nullopt;
  constexpr bool is_list = std::is_same_v<T, ListValue>;
  WaitPlan plan{request->first_key, request->keys, request->timeout, is_list ? "list" : "sorted set"};
  if (keeps_element) return plan;
  plan.put_back = !is_list ? PutBack::sorted_set : request->from_front ? PutBack::list_front : PutBack::list_back;
  return plan;
}

// Expects each request ahead to take one element. If one takes more, a later one runs in vain, and waits on.
template <class T>
Finding look_for_element(KvView& view, Args args, const WaitPlan&, std::size_t key, std::size_t ahead) {
  const KvView::Entry* const entry = view.find(args[key]);
  if (entry == nullptr) return Finding::nothing;
  const T* const value = value_of<T>(entry);
  if (value == nullptr) return Finding::only_if_new;
  return value->size() > ahead ? Finding::something : Finding::nothing;
}

template <class T, PopParser parse, bool keeps_element = false>
constexpr BlockingForm pop_form{.plan = plan_pop<T, parse, keeps_element>, .look = look_for_element<T>};

template <class T, PopParser parse>
constexpr CommandSpec pop_command(std::string_view name, int arity, KeyPositions keys, std::string_view summary) {
  return {.name = name,
          .arity = arity,
          .handler = pop_from_first<T, parse>,
          .keys = keys,
          .group = std::is_same_v<T, ListValue> ? "list" : "sorted-set",
          .summary = summary,
          .cost = Cost::frees,
          .since = 2,
          .blocking = name.starts_with('b') ? &pop_form<T, parse> : nullptr};
}

constexpr CommandSpec blocking_move_command(std::string_view name, int arity, std::string_view summary) {
  return {.name = name,
          .arity = arity,
          .handler = move_without_timeout,
          .keys = {1, 2, 1},
          .group = "list",
          .summary = summary,
          .since = 2,
          .blocking = &pop_form<ListValue, parse_blocking_move, true>};
}

constexpr KeyPositions keys_before_timeout{1, -2, 1};

const CommandSpec pop_table[] = {
    blocking_move_command("blmove", 6, "As LMOVE, but waits for an element, at most for a number of seconds."),
    pop_command<ListValue, parse_multiple_pop<ListValue, true>>(
        "blmpop", -5, {.counted_by = 2}, "As LMPOP, but waits for an element: BLMPOP seconds numkeys ..."),
    pop_command<ListValue, parse_single_pop<true>>(
        "blpop", -3, keys_before_timeout, "Waits for an element at the front of a list: BLPOP key ... seconds."),
    pop_command<ListValue, parse_single_pop<false>>(
        "brpop", -3, keys_before_timeout, "Waits for an element at the end of a list: BRPOP key ... seconds."),
    blocking_move_command("brpoplpush", 4, "As RPOPLPUSH, but waits for an element, at most for a number of seconds."),
    pop_command<SortedSetValue, parse_multiple_pop<SortedSetValue, true>>(
        "bzmpop", -5, {.counted_by = 2}, "As ZMPOP, but waits for a member: BZMPOP seconds numkeys ..."),
    pop_command<SortedSetValue, parse_single_pop<false>>(
        "bzpopmax", -3, keys_before_timeout, "Waits for the member with the highest score: BZPOPMAX key ... seconds."),
    pop_command<SortedSetValue, parse_single_pop<true>>(
        "bzpopmin", -3, keys_before_timeout, "Waits for the member with the lowest score: BZPOPMIN key ... seconds."),
    pop_command<ListValue, parse_multiple_pop<ListValue, false>>(
        "lmpop", -4, {.counted_by = 1},
        "Takes elements from the first list that has any: numkeys key ... LEFT | RIGHT [COUNT count]."),
    pop_command<SortedSetValue, parse_multiple_pop<SortedSetValue, false>>(
        "zmpop", -4, {.counted_by = 1},
        "Takes members from the first sorted set that has any: numkeys key ... MIN | MAX [COUNT count]."),
};

}  // namespace

std::span<const CommandSpec> pop_commands() { return pop_table; }

}  // namespace keelkv
