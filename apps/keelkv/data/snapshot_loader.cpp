#include "keelkv/data/snapshot_loader.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>
#include <span>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "keelkv/data/fields.hpp"
#include "keelkv/data/snapshot_format.hpp"

namespace keelkv {

using snapshot_format::Kind;

namespace {

std::unexpected<Error> damaged(std::string message) { return fail(ErrorCode::corrupt, std::move(message)); }

// Each `add` returns false if the record is invalid, or duplicates a member or field.

bool add(StringValue&, std::string_view) { return false; }
bool add(std::unique_ptr<StreamValue>&, std::string_view) { return false; }

bool add(std::unique_ptr<ListValue>& list, std::string_view record) {
  list->push_back(ListValue::Element(record));
  return true;
}

bool add(std::unique_ptr<SetValue>& set, std::string_view record) { return set->add(record); }

bool add(std::unique_ptr<SortedSetValue>& set, std::string_view record) {
  if (record.size() < sizeof(double)) return false;
  const auto score = std::bit_cast<double>(snapshot_format::read_fixed(record.substr(0, sizeof(double))));
  return !std::isnan(score) && set->set(record.substr(sizeof(double)), score);
}

bool add(std::unique_ptr<HashValue>& hash, std::string_view record) {
  const auto field = take_text(record);
  return field && hash->set(*field, record);
}

}  // namespace

Result<void> SnapshotLoader::take(ByteView bytes) {
  buffer_.append(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  std::string_view rest = buffer_;
  while (rest.size() >= snapshot_format::size_bytes) {
    const std::size_t size = snapshot_format::read_fixed(rest.substr(0, snapshot_format::size_bytes));
    Result<void> taken;
    if (size > snapshot_format::max_record) {
      taken = offset_ == 0 ? take_head({}) : damaged(fmt::format("a record has {} bytes", size));
    } else if (rest.size() - snapshot_format::size_bytes < size) {
      break;
    } else {
      taken = (this->*step_)(rest.substr(snapshot_format::size_bytes, size));
    }
    if (!taken) return fail(taken.error().code, fmt::format("snapshot, byte {}: {}", offset_, taken.error().message));
    rest.remove_prefix(snapshot_format::size_bytes + size);
    offset_ += snapshot_format::size_bytes + size;
  }
  buffer_.erase(0, buffer_.size() - rest.size());
  return {};
}

Result<void> SnapshotLoader::end() const {
  if (step_ == &SnapshotLoader::take_nothing && buffer_.empty()) return {};
  return damaged(fmt::format("the snapshot is incomplete: it ends after {} bytes", offset_ + buffer_.size()));
}

Result<void> SnapshotLoader::take_head(std::string_view record) {
  if (!record.starts_with(snapshot_format::head)) return damaged("these bytes are not a snapshot of keelkv");
  record.remove_prefix(snapshot_format::head.size());
  const auto version = take_number(record);
  if (!version || !record.empty()) return damaged("the format's version is invalid");
  if (*version != snapshot_format::version) {
    return fail(ErrorCode::wrong_version, fmt::format("the format's version is {}, and this program reads version {}; "
                                                      "run a version of keelkv that reads it",
                                                      *version, snapshot_format::version));
  }
  step_ = &SnapshotLoader::take_history;
  return {};
}

Result<void> SnapshotLoader::take_history(std::string_view record) {
  if (!store_.restore_history(record) || !record.empty()) return damaged("the state's history is invalid");
  step_ = &SnapshotLoader::take_key;
  return {};
}

Result<void> SnapshotLoader::take_key(std::string_view record) {
  const auto kind = take_number(record);
  if (kind == static_cast<std::uint64_t>(Kind::end)) return take_end(record);
  if (kind == static_cast<std::uint64_t>(Kind::database)) return begin_database(record);
  if (kind == static_cast<std::uint64_t>(Kind::script))
    return store_.scripts().restore(record) ? Result<void>() : damaged("a script is invalid or repeated");
  if (kind == static_cast<std::uint64_t>(Kind::runaway_script))
    return store_.scripts().runaways().restore(record) ? Result<void>() : damaged("a script is invalid or repeated");
  if (kind == static_cast<std::uint64_t>(Kind::subscribers))
    return store_.subscribers().restore(record) ? Result<void>() : damaged("a topic is invalid or repeated");
  const auto expiry = take_number(record);
  const auto changed = take_number(record);
  const auto name = take_text(record);
  if (!kind || !expiry || *expiry >= static_cast<std::uint64_t>(never) || !changed || !name)
    return damaged("a key is invalid");
  key().name = *name;
  key().expiry = *expiry == 0 ? never : static_cast<std::int64_t>(*expiry);
  key().changed = Index(*changed);
  if (*kind == static_cast<std::uint64_t>(Kind::string)) {
    StringValue text;
    text.assign(record);
    key().value = std::move(text);
    return key_complete();
  }
  if (*kind == static_cast<std::uint64_t>(Kind::stream)) return begin_stream(record);
  return begin_collection(*kind, record);
}

Result<void> SnapshotLoader::begin_database(std::string_view record) {
  if (auto added = add_keys(); !added) return added;
  const auto number = take_number(record);
  const auto cleared = take_number(record);
  if (!number || *number <= database_ || *number >= database_count || !cleared || !record.empty())
    return damaged("a database is invalid or out of order");
  database_ = static_cast<DatabaseNumber>(*number);
  const KvStore::Selection selection(store_, database_);
  store_.restore_cleared(Index(*cleared));
  return {};
}

Result<void> SnapshotLoader::begin_collection(std::uint64_t kind, std::string_view record) {
  if (kind > static_cast<std::uint64_t>(Kind::hash)) return damaged(fmt::format("unknown kind of value {}", kind));
  const auto count = take_number(record);
  const auto first = static_cast<Kind>(kind) == Kind::list ? take_number(record) : 0;
  if (!count || *count == 0 || !first || !record.empty()) return damaged("the size of a collection is invalid");
  missing_ = *count;
  switch (static_cast<Kind>(kind)) {
    case Kind::list: key().value = std::make_unique<ListValue>(*first); break;
    case Kind::set: key().value = std::make_unique<SetValue>(); break;
    case Kind::sorted_set: key().value = std::make_unique<SortedSetValue>(); break;
    default: key().value = std::make_unique<HashValue>(); break;
  }
  step_ = &SnapshotLoader::take_element;
  return {};
}

Result<void> SnapshotLoader::take_element(std::string_view record) {
  if (!std::visit([&](auto& value) { return add(value, record); }, key().value))
    return damaged("an element is invalid or repeated");
  return --missing_ == 0 ? key_complete() : Result<void>();
}

Result<void> SnapshotLoader::begin_stream(std::string_view record) {
  key().value = std::make_unique<StreamValue>();
  stream_.emplace(*value_as<StreamValue>(key().value));
  if (!stream_->take_head(record)) return damaged("the head of a stream is invalid");
  step_ = &SnapshotLoader::take_stream_part;
  return stream_->is_complete() ? key_complete() : Result<void>();
}

Result<void> SnapshotLoader::take_stream_part(std::string_view record) {
  if (!stream_->take(record)) return damaged("a part of a stream is invalid or repeated");
  return stream_->is_complete() ? key_complete() : Result<void>();
}

Result<void> SnapshotLoader::key_complete() {
  step_ = &SnapshotLoader::take_key;
  return ++complete_ == keys_.size() ? add_keys() : Result<void>();
}

Result<void> SnapshotLoader::add_keys() {
  const KvStore::Selection selection(store_, database_);
  const std::span<Key> keys = std::span(keys_).first(std::exchange(complete_, 0));
  std::array<std::uint64_t, std::tuple_size_v<decltype(keys_)>> hashes;
  std::ranges::transform(keys, hashes.begin(), [](const Key& key) { return table_hash(key.name); });
  store_.prefetch(std::span(hashes).first(keys.size()));
  for (Key& key : keys) {
    if (!store_.restore(key.name, std::move(key.value), key.expiry, key.changed)) return damaged("a key is repeated");
  }
  return {};
}

Result<void> SnapshotLoader::take_end(std::string_view record) {
  if (auto added = add_keys(); !added) return added;
  const auto keys = take_number(record);
  if (!keys || !record.empty() || *keys != store_.total_keys()) {
    return damaged(fmt::format("{} keys were expected, and there are {}", keys.value_or(0), store_.total_keys()));
  }
  step_ = &SnapshotLoader::take_nothing;
  return {};
}

Result<void> SnapshotLoader::take_nothing(std::string_view) { return damaged("more bytes follow after the end"); }

}  // namespace keelkv
