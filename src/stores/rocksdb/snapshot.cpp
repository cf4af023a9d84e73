#include "stores/rocksdb/snapshot.hpp"

#include "core/base/byte_text.hpp"
#include "core/wire/checksum.hpp"
#include "stores/rocksdb/database.hpp"
#include "stores/rocksdb/iterator.hpp"

namespace keel {
namespace {

constexpr std::size_t step_bytes = 256u << 10;
constexpr std::size_t bytes_per_key = 128;  // what a key costs beyond its bytes
// The key of a first record without a family. It tells the receiver that it may store families that it does not list.
constexpr std::string_view level_two_mark = "2";

}  // namespace

RocksdbWalk::RocksdbWalk(std::shared_ptr<OpenRocksdb> open) : open_(std::move(open)) {
  options_.snapshot = moment_.snapshot();
  options_.fill_cache = false;
  next_family();
}

bool RocksdbWalk::step(const Visit& visit) {
  if (!family_ || !status_) return false;
  const auto at = checked_iterator(*open_->db, options_, family_->handle);
  if (next_key_ || !family_->prefix.empty()) {
    at->Seek(next_key_.value_or(family_->prefix));
  } else {
    at->SeekToFirst();
  }
  for (std::size_t bytes = 0; at->Valid() && at->key().starts_with(family_->prefix); at->Next()) {
    if (bytes >= step_bytes) {
      next_key_ = at->key().ToString();
      return true;
    }
    visit(name_, at->key().ToStringView().substr(family_->prefix.size()), at->value().ToStringView());
    bytes += at->key().size() + at->value().size() + bytes_per_key;
  }
  check(at->status());
  next_family();
  return family_ && status_;
}

void RocksdbWalk::next_family() {
  next_key_.reset();
  family_.reset();
  const auto listed = open_->families.upper_bound(name_);
  const auto unlisted = next_unlisted();
  if (listed != open_->families.end() && (!unlisted || listed->first <= *unlisted)) {
    name_ = listed->first;
    family_ = listed->second;
  } else if (unlisted) {
    name_ = *unlisted;
    family_ = open_->unlisted(name_);
  }
}

// The first name after the current one that has keys in `default`.
std::optional<std::string> RocksdbWalk::next_unlisted() {
  if (!open_->is_bytewise) return std::nullopt;
  const auto at = checked_iterator(*open_->db, options_, open_->handles.front());
  for (at->Seek(name_ + '\1'); at->Valid(); at->Next()) {
    const std::string_view key = at->key().ToStringView();
    const std::string_view name = key.substr(0, key.find('\0'));
    if (name.size() < key.size() && open_->unlisted(name)) return std::string(name);
  }
  check(at->status());
  return std::nullopt;
}

void RocksdbWalk::check(const rocksdb::Status& status) {
  if (!status.ok() && status_) status_ = std::unexpected(error_of(status, open_->path));
}

RocksdbDump::RocksdbDump(std::shared_ptr<OpenRocksdb> open, std::uint32_t format_level) : walk_(std::move(open)) {
  if (format_level < 2) return;
  add_record([](FieldWriter& out) {
    out.sized_text({});
    out.sized_text(level_two_mark);
  });
}

bool RocksdbDump::write_more() {
  return walk_.step([this](std::string_view family, std::string_view key, std::string_view value) {
    const bool is_first = family != family_;
    if (is_first) family_ = family;
    add_record([&](FieldWriter& out) {
      out.sized_text(is_first ? family : std::string_view());
      out.sized_text(key);
      out.bytes(as_bytes(value));
    });
  });
}

Result<void> RocksdbLoad::begin() {
  db_.begin_restore();
  return db_.status();
}

Result<void> RocksdbLoad::end() {
  auto ended = Load::end();
  if (ended) db_.end_restore();
  return ended;
}

Result<void> RocksdbLoad::run(ByteView record) {
  FieldReader in(record);
  const std::string_view family = take_sized_text(in);
  const std::string_view key = take_sized_text(in);
  if (!in.ok()) return fail(ErrorCode::corrupt, "a record of the snapshot is too short");
  if (!family.empty()) family_ = family;
  if (family_.empty()) {
    if (key != level_two_mark)
      return fail(ErrorCode::wrong_version, "the snapshot has an unknown format: use a build that reads it");
    format_level_ = 2;
    return {};
  }
  tables_.begin(format_level_);
  tables_.put(family_, key, as_text(in.bytes(in.left())));
  const auto failure = tables_.end();
  if (!failure) return {};
  if (failure->is_local) db_.fail(failure->error);
  return std::unexpected(failure->error);
}

Result<std::optional<StateDigest>> RocksdbDigester::step() {
  const bool has_more = walk_.step([this](std::string_view family, std::string_view key, std::string_view value) {
    for (const std::string_view part : {family, key, value})
      digest_.value = wire::checksum_of(as_bytes(part), digest_.value + part.size());
  });
  if (!walk_.status()) return std::unexpected(walk_.status().error());
  return has_more ? std::nullopt : std::optional(digest_);
}

}  // namespace keel
