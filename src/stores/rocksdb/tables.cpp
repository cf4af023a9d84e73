#include "stores/rocksdb/tables.hpp"

#include <utility>

#include <fmt/format.h>

#include "stores/rocksdb/iterator.hpp"

namespace keel {
namespace {

// RocksDB and the records of a snapshot count bytes in 32 bits, and add some of their own.
constexpr std::uint64_t max_pair_bytes = (std::uint64_t{1} << 32) - (64u << 10);

Error no_family(std::string_view name) {
  return {ErrorCode::invalid, fmt::format("no column family '{}': add it to RocksdbOptions::column_families", name)};
}

// A key as RocksDB has it.
class StoredKey {
 public:
  StoredKey(const RocksdbFamily& family, std::string_view key) : key_(key) {
    if (!family.prefix.empty()) prefixed_ = family.prefix + std::string(key);
  }
  [[nodiscard]] rocksdb::Slice slice() const { return prefixed_.empty() ? key_ : std::string_view(prefixed_); }

 private:
  std::string_view key_;
  std::string prefixed_;
};

rocksdb::Status read_pairs(rocksdb::Iterator& at, const RocksdbFamily& family, std::string_view from,
                           std::string_view end, std::size_t max, RocksdbReader::Pairs& found) {
  for (at.Seek(StoredKey(family, from).slice()); found.size() < max && at.Valid(); at.Next()) {
    if (!at.key().starts_with(family.prefix)) break;
    const std::string_view key = at.key().ToStringView().substr(family.prefix.size());
    if (!end.empty() && key >= end) break;
    found.emplace_back(key, at.value().ToStringView());
  }
  return at.status();
}

}  // namespace

void RocksdbTables::begin(std::uint32_t format_level) {
  takes_unlisted_ = format_level >= 2;
  open_.command_batch = this;
  open_.command_thread = std::this_thread::get_id();
}

std::optional<RocksdbTables::Failure> RocksdbTables::end() {
  open_.command_thread = std::thread::id();
  return std::exchange(failure_, std::nullopt);
}

// Only the arguments can fail a command. Whatever RocksDB reports or throws is local, and the command cannot hide it.
template <class Act>
void RocksdbTables::with_family(std::string_view name, std::size_t bytes, Act act) {
  if (!is_active() || failure_) return;
  try {
    const auto listed = open_.families.find(name);
    const auto family = listed != open_.families.end() ? listed->second
                        : takes_unlisted_              ? open_.unlisted(name)
                                                       : std::nullopt;
    if (!family) {
      failure_ = {no_family(name), false};
    } else if (name.size() + bytes > max_pair_bytes) {
      failure_ = {{ErrorCode::invalid, fmt::format("a key and its value have {} bytes: use less than 4 GiB", bytes)},
                  false};
    } else if (const rocksdb::Status status = act(*family); !status.ok()) {
      failure_ = {error_of(status, open_.path), true};
    }
  } catch (const std::bad_alloc&) {
    failure_ = {{ErrorCode::io, "out of memory"}, true};  // short enough to need no memory
  } catch (...) {
    failure_ = {{ErrorCode::io, open_.path.string() + ": RocksDB threw an exception"}, true};
  }
}

std::optional<std::string> RocksdbTables::get(std::string_view family, std::string_view key) {
  std::optional<std::string> found;
  with_family(family, key.size(), [&](const RocksdbFamily& in) {
    std::string value;
    const auto status = pending_.GetFromBatchAndDB(open_.db.get(), {}, in.handle, StoredKey(in, key).slice(), &value);
    if (status.ok()) found = std::move(value);
    return status.IsNotFound() ? rocksdb::Status::OK() : status;
  });
  return found;
}

RocksdbReader::Pairs RocksdbTables::scan(std::string_view family, std::string_view from, std::string_view end,
                                         std::size_t max) {
  Pairs found;
  with_family(family, from.size(), [&](const RocksdbFamily& in) {
    const std::unique_ptr<rocksdb::Iterator> at(
        pending_.NewIteratorWithBase(in.handle, checked_iterator(*open_.db, {}, in.handle).release()));
    return read_pairs(*at, in, from, end, max, found);
  });
  return found;
}

void RocksdbTables::put(std::string_view family, std::string_view key, std::string_view value) {
  with_family(family, key.size() + value.size(),
              [&](const RocksdbFamily& in) { return pending_.Put(in.handle, StoredKey(in, key).slice(), value); });
}

void RocksdbTables::erase(std::string_view family, std::string_view key) {
  with_family(family, key.size(),
              [&](const RocksdbFamily& in) { return pending_.Delete(in.handle, StoredKey(in, key).slice()); });
}

Result<void> RocksdbTables::status() const {
  if (!is_active()) return fail(ErrorCode::invalid, "a batch was used after its command: use RocksdbStore::reader");
  return failure_ ? Result<void>(std::unexpected(failure_->error)) : Result<void>();
}

// A restore that begins after the second check of `is_restoring` finds this view's snapshot, and keeps the snapshot's
// data.
RocksdbView::RocksdbView(std::shared_ptr<OpenRocksdb> open) : open_(std::move(open)) {
  const bool was_restoring = open_->is_restoring;
  options_.snapshot = open_->db->GetSnapshot();
  if (was_restoring || open_->is_restoring)
    status_ = fail(ErrorCode::conflict, "the state is being replaced by a snapshot: read again later");
}

RocksdbView::~RocksdbView() { open_->db->ReleaseSnapshot(options_.snapshot); }

std::optional<std::string> RocksdbView::get(std::string_view family, std::string_view key) {
  if (is_in_command()) return open_->command_batch->get(family, key);
  const auto in = find(family);
  if (!in) return std::nullopt;
  std::string value;
  const rocksdb::Status found = open_->db->Get(options_, in->handle, StoredKey(*in, key).slice(), &value);
  if (found.ok()) return value;
  if (!found.IsNotFound()) check(found);
  return std::nullopt;
}

RocksdbReader::Pairs RocksdbView::scan(std::string_view family, std::string_view from, std::string_view end,
                                       std::size_t max) {
  if (is_in_command()) return open_->command_batch->scan(family, from, end, max);
  Pairs found;
  if (const auto in = find(family)) {
    const auto at = checked_iterator(*open_->db, options_, in->handle);
    check(read_pairs(*at, *in, from, end, max, found));
  }
  return found;
}

Result<void> RocksdbView::status() const { return is_in_command() ? open_->command_batch->status() : status_; }

// Empty after an error.
std::optional<RocksdbFamily> RocksdbView::find(std::string_view name) {
  if (!status_) return std::nullopt;
  if (const auto listed = open_->families.find(name); listed != open_->families.end()) return listed->second;
  auto family = open_->unlisted(name);
  const auto exists = family ? open_->has_keys(*family, options_) : false;
  if (exists.value_or(false)) return family;
  status_ = std::unexpected(exists ? no_family(name) : exists.error());
  return std::nullopt;
}

void RocksdbView::check(const rocksdb::Status& status) {
  if (!status.ok()) status_ = std::unexpected(error_of(status, open_->path));
}

}  // namespace keel
