// SORT and SORT_RO.
#include <algorithm>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/typed_values.hpp"

namespace keelkv {

namespace {

// Patterns multiply the work, so no stored value limits it. These numbers must never change.
constexpr std::size_t max_sorted_values = 1u << 20;
constexpr std::size_t max_sorted_bytes = 64u << 20;
constexpr std::string_view too_much_to_sort =
    "ERR SORT handles at most 1048576 values and 64 MiB, including those that BY and GET look up";

struct SortRequest {
  bool is_descending = false;
  bool is_alphabetic = false;
  bool keeps_order = false;  // BY with a pattern that has no '*'
  std::int64_t skip = 0;
  std::int64_t most = -1;
  std::optional<std::string_view> by;
  std::vector<std::string_view> gets;
  std::optional<std::string_view> destination;
};

std::expected<SortRequest, std::string_view> parse_sort(Args args) {
  SortRequest request;
  for (std::size_t i = 2; i < args.size(); ++i) {
    const auto is = [&](std::string_view option, std::size_t values) {
      return i + values < args.size() && equal_ignoring_case(args[i], option);
    };
    if (is("asc", 0) || is("desc", 0)) {
      request.is_descending = is("desc", 0);
    } else if (is("alpha", 0)) {
      request.is_alphabetic = true;
    } else if (is("limit", 2)) {
      const auto skip = parse_integer(args[++i]);
      const auto most = parse_integer(args[++i]);
      if (!skip || !most) return std::unexpected(errors::not_an_integer);
      request.skip = *skip;
      request.most = *most;
    } else if (is("store", 1) && equal_ignoring_case(args[0], "sort")) {
      request.destination = args[++i];
    } else if (is("by", 1)) {
      request.by = args[++i];
      request.keeps_order = request.keeps_order || !request.by->contains('*');
    } else if (is("get", 1)) {
      request.gets.push_back(args[++i]);
    } else {
      return std::unexpected(errors::syntax);
    }
  }
  if (request.keeps_order) request.by.reset();
  return request;
}

using SortValue = std::optional<std::string_view>;  // none if a pattern finds nothing

// The element replaces the pattern's first '*': "age:*" finds a string, and "user:*->age" a field of a hash. "#" is the
// element itself.
template <class Find>
SortValue value_by_pattern(std::string_view pattern, std::string_view element, Find find) {
  if (pattern == "#") return element;
  const std::size_t star = pattern.find('*');
  if (star == std::string_view::npos) return std::nullopt;
  const std::size_t arrow = pattern.find("->", star);
  const bool has_field = arrow != std::string_view::npos && arrow + 2 < pattern.size();
  std::string key(has_field ? pattern.substr(0, arrow) : pattern);
  key.replace(star, 1, element);
  const KvStore::Entry* const entry = find(key);
  if (!has_field) {
    const StringValue* const string = value_of<StringValue>(entry);
    return string == nullptr ? SortValue() : SortValue(string->text());
  }
  const HashValue* const hash = value_of<HashValue>(entry);
  const std::string* const field = hash == nullptr ? nullptr : hash->get(pattern.substr(arrow + 2));
  return field == nullptr ? SortValue() : SortValue(*field);
}

struct SortRow {
  std::string_view element;
  SortValue by;
  double score = 0;
  std::size_t first_output = 0;  // in SortTable::outputs
};

// Everything that one SORT reads. It points into the store.
struct SortTable {
  std::vector<SortRow> rows;
  std::vector<SortValue> outputs;  // `outputs_per_row` for each row
  std::size_t outputs_per_row = 1;
  std::size_t bytes = 0;  // of all values, and of the keys that patterns formed
  bool has_order = true;  // false for a set
};

// False if the value is not a list, set or sorted set.
bool add_rows(const KvValue& value, SortTable& table) {
  const auto add = [&](std::string_view element) {
    table.rows.push_back({.element = element, .by = element});
    table.bytes += element.size();
  };
  if (const auto* const list = value_as<ListValue>(value)) {
    for (const ListValue::Element& element : list->elements())
      add(element.text);
  } else if (const auto* const set = value_as<SetValue>(value)) {
    table.has_order = false;
    for (std::size_t i = 0; i < set->size(); ++i)
      add(set->members().at(i).first);
  } else if (const auto* const sorted = value_as<SortedSetValue>(value)) {
    sorted->walk(0, sorted->size(), false, [&](const auto& ranked) { add(ranked.second); });
  }
  return !table.rows.empty();
}

// `find` looks up a key, and must not change the store.
template <class Find>
std::expected<SortTable, std::string_view> read_sort_table(std::string_view key, const SortRequest& request,
                                                           Find find) {
  SortTable table;
  const KvStore::Entry* const entry = find(key);
  if (entry == nullptr) return table;
  const std::size_t patterns = request.gets.size() + (request.by ? 1 : 0);
  if (elements_of(entry->second.value.value) > max_sorted_values / (1 + patterns))
    return std::unexpected(too_much_to_sort);
  if (!add_rows(entry->second.value.value, table)) return std::unexpected(errors::wrong_type);
  table.outputs_per_row = std::max<std::size_t>(1, request.gets.size());
  const auto look_up_value = [&](std::string_view pattern, std::string_view element) {
    table.bytes += pattern.size() + element.size();
    const SortValue value = table.bytes > max_sorted_bytes ? SortValue() : value_by_pattern(pattern, element, find);
    table.bytes += value.value_or("").size();
    return value;
  };
  for (SortRow& row : table.rows) {
    if (request.by) row.by = look_up_value(*request.by, row.element);
    row.first_output = table.outputs.size();
    if (request.gets.empty()) table.outputs.emplace_back(row.element);
    for (const std::string_view pattern : request.gets)
      table.outputs.push_back(look_up_value(pattern, row.element));
  }
  if (table.bytes > max_sorted_bytes) return std::unexpected(too_much_to_sort);
  return table;
}

// As in Redis, leading blanks are allowed, a zero byte ends the number, and nothing at all counts as 0.
std::optional<double> score_to_sort_by(std::string_view text) {
  text = text.substr(0, text.find('\0'));
  if (text.empty()) return 0;
  return parse_double(text.substr(std::min(text.find_first_not_of(' '), text.size())));
}

// Texts are compared by their bytes, in any locale. Rows that compare equal are equal, so the result does not depend on
// the sorting algorithm. False if a value is not a number.
bool sort_rows(SortTable& table, const SortRequest& request) {
  if (!request.keeps_order && !request.is_alphabetic) {
    for (SortRow& row : table.rows) {
      const auto score = score_to_sort_by(row.by.value_or(""));
      if (!score) return false;
      row.score = *score;
      row.by.reset();
    }
  }
  if (!request.keeps_order || !table.has_order)
    std::ranges::sort(table.rows, {}, [](const SortRow& row) { return std::tie(row.score, row.by, row.element); });
  if (request.is_descending) std::ranges::reverse(table.rows);
  return true;
}

// The values to reply with or to store.
template <class Find>
std::expected<std::vector<SortValue>, std::string_view> sorted_values(std::string_view key, const SortRequest& request,
                                                                      Find find) {
  auto table = read_sort_table(key, request, find);
  if (!table) return std::unexpected(table.error());
  if (!sort_rows(*table, request)) return std::unexpected("ERR One or more scores can't be converted into double");
  std::span<const SortRow> rows = table->rows;
  rows = rows.subspan(static_cast<std::size_t>(std::clamp<std::int64_t>(request.skip, 0, as_integer(rows.size()))));
  if (request.most >= 0) rows = rows.first(std::min(static_cast<std::size_t>(request.most), rows.size()));
  std::vector<SortValue> values;
  for (const SortRow& row : rows) {
    for (std::size_t i = 0; i < table->outputs_per_row; ++i)
      values.push_back(table->outputs[row.first_output + i]);
  }
  return values;
}

void reply_sorted(const std::vector<SortValue>& values, RespWriter& reply) {
  reply.array(values.size());
  for (const SortValue& value : values)
    value ? reply.bulk(*value) : reply.null();
}

auto finder_of_living_keys(const KvStore& store) {
  return [&store](std::string_view key) {
    const KvStore::Entry* const entry = store.look(key);
    return entry == nullptr || store.is_expired_key(*entry) ? nullptr : entry;
  };
}

// SORT key [BY pattern] [LIMIT skip count] [GET pattern ...] [ASC | DESC] [ALPHA] [STORE destination]
void sort_key(KvStore& store, Args args, RespWriter& reply) {
  const auto request = parse_sort(args);
  if (!request) return reply.error(request.error());
  const auto values = sorted_values(args[1], *request, finder_of_living_keys(store));
  if (!values) return reply.error(values.error());
  if (!request->destination) return reply_sorted(*values, reply);
  auto list = std::make_unique<ListValue>();
  for (const SortValue& value : *values)
    list->push_back(ListValue::Element(value.value_or("")));
  if (!list->empty()) {
    store.put(*request->destination, std::move(list), never);
  } else if (KvStore::Entry* const old = store.find(*request->destination)) {
    store.erase(*old);
  }
  reply.integer(as_integer(values->size()));
}

void sort_read_only(KvView& view, Args args, RespWriter& reply) {
  const auto request = parse_sort(args);
  if (!request) return reply.error(request.error());
  const auto values = sorted_values(args[1], *request, [&](std::string_view key) { return view.find(key); });
  values ? reply_sorted(*values, reply) : reply.error(values.error());
}

// Only the lookups show how large the values are. The estimate ignores LIMIT.
CostEstimate estimate_sort(const KvStore& store, Args args) {
  constexpr std::uint64_t steps_per_value = 32;
  constexpr std::uint64_t bytes_per_step = 16;  // the bytes are compared several times
  constexpr std::uint64_t list_element_overhead = 48;
  const auto request = parse_sort(args);
  if (!request) return {};
  const auto table = read_sort_table(args[1], *request, finder_of_living_keys(store));
  if (!table) return {.steps = table.error() == too_much_to_sort ? steps_per_value * max_sorted_values : 0};
  CostEstimate cost{.steps = steps_per_value * (table->rows.size() + table->outputs.size()) + args.size() +
                             table->bytes / bytes_per_step};
  if (!request->destination) return cost;
  cost.growth = request->destination->size() + new_key_overhead;
  for (const SortValue& value : table->outputs)
    cost.growth += list_element_overhead + value.value_or("").size();
  return cost;
}

std::vector<std::string_view> keys_of_sort(Args args) {
  const auto request = parse_sort(args);
  if (request && request->destination) return {args[1], *request->destination};
  return {args[1]};
}

const CommandSpec sort_table[] = {
    since_2({"sort",
             -2,
             sort_key,
             {1, 1, 1, 0, keys_of_sort},
             "generic",
             "Sorts a list or set: [BY pattern] [LIMIT skip count] [GET pattern ...] [DESC] [ALPHA] [STORE key].",
             Cost::copies},
            estimate_sort),
    since_2({"sort_ro", -2, sort_read_only, one_key, "generic", "As SORT, without STORE.", Cost::searches},
            estimate_sort),
};

}  // namespace

std::optional<std::string_view> key_pattern_of(const CommandSpec& command, Args args) {
  if (command.estimate != estimate_sort) return std::nullopt;
  const auto request = parse_sort(args);
  if (!request) return std::nullopt;
  const auto found = std::ranges::find_if(request->gets, [](std::string_view get) { return get.contains('*'); });
  return found == request->gets.end() ? request->by : *found;
}

std::span<const CommandSpec> sort_commands() { return sort_table; }

}  // namespace keelkv
