// Commands on keys of any type.
#include <algorithm>

#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/databases.hpp"
#include "keelkv/commands/typed_values.hpp"
#include "keelkv/data/expiry.hpp"
#include "keelkv/data/kv_value.hpp"

namespace keelkv {

namespace {

void del(KvStore& store, Args args, RespWriter& reply) {
  std::int64_t erased = 0;
  for (const std::string_view key : args.subspan(1)) {
    auto* const entry = store.find(key);
    if (entry == nullptr) continue;
    store.erase(*entry);
    ++erased;
  }
  reply.integer(erased);
}

// A key named twice counts twice.
void exists(KvView& view, Args args, RespWriter& reply) {
  std::int64_t found = 0;
  for (const std::string_view key : args.subspan(1))
    found += view.find(key) != nullptr ? 1 : 0;
  reply.integer(found);
}

void type(KvView& view, Args args, RespWriter& reply) {
  const auto* const entry = view.find(args[1]);
  reply.status(entry == nullptr ? "none" : type_name(entry->second.value.value));
}

void rename(KvStore& store, Args args, RespWriter& reply) {
  auto* const from = store.find(args[1]);
  if (from == nullptr) return reply.error(errors::no_such_key);
  if (args[1] != args[2]) store.rename(*from, args[2]);
  reply.ok();
}

void renamenx(KvStore& store, Args args, RespWriter& reply) {
  auto* const from = store.find(args[1]);
  if (from == nullptr) return reply.error(errors::no_such_key);
  const HashedKey to(args[2]);
  if (store.find(to) != nullptr) return reply.integer(0);
  store.rename(*from, to);
  reply.integer(1);
}

constexpr std::string_view same_object_error = "ERR source and destination objects are the same";

// COPY from to [DB number] [REPLACE]
void copy(KvStore& store, Args args, RespWriter& reply) {
  bool replaces = false;
  DatabaseNumber database = store.selected();
  for (std::size_t i = 3; i < args.size(); ++i) {
    if (equal_ignoring_case(args[i], "replace")) {
      replaces = true;
    } else if (equal_ignoring_case(args[i], "db") && i + 1 < args.size()) {
      const auto number = parse_database(args[++i], store.databases());
      if (!number) return reply.error(number.error());
      database = *number;
    } else {
      return reply.error(errors::syntax);
    }
  }
  if (args[1] == args[2] && database == store.selected()) return reply.error(same_object_error);
  const auto* const from = store.find(args[1]);
  if (from == nullptr) return reply.integer(0);
  const KvStore::Selection selection(store, database);
  const HashedKey to(args[2]);
  if (store.find(to) != nullptr && !replaces) return reply.integer(0);
  store.put(to, copy_of(from->second.value.value), from->second.value.expiry);
  reply.integer(1);
}

bool is_in_database(KvStore& store, DatabaseNumber database, const HashedKey& key) {
  const KvStore::Selection selection(store, database);
  return store.find(key) != nullptr;
}

// MOVE key database
void move_key(KvStore& store, Args args, RespWriter& reply) {
  const auto database = parse_database(args[2]);
  if (!database) return reply.error(database.error());
  if (*database == store.selected()) return reply.error(same_object_error);
  const HashedKey key(args[1]);
  auto* const from = store.find(key);
  if (from == nullptr || is_in_database(store, *database, key)) return reply.integer(0);
  store.move(*from, *database, key);
  reply.integer(1);
}

void dbsize(KvView& view, Args, RespWriter& reply) { reply.integer(as_integer(view.size())); }

// The first key that has not expired, searched from a random position.
void randomkey(KvView& view, Args, RespWriter& reply) {
  const std::size_t size = view.keys().size();
  const std::size_t start = size == 0 ? 0 : view.random() % size;
  for (std::size_t i = 0; i < size; ++i) {
    const auto& entry = view.keys().at((start + i) % size);
    if (view.sees(entry)) return reply.bulk(entry.first);
  }
  reply.null();
}

// SYNC and ASYNC are accepted and make no difference: the keys are removed when the command is applied.
template <bool all_databases>
void flush(KvStore& store, Args args, RespWriter& reply) {
  const bool known =
      args.size() == 1 ||
      (args.size() == 2 && (equal_ignoring_case(args[1], "sync") || equal_ignoring_case(args[1], "async")));
  if (!known) return reply.error(errors::syntax);
  all_databases ? store.clear() : store.clear_selected();
  reply.ok();
}

void object_encoding(KvView& view, Args args, RespWriter& reply) {
  const auto* const entry = view.find(args[2]);
  entry == nullptr ? reply.null() : reply.bulk(encoding_name(entry->second.value.value));
}

// Values are not shared and key accesses are not tracked: every key counts as just used.
template <int answer>
void object_number(KvView& view, Args args, RespWriter& reply) {
  view.find(args[2]) == nullptr ? reply.null() : reply.integer(answer);
}

void object_freq(KvView& view, Args args, RespWriter& reply) {
  if (view.find(args[2]) == nullptr) return reply.null();
  reply.error(
      "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when switching "
      "between policies at runtime LRU and LFU data will take some time to adjust.");
}

constexpr KeyPositions second_is_key{2, 2, 1};

const CommandSpec object_subcommands[] = {
    {"object|encoding", 3, object_encoding, second_is_key, "generic",
     "Returns the encoding that Redis would use for the value."},
    {"object|freq", 3, object_freq, second_is_key, "generic", "Uses of keys are not counted."},
    {"object|help", 2, list_subcommands, {}, "generic", "Lists the subcommands."},
    {"object|idletime", 3, object_number<0>, second_is_key, "generic", "Uses of keys are not counted: 0."},
    {"object|refcount", 3, object_number<1>, second_is_key, "generic", "Values are not shared: 1."},
};

const CommandSpec key_table[] = {
    {"copy", -3, copy, {1, 2, 1}, "generic", "Copies a key: COPY from to [DB n] [REPLACE].", Cost::copies},
    {"dbsize", 1, dbsize, {}, "server", "Returns the number of keys."},
    {"del", -2, del, all_keys, "generic", "Deletes keys; returns how many were deleted.", Cost::frees},
    {"exists", -2, exists, all_keys, "generic", "Returns how many of the keys exist."},
    {"flushall", -1, flush<true>, {}, "server", "Removes the keys of all databases.", Cost::frees},
    {"flushdb", -1, flush<false>, {}, "server", "Removes the keys of the database.", Cost::frees},
    {"move",
     3,
     move_key,
     one_key,
     "generic",
     "Moves a key to another database, unless it exists there.",
     Cost::stores_nothing,
     {},
     first_version_with_databases},
    {"object",
     -2,
     SessionHandler{nullptr},
     {},
     "generic",
     "Inspects a key's value.",
     Cost::arguments,
     object_subcommands},
    {"randomkey", 1, randomkey, {}, "generic", "Returns a random key.", Cost::skips_expired_keys},
    {"rename", 3, rename, {1, 2, 1}, "generic", "Renames a key.", Cost::renames},
    {"renamenx", 3, renamenx, {1, 2, 1}, "generic", "Renames a key if the new name does not exist.", Cost::renames},
    {"touch", -2, exists, all_keys, "generic", "Returns how many of the keys exist; key accesses are not tracked."},
    {"type", 2, type, one_key, "generic", "Returns the type of what a key holds."},
    {"unlink", -2, del, all_keys, "generic", "As DEL.", Cost::frees},
};

}  // namespace

std::span<const CommandSpec> key_commands() { return key_table; }

// Commands on keys' expiry.

std::optional<ExpiryForm> expiry_option(std::string_view word) {
  if (equal_ignoring_case(word, "ex")) return ExpiryForm{.in_seconds = true, .relative = true};
  if (equal_ignoring_case(word, "px")) return ExpiryForm{.in_seconds = false, .relative = true};
  if (equal_ignoring_case(word, "exat")) return ExpiryForm{.in_seconds = true, .relative = false};
  if (equal_ignoring_case(word, "pxat")) return ExpiryForm{.in_seconds = false, .relative = false};
  return std::nullopt;
}

std::optional<std::int64_t> expiry_of(std::int64_t value, ExpiryForm form, std::int64_t now) {
  std::int64_t time = value;
  if (form.in_seconds && __builtin_mul_overflow(value, 1000, &time)) return std::nullopt;
  if (form.relative && __builtin_add_overflow(time, now, &time)) return std::nullopt;
  return std::min(time, never - 1);
}

namespace {

// NX, XX, GT and LT: when a new expiry may replace the old one.
struct Conditions {
  bool only_none = false;
  bool only_some = false;
  bool only_later = false;
  bool only_earlier = false;

