// The files of a ContentStore, and reading them. content_arrival.cpp gets them from other members, and
// content_copy.cpp finds those that a snapshot needs.
#include "keel/storage/content_store.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "core/wire/checksum.hpp"
#include "keel/storage/posix_disk.hpp"
#include "stores/storage/content/content_arrival.hpp"

namespace keel {
namespace {

constexpr std::string_view new_suffix = ".new";  // of a file that is being written
constexpr std::size_t digits = 32;
constexpr std::size_t greatest_content = 1u << 30;

std::string new_name(const ContentId& id) { return to_string(id) + std::string(new_suffix); }

}  // namespace

ContentId ContentId::of(ByteView bytes) {
  const XXH128_hash_t hash = XXH3_128bits(bytes.data(), bytes.size());
  return {hash.high64, hash.low64};
}

std::optional<ContentId> ContentId::parse(std::string_view text) {
  if (text.size() != digits) return std::nullopt;
  const auto high = parse_exactly<std::uint64_t>(text.substr(0, digits / 2), 16);
  const auto low = parse_exactly<std::uint64_t>(text.substr(digits / 2), 16);
  return high && low ? std::optional(ContentId{*high, *low}) : std::nullopt;
}

std::string to_string(const ContentId& id) { return fmt::format("{:016x}{:016x}", id.high, id.low); }

ContentStore::ContentStore(ContentOptions options) : options_(std::move(options)) {}
ContentStore::~ContentStore() = default;

Result<void> ContentStore::started(GateHost& host) {
  if (!options_.references) return fail(ErrorCode::invalid, "ContentOptions::references is not set");
  if (options_.max_content_bytes == 0 || options_.max_content_bytes > greatest_content) {
    return fail(ErrorCode::invalid, fmt::format("ContentOptions::max_content_bytes is {}; it must be 1 to {}",
                                                options_.max_content_bytes, greatest_content));
  }
  if (options_.open_disk) {
    KEEL_ASSIGN(disk_, options_.open_disk(host.loop()));
  } else {
    KEEL_ASSIGN(disk_, PosixDisk::open(options_.directory, host.loop()));
  }
  KEEL_TRY(find_contents());
  host_ = &host;
  const std::scoped_lock lock(mutex_);
  alive_ = std::make_shared<const bool>(true);
  executor_ = &host.loop();
  return {};
}

Result<void> ContentStore::find_contents() {
  KEEL_TRY(disk_->lock());
  KEEL_ASSIGN(const auto names, disk_->list());
  for (const std::string& name : names) {
    if (name.ends_with(new_suffix)) disk_->remove(name, [](const Result<void>&) {});  // left by a crash
    const auto id = ContentId::parse(name);
    if (!id) continue;
    KEEL_ASSIGN(const auto file, disk_->open(name));
    KEEL_ASSIGN(const auto size, disk_->size(*file));
    contents_[*id].bytes = size;
    bytes_ += size;
  }
  return {};
}

void ContentStore::stopped() {
  {
    const std::scoped_lock lock(mutex_);
    executor_ = nullptr;
    alive_.reset();
  }
  if (disk_) disk_->stop();
  const auto refuse_all = [](auto& waiting) {
    for (auto& done : waiting)
      done(std::unexpected(not_running()));
  };
  for (auto& [id, waiting] : std::exchange(writing_, {}))
    refuse_all(waiting);
  for (auto& [id, waiting] : std::exchange(loading_, {}))
    refuse_all(waiting);
  for (auto& [id, arrival] : std::exchange(arrivals_, {}))
    refuse_all(arrival->waiting);
  disk_.reset();
  host_ = nullptr;
  contents_.clear();
  recent_.clear();
  bytes_ = 0;
}

void ContentStore::put(ByteView bytes, Completion<ContentId> done) {
  const std::size_t size = bytes.size();
  const bool is_too_large = size > options_.max_content_bytes;
  const ContentId id = is_too_large ? ContentId() : ContentId::of(bytes);
  on_executor<ContentId>(
      std::move(done), [this, id, size, is_too_large, copy = is_too_large ? Payload() : Payload::copy_of(bytes)](
                           Completion<ContentId> answer) mutable {
        if (is_too_large) {
          return answer(fail(ErrorCode::too_large, fmt::format("the content has {} bytes; max_content_bytes is {}",
                                                               size, options_.max_content_bytes)));
        }
        store(id, copy, [id, answer = std::move(answer)](Result<void> stored) mutable {
          stored ? answer(id) : answer(std::unexpected(std::move(stored).error()));
        });
      });
}

std::future<Result<ContentId>> ContentStore::put(std::string_view bytes) {
  auto [done, future] = make_future<ContentId>();
  put(as_bytes(bytes), std::move(done));
  return std::move(future);
}

// Writes a new file and gives it its name when it is durable.
void ContentStore::store(ContentId id, const Payload& bytes, Completion<void> done) {
  if (const auto known = contents_.find(id); known != contents_.end()) {
    known->second.released = Index();
    return done({});
  }
  if (const auto same = writing_.find(id); same != writing_.end()) return same->second.push_back(std::move(done));
  if (bytes_ + bytes.size() > options_.max_bytes) {
    return done(
        fail(ErrorCode::overloaded,
             fmt::format("the content store has {} bytes, and {} more would exceed max_bytes, which is {}: release "
                         "contents, or raise the limit",
                         bytes_, bytes.size(), options_.max_bytes)));
  }
  bytes_ += bytes.size();
  writing_[id].push_back(std::move(done));
  disk_->free_bytes([this, id, bytes](Result<std::uint64_t> free) {
    if (free && *free < bytes.size() + options_.reserve_bytes) {
      free = fail(ErrorCode::overloaded,
                  fmt::format("not enough disk space for content of {} bytes: {} are free, and {} are "
                              "kept for the log",
                              bytes.size(), *free, options_.reserve_bytes));
    }
    if (!free) return stored(id, bytes, std::unexpected(std::move(free).error()));
    disk_->create_with(new_name(id), {{bytes.bytes(), bytes}}, [this, id, bytes](Result<std::unique_ptr<File>> made) {
      if (!made) return stored(id, bytes, std::unexpected(std::move(made).error()));
      File& file = **made;
      disk_->rename(file, to_string(id), [this, id, bytes, kept = std::move(*made)](const Result<void>& renamed) {
        stored(id, bytes, renamed);
      });
    });
  });
}

void ContentStore::stored(ContentId id, const Payload& bytes, const Result<void>& result) {
  if (result) {
    contents_[id].bytes = bytes.size();
    remember(id, bytes);
  } else {
    bytes_ -= bytes.size();
    disk_->remove(new_name(id), [](const Result<void>&) {});  // the file may have been written in part
  }
  const auto answered = writing_.extract(id);
  for (Completion<void>& done : answered.mapped())
    done(result);
}

void ContentStore::get(ContentId id, Completion<Payload> done) {
  on_executor<Payload>(std::move(done), [this, id](Completion<Payload> answer) {
    load(id, [this, id, answer = std::move(answer)](Result<Payload> bytes) mutable {
      const bool is_missing =
          !bytes && (bytes.error().code == ErrorCode::not_found || bytes.error().code == ErrorCode::corrupt);
      if (!is_missing) return answer(std::move(bytes));
      fetch_one(id, nobody, [this, id, answer = std::move(answer)](Result<void> fetched) mutable {
        fetched ? load(id, std::move(answer)) : answer(std::unexpected(std::move(fetched).error()));
      });
    });
  });
}

std::future<Result<std::string>> ContentStore::get(ContentId id) {
  auto [done, future] = make_future<std::string>();
  get(id, [done = std::move(done)](Result<Payload> content) mutable {
    if (!content) return done(std::unexpected(std::move(content).error()));
    const ByteView bytes = content->bytes();
    done(std::string(as_text(bytes)));
  });
  return std::move(future);
}

// Reads a content of this store.
void ContentStore::load(ContentId id, Completion<Payload> done) {
  const auto known = contents_.find(id);
  if (known == contents_.end()) return done(fail(ErrorCode::not_found, "content " + to_string(id) + " is not here"));
  if (const auto recent = std::ranges::find(recent_, id, &std::pair<ContentId, Payload>::first);
      recent != recent_.end())
    return done(recent->second);
  std::vector<Completion<Payload>>& waiting = loading_[id];
  waiting.push_back(std::move(done));
  if (waiting.size() > 1) return;
  const auto size = static_cast<std::size_t>(known->second.bytes);
  disk_->read_file(to_string(id), size, [this, id, size](Result<BlockPtr> block) {
    Result<Payload> bytes = block ? Result<Payload>(Payload::copy_of({(*block)->data(), (*block)->size()}))
                                  : std::unexpected(std::move(block).error());
    const bool is_damaged = bytes ? bytes->size() != size || ContentId::of(bytes->bytes()) != id
                                  : bytes.error().code == ErrorCode::not_found;
    if (is_damaged) {
      bytes = fail(ErrorCode::corrupt, to_string(id) + ": this content is damaged or missing on the disk");
      remove(id);
    }
    if (bytes) remember(id, *bytes);
    const auto answered = loading_.extract(id);
    for (Completion<Payload>& each : answered.mapped())
      each(bytes);
  });
}

// Caches a content in memory. The cache keeps up to max_content_bytes, and at least one content.
void ContentStore::remember(ContentId id, const Payload& bytes) {
  recent_.emplace_back(id, bytes);
  std::size_t sum = 0;
  for (const auto& [each, content] : recent_)
    sum += content.size();
  for (; recent_.size() > 1 && sum > options_.max_content_bytes; recent_.pop_front())
    sum -= recent_.front().second.size();
}

// A file that cannot be removed is found by the next start.
void ContentStore::remove(ContentId id) {
  const auto found = contents_.extract(id);
  if (found.empty()) return;
  bytes_ -= found.mapped().bytes;
  std::erase_if(recent_, [&](const auto& each) { return each.first == id; });
  disk_->remove(to_string(id), [](const Result<void>&) {});
}

void ContentStore::release(ContentId id, Index since) {
  const auto found = contents_.find(id);
  if (found != contents_.end() && found->second.used <= since) found->second.released = since;
}

void ContentStore::log_starts_at(Index first) {
  std::vector<ContentId> unused;
  for (const auto& [id, content] : contents_) {
    if (content.released != Index() && content.released < first) unused.push_back(id);
  }
  for (const ContentId& id : unused)
    remove(id);
}

std::vector<ContentId> ContentStore::contents() const {
  std::vector<ContentId> all;
  all.reserve(contents_.size());
  for (const auto& [id, content] : contents_)
    all.push_back(id);
  return all;
}

bool ContentStore::has(const Entry& entry) {
  const std::vector<ContentId> ids = references_of(entry);
  if (!std::ranges::all_of(ids, [this](const ContentId& id) { return has(id); })) return false;
  for (const ContentId& id : ids) {
    Content& content = contents_.at(id);
    content.used = std::max(content.used, entry.index);
    if (entry.index > content.released) content.released = Index();
  }
  return true;
}

std::vector<ContentId> ContentStore::references_of(const Entry& entry) const {
  const ByteView command = entry.payload.bytes();
  return options_.references(as_text(command));
}

// Serves a piece of a content, or a page of the list of contents, to another member.
void ContentStore::read(std::string_view name, std::uint64_t offset, std::size_t max_bytes,
                        Completion<DataPiece> done) {
  if (auto page = list_page(name, Index(offset))) return done(std::move(*page));
  const auto id = ContentId::parse(name);
  if (!id) return done(fail(ErrorCode::not_found, "no content has such a name"));
  load(*id, [offset, max_bytes, done = std::move(done)](Result<Payload> content) mutable {
    if (!content) return done(std::unexpected(std::move(content).error()));
    const ByteView bytes = content->bytes();
    const ByteView rest = bytes.subspan(std::min<std::uint64_t>(offset, bytes.size()));
    done(DataPiece{bytes.size(), Payload::copy_of(rest.first(std::min(rest.size(), max_bytes)))});
  });
}

}  // namespace keel
