#include "keelkv/dump/dump_value.hpp"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include "keelkv/data/fields.hpp"
#include "keelkv/data/numbers.hpp"
#include "keelkv/dump/payload_writer.hpp"
#include "keelkv/streams/consumer_groups.hpp"
#include "keelkv/streams/trimming.hpp"

namespace keelkv::rdb {

namespace {

PayloadWriter written(const StringValue& string) {
  PayloadWriter out(Type::string);
  out.string(string.text());
  return out;
}

// `write` appends the element at a position.
template <class Write>
PayloadWriter written_elements(Type type, std::size_t count, Write write) {
  PayloadWriter out(type);
  out.length(count);
  for (std::size_t i = 0; i < count && !out.is_too_large(); ++i)
    write(i, out);
  return out;
}

PayloadWriter written(const std::unique_ptr<ListValue>& list) {
  return written_elements(Type::list, list->size(),
                          [&](std::size_t i, PayloadWriter& out) { out.string(list->elements()[i].text); });
}

PayloadWriter written(const std::unique_ptr<SetValue>& set) {
  return written_elements(Type::set, set->size(),
                          [&](std::size_t i, PayloadWriter& out) { out.string(set->members().at(i).first); });
}

PayloadWriter written(const std::unique_ptr<HashValue>& hash) {
  return written_elements(Type::hash, hash->size(), [&](std::size_t i, PayloadWriter& out) {
    out.string(hash->fields().at(i).first);
    out.string(hash->fields().at(i).second.value);
  });
}

void write_score(double score, PayloadWriter& out) {
  if (std::isinf(score)) return out.byte(score > 0 ? score_infinity : score_minus_infinity);
  const std::string text = to_text(score);
  out.byte(static_cast<std::uint8_t>(text.size()));
  out.bytes(text);
}

// From the highest score down, which Redis loads fastest.
PayloadWriter written(const std::unique_ptr<SortedSetValue>& set) {
  PayloadWriter out(Type::sorted_set);
  out.length(set->size());
  set->walk(set->size() - 1, set->size(), true, [&](const SortedSetValue::Ranked& ranked) {
    if (out.is_too_large()) return;
    out.string(ranked.second);
    write_score(ranked.first, out);
  });
  return out;
}

// Streams: load_stream.hpp has the format.

using EntryCursor = StreamValue::Entries::Tree::const_iterator;

// Names and values in turn.
std::vector<std::string_view> unpacked_fields(std::string_view packed) {
  std::vector<std::string_view> fields(*take_count(packed));
  for (std::string_view& field : fields)
    field = *take_text(packed);
  return fields;
}

bool have_same_names(const std::vector<std::string_view>& one, const std::vector<std::string_view>& other) {
  if (one.size() != other.size()) return false;
  for (std::size_t i = 0; i < one.size(); i += 2) {
    if (one[i] != other[i]) return false;
  }
  return true;
}

// The number of entries in each node, by Redis's default limits.
std::vector<std::size_t> node_sizes(const StreamValue& stream) {
  using streams::Trimming;
  std::vector<std::size_t> sizes;
  std::size_t bytes = 0;
  for (const auto& entry : *stream.entries()) {
    bytes += entry.second.size();
    if (sizes.empty() || sizes.back() == Trimming::entries_in_block || bytes > Trimming::bytes_in_block) {
      sizes.push_back(0);
      bytes = entry.second.size();
    }
    ++sizes.back();
  }
  return sizes;
}

void write_raw_id(StreamId id, PayloadWriter& out) {
  out.big_endian(id.time, 8);
  out.big_endian(id.sequence, 8);
}

void write_id(StreamId id, PayloadWriter& out) {
  out.length(id.time);
  out.length(id.sequence);
}

// Moves `entry` on by `count` entries.
void write_node(EntryCursor& entry, std::size_t count, PayloadWriter& out) {
  const StreamId base = entry->first;
  const std::vector<std::string_view> shared = unpacked_fields(entry->second);
  ListpackWriter pack;
  const auto write_count = [&](std::size_t number) { pack.number(static_cast<std::int64_t>(number)); };
  write_count(count);
  write_count(0);
  write_count(shared.size() / 2);
  for (std::size_t i = 0; i < shared.size(); i += 2)
    pack.text(shared[i]);
  write_count(0);
  for (; count > 0; --count, ++entry) {
    const std::vector<std::string_view> fields = unpacked_fields(entry->second);
    const bool shares = have_same_names(fields, shared);
    pack.number(shares ? entry_has_same_fields : 0);
    pack.number(static_cast<std::int64_t>(entry->first.time - base.time));
    pack.number(static_cast<std::int64_t>(entry->first.sequence - base.sequence));
    if (!shares) write_count(fields.size() / 2);
    for (std::size_t i = 0; i < fields.size(); ++i) {
      if (!shares || i % 2 == 1) pack.text(fields[i]);
    }
    write_count(shares ? 3 + fields.size() / 2 : 4 + fields.size());
  }
  out.length(2 * sizeof(std::uint64_t));
  write_raw_id(base, out);
  out.string(pack.finish());
}

void write_members(const StreamGroup& group, PayloadWriter& out) {
  out.length(group.owners.size());
  for (const auto& [id, owner] : group.owners) {
    if (out.is_too_large()) return;
    const StreamDelivery& delivery = *owner->second.pending.find(id);
    write_raw_id(id, out);
    out.little_endian(static_cast<std::uint64_t>(delivery.time), 8);
    out.length(delivery.count);
  }
  out.length(group.consumers->size());
  for (const auto& [name, consumer] : *group.consumers) {
    if (out.is_too_large()) return;
    out.string(name);
    out.little_endian(static_cast<std::uint64_t>(consumer.times.seen), 8);
    out.length(consumer.pending->size());
    for (const auto& pending : *consumer.pending)
      write_raw_id(pending.first, out);
  }
}

// The first type is enough if a reader can work out the counters. The third would only add when each consumer was last
// active. That time is left out, because Redis 7.0 would refuse nearly every stream that has a consumer.
Type type_for(const StreamValue& stream) {
  const auto can_be_counted = [&](const StreamValue::Groups::Element& group) {
    const GroupProgress& progress = group.second.progress;
    return progress.entries_read == streams::added_up_to(stream, progress.last_delivered);
  };
  const bool has_all_entries =
      stream.history().added == stream.length() && stream.history().max_deleted_id == StreamId();
  return has_all_entries && std::ranges::all_of(*stream.groups(), can_be_counted) ? Type::stream : Type::stream_2;
}

PayloadWriter written(const std::unique_ptr<StreamValue>& stream) {
  const Type type = type_for(*stream);
  const std::vector<std::size_t> nodes = node_sizes(*stream);
  EntryCursor entry = stream->entries()->begin();
  PayloadWriter out =
      written_elements(type, nodes.size(), [&](std::size_t i, PayloadWriter& to) { write_node(entry, nodes[i], to); });
  out.length(stream->length());
  write_id(stream->history().last_id, out);
  if (type == Type::stream_2) {
    write_id(stream->front_id(), out);
    write_id(stream->history().max_deleted_id, out);
    out.length(stream->history().added);
  }
  out.length(stream->groups()->size());
  for (const auto& [name, group] : *stream->groups()) {
    if (out.is_too_large()) break;
    out.string(name);
    write_id(group.progress.last_delivered, out);
    if (type == Type::stream_2) out.length(group.progress.entries_read);
    write_members(group, out);
  }
  return out;
}

}  // namespace

std::optional<std::string> dump_value(const KvValue& value) {
  if (elements_of(value) > max_dumped_elements) return std::nullopt;
  PayloadWriter out = std::visit([](const auto& held) { return written(held); }, value);
  if (out.is_too_large()) return std::nullopt;
  return std::move(out).finish();
}

}  // namespace keelkv::rdb
