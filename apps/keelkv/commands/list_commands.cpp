// Commands on lists.
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/cost.hpp"
#include "keelkv/commands/typed_values.hpp"

namespace keelkv {

namespace {

enum class End : std::uint8_t { left, right };

void push(ListValue& list, ListValue::Element element, End end) {
  end == End::left ? list.push_front(std::move(element)) : list.push_back(std::move(element));
}
ListValue::Element pop(ListValue& list, End end) { return end == End::left ? list.pop_front() : list.pop_back(); }

template <End end, bool only_existing>
void push(KvStore& store, Args args, RespWriter& reply) {
  const HashedKey key(args[1]);
  KvStore::Entry* const entry = store.find(key);
  if (!fits<ListValue>(entry, reply)) return;
  if (only_existing && entry == nullptr) return reply.integer(0);
  Edit<ListValue> list(store, entry == nullptr ? store.make<ListValue>(key) : *entry);
  for (const std::string_view element : args.subspan(2))
    push(*list, ListValue::Element(element), end);
  list.changed();
  reply.integer(as_integer(list->size()));
}

// LPOP key [count]
template <End end>
void pop(KvStore& store, Args args, RespWriter& reply) {
  if (args.size() > 3) {
    return reply.error(
        fmt::format("ERR wrong number of arguments for '{}' command", end == End::left ? "lpop" : "rpop"));
  }
  const bool counted = args.size() == 3;
  const auto count = counted ? parse_integer(args[2]) : 1;
  if (!count || *count < 0) return reply.error(errors::not_positive);
  const auto found = find_value<ListValue>(store, args[1], reply);
  if (!found) return;
  if (found.entry == nullptr) return counted ? reply.null_array() : reply.null();
  Edit<ListValue> list(store, *found.entry);
  const std::size_t taken = std::min(static_cast<std::size_t>(*count), list->size());
  if (counted) reply.array(taken);
  for (std::size_t i = 0; i < taken; ++i)
    reply.bulk(pop(*list, end).text);
  if (taken > 0) list.changed();
}

void llen(KvView& view, Args args, RespWriter& reply) {
  const auto list = look_up<ListValue>(view, args[1], reply);
  if (list) reply.integer(list.value == nullptr ? 0 : as_integer(list.value->size()));
}

// LRANGE key first last
void lrange(KvView& view, Args args, RespWriter& reply) {
  const auto first = parse_integer(args[2]);
  const auto last = parse_integer(args[3]);
  if (!first || !last) return reply.error(errors::not_an_integer);
  const auto list = look_up<ListValue>(view, args[1], reply);
  if (!list) return;
  const Slice slice = slice_of(*first, *last, list.value == nullptr ? 0 : list.value->size());
  reply.array(slice.count);
  for (std::size_t i = 0; i < slice.count; ++i)
    reply.bulk(list.value->elements()[slice.first + i].text);
}

// A negative index counts from the end. None if out of range.
std::optional<std::size_t> position_of(std::int64_t index, std::size_t size) {
  if (index < 0) index += as_integer(size);
  return index >= 0 && index < as_integer(size) ? std::optional(static_cast<std::size_t>(index)) : std::nullopt;
}

void lindex(KvView& view, Args args, RespWriter& reply) {
  const auto list = look_up<ListValue>(view, args[1], reply);
  if (!list) return;
  if (list.value == nullptr) return reply.null();
  const auto index = parse_integer(args[2]);
  if (!index) return reply.error(errors::not_an_integer);
  const auto position = position_of(*index, list.value->size());
  position ? reply.bulk(list.value->elements()[*position].text) : reply.null();
}

void lset(KvStore& store, Args args, RespWriter& reply) {
  const auto found = find_value<ListValue>(store, args[1], reply);
  if (!found) return;
  if (found.entry == nullptr) return reply.error(errors::no_such_key);
  const auto index = parse_integer(args[2]);
  if (!index) return reply.error(errors::not_an_integer);
  Edit<ListValue> list(store, *found.entry);
  const auto position = position_of(*index, list->size());
  if (!position) return reply.error("ERR index out of range");
  list->set(*position, args[3]);
  list.changed();
  reply.ok();
}

// The places of elements are part of the state and its hash, so old entries must move what they have always moved.
ListValue::Moving moving_in(const KvStore& store) {
  return store.version() >= first_version_with_short_searches ? ListValue::Moving::shorter_side
                                                              : ListValue::Moving::back;
}

// LREM key count element: removes the first `count` matches; the last ones if negative; all if 0.
void lrem(KvStore& store, Args args, RespWriter& reply) {
  const auto count = parse_integer(args[2]);
  if (!count) return reply.error(errors::not_an_integer);
  if (*count < -never) return reply.error(errors::no_magnitude);
  const auto found = find_value<ListValue>(store, args[1], reply);
  if (!found) return;
  if (found.entry == nullptr) return reply.integer(0);
  Edit<ListValue> list(store, *found.entry);
  const auto most = static_cast<std::size_t>(*count < 0 ? -*count : *count);
  const std::size_t removed = list->remove(args[3], most, *count < 0, moving_in(store));
  if (removed > 0) list.changed();
  reply.integer(as_integer(removed));
}

// LTRIM key first last
void ltrim(KvStore& store, Args args, RespWriter& reply) {
  const auto first = parse_integer(args[2]);
  const auto last = parse_integer(args[3]);
  if (!first || !last) return reply.error(errors::not_an_integer);
  const auto found = find_value<ListValue>(store, args[1], reply);
  if (!found) return;
  if (found.entry == nullptr) return reply.ok();
  Edit<ListValue> list(store, *found.entry);
  const Slice slice = slice_of(*first, *last, list->size());
  list->keep(slice.first, slice.count);
  list.changed();
  reply.ok();
}

// LINSERT key BEFORE | AFTER pivot element
void linsert(KvStore& store, Args args, RespWriter& reply) {
  const bool after = equal_ignoring_case(args[2], "after");
  if (!after && !equal_ignoring_case(args[2], "before")) return reply.error(errors::syntax);
  const auto found = find_value<ListValue>(store, args[1], reply);
  if (!found) return;
  if (found.entry == nullptr) return reply.integer(0);
  Edit<ListValue> list(store, *found.entry);
  if (!list->insert(args[3], after, args[4], moving_in(store))) return reply.integer(-1);
  list.changed();
  reply.integer(as_integer(list->size()));
}

struct PositionOptions {
  std::int64_t rank = 1;  // which match to return first; counts from the end if negative
  std::optional<std::int64_t> count;
  std::int64_t max_compared = 0;
};

// False if an error was replied.
bool read_position_options(Args rest, PositionOptions& options, RespWriter& reply) {
  const auto refuse = [&](std::string_view error) {
    reply.error(error);
    return false;
  };
  for (; !rest.empty(); rest = rest.subspan(2)) {
    const bool ranks = equal_ignoring_case(rest[0], "rank");
    const bool counts = equal_ignoring_case(rest[0], "count");
    if (rest.size() < 2 || (!ranks && !counts && !equal_ignoring_case(rest[0], "maxlen")))
      return refuse(errors::syntax);
    const auto value = parse_integer(rest[1]);
    if (ranks) {
      if (!value) return refuse(errors::not_an_integer);
      if (*value < -never) return refuse(errors::no_magnitude);
      if (*value == 0) {
        return refuse(
            "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to "
            "start from the end of the list");
      }
      options.rank = *value;
    } else if (counts) {
      if (!value || *value < 0) return refuse("ERR COUNT can't be negative");
      options.count = value;
    } else {
      if (!value || *value < 0) return refuse("ERR MAXLEN can't be negative");
      options.max_compared = *value;
    }
  }
  return true;
}

std::vector<std::size_t> positions_of(KvView& view, const ListValue& list, std::string_view element,
                                      const PositionOptions& options) {
  const bool from_the_end = options.rank < 0;
  std::int64_t to_skip = (from_the_end ? -options.rank : options.rank) - 1;
  const std::int64_t wanted = options.count.value_or(1);
  const std::size_t size = list.size();
  const auto compared =
      options.max_compared == 0 ? size : std::min(size, static_cast<std::size_t>(options.max_compared));
  std::vector<std::size_t> positions;
  const std::uint64_t hash = hash_bytes(element);
  const auto search = [&](auto candidate) {
    std::size_t i = 0;
    for (; i < compared; ++i, ++candidate) {
      if (candidate->hash != hash) continue;
      view.count_steps(1 + element.size() / bytes_in_a_step);
      if (candidate->text != element || to_skip-- > 0) continue;
      positions.push_back(from_the_end ? size - 1 - i : i);
      if (as_integer(positions.size()) == wanted) break;
    }
    view.count_steps(i / ListValue::compared_in_a_step);
  };
  from_the_end ? search(list.elements().rbegin()) : search(list.elements().begin());
  return positions;
}

// LPOS key element [RANK rank] [COUNT count] [MAXLEN length]
void lpos(KvView& view, Args args, RespWriter& reply) {
  PositionOptions options;
  if (!read_position_options(args.subspan(3), options, reply)) return;
  const auto list = look_up<ListValue>(view, args[1], reply);
  if (!list) return;
  const auto positions =
      list.value == nullptr ? std::vector<std::size_t>() : positions_of(view, *list.value, args[2], options);
  if (!options.count) return positions.empty() ? reply.null() : reply.integer(as_integer(positions[0]));
  reply.array(positions.size());
  for (const std::size_t position : positions)
    reply.integer(as_integer(position));
}

// Moves the element without copying or rehashing it. Only the reply, whose size is limited, reads its bytes.
void move_element(ListValue& from, ListValue& to, End out, End in, RespWriter& reply) {
  ListValue::Element element = pop(from, out);
  reply.bulk(element.text);
  push(to, std::move(element), in);
}

void move(KvStore& store, std::string_view from, std::string_view to, End out, End in, RespWriter& reply) {
  KvStore::Entry* const source = store.find(from);
  if (source == nullptr) return reply.null();
  const HashedKey target_key(to);
  KvStore::Entry* const target = store.find(target_key);
  if (!fits<ListValue>(source, reply) || !fits<ListValue>(target, reply)) return;
  if (source == target) {
    Edit<ListValue> list(store, *source);
    move_element(*list, *list, out, in, reply);
    return list.changed();
  }
  KvStore::Entry& filled = target == nullptr ? store.make<ListValue>(target_key) : *target;
  Edit<ListValue> rest(store, *source);
  Edit<ListValue> list(store, filled);
  move_element(*rest, *list, out, in, reply);
  rest.changed();
  list.changed();
}

std::optional<End> end_named(std::string_view word) {
  if (equal_ignoring_case(word, "left")) return End::left;
  if (equal_ignoring_case(word, "right")) return End::right;
  return std::nullopt;
}

// LMOVE from to LEFT|RIGHT LEFT|RIGHT
void lmove(KvStore& store, Args args, RespWriter& reply) {
  const auto out = end_named(args[3]);
  const auto in = end_named(args[4]);
  if (!out || !in) return reply.error(errors::syntax);
  move(store, args[1], args[2], *out, *in, reply);
}

void rpoplpush(KvStore& store, Args args, RespWriter& reply) {
  move(store, args[1], args[2], End::right, End::left, reply);
}

const CommandSpec list_table[] = {
    {"lindex", 3, lindex, one_key, "list", "Returns the element at a position."},
    {"linsert", 5, linsert, one_key, "list", "Inserts an element: LINSERT key BEFORE | AFTER pivot element.",
     Cost::searches},
    {"llen", 2, llen, one_key, "list", "Returns the number of elements."},
    {"lmove", 5, lmove, {1, 2, 1}, "list", "Moves an element from one end of a list to one end of another."},
    {"lpop", -2, pop<End::left>, one_key, "list", "Removes and returns elements from the front: [count].", Cost::frees},
    {"lpos", -3, lpos, one_key, "list", "Returns where an element is: [RANK rank] [COUNT count] [MAXLEN length].",
     Cost::searches},
    {"lpush", -3, push<End::left, false>, one_key, "list", "Adds elements to the front, one after another."},
    {"lpushx", -3, push<End::left, true>, one_key, "list", "As LPUSH, if the list exists."},
    {"lrange", 4, lrange, one_key, "list", "Returns a range of elements, by first and last position."},
    {"lrem", 4, lrem, one_key, "list", "Removes elements equal to the given one: LREM key count element.",
     Cost::searches_and_frees},
    {"lset", 4, lset, one_key, "list", "Sets the element at a position."},
    {"ltrim", 4, ltrim, one_key, "list", "Keeps a range of elements, by first and last position.", Cost::frees},
    {"rpop", -2, pop<End::right>, one_key, "list", "Removes and returns elements from the end: [count].", Cost::frees},
    {"rpoplpush", 3, rpoplpush, {1, 2, 1}, "list", "Moves the last element of a list to the front of another."},
    {"rpush", -3, push<End::right, false>, one_key, "list", "Adds elements to the end."},
    {"rpushx", -3, push<End::right, true>, one_key, "list", "As RPUSH, if the list exists."},
};

}  // namespace

std::optional<ListSearch> list_search_of(const CommandSpec& command, Args args) {
  const auto magnitude = [](std::int64_t number) { return static_cast<std::size_t>(number < 0 ? -number : number); };
  if (command.name == "linsert") return ListSearch{.element = args[3], .matches = 1};
  if (command.name == "lrem") {
    const auto count = parse_integer(args[2]);
    if (!count || *count < -never) return std::nullopt;
    return ListSearch{.element = args[3], .matches = magnitude(*count), .from_the_end = *count < 0};
  }
  if (command.name != "lpos") return std::nullopt;
  std::string nothing;
  RespWriter discarded(nothing, RespVersion::resp3, 0);
  PositionOptions options;
  if (!read_position_options(args.subspan(3), options, discarded)) return std::nullopt;
  const std::size_t wanted = magnitude(options.count.value_or(1));
  return ListSearch{.element = args[2],
                    .matches = wanted == 0 ? 0 : magnitude(options.rank) - 1 + wanted,
                    .from_the_end = options.rank < 0,
                    .max_compared = magnitude(options.max_compared)};
}

std::span<const CommandSpec> list_commands() { return list_table; }

}  // namespace keelkv
