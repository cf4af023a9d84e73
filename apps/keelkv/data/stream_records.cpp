#include "keelkv/data/stream_records.hpp"

#include <array>
#include <initializer_list>
#include <map>
#include <optional>
#include <utility>

#include "keelkv/data/fields.hpp"
#include "keelkv/data/snapshot_format.hpp"

namespace keelkv {

namespace {

void append_numbers(std::string& out, std::initializer_list<std::uint64_t> numbers) {
  for (const std::uint64_t number : numbers)
    append_number(out, number);
}

// Each `write_part` appends one record, and returns a reader for the records nested in it, if any.
std::unique_ptr<RecordReader> write_part(const StreamValue::Entries::Element& entry, std::string& out);
std::unique_ptr<RecordReader> write_part(const StreamValue::Groups::Element& group, std::string& out);
std::unique_ptr<RecordReader> write_part(const StreamGroup::Consumers::Element& consumer, std::string& out);
std::unique_ptr<RecordReader> write_part(const StreamConsumer::Pending::Element& pending, std::string& out);

// Reads an OrderedMap as it was, by merging its present elements with the records that were kept before changes.
//
//   Of the keys 1 3 5 7, only 1 has been read. Erasing 3 keeps its record. Adding 4 keeps an empty record, which hides
//   the new key. Erasing 1 and adding 9 keep nothing: they are outside the keys that are still to be read.
template <class Map>
class OrderedReader final : public RecordReader, Map::Observer {
 public:
  explicit OrderedReader(const Map& map) : map_(&map) {
    if (!map->empty()) last_ = map->rbegin()->first;
    map.observe(this);
  }
  ~OrderedReader() override {
    if (map_ != nullptr) map_->observe(nullptr);
  }

  bool next(std::string& out) override {
    if (inner_ != nullptr && inner_->next(out)) return true;
    inner_.reset();
    for (;;) {
      const auto present = read_up_to_ ? tree().upper_bound(*read_up_to_) : tree().begin();
      const bool is_present = present != tree().end() && is_unread(present->first);
      if (kept_.empty() || (is_present && present->first < kept_.begin()->first)) {
        if (!is_present) return false;
        read_up_to_ = present->first;
        inner_ = write_part(*present, out);
        return true;
      }
      auto kept = kept_.extract(kept_.begin());
      read_up_to_ = std::move(kept.key());
      if (kept.mapped().record.empty()) continue;
      out += kept.mapped().record;
      inner_ = std::move(kept.mapped().inner);
      return true;
    }
  }

 private:
  using Key = typename Map::Key;
  using Tree = typename Map::Tree;
  struct Kept {
    std::string record;  // empty if the key did not exist
    std::unique_ptr<RecordReader> inner;
  };

  [[nodiscard]] const Tree& tree() const { return map_ != nullptr ? **map_ : taken_; }
  [[nodiscard]] bool is_unread(const Key& key) const {
    return last_ && key <= *last_ && (!read_up_to_ || key > *read_up_to_);
  }

  void before_change(const Key& key) override {
    if (!is_unread(key)) return;
    const auto [kept, is_new] = kept_.try_emplace(key);
    if (!is_new) return;
    if (const auto found = tree().find(key); found != tree().end())
      kept->second.inner = write_part(*found, kept->second.record);
  }
  void take(Tree& elements) override {
    map_ = nullptr;
    taken_.swap(elements);
  }

  const Map* map_;  // null once the map was destroyed
  Tree taken_;      // the map's elements from then on
  std::optional<Key> last_;
  std::optional<Key> read_up_to_;
  std::map<Key, Kept> kept_;
  std::unique_ptr<RecordReader> inner_;  // reads what is nested in the last record
};

std::unique_ptr<RecordReader> write_part(const StreamValue::Entries::Element& entry, std::string& out) {
  const snapshot_format::Record record(out);
  append_numbers(out, {entry.first.time, entry.first.sequence});
  out += entry.second;
  return nullptr;
}

std::unique_ptr<RecordReader> write_part(const StreamValue::Groups::Element& group, std::string& out) {
  const snapshot_format::Record record(out);
  const auto& [id, entries_read] = group.second.progress;
  append_numbers(out, {id.time, id.sequence, entries_read, group.second.consumers->size()});
  out += group.first;
  return std::make_unique<OrderedReader<StreamGroup::Consumers>>(group.second.consumers);
}

std::unique_ptr<RecordReader> write_part(const StreamGroup::Consumers::Element& consumer, std::string& out) {
  const snapshot_format::Record record(out);
  const auto& [seen, active] = consumer.second.times;
  append_numbers(
      out, {static_cast<std::uint64_t>(seen), static_cast<std::uint64_t>(active), consumer.second.pending->size()});
  out += consumer.first;
  return std::make_unique<OrderedReader<StreamConsumer::Pending>>(consumer.second.pending);
}

std::unique_ptr<RecordReader> write_part(const StreamConsumer::Pending::Element& pending, std::string& out) {
  const snapshot_format::Record record(out);
  const auto& [id, delivery] = pending;
  append_numbers(out, {id.time, id.sequence, static_cast<std::uint64_t>(delivery.time), delivery.count});
  return nullptr;
}

class StreamRecordReader final : public RecordReader {
 public:
  explicit StreamRecordReader(const StreamValue& stream) : entries_(stream.entries()), groups_(stream.groups()) {}

