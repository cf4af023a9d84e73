// Unions, intersections and differences of sorted sets. A plain set counts as one whose scores are all 1.
#include <algorithm>
#include <cmath>
#include <memory>
#include <optional>
#include <tuple>
#include <unordered_set>
#include <vector>

#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/sorted_set_ranges.hpp"
#include "keelkv/commands/typed_values.hpp"

namespace keelkv {

namespace {

enum class SetOperation : std::uint8_t { unite, intersect, subtract };
enum class SetResult : std::uint8_t { reply, store, count };
enum class Aggregate : std::uint8_t { sum, min, max };

// A set or sorted set, or a key that does not exist.
class Operand {
 public:
  Operand(const KvStore::Entry* entry, std::size_t position)
      : plain_(value_of<SetValue>(entry)), sorted_(value_of<SortedSetValue>(entry)), position_(position) {}

  [[nodiscard]] bool exists() const { return plain_ != nullptr || sorted_ != nullptr; }
  [[nodiscard]] std::size_t size() const { return plain_ != nullptr ? plain_->size() : exists() ? sorted_->size() : 0; }
  // Its position among the command's keys.
  [[nodiscard]] std::size_t position() const { return position_; }

  [[nodiscard]] SortedSetValue::Ranked at(std::size_t i) const {
    if (plain_ != nullptr) return {1, plain_->members().at(i).first};
    const auto& member = sorted_->members().at(i);
    return {member.second.value, member.first};
  }
  [[nodiscard]] std::optional<double> score(const HashedKey& member) const {
    if (plain_ != nullptr) return plain_->contains(member) ? std::optional(1.0) : std::nullopt;
    return exists() ? sorted_->score(member) : std::nullopt;
  }

 private:
  const SetValue* plain_;
  const SortedSetValue* sorted_;
  std::size_t position_;
};

struct Combination {
  std::vector<Operand> operands;
  std::vector<double> weights;  // by position; empty: all are 1
  Aggregate aggregate = Aggregate::sum;
  bool with_scores = false;
  std::size_t limit = 0;  // 0: none

