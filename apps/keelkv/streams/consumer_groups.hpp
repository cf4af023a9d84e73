#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "keelkv/data/kv_store.hpp"
#include "keelkv/data/stream_value.hpp"

// Rules that the commands on consumer groups share. The limits must never change, because all nodes must apply the
// same ones. As in Redis, changes of groups do not count for WATCH.
namespace keelkv::streams {

inline constexpr std::size_t max_name_bytes = 1024;  // of a group or a consumer
inline constexpr std::string_view name_too_long = "ERR the name of a group or consumer must have at most 1024 bytes";

// The most entries that one XREADGROUP delivers, or one XAUTOCLAIM examines, so that it blocks a node briefly.
inline constexpr std::size_t max_deliveries = 100'000;
inline constexpr std::uint64_t steps_per_delivery = 64;  // see steps_of

// Null if the key does not exist, is not a stream, or has no such group.
[[nodiscard]] const StreamGroup* find_group(const KvStore::Entry* key, std::string_view group);

// Milliseconds from `then` to `now`; 0 if `then` is later.
[[nodiscard]] std::int64_t idle_time(std::int64_t then, std::int64_t now);
// Records an attempt to read or claim. Creates the consumer if it is new.
void mark_seen(StreamValue& stream, std::string_view group, std::string_view consumer, std::int64_t now);
// Records that an entry has become pending for the consumer.
void mark_active(StreamValue& stream, std::string_view group, std::string_view consumer, std::int64_t now);

// The number of entries ever added with ids up to `id`. Only ids at the stream's ends allow to say that; for others it
// is GroupProgress::unknown.
[[nodiscard]] std::uint64_t added_up_to(const StreamValue& stream, StreamId id);
// A group's progress after it has read its next entry, which has this id.
[[nodiscard]] GroupProgress advanced(const StreamValue& stream, const GroupProgress& progress, StreamId id);
// The number of entries that the group has yet to read, by the counters. None if deletions have made that unknown.
[[nodiscard]] std::optional<std::int64_t> lag_of(const StreamValue& stream, const GroupProgress& progress);

// The memory that the consumer would add to the group; 0 if it exists.
[[nodiscard]] std::uint64_t memory_if_new(const StreamGroup& group, std::string_view consumer);
// How much of `bytes` for consumers and pending entries counts against maxmemory. Workers must be able to empty a
// stream that has filled the memory, so none of it counts while all consumers together take little: a sixteenth of the
// data, and 64 KiB.
[[nodiscard]] std::uint64_t counted_growth(const KvStore& store, std::uint64_t bytes);

}  // namespace keelkv::streams
