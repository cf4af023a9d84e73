#include "stores/rocksdb/walk.hpp"

namespace keel {
namespace {

constexpr std::size_t step_bytes = 256u << 10;
constexpr std::size_t bytes_per_key = 128;  // what a key costs beyond its bytes

}  // namespace

RocksdbWalk::RocksdbWalk(std::shared_ptr<OpenRocksdb> open) : open_(std::move(open)) {
  options_.snapshot = open_->db->GetSnapshot();
  options_.fill_cache = false;
  next_family();
}

RocksdbWalk::~RocksdbWalk() { open_->db->ReleaseSnapshot(options_.snapshot); }

bool RocksdbWalk::step(const Visit& visit) {
  if (!family_ || !status_) return false;
  const std::unique_ptr<rocksdb::Iterator> at(open_->db->NewIterator(options_, family_->handle));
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
  const std::unique_ptr<rocksdb::Iterator> at(open_->db->NewIterator(options_, open_->handles.front()));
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

}  // namespace keel
