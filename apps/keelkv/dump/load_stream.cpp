#include "keelkv/dump/load_stream.hpp"

#include <algorithm>
#include <string>
#include <vector>

#include "core/base/try.hpp"
#include "keelkv/data/fields.hpp"
#include "keelkv/data/snapshot_format.hpp"
#include "keelkv/dump/packed_reader.hpp"
#include "keelkv/streams/consumer_groups.hpp"

namespace keelkv::rdb {

namespace {

constexpr Refused entry_too_large{"ERR an entry of the stream has more than 16 MiB"};
constexpr Refused has_producers{
    "ERR the stream remembers idempotent producers, which keelkv cannot hold; wait until it has forgotten them"};
constexpr Refused has_released_entries{
    "ERR the stream has entries that XNACK has released, which keelkv cannot hold; claim or acknowledge them"};

static_assert(2 * max_unpacked_string <= snapshot_format::max_record, "an entry is one record of a snapshot");

Parsed<StreamId> read_raw_id(ByteReader& in) {
  KEEL_ASSIGN(const std::uint64_t time, in.big_endian(8));
  KEEL_ASSIGN(const std::uint64_t sequence, in.big_endian(8));
  return StreamId{time, sequence};
}

Parsed<std::uint64_t> read_count(PackedReader& items) {
  KEEL_ASSIGN(const std::int64_t count, items.next_number());
  if (count < 0) return bad_format;
  return static_cast<std::uint64_t>(count);
}

Parsed<void> expect_count(PackedReader& items, std::uint64_t expected) {
  KEEL_ASSIGN(const std::uint64_t count, read_count(items));
  if (count != expected) return bad_format;
  return {};
}

Parsed<void> skip_items(PackedReader& items, std::uint64_t count) {
  for (; count > 0; --count)
    KEEL_TRY(items.next());
  return {};
}

class StreamPayload {
 public:
  StreamPayload(PayloadReader& in, Type type, StreamValue* into) : in_(in), type_(type), into_(into) {}

  Parsed<void> read() {
    KEEL_ASSIGN(const std::uint64_t nodes, in_.length());
    for (std::uint64_t i = 0; i < nodes; ++i)
      KEEL_TRY(read_node());
    KEEL_TRY(read_history());
    KEEL_ASSIGN(const std::uint64_t groups, in_.length());
    for (std::uint64_t i = 0; i < groups; ++i)
      KEEL_TRY(read_group());
    return type_ >= Type::stream_4 ? read_producers() : Parsed<void>();
  }

 private:
  struct Node {
    StreamId base;
    std::uint64_t shared_fields;
    PackedReader shared_names;  // at the first of them
  };
  struct Pending {
    StreamId id;
    StreamDelivery delivery;
    bool has_owner = false;
  };

  Parsed<void> read_node();
  Parsed<void> read_entry(const Node& node, PackedReader& items);
  Parsed<void> add_entry(StreamId id, std::uint64_t fields, PackedReader& names, PackedReader& values);
  Parsed<void> pack_next(PackedReader& items);
  Parsed<void> read_history();
  Parsed<void> read_group();
  Parsed<std::vector<Pending>> read_pending();
  Parsed<void> read_consumer(std::string_view group, std::vector<Pending>& pending);
  Parsed<void> read_producers();
  Parsed<StreamId> read_id();
  Parsed<Item> read_name(std::size_t overhead);

