// DUMP and RESTORE, with which values move between keelkv and Redis.
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/typed_values.hpp"
#include "keelkv/data/expiry.hpp"
#include "keelkv/dump/dump_value.hpp"
#include "keelkv/dump/load_value.hpp"
#include "keelkv/dump/payload_writer.hpp"

namespace keelkv::rdb {

namespace {

constexpr std::uint32_t first_version_with_payloads = 4;

// DUMP key
void dump_key(KvView& view, Args args, RespWriter& reply) {
  const auto* const entry = view.find(args[1]);
  if (entry == nullptr) return reply.null();
  if (const auto payload = dump_value(entry->second.value.value)) return reply.bulk(*payload);
  reply.error(
      fmt::format("ERR the value is too large for DUMP, which writes up to {} MiB and {} elements; copy it in parts",
                  PayloadWriter::max_bytes >> 20, max_dumped_elements));
}

CostEstimate estimate_dump(const KvStore& store, Args args) {
  constexpr std::uint64_t dumped_in_a_step = 8;  // bytes of memory
  const KvStore::Entry* const entry = store.look(args[1]);
  return {.steps = entry == nullptr ? 0 : memory_of(entry->second.value.value) / dumped_in_a_step};
}

struct RestoreOptions {
  bool replaces = false;
  bool has_absolute_time = false;
};

// IDLETIME and FREQ are only checked, because keelkv does not track the use of keys.
Parsed<RestoreOptions> parse_restore_options(Args rest) {
  constexpr std::int64_t highest_frequency = 255;
  RestoreOptions options;
  bool has_idle_time = false;
  bool has_frequency = false;
  for (; !rest.empty(); rest = rest.subspan(1)) {
    const auto is = [&](std::string_view option) { return equal_ignoring_case(rest[0], option); };
    if (is("replace") || is("absttl")) {
      (is("replace") ? options.replaces : options.has_absolute_time) = true;
      continue;
    }
    if (!is("idletime") && !is("freq")) return Refused(errors::syntax);
    (is("freq") ? has_frequency : has_idle_time) = true;
    if (rest.size() < 2 || (has_idle_time && has_frequency)) return Refused(errors::syntax);
    rest = rest.subspan(1);
    const auto number = parse_integer(rest[0]);
    if (!number) return Refused(errors::not_an_integer);
    if (has_idle_time && *number < 0) return Refused("ERR Invalid IDLETIME value, must be >= 0");
    if (has_frequency && (*number < 0 || *number > highest_frequency))
      return Refused("ERR Invalid FREQ value, must be >= 0 and <= 255");
  }
  return options;
}

Parsed<std::int64_t> parse_restored_expiry(std::string_view text, const RestoreOptions& options, std::int64_t now) {
  const auto time = parse_integer(text);
  if (!time) return Refused(errors::not_an_integer);
  if (*time < 0) return Refused("ERR Invalid TTL value, must be >= 0");
  if (*time == 0) return never;
  const auto expiry = expiry_of(*time, {.in_seconds = false, .relative = !options.has_absolute_time}, now);
  if (!expiry) return Refused("ERR invalid expire time in 'restore' command");
  return *expiry;
}

// RESTORE key milliseconds payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]
void restore_key(KvStore& store, Args args, RespWriter& reply) {
  const auto options = parse_restore_options(args.subspan(4));
  if (!options) return reply.error(options.error());
  const HashedKey key(args[1]);
  KvStore::Entry* const old = store.find(key);
  if (old != nullptr && !options->replaces) return reply.error("BUSYKEY Target key name already exists.");
  const auto expiry = parse_restored_expiry(args[2], *options, store.now());
  if (!expiry) return reply.error(expiry.error());
  auto value = load_value(args[3], [&] { store.count_work(); });
  if (!value) return reply.error(value.error());
  if (*expiry > store.now()) {
    store.put(key, *std::move(value), *expiry);
  } else if (old != nullptr) {
    store.erase(*old);
  }
  reply.ok();
}

CostEstimate estimate_restore(const KvStore&, Args args) {
  CostEstimate cost = cost_of_loading(args[3]);
  cost.growth += args[1].size() + new_key_overhead;
  return cost;
}

constexpr CommandSpec payload_command(CommandSpec command, CostEstimator estimate) {
  command.since = first_version_with_payloads;
  command.estimate = estimate;
  return command;
}

const CommandSpec dump_table[] = {
    payload_command(
        {"dump", 2, dump_key, one_key, "generic", "Returns a key's value as a payload for RESTORE.", Cost::searches},
        estimate_dump),
    payload_command(
        {"restore", -4, restore_key, one_key, "generic",
         "Sets a key from a payload of DUMP: milliseconds payload [REPLACE] [ABSTTL] [IDLETIME s | FREQ n].",
         Cost::unpacks},
        estimate_restore),
    payload_command({"restore-asking", -4, restore_key, one_key, "generic",
                     "As RESTORE; MIGRATE sends it from a node of a Redis cluster.", Cost::unpacks},
                    estimate_restore),
};

}  // namespace

}  // namespace keelkv::rdb

std::span<const keelkv::CommandSpec> keelkv::dump_commands() { return rdb::dump_table; }
