#include "keelkv/commands/cost.hpp"

#include <algorithm>
#include <limits>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/data/kv_store.hpp"

namespace keelkv {

namespace {

constexpr std::uint64_t element_overhead = 200;  // for each argument: it may become a key or a member of a set

// Steps of about 20 ns: for each element that is skipped, looked up in a set, or inserted
// into a new collection.
constexpr std::uint64_t to_pass = 1;
constexpr std::uint64_t to_find = 5;
constexpr std::uint64_t to_add = 64;
constexpr std::uint64_t to_unpack = 4;  // for each byte of a payload
constexpr std::uint64_t lcs_cells_in_a_step = 8;
constexpr std::uint64_t most_lcs_cells = 16u << 20;  // LCS refuses to use more

std::uint64_t bytes_in(Args args) {
  std::uint64_t bytes = args.size() * element_overhead;
  for (const std::string_view arg : args)
    bytes += arg.size();
  return bytes;
}

const KvValue* value_at(const KvStore& store, std::string_view key) {
  const KvStore::Entry* const entry = store.look(key);
  return entry == nullptr ? nullptr : &entry->second.value.value;
}

// SETRANGE and SETBIT extend a string up to a position. An invalid position changes nothing.
std::uint64_t bytes_up_to(const KvStore& store, Args args, std::int64_t units_in_a_byte) {
  const auto position = parse_integer(args[2]);
  if (!position || *position < 0) return 0;
  const auto end = static_cast<std::uint64_t>(*position / units_in_a_byte);
  const KvValue* const value = value_at(store, args[1]);
  const std::uint64_t there = value == nullptr ? 0 : memory_of(*value);
  return end > max_value_bytes || end < there ? 0 : end - there;
}

// "1e4900" has 4,900 digits. Reading and writing a digit takes at most one step.
std::uint64_t digits_in(std::string_view number) {
  constexpr std::size_t most = 5120;
  if (number.size() >= most) return 0;  // refused anyway
  return number.find_first_of("eEpP") == std::string_view::npos ? number.size() : most;
}

// The number of digits of the result of INCRBYFLOAT and HINCRBYFLOAT.
std::uint64_t digits_of_sum(const KvStore& store, Args args) {
  const KvValue* const value = value_at(store, args[1]);
  const auto* const string = value == nullptr ? nullptr : value_as<StringValue>(*value);
  const auto* const hash = value == nullptr ? nullptr : value_as<HashValue>(*value);
  const std::string* const old = string != nullptr ? &string->text() : hash != nullptr ? hash->get(args[2]) : nullptr;
  return digits_in(args.back()) + (old == nullptr ? 0 : digits_in(*old));
}

std::uint64_t lcs_cells(const KvStore& store, Args args) {
  std::uint64_t cells = 1;
  for (const std::string_view key : args.subspan(1, 2)) {
    const KvValue* const value = value_at(store, key);
    cells *= value == nullptr ? 0 : std::min<std::uint64_t>(memory_of(*value), most_lcs_cells);
  }
  return std::min(cells, most_lcs_cells);
}

// The steps needed to go through a whole value.
template <std::uint64_t for_each>
std::uint64_t steps_through(const KvValue& value) {
  return for_each * elements_of(value) + memory_of(value) / bytes_in_a_step;
}

template <class Measure>
std::uint64_t sum(const KvStore& store, std::span<const std::string_view> keys, Measure measure) {
  std::uint64_t total = 0;
  for (const std::string_view key : keys) {
    if (const KvValue* const value = value_at(store, key)) total += measure(*value);
  }
  return total;
}

// The smallest measure among the keys' values. An intersection is at most as large as its smallest set.
template <class Measure>
std::uint64_t least(const KvStore& store, std::span<const std::string_view> keys, Measure measure) {
  std::uint64_t found = std::numeric_limits<std::uint64_t>::max();
  for (const std::string_view key : keys) {
    const KvValue* const value = value_at(store, key);
    found = std::min<std::uint64_t>(found, value == nullptr ? 0 : measure(*value));
  }
  return keys.empty() ? 0 : found;
}

bool searches_list(const CommandSpec& command) {
  return (command.cost == Cost::searches || command.cost == Cost::searches_and_frees) && command.group == "list";
}

std::uint64_t steps_for_growth(const CommandSpec& command, Args args, const KvStore& store) {
  return 1 + growth_of(command, args, store) / bytes_in_a_step;
}

std::uint64_t steps_of_whole_search(const CommandSpec& command, Args args, const KvStore& store) {
  return steps_for_growth(command, args, store) + sum(store, keys_of(command, args), steps_through<to_pass>);
}

// Follows a search in a list for up to `horizon` elements. One that goes further counts as a whole search. A step for
// each element also pays for moving it, since the side that moves is no longer than the side that was searched.
std::uint64_t steps_of_search(const CommandSpec& command, Args args, const KvStore& store,
                              std::size_t horizon = std::numeric_limits<std::size_t>::max()) {
  const bool can_be_short = store.version() >= first_version_with_short_searches && searches_list(command);
  const auto search = can_be_short ? list_search_of(command, args) : std::nullopt;
  const KvValue* const value = search ? value_at(store, args[1]) : nullptr;
  const auto* const list = value == nullptr ? nullptr : value_as<ListValue>(*value);
  if (list == nullptr) return steps_of_whole_search(command, args, store);
  const std::size_t end = search->max_compared == 0 ? list->size() : std::min(search->max_compared, list->size());
  const std::uint64_t hash = hash_bytes(search->element);
  std::size_t compared = 0;
  std::size_t matches = 0;
  const auto is_over = [&] { return compared == end || (matches > 0 && matches == search->matches); };
  const auto follow = [&](auto candidate) {
    for (; !is_over() && compared < horizon; ++compared, ++candidate) {
      if (candidate->hash == hash && candidate->text == search->element) ++matches;
    }
  };
  search->from_the_end ? follow(list->elements().rbegin()) : follow(list->elements().begin());
  if (!is_over()) return steps_of_whole_search(command, args, store);
  return steps_for_growth(command, args, store) + to_pass * compared +
         matches * search->element.size() / bytes_in_a_step;
}

// What an UndoLog copies besides the arguments: an element that moves between lists, and the key for each operation of
// BITFIELD, which has at least three arguments.
std::uint64_t copied_bytes(const CommandSpec& command, Args args, const KvStore& store) {
  if (command.name == "bitfield") return args.size() / 3 * args[1].size();
  if (!moves_between_lists(command)) return 0;
  const KvValue* const value = value_at(store, args[1]);
  const auto* const list = value == nullptr ? nullptr : value_as<ListValue>(*value);
  if (list == nullptr || list->empty()) return 0;
  const bool takes_first = command.name.ends_with("lmove") && equal_ignoring_case(args[3], "left");
  return (takes_first ? list->elements().front() : list->elements().back()).text.size();
}

}  // namespace

std::uint64_t growth_of(const CommandSpec& command, Args args, const KvStore& store) {
  if (command.estimate != nullptr) return command.estimate(store, args).growth;
  switch (command.cost) {
    case Cost::frees:
    case Cost::stores_nothing:
    case Cost::renames:
    case Cost::runs_script:
    case Cost::searches_and_frees: return 0;
    case Cost::fills_bytes: return bytes_in(args) + bytes_up_to(store, args, 1);
    case Cost::fills_bits: return bytes_in(args) + bytes_up_to(store, args, 8);
    case Cost::calculates: return bytes_in(args) + digits_of_sum(store, args);
    case Cost::copies: return bytes_in(args) + sum(store, args.subspan(1, 1), memory_of);
    case Cost::stores_union: return bytes_in(args) + sum(store, args.subspan(2), memory_of);
    case Cost::stores_intersection: return bytes_in(args) + least(store, args.subspan(2), memory_of);
    default: return bytes_in(args);
  }
}

bool moves_between_lists(const CommandSpec& command) {
  return command.name.ends_with("lmove") || command.name.ends_with("poplpush");
}

bool fits_memory(std::uint64_t growth, const KvStore& store, std::uint64_t max_memory) {
  const std::uint64_t used = store.memory();
  return max_memory == 0 || growth == 0 || (used < max_memory && growth <= max_memory - used);
}

std::uint64_t steps_of(const CommandSpec& command, Args args, const KvStore& store) {
  if (command.estimate != nullptr) {
    const CostEstimate estimate = command.estimate(store, args);
    return 1 + estimate.growth / bytes_in_a_step + estimate.steps;
  }
  const std::uint64_t made = steps_for_growth(command, args, store);
  switch (command.cost) {
    case Cost::searches:
    case Cost::searches_and_frees: return steps_of_search(command, args, store);
    case Cost::stores_nothing: return made + bytes_in(args) / bytes_in_a_step;
    case Cost::calculates: return made + digits_of_sum(store, args);
    case Cost::copies: return made + sum(store, args.subspan(1, 1), steps_through<to_add>);
    case Cost::unites: return made + sum(store, keys_of(command, args), steps_through<to_add>);
    case Cost::stores_union: return made + sum(store, args.subspan(2), steps_through<to_add>);
    case Cost::intersects: return made + args.size() * least(store, keys_of(command, args), steps_through<to_find>);
    case Cost::stores_intersection:
      return made + args.size() * least(store, args.subspan(2), steps_through<to_find>) +
             least(store, args.subspan(2), steps_through<to_add>);
    case Cost::looks_at_all_keys: return made + store.keys().size();
    case Cost::skips_expired_keys: return made + store.count_expired(store.now());
    case Cost::aligns: return made + lcs_cells(store, args) / lcs_cells_in_a_step;
    default: return made;
  }
}

TransactionSteps::TransactionSteps(std::span<const CommandSpec* const> commands)
    : has_list_search_(std::ranges::any_of(commands, [](const CommandSpec* each) { return searches_list(*each); })) {}

std::uint64_t TransactionSteps::of_next(const CommandSpec& command, Args args, const KvStore& store) {
  if (!has_list_search_ || store.version() < first_version_with_short_searches) return steps_of(command, args, store);
  const auto search = list_search_of(command, args);
  const bool may_miss =
      search && (changed_otherwise_.contains(args[1]) || removed_.contains({args[1], search->element}));
  const std::uint64_t steps = may_miss ? steps_of_whole_search(command, args, store) : steps_of(command, args, store);
  const std::uint64_t for_inserted = search ? to_pass * inserted_ : 0;
  if (command.is_write()) note_write(command, args);
  return steps + for_inserted;
}

void TransactionSteps::note_write(const CommandSpec& command, Args args) {
  if (command.name == "lrem") {
    removed_.emplace(args[1], args[3]);
  } else if (command.name == "linsert") {
    ++inserted_;
  } else if (command.name.starts_with("lpush") || command.name.starts_with("rpush")) {
    inserted_ += args.size() - 2;
  } else {
    for (const std::string_view key : keys_of(command, args))
      changed_otherwise_.insert(key);
  }
}

std::uint64_t steps_to_record(const CommandSpec& command, Args args, const KvStore& store) {
  constexpr std::uint64_t for_a_change = 40;
  std::uint64_t changes = 1;
  if (command.name.starts_with("flush"))
    changes = command.name == "flushall" ? store.total_keys() : store.keys().size();
  return changes * for_a_change + copied_bytes(command, args, store) / bytes_in_a_step;
}

std::uint64_t bytes_to_record(const CommandSpec& command, Args args, const KvStore& store) {
  return growth_of(command, args, store) + copied_bytes(command, args, store);
}

AdmissionCost admission_cost_of(const CommandSpec& command, Args args, const KvStore& store) {
  // The minimum for commands that read whole values: writes in flight may put a large value in a key that is still
  // empty.
  constexpr std::uint64_t least_steps = 1u << 15;
  // Beyond the elements that the writes in flight can remove, but short, because a write that waits is estimated often.
  constexpr std::size_t search_horizon = 1024;
  // The estimate of SORT reads all that SORT does. That is too slow for a command that is only queued or has to wait,
  // so its growth is left to the replicas.
  if (command.estimate != nullptr && command.name.starts_with("sort"))
    return {.steps = std::max(least_steps, sum(store, args.subspan(1, 1), steps_through<to_add>))};
  // The same holds for RESTORE. The size of its payload stands in for both figures.
  if (command.cost == Cost::unpacks) return {.growth = bytes_in(args), .steps = to_unpack * args[3].size()};
  const std::uint64_t growth = command.is_write() ? growth_of(command, args, store) : 0;
  if (searches_list(command))
    return {.growth = growth, .steps = std::max(least_steps, steps_of_search(command, args, store, search_horizon))};
  if (command.estimate != nullptr && command.cost == Cost::arguments)
    return {.growth = growth, .steps = steps_of(command, args, store)};
  switch (command.cost) {
    case Cost::arguments:
    case Cost::stores_nothing:
    case Cost::frees: return {.growth = growth};
    case Cost::runs_script: return {.steps = expected_script_steps(command, args, store)};
    case Cost::renames: return {.name_growth = args[2].size() - std::min(args[1].size(), args[2].size())};
    case Cost::fills_bytes:
    case Cost::fills_bits:
    case Cost::calculates: return {.growth = growth, .steps = steps_of(command, args, store)};
    default: return {.growth = growth, .steps = std::max(least_steps, steps_of(command, args, store))};
  }
}

}  // namespace keelkv