  PayloadReader& in_;
  Type type_;
  StreamValue* into_;  // may be null
  std::uint64_t length_ = 0;
  std::uint64_t deleted_ = 0;  // entries that Redis has only marked
  StreamId back_id_;
  std::string packed_;  // the fields of the entry that is being read: see pack_fields
};

Parsed<void> StreamPayload::read_node() {
  KEEL_ASSIGN(Item key, in_.next());
  ByteReader key_bytes(key.text());
  KEEL_ASSIGN(const StreamId base, read_raw_id(key_bytes));
  if (key_bytes.left() > 0) return bad_format;
  KEEL_ASSIGN(Item pack, in_.next());
  KEEL_ASSIGN(PackedReader items, PackedReader::open(Packing::listpack, pack.text(), in_.tally()));
  KEEL_ASSIGN(const std::uint64_t entries, read_count(items));
  KEEL_ASSIGN(const std::uint64_t deleted, read_count(items));
  KEEL_ASSIGN(const std::uint64_t shared_fields, read_count(items));
  const Node node{base, shared_fields, items};
  KEEL_TRY(skip_items(items, shared_fields));
  KEEL_TRY(expect_count(items, 0));
  const std::uint64_t length_before = length_;
  const std::uint64_t deleted_before = deleted_;
  while (!items.at_end())
    KEEL_TRY(read_entry(node, items));
  if (length_ - length_before != entries || deleted_ - deleted_before != deleted) return bad_format;
  return items.close();
}

// The differences from the base wrap around. Deleted entries need not be in order, because XSETID can lower the last
// id.
Parsed<void> StreamPayload::read_entry(const Node& node, PackedReader& items) {
  constexpr std::uint64_t items_before_fields = 3;
  KEEL_ASSIGN(const std::int64_t flags, items.next_number());
  KEEL_ASSIGN(const std::int64_t time, items.next_number());
  KEEL_ASSIGN(const std::int64_t sequence, items.next_number());
  if ((flags & ~(entry_is_deleted | entry_has_same_fields)) != 0) return bad_format;
  const bool shares = (flags & entry_has_same_fields) != 0;
  KEEL_ASSIGN(const std::uint64_t fields, shares ? Parsed<std::uint64_t>(node.shared_fields) : read_count(items));
  const std::uint64_t field_items = shares ? fields : 2 * fields;
  if ((flags & entry_is_deleted) != 0) {
    ++deleted_;
    KEEL_TRY(skip_items(items, field_items));
  } else {
    const StreamId id{node.base.time + static_cast<std::uint64_t>(time),
                      node.base.sequence + static_cast<std::uint64_t>(sequence)};
    PackedReader shared_names = node.shared_names;
    KEEL_TRY(add_entry(id, fields, shares ? shared_names : items, items));
  }
  return expect_count(items, items_before_fields + (shares ? 0 : 1) + field_items);
}

Parsed<void> StreamPayload::add_entry(StreamId id, std::uint64_t fields, PackedReader& names, PackedReader& values) {
  if (id <= back_id_ || fields == 0) return bad_format;
  back_id_ = id;
  ++length_;
  packed_.clear();
  append_number(packed_, 2 * fields);
  for (std::uint64_t i = 0; i < fields; ++i) {
    KEEL_TRY(pack_next(names));
    KEEL_TRY(pack_next(values));
  }
  KEEL_TRY(in_.tally().add_memory(StreamValue::entry_overhead + packed_.size()));
  if (into_ != nullptr) into_->add_entry(id, packed_);
  return {};
}

Parsed<void> StreamPayload::pack_next(PackedReader& items) {
  KEEL_ASSIGN(Item item, items.next());
  if (item.text().size() > max_value_bytes) return string_too_long;
  if (packed_.size() + item.text().size() > max_unpacked_string) return entry_too_large;
  append_text(packed_, item.text());
  return {};
}

Parsed<void> StreamPayload::read_history() {
  KEEL_ASSIGN(const std::uint64_t length, in_.length());
  StreamHistory history;
  history.added = length;
  KEEL_ASSIGN(history.last_id, read_id());
  if (type_ >= Type::stream_2) {
    KEEL_TRY(read_id());  // the first id follows from the entries
    KEEL_ASSIGN(history.max_deleted_id, read_id());
    KEEL_ASSIGN(history.added, in_.length());
  }
  if (length != length_ || history.last_id < back_id_ || history.added < length) return bad_format;
  if (into_ != nullptr) into_->set_history(history);
  return {};
}

Parsed<void> StreamPayload::read_group() {
  KEEL_ASSIGN(Item name, read_name(StreamValue::group_overhead));
  GroupProgress progress;
  KEEL_ASSIGN(progress.last_delivered, read_id());
  if (type_ >= Type::stream_2) {
    KEEL_ASSIGN(progress.entries_read, in_.length());
  } else if (into_ != nullptr) {
    progress.entries_read = streams::added_up_to(*into_, progress.last_delivered);
  }
  if (into_ != nullptr) {
    if (into_->groups().find(name.text()) != nullptr) return bad_format;
    into_->set_group(name.text(), progress);
  }
  KEEL_ASSIGN(std::vector<Pending> pending, read_pending());
  KEEL_ASSIGN(const std::uint64_t consumers, in_.length());
  for (std::uint64_t i = 0; i < consumers; ++i)
    KEEL_TRY(read_consumer(name.text(), pending));
  if (type_ >= Type::stream_5) {
    KEEL_ASSIGN(const std::uint64_t released, in_.length());
    if (released > 0) return has_released_entries;
  }
  if (!std::ranges::all_of(pending, &Pending::has_owner)) return bad_format;
  return {};
}

// A pending entry may have been deleted from the stream.
Parsed<std::vector<StreamPayload::Pending>> StreamPayload::read_pending() {
  KEEL_ASSIGN(const std::uint64_t count, in_.length());
  std::vector<Pending> pending;
  for (std::uint64_t i = 0; i < count; ++i) {
    KEEL_ASSIGN(const StreamId id, read_raw_id(in_));
    KEEL_ASSIGN(const std::int64_t time, in_.signed_little_endian(8));
    KEEL_ASSIGN(const std::uint64_t deliveries, in_.length());
    if (id <= (pending.empty() ? StreamId() : pending.back().id)) return bad_format;
    KEEL_TRY(in_.tally().add_memory(StreamValue::pending_overhead));
    pending.push_back({id, {time, deliveries}});
  }
  return pending;
}

Parsed<void> StreamPayload::read_consumer(std::string_view group, std::vector<Pending>& pending) {
  KEEL_ASSIGN(Item name, read_name(StreamValue::consumer_overhead));
  KEEL_ASSIGN(const std::int64_t seen, in_.signed_little_endian(8));
  KEEL_ASSIGN(const std::int64_t active,
              type_ >= Type::stream_3 ? in_.signed_little_endian(8) : Parsed<std::int64_t>(seen));
  if (into_ != nullptr) {
    if (into_->groups().find(group)->consumers.find(name.text()) != nullptr) return bad_format;
    into_->set_consumer(group, name.text(), {seen, active});
  }
  KEEL_ASSIGN(const std::uint64_t count, in_.length());
  for (std::uint64_t i = 0; i < count; ++i) {
    KEEL_ASSIGN(const StreamId id, read_raw_id(in_));
    const auto found = std::ranges::lower_bound(pending, id, {}, &Pending::id);
    if (found == pending.end() || found->id != id || found->has_owner) return bad_format;
    found->has_owner = true;
    if (into_ != nullptr) into_->set_pending(group, name.text(), id, found->delivery);
  }
  return {};
}

// Without producers, the settings and counters have no effect.
Parsed<void> StreamPayload::read_producers() {
  KEEL_TRY(in_.length());
  KEEL_TRY(in_.length());
  KEEL_ASSIGN(const std::uint64_t producers, in_.length());
  if (producers > 0) return has_producers;
  KEEL_TRY(in_.length());
  KEEL_TRY(in_.length());
  return {};
}

Parsed<StreamId> StreamPayload::read_id() {
  KEEL_ASSIGN(const std::uint64_t time, in_.length());
  KEEL_ASSIGN(const std::uint64_t sequence, in_.length());
  return StreamId{time, sequence};
}

// Of a group or a consumer.
Parsed<Item> StreamPayload::read_name(std::size_t overhead) {
  KEEL_ASSIGN(Item name, in_.next());
  if (name.text().size() > streams::max_name_bytes) return Refused(streams::name_too_long);
  KEEL_TRY(in_.tally().add_memory(overhead + name.text().size()));
  return name;
}

}  // namespace

Parsed<void> load_stream(PayloadReader& in, Type type, StreamValue* into) {
  return StreamPayload(in, type, into).read();
}

}  // namespace keelkv::rdb