  // A key without an expiry counts as one that expires at infinity.
  [[nodiscard]] bool allow(std::int64_t old, std::int64_t time) const {
    if (only_none && old != never) return false;
    if (only_some && old == never) return false;
    if (only_later && time <= old) return false;
    return !only_earlier || time < old;
  }
};

// False if an error was replied.
bool read_conditions(Args options, Conditions& conditions, RespWriter& reply) {
  for (const std::string_view option : options) {
    if (equal_ignoring_case(option, "nx")) {
      conditions.only_none = true;
    } else if (equal_ignoring_case(option, "xx")) {
      conditions.only_some = true;
    } else if (equal_ignoring_case(option, "gt")) {
      conditions.only_later = true;
    } else if (equal_ignoring_case(option, "lt")) {
      conditions.only_earlier = true;
    } else {
      reply.error(fmt::format("ERR Unsupported option {}", option.substr(0, 128)));
      return false;
    }
  }
  if (conditions.only_none && (conditions.only_some || conditions.only_later || conditions.only_earlier)) {
    reply.error("ERR NX and XX, GT or LT options at the same time are not compatible");
    return false;
  }
  if (conditions.only_later && conditions.only_earlier) {
    reply.error("ERR GT and LT options at the same time are not compatible");
    return false;
  }
  return true;
}

template <bool in_seconds, bool relative>
void expire(KvStore& store, Args args, RespWriter& reply) {
  constexpr std::string_view name = in_seconds ? (relative ? "expire" : "expireat")
                                    : relative ? "pexpire"
                                               : "pexpireat";
  Conditions conditions;
  if (!read_conditions(args.subspan(3), conditions, reply)) return;
  const auto value = parse_integer(args[2]);
  if (!value) return reply.error(errors::not_an_integer);
  const auto time = expiry_of(*value, {.in_seconds = in_seconds, .relative = relative}, store.now());
  if (!time) return reply.error(fmt::format("ERR invalid expire time in '{}' command", name));
  auto* const entry = store.find(args[1]);
  if (entry == nullptr || !conditions.allow(entry->second.value.expiry, *time)) return reply.integer(0);
  store.set_expiry(*entry, *time);
  reply.integer(1);
}

void persist(KvStore& store, Args args, RespWriter& reply) {
  auto* const entry = store.find(args[1]);
  if (entry == nullptr || entry->second.value.expiry == never) return reply.integer(0);
  store.set_expiry(*entry, never);
  reply.integer(1);
}

// -2: no such key; -1: the key does not expire.
template <bool in_seconds, bool relative>
void tell_expiry(KvView& view, Args args, RespWriter& reply) {
  const auto* const entry = view.find(args[1]);
  if (entry == nullptr) return reply.integer(-2);
  const std::int64_t expiry = entry->second.value.expiry;
  if (expiry == never) return reply.integer(-1);
  const std::int64_t time = relative ? std::max<std::int64_t>(expiry - view.now(), 0) : expiry;
  if (!in_seconds) return reply.integer(time);
  reply.integer(relative ? (time + 500) / 1000 : time / 1000);
}

const CommandSpec expiry_table[] = {
    {"expire", -3, expire<true, true>, one_key, "generic", "Sets a key's time to live in seconds: [NX | XX | GT | LT].",
     Cost::frees},
    {"expireat", -3, expire<true, false>, one_key, "generic",
     "Sets when a key expires, as Unix time in seconds: [NX | XX | GT | LT].", Cost::frees},
    {"expiretime", 2, tell_expiry<true, false>, one_key, "generic",
     "Returns when a key expires, as Unix time in seconds."},
    {"persist", 2, persist, one_key, "generic", "Removes a key's expiry.", Cost::frees},
    {"pexpire", -3, expire<false, true>, one_key, "generic", "As EXPIRE, in milliseconds.", Cost::frees},
    {"pexpireat", -3, expire<false, false>, one_key, "generic", "As EXPIREAT, in milliseconds.", Cost::frees},
    {"pexpiretime", 2, tell_expiry<false, false>, one_key, "generic",
     "Returns when a key expires, as Unix time in milliseconds."},
    {"pttl", 2, tell_expiry<false, true>, one_key, "generic", "Returns a key's time to live in milliseconds."},
    {"ttl", 2, tell_expiry<true, true>, one_key, "generic", "Returns a key's time to live in seconds."},
};

}  // namespace

std::span<const CommandSpec> expiry_commands() { return expiry_table; }

}  // namespace keelkv
