// The commands, queries and replies of the recipes. docs/internals/formats.md describes their bytes.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "core/wire/fields.hpp"
#include "keel/recipes/machine.hpp"

namespace keel::recipes {

using Milliseconds = std::chrono::milliseconds;

inline constexpr WallTime never = WallTime::max();
inline constexpr Milliseconds shortest_lease{100};
inline constexpr Milliseconds longest_time = std::chrono::days(36'500);

// The comments name the fields of a Request that an operation uses besides `name`, and then those of its Answer. Add new
// operations at the end, and behind a format level.
enum class Operation : std::uint8_t {
  // Queries.
  get_index,   // any name; only Answer::index
  get_item,    // key; items
  list_items,  // key (the prefix), value (the first key); items, has_more, number (the revision), token (the map's size)
  get_changes,  // key (the prefix), token (the revision); as list_items
  get_holder,  // subject (a claim); token, items (the value), number (that claim's Place), ready (the claims before it)
  get_size,    // of a queue; ready, delayed, taken
  get_count,   // number
  // Commands.
  put_item,     // key, value, time (the ttl), if_value, if_version; number (the version)
  erase_item,   // key, if_value, if_version
  acquire,      // subject (the claim), time (the lease), key (the process), value, waits; token
  renew,        // subject, time
  release,      // subject
  put_job,      // value, time (the delay); number (the job)
  take_job,     // time (the lease); number, token, deliveries, items (the payload)
  acknowledge,  // subject (the job), token
  retry_job,    // subject, token, time (the delay)
  extend_job,   // subject, token, time (the lease)
  add_count,    // subject (the amount); number
};

enum class Kind : std::uint8_t { none, map, lock, queue, counter };
[[nodiscard]] Kind kind_of(Operation operation);
[[nodiscard]] inline bool is_query(Operation operation) { return operation < Operation::put_item; }

// Where a claim is in the line for a lock. Senders of every release repeat their claim unless it is `waiting`.
enum class Place : std::uint8_t { absent, waiting, first, called };

// Names a command through all its repetitions.
struct CommandId {
  std::uint64_t sender = 0;  // a random number
  std::uint64_t number = 0;

  auto operator<=>(const CommandId&) const = default;
  auto parts() { return std::tie(sender, number); }
};

// All releases of a claim have this id, so the state knows that a delayed `acquire` is too late. The numbers of other
// commands begin at 1.
[[nodiscard]] inline CommandId id_of_release(std::uint64_t claim) { return {.sender = claim}; }

struct Request {
  Operation operation = Operation::get_index;
  std::string name = {};
  std::string key = {};
  std::string value = {};
  std::uint64_t subject = 0;
  std::uint64_t token = 0;
  Milliseconds time{};
  bool waits = false;
  std::optional<std::string> if_value = {};
  std::optional<std::uint64_t> if_version = {};
  CommandId id = {};
  Index sent_after = {};  // was applied before the command was first sent

  auto parts() {
    return std::tie(operation, name, key, value, subject, token, time, waits, if_value, if_version, id, sent_after);
  }
};

[[nodiscard]] inline Request release_of(const Request& claim) {
  return {.operation = Operation::release,
          .name = claim.name,
          .subject = claim.subject,
          .id = id_of_release(claim.subject)};
}

enum class Status : std::uint8_t {
  done,
  declined,   // a condition does not hold, the lock is taken, or there is no such job or claim
  waiting,    // the claim is in the line for the lock
  full,       // a limit of RecipeBounds
  overflow,   // of a counter
  compacted,  // the changes are no longer kept
  forgotten,  // the outcomes since `sent_after` are no longer kept, so the command might be a repetition
  malformed,
  no_timers,  // the cluster is at format level 1, or its timers take all their space
};

// What the state remembers of a command, to answer its repetitions.
struct Outcome {
  Status status = Status::done;
  std::uint64_t number = 0;
  std::uint64_t token = 0;

  auto parts() { return std::tie(status, number, token); }
};

struct Item {
  std::string key = {};
  std::optional<std::string> value = {};
  std::uint64_t version = 0;

  auto parts() { return std::tie(key, value, version); }
};

struct Answer {
  Outcome outcome = {};
  Index index = {};  // the state is the one after this entry
  WallTime due =
      never;  // a command of another object cannot change this answer, unless it has this time or a later one
  std::vector<Item> items = {};
  bool has_more = false;
  std::uint64_t deliveries = 0;
  std::uint64_t ready = 0;
  std::uint64_t delayed = 0;
  std::uint64_t taken = 0;

  auto parts() { return std::tie(outcome, index, due, items, has_more, deliveries, ready, delayed, taken); }
};

// For core/wire/fields.hpp. A struct lists its fields in `parts`.
struct Format {
  using Length = std::uint32_t;

  template <class T>
  static auto parts(const T& value) {
    return const_cast<T&>(value).parts();  // a writer only reads the parts
  }
  static bool is_valid(Operation value) { return value <= Operation::add_count; }
  static bool is_valid(Status value) { return value <= Status::no_timers; }

  static void put(ByteWriter& out, std::same_as<Milliseconds> auto value) {
    out.put(static_cast<std::uint64_t>(value.count()));
  }
  static void take(ByteReader& in, Milliseconds& value) {
    value = Milliseconds(static_cast<std::int64_t>(in.take<std::uint64_t>()));
  }
  template <class T>
  static void put(ByteWriter& out, const std::optional<T>& value) {
    wire::put_field<Format>(out, value.has_value());
    if (value) wire::put_field<Format>(out, *value);
  }
  template <class T>
  static void take(ByteReader& in, std::optional<T>& value) {
    if (in.flag()) wire::take_field<Format>(in, value.emplace());
  }
};

void write(ByteWriter& out, const auto&... values) { (wire::put_field<Format>(out, values), ...); }
void read(ByteReader& in, auto&... values) { (wire::take_field<Format>(in, values), ...); }

// Calls `each` as often as the count at the beginning of `in` says, or until `in` has failed.
void read_each(ByteReader& in, auto each) {
  for (auto count = in.take<std::uint64_t>(); count > 0 && in.ok(); --count)
    each();
}

// What an item counts against the limits.
[[nodiscard]] inline std::uint64_t cost_of(std::string_view name, std::string_view key, std::string_view value) {
  return RecipeBounds::item_bytes + 2 * (name.size() + key.size()) + value.size();
}

// Errors: `invalid`, `too_large`.
[[nodiscard]] Result<void> check(const Request& request);

[[nodiscard]] std::string encode(const Request& request);
[[nodiscard]] std::string encode(const Answer& answer);
// Empty unless the bytes are a request that passes `check`.
[[nodiscard]] std::optional<Request> decode_request(std::string_view bytes);
[[nodiscard]] std::optional<Answer> decode_answer(std::string_view bytes);

}  // namespace keel::recipes