  // The product is rounded before it is added. Some processors would fuse both steps, and replicas would differ.
  [[nodiscard]] double weighted(double score, const Operand& operand) const {
    const volatile double product = weights.empty() ? score : score * weights[operand.position()];
    return product;
  }
  [[nodiscard]] double aggregated(double old, double score) const {
    if (aggregate == Aggregate::sum) return old + score;
    return aggregate == Aggregate::min ? std::min(old, score) : std::max(old, score);
  }
};

// Infinity minus infinity, and 0 times infinity, count as 0.
double zero_if_nan(double score) { return std::isnan(score) ? 0 : score; }

void unite_into(SortedSetValue& result, const Combination& combination) {
  for (const Operand& operand : combination.operands) {
    for (std::size_t i = 0; i < operand.size(); ++i) {
      const auto [plain_score, name] = operand.at(i);
      const HashedKey member(name);
      const double score = zero_if_nan(combination.weighted(plain_score, operand));
      const auto old = result.score(member);
      result.set(member, old ? zero_if_nan(combination.aggregated(*old, score)) : score);
    }
  }
}

void intersect_into(SortedSetValue& result, const Combination& combination) {
  const Operand& smallest = combination.operands.front();
  for (std::size_t i = 0; i < smallest.size() && (combination.limit == 0 || result.size() < combination.limit); ++i) {
    const auto [plain_score, name] = smallest.at(i);
    const HashedKey member(name);
    double score = zero_if_nan(combination.weighted(plain_score, smallest));
    const auto has_member = [&](const Operand& operand) {
      const auto other = operand.score(member);
      if (other) score = zero_if_nan(combination.aggregated(score, combination.weighted(*other, operand)));
      return other.has_value();
    };
    if (std::all_of(combination.operands.begin() + 1, combination.operands.end(), has_member))
      result.set(member, score);
  }
}

void subtract_into(SortedSetValue& result, const Combination& combination) {
  const Operand& first = combination.operands.front();
  for (std::size_t i = 0; i < first.size(); ++i)
    result.set(first.at(i).second, first.at(i).first);
  for (const Operand& operand : std::span(combination.operands).subspan(1)) {
    for (std::size_t i = 0; i < operand.size() && !result.empty(); ++i)
      result.remove(operand.at(i).second);
  }
}

// Scores are added in Redis's order, from the smallest set on, because the order affects the rounding.
std::unique_ptr<SortedSetValue> combine_operands(SetOperation operation, Combination& combination) {
  if (operation != SetOperation::subtract) {
    std::ranges::sort(combination.operands, {},
                      [](const Operand& operand) { return std::tuple(operand.size(), operand.position()); });
  }
  auto result = std::make_unique<SortedSetValue>();
  switch (operation) {
    case SetOperation::unite: unite_into(*result, combination); break;
    case SetOperation::intersect: intersect_into(*result, combination); break;
    case SetOperation::subtract: subtract_into(*result, combination); break;
  }
  return result;
}

// The keys after the number at the front of `rest`. Empty if the number is invalid.
Args counted_keys(Args rest) {
  const auto count = parse_integer(rest[0]);
  const bool is_valid = count && *count >= 1 && *count < as_integer(rest.size());
  return is_valid ? rest.subspan(1, static_cast<std::size_t>(*count)) : Args();
}

// `find` looks up a key. False if an error was replied. Naming a key again repeats its work, which no stored value
// limits, so there is a limit of its own. It must never change.
template <class Find>
bool read_operands(Args keys, Find find, Combination& combination, RespWriter& reply) {
  constexpr std::size_t most_repeated_memory = 256u << 20;
  std::unordered_set<const KvStore::Entry*> seen;
  std::size_t repeated = 0;
  for (const std::string_view key : keys) {
    const KvStore::Entry* const entry = find(key);
    const Operand& operand = combination.operands.emplace_back(entry, combination.operands.size());
    if (entry == nullptr) continue;
    if (!operand.exists()) return reply.error(errors::wrong_type), false;
    if (!seen.insert(entry).second) repeated += memory_of(entry->second.value.value);
  }
  if (repeated > most_repeated_memory) reply.error("ERR the keys that are named more than once hold more than 256 MiB");
  return repeated <= most_repeated_memory;
}

// Parses one option. Returns the number of its words, or 0 if an error was replied.
std::size_t read_combination_option(Args rest, SetOperation operation, SetResult result, Combination& combination,
                                    RespWriter& reply) {
  const auto is = [&](std::size_t i, std::string_view word) { return equal_ignoring_case(rest[i], word); };
  const bool has_weights = operation != SetOperation::subtract && result != SetResult::count;
  const std::size_t keys = combination.operands.size();
  if (has_weights && rest.size() > keys && is(0, "weights")) {
    combination.weights.clear();
    for (const std::string_view text : rest.subspan(1, keys)) {
      const auto weight = parse_double(text);
      if (!weight) return reply.error("ERR weight value is not a float"), 0;
      combination.weights.push_back(*weight);
    }
    return 1 + keys;
  }
  if (has_weights && rest.size() >= 2 && is(0, "aggregate") && (is(1, "sum") || is(1, "min") || is(1, "max"))) {
    combination.aggregate = is(1, "sum") ? Aggregate::sum : is(1, "min") ? Aggregate::min : Aggregate::max;
    return 2;
  }
  if (result == SetResult::reply && is(0, "withscores")) {
    combination.with_scores = true;
    return 1;
  }
  if (result != SetResult::count || rest.size() < 2 || !is(0, "limit")) return reply.error(errors::syntax), 0;
  const auto limit = parse_integer(rest[1]);
  if (!limit || *limit < 0) return reply.error("ERR LIMIT can't be negative"), 0;
  combination.limit = static_cast<std::size_t>(*limit);
  return 2;
}

template <class Find>
std::optional<Combination> read_combination(Args args, SetOperation operation, SetResult result, Find find,
                                            RespWriter& reply) {
  Args rest = args.subspan(result == SetResult::store ? 2 : 1);
  const Args keys = counted_keys(rest);
  if (keys.empty()) {
    const auto count = parse_integer(rest[0]);
    if (!count || *count > 0) return reply.error(count ? errors::syntax : errors::not_an_integer), std::nullopt;
    const std::string_view name = CommandTable::get().find(args[0])->name;
    return reply.error(fmt::format("ERR at least 1 input key is needed for '{}' command", name)), std::nullopt;
  }
  Combination combination;
  if (!read_operands(keys, find, combination, reply)) return std::nullopt;
  for (rest = rest.subspan(1 + keys.size()); !rest.empty();) {
    const std::size_t words = read_combination_option(rest, operation, result, combination, reply);
    if (words == 0) return std::nullopt;
    rest = rest.subspan(words);
  }
  return combination;
}

// ZUNION numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX] [WITHSCORES], and
// ZINTERCARD numkeys key [key ...] [LIMIT limit]
template <SetOperation operation, SetResult kind>
void reply_combination(KvView& view, Args args, RespWriter& reply) {
  auto combination = read_combination(args, operation, kind, [&](auto key) { return view.find(key); }, reply);
  if (!combination) return;
  const auto result = combine_operands(operation, *combination);
  if (kind == SetResult::count) return reply.integer(as_integer(result->size()));
  combination->with_scores ? reply.array_of_pairs(result->size()) : reply.array(result->size());
  result->walk(0, result->size(), false, [&](const auto& ranked) {
    if (combination->with_scores) reply.pair();
    reply.bulk(ranked.second);
    if (combination->with_scores) reply.number(ranked.first);
  });
}

// ZUNIONSTORE destination numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX]
template <SetOperation operation>
void store_combination(KvStore& store, Args args, RespWriter& reply) {
  auto combination =
      read_combination(args, operation, SetResult::store, [&](auto key) { return store.find(key); }, reply);
  if (combination) store_sorted_set(store, args[1], combine_operands(operation, *combination), reply);
}

template <SetOperation operation, SetResult kind>
CostEstimate estimate_combination(const KvStore& store, Args args) {
  const Args keys = counted_keys(args.subspan(kind == SetResult::store ? 2 : 1));
  std::optional<CostEstimate> first;
  std::optional<CostEstimate> smallest;
  std::size_t fewest = 0;
  CostEstimate all;
  for (const std::string_view key : keys) {
    const KvStore::Entry* const entry = store.look(key);
    const std::size_t members = entry == nullptr ? 0 : elements_of(entry->second.value.value);
    const CostEstimate cost = cost_of_sorted_set(members, entry == nullptr ? 0 : memory_of(entry->second.value.value));
    if (!first) first = cost;
    if (!smallest || members < fewest) std::tie(smallest, fewest) = std::tuple(cost, members);
    all = {all.growth + cost.growth, all.steps + cost.steps};
  }
  if (keys.empty()) return {};
  const CostEstimate& bound = operation == SetOperation::unite      ? all
                              : operation == SetOperation::subtract ? *first
                                                                    : *smallest;
  // Looking a member up takes about an eighth of the steps for adding it.
  const std::uint64_t steps =
      operation == SetOperation::intersect ? bound.steps + keys.size() * bound.steps / 8 : all.steps;
  return {.growth = kind == SetResult::store ? bound.growth + args[1].size() + new_key_overhead : 0,
          .steps = steps + args.size()};
}

std::vector<std::string_view> keys_of_stored_combination(Args args) {
  const Args sources = counted_keys(args.subspan(2));
  if (sources.empty()) return {};
  std::vector<std::string_view> keys{args[1]};
  keys.insert(keys.end(), sources.begin(), sources.end());
  return keys;
}

template <SetOperation operation, SetResult kind = SetResult::reply>
constexpr CommandSpec combining_read(std::string_view name, std::string_view summary) {
  return since_2({name, -3, reply_combination<operation, kind>, {.counted_by = 1}, "sorted-set", summary, Cost::unites},
                 estimate_combination<operation, kind>);
}

template <SetOperation operation>
constexpr CommandSpec combining_write(std::string_view name, std::string_view summary) {
  const KeyPositions keys{1, 1, 1, 0, keys_of_stored_combination};
  return since_2({name, -4, store_combination<operation>, keys, "sorted-set", summary, Cost::stores_union},
                 estimate_combination<operation, SetResult::store>);
}

const CommandSpec sorted_algebra_table[] = {
    combining_read<SetOperation::subtract>(
        "zdiff", "Returns the first set without the members of the others: numkeys key ... [WITHSCORES]."),
    combining_write<SetOperation::subtract>("zdiffstore", "Like ZDIFF, but stores the result in a key."),
    combining_read<SetOperation::intersect>("zinter", "Returns the intersection of sets; the arguments are ZUNION's."),
    combining_read<SetOperation::intersect, SetResult::count>(
        "zintercard", "Returns the size of the intersection of sets: numkeys key ... [LIMIT n]."),
    combining_write<SetOperation::intersect>("zinterstore", "Like ZINTER, but stores the result in a key."),
    combining_read<SetOperation::unite>(
        "zunion",
        "Returns the union of sets: numkeys key ... [WEIGHTS n ...] [AGGREGATE SUM | MIN | MAX] [WITHSCORES]."),
    combining_write<SetOperation::unite>("zunionstore", "Like ZUNION, but stores the result in a key."),
};

}  // namespace

std::span<const CommandSpec> sorted_algebra_commands() { return sorted_algebra_table; }

}  // namespace keelkv
