#include "keelkv/streams/consumer_groups.hpp"

#include <algorithm>

#include "keelkv/commands/typed_values.hpp"

namespace keelkv::streams {

namespace {

// Whether XDEL may have left a gap at `id` or later. Gaps before the first entry do not count.
bool has_gap_from(const StreamValue& stream, StreamId id) {
  return stream.length() > 0 && stream.history().max_deleted_id >= std::max(stream.front_id(), id);
}

}  // namespace

std::uint64_t added_up_to(const StreamValue& stream, StreamId id) {
  const StreamHistory& history = stream.history();
  if (history.added == 0) return 0;
  if (id > history.last_id) return GroupProgress::unknown;
  if (id == history.last_id || stream.length() == 0) return history.added;
  if (id > stream.front_id() || has_gap_from(stream, id)) return GroupProgress::unknown;
  return history.added - stream.length() + (id == stream.front_id() ? 1 : 0);
}

const StreamGroup* find_group(const KvStore::Entry* key, std::string_view group) {
  const StreamValue* const stream = value_of<StreamValue>(key);
  return stream == nullptr ? nullptr : stream->groups().find(group);
}

std::int64_t idle_time(std::int64_t then, std::int64_t now) {
  std::int64_t idle = 0;
  return then >= now || __builtin_sub_overflow(now, then, &idle) ? 0 : idle;
}

void mark_seen(StreamValue& stream, std::string_view group, std::string_view consumer, std::int64_t now) {
  const StreamConsumer* const known = stream.groups().find(group)->consumers.find(consumer);
  stream.set_consumer(group, consumer, {now, known == nullptr ? ConsumerTimes::never_active : known->times.active});
}

void mark_active(StreamValue& stream, std::string_view group, std::string_view consumer, std::int64_t now) {
  stream.set_consumer(group, consumer, {now, now});
}

GroupProgress advanced(const StreamValue& stream, const GroupProgress& progress, StreamId id) {
  const bool can_count = progress.entries_read != GroupProgress::unknown && !has_gap_from(stream, id);
  return {id, can_count ? progress.entries_read + 1 : added_up_to(stream, id)};
}

std::optional<std::int64_t> lag_of(const StreamValue& stream, const GroupProgress& progress) {
  if (stream.history().added == 0) return 0;
  const auto& [id, counted] = progress;
  const bool can_count = counted != GroupProgress::unknown && !has_gap_from(stream, id);
  const std::uint64_t read = can_count ? counted : added_up_to(stream, id);
  if (read == GroupProgress::unknown) return std::nullopt;
  return static_cast<std::int64_t>(stream.history().added - read);
}

std::uint64_t memory_if_new(const StreamGroup& group, std::string_view consumer) {
  return group.consumers.find(consumer) != nullptr ? 0 : StreamValue::consumer_overhead + consumer.size();
}

std::uint64_t counted_growth(const KvStore& store, std::uint64_t bytes) {
  const std::uint64_t allowance = store.memory() / 16 + (64u << 10);
  return store.consumer_memory() + bytes <= allowance ? 0 : bytes;
}

}  // namespace keelkv::streams
