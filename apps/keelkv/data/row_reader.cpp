#include "keelkv/data/row_reader.hpp"

#include <bit>
#include <deque>
#include <utility>

#include "keelkv/data/change_observer.hpp"
#include "keelkv/data/fields.hpp"
#include "keelkv/data/snapshot_format.hpp"
#include "keelkv/data/stream_records.hpp"

namespace keelkv {

using snapshot_format::Record;

bool RowReader::next(std::string& out) {
  if (inner_ != nullptr) {
    if (inner_->next(out)) return true;
    inner_.reset();
  }
  if (position_ == count_) return false;
  if (const auto kept = kept_.find(position_); kept != kept_.end()) {
    out += kept->second.record;
    inner_ = std::move(kept->second.inner);
    kept_.erase(kept);
  } else {
    inner_ = write(position_, out);
  }
  ++position_;
  return true;
}

void RowReader::keep(std::uint64_t position) {
  if (position < position_ || position >= count_) return;
  const auto [kept, is_new] = kept_.try_emplace(position);
  if (is_new) kept->second.inner = write(position, kept->second.record);
}

namespace {

using NoReader = std::unique_ptr<RecordReader>;

NoReader write_record(const SetValue::Members::Element& member, std::string& out) {
  const Record record(out);
  out += member.first;
  return nullptr;
}

NoReader write_record(const SortedSetValue::Members::Element& member, std::string& out) {
  const Record record(out);
  snapshot_format::append_fixed(out, std::bit_cast<std::uint64_t>(member.second.value), sizeof(double));
  out += member.first;
  return nullptr;
}

NoReader write_record(const HashValue::Fields::Element& field, std::string& out) {
  const Record record(out);
  append_text(out, field.first);
  out += field.second.value;
  return nullptr;
}

std::unique_ptr<RecordReader> write_record(const Keys::Element& key, std::string& out);

template <class Map>
class MapReader final : public RowReader, ChangeObserver<typename Map::Row> {
 public:
  using Row = typename Map::Row;

  // `row` receives the map's elements if the map is cleared. If `row` is null, the reader keeps the elements itself.
  explicit MapReader(const Map& map, Row* row = nullptr)
      : RowReader(map.size()), map_(&map), row_(row != nullptr ? *row : own_row_) {
    map.observe(this);
  }
  ~MapReader() override {
    if (map_ != nullptr) map_->observe(nullptr);
  }

 private:
  void before_change(std::uint64_t position) override { keep(position); }
  void take(Row elements) override {
    map_ = nullptr;
    row_ = std::move(elements);
  }
  std::unique_ptr<RecordReader> write(std::uint64_t position, std::string& out) override {
    return write_record(map_ != nullptr ? map_->at(position) : *row_[position], out);
  }

  const Map* map_;  // null once the map was cleared or destroyed
  Row own_row_;
  Row& row_;  // the map's elements once `map_` is null
};

class ListReader final : public RowReader, ChangeObserver<std::deque<ListValue::Element>> {
 public:
  explicit ListReader(const ListValue& list) : RowReader(list.size()), list_(&list), begin_(list.first()) {
    list.observe(this);
  }
  ~ListReader() override {
    if (list_ != nullptr) list_->observe(nullptr);
  }

 private:
  void before_change(std::uint64_t place) override { keep(place - begin_); }
  void take(std::deque<ListValue::Element> elements) override {
    first_ = list_->first();
    list_ = nullptr;
    elements_ = std::move(elements);
  }
  std::unique_ptr<RecordReader> write(std::uint64_t position, std::string& out) override {
    const Record record(out);
    const std::uint64_t place = begin_ + position;
    out += list_ != nullptr ? list_->elements()[place - list_->first()].text : elements_[place - first_].text;
    return nullptr;
  }

  const ListValue* list_;                    // null once the list was destroyed
  const std::uint64_t begin_;                // the place of the first element to read
  std::deque<ListValue::Element> elements_;  // the list's elements when it was destroyed
  std::uint64_t first_ = 0;                  // the place of the front of `elements_`
};

std::unique_ptr<RecordReader> reader_of(const std::unique_ptr<ListValue>& list) {
  return std::make_unique<ListReader>(*list);
}
std::unique_ptr<RecordReader> reader_of(const std::unique_ptr<SetValue>& set) {
  return std::make_unique<MapReader<SetValue::Members>>(set->members());
}
std::unique_ptr<RecordReader> reader_of(const std::unique_ptr<SortedSetValue>& set) {
  return std::make_unique<MapReader<SortedSetValue::Members>>(set->members());
}
std::unique_ptr<RecordReader> reader_of(const std::unique_ptr<HashValue>& hash) {
  return std::make_unique<MapReader<HashValue::Fields>>(hash->fields());
}
std::unique_ptr<RecordReader> reader_of(const std::unique_ptr<StreamValue>& stream) { return read_stream(*stream); }
std::unique_ptr<RecordReader> reader_of(const StringValue&) { return nullptr; }

void write_key(const Keys::Element& key, std::string& out) {
  const Record record(out);
  const auto& [expiry, changed, value] = key.second.value;
  append_number(out, value.index() + 1);
  append_number(out, expiry == never ? 0 : static_cast<std::uint64_t>(expiry));
  append_number(out, changed.value());
  append_text(out, key.first);
  if (const auto* const string = value_as<StringValue>(value)) {
    out += string->text();
  } else if (const auto* const stream = value_as<StreamValue>(value)) {
    append_stream_head(*stream, out);
  } else {
    append_number(out, elements_of(value));
    if (const auto* const list = value_as<ListValue>(value)) append_number(out, list->first());
  }
}

std::unique_ptr<RecordReader> write_record(const Keys::Element& key, std::string& out) {
  write_key(key, out);
  const KvValue& value = key.second.value.value;
  if (std::holds_alternative<StringValue>(value)) return nullptr;
  auto elements = std::visit([](const auto& held) { return reader_of(held); }, value);
  if (memory_of(value) > RowReader::copied_at_once) return elements;
  while (elements->next(out)) {
  }
  return nullptr;
}

}  // namespace

std::unique_ptr<RowReader> read_keys(const Keys& keys, Keys::Row& cleared) {
  return std::make_unique<MapReader<Keys>>(keys, &cleared);
}

}  // namespace keelkv