  bool next(std::string& out) override { return entries_.next(out) || groups_.next(out); }

 private:
  OrderedReader<StreamValue::Entries> entries_;
  OrderedReader<StreamValue::Groups> groups_;
};

template <std::size_t count>
std::optional<std::array<std::uint64_t, count>> take_numbers(std::string_view& bytes) {
  std::array<std::uint64_t, count> numbers{};
  for (std::uint64_t& number : numbers) {
    const auto taken = take_number(bytes);
    if (!taken) return std::nullopt;
    number = *taken;
  }
  return numbers;
}

bool are_packed_fields(std::string_view bytes) {
  const auto count = take_count(bytes);
  if (!count || *count == 0 || *count % 2 != 0) return false;
  for (std::size_t i = 0; i < *count; ++i) {
    if (!take_text(bytes)) return false;
  }
  return bytes.empty();
}

}  // namespace

void append_stream_head(const StreamValue& stream, std::string& out) {
  const auto& [last, deleted, added] = stream.history();
  append_numbers(
      out, {stream.length(), stream.groups()->size(), last.time, last.sequence, deleted.time, deleted.sequence, added});
}

std::unique_ptr<RecordReader> read_stream(const StreamValue& stream) {
  return std::make_unique<StreamRecordReader>(stream);
}

bool StreamLoader::take_head(std::string_view record) {
  const auto numbers = take_numbers<7>(record);
  if (!numbers || !record.empty()) return false;
  const auto [entries, groups, last_time, last_sequence, deleted_time, deleted_sequence, added] = *numbers;
  entries_ = entries;
  groups_ = groups;
  stream_.set_history({{last_time, last_sequence}, {deleted_time, deleted_sequence}, added});
  return true;
}

bool StreamLoader::take(std::string_view record) {
  if (entries_ > 0) return take_entry(record);
  if (pending_ > 0) return take_pending(record);
  return consumers_ > 0 ? take_consumer(record) : take_group(record);
}

bool StreamLoader::take_entry(std::string_view record) {
  const auto numbers = take_numbers<2>(record);
  if (!numbers || !are_packed_fields(record)) return false;
  const StreamId id{(*numbers)[0], (*numbers)[1]};
  if (id <= stream_.back_id() || id > stream_.history().last_id) return false;
  stream_.add_entry(id, std::string(record));
  --entries_;
  return true;
}

bool StreamLoader::take_group(std::string_view record) {
  const auto numbers = take_numbers<4>(record);
  if (!numbers || stream_.groups().find(record) != nullptr) return false;
  const auto [time, sequence, entries_read, consumers] = *numbers;
  group_ = record;
  stream_.set_group(group_, {{time, sequence}, entries_read});
  consumers_ = consumers;
  --groups_;
  return true;
}

bool StreamLoader::take_consumer(std::string_view record) {
  const auto numbers = take_numbers<3>(record);
  if (!numbers || stream_.groups().find(group_)->consumers.find(record) != nullptr) return false;
  const auto [seen, active, pending] = *numbers;
  consumer_ = record;
  stream_.set_consumer(group_, consumer_, {static_cast<std::int64_t>(seen), static_cast<std::int64_t>(active)});
  pending_ = pending;
  --consumers_;
  return true;
}

bool StreamLoader::take_pending(std::string_view record) {
  const auto numbers = take_numbers<4>(record);
  if (!numbers || !record.empty()) return false;
  const auto [time, sequence, delivered, count] = *numbers;
  const StreamId id{time, sequence};
  if (stream_.groups().find(group_)->owners.contains(id)) return false;
  stream_.set_pending(group_, consumer_, id, {static_cast<std::int64_t>(delivered), count});
  --pending_;
  return true;
}

}  // namespace keelkv
