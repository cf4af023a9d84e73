// How KvMachine saves and restores snapshots.
#include <algorithm>
#include <list>
#include <utility>

#include <fmt/format.h>

#include "keelkv/commands/kv_machine.hpp"
#include "keelkv/data/fields.hpp"
#include "keelkv/data/kv_store.hpp"
#include "keelkv/data/row_reader.hpp"
#include "keelkv/data/snapshot_format.hpp"
#include "keelkv/data/snapshot_loader.hpp"

namespace keelkv {

namespace {

constexpr std::size_t piece_bytes = 1u << 18;   // read at once
constexpr std::size_t loaded_bytes = 1u << 14;  // loaded between two checks of the clock

// The records of the selected database, as it is when this object is made.
class DatabaseReader {
 public:
  // `executor` may be null.
  DatabaseReader(const KvStore& store, Executor* executor)
      : executor_(executor), keys_(read_keys(store.keys(), cleared_->keys)) {
    if (store.selected() == 0) return;
    const snapshot_format::Record record(head_);
    append_number(head_, static_cast<std::uint64_t>(snapshot_format::Kind::database));
    append_number(head_, store.selected());
    append_number(head_, store.cleared().value());
  }
  ~DatabaseReader() {
    keys_.reset();
    if (executor_ != nullptr && !cleared_->keys.empty()) free_in_steps(std::move(cleared_), *executor_);
  }
  DatabaseReader(const DatabaseReader&) = delete;
  DatabaseReader& operator=(const DatabaseReader&) = delete;

  // Appends some records. False after the last.
  bool next(std::string& out) {
    if (!head_.empty()) out += std::exchange(head_, {});
    return keys_->next(out);
  }

 private:
  Executor* executor_;
  std::unique_ptr<ClearedKeys> cleared_ = std::make_unique<ClearedKeys>();  // the keys, if they were cleared meanwhile
  std::unique_ptr<RowReader> keys_;
  std::string head_;
};

class KvSnapshot final : public SnapshotSource {
 public:
  KvSnapshot(const KvStore& store, std::string begin, Executor* executor)
      : count_(store.total_keys()), ready_(std::move(begin)) {
    for (DatabaseNumber number = 0; number < database_count; ++number) {
      const KvStore::Selection selection(store, number);
      if (number == 0 || !store.keys().empty() || store.cleared() != Index()) databases_.emplace_back(store, executor);
    }
  }

  void read(std::size_t max_bytes, Completion<std::vector<std::byte>> done) override {
    while (!databases_.empty() && ready_.size() - given_ < max_bytes)
      write_more();
    const auto bytes =
        std::as_bytes(std::span(ready_)).subspan(given_).first(std::min(max_bytes, ready_.size() - given_));
    std::vector<std::byte> piece(bytes.begin(), bytes.end());
    given_ += piece.size();
    if (2 * given_ > ready_.size()) {
      ready_.erase(0, given_);
      given_ = 0;
    }
    done(std::move(piece));
  }

 private:
  void write_more() {
    if (databases_.front().next(ready_)) return;
    databases_.pop_front();
    if (!databases_.empty()) return;
    const snapshot_format::Record record(ready_);
    append_number(ready_, static_cast<std::uint64_t>(snapshot_format::Kind::end));
    append_number(ready_, count_);
  }

  std::list<DatabaseReader> databases_;  // those that are not read to their end
  std::uint64_t count_;
  std::string ready_;
  std::size_t given_ = 0;  // bytes at the front of `ready_` that were returned
};

}  // namespace

Result<std::unique_ptr<SnapshotSource>> KvMachine::snapshot() {
  std::string begin;
  {
    const snapshot_format::Record record(begin);
    begin += snapshot_format::head;
    append_number(begin, snapshot_format::version);
  }
  {
    const snapshot_format::Record record(begin);
    store_.append_history(begin);
  }
  store_.subscribers().append_records(begin);
  store_.scripts().append_records(begin);
  std::unique_ptr<SnapshotSource> source = std::make_unique<KvSnapshot>(store_, std::move(begin), executor_);
  return executor_ == nullptr ? std::move(source) : breaks_.guard(std::move(source), *executor_);
}

struct KvMachine::Restore {
  std::unique_ptr<SnapshotSource> source;
  Index index;
  Completion<void> done;
  SnapshotLoader loader;
  Result<std::vector<std::byte>> piece;
  std::size_t used = 0;       // bytes of `piece` that are loaded
  bool is_asking = false;     // the source's `read` has not returned
  bool was_answered = false;  // the source completed before its `read` returned
};

KvMachine::KvMachine() {
  store_.offer_breaks_with([this] { breaks_.offer_inside_change(); });
}

KvMachine::~KvMachine() = default;

void KvMachine::restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) {
  is_whole_ = false;
  store_.clear();
  store_.scripts().clear();
  store_.subscribers().clear();
  free_cleared_keys();
  applied_ = Index();
  restore_ = std::make_unique<Restore>(Restore{.source = std::move(source),
                                               .index = index,
                                               .done = std::move(done),
                                               .loader = SnapshotLoader(store_),
                                               .piece = {}});
  read_pieces();
}

void KvMachine::continue_restore() {
  if (load_piece()) read_pieces();
}

// Many sources answer before `read` returns. Then the next piece is read here and not in the completion, which would
// need more stack for each piece.
void KvMachine::read_pieces() {
  do {
    restore_->is_asking = true;
    restore_->was_answered = false;
    restore_->source->read(piece_bytes, [this](Result<std::vector<std::byte>> piece) {
      restore_->piece = std::move(piece);
      restore_->used = 0;
      if (executor_ != nullptr) return executor_->post([this] { continue_restore(); });
      restore_->was_answered = restore_->is_asking;
      if (!restore_->is_asking) continue_restore();
    });
    restore_->is_asking = false;
  } while (restore_->was_answered && load_piece());
}

// True if the next piece is needed. False at the end, or if the rest of the piece is loaded in another task.
bool KvMachine::load_piece() {
  Restore& restore = *restore_;
  if (!restore.piece || restore.piece->empty()) {
    end_restore(restore.piece ? finish_restore() : std::unexpected(std::move(restore.piece).error()));
    return false;
  }
  const Instant break_at = executor_ == nullptr ? Instant::max() : executor_->now() + longest_turn;
  while (restore.used < restore.piece->size()) {
    if (executor_ != nullptr && executor_->now() >= break_at) {
      executor_->post([this] { continue_restore(); });
      return false;
    }
    const std::size_t size = std::min(loaded_bytes, restore.piece->size() - restore.used);
    if (auto loaded = restore.loader.take(std::span(*restore.piece).subspan(restore.used, size)); !loaded) {
      end_restore(std::move(loaded));
      return false;
    }
    restore.used += size;
  }
  return true;
}

Result<void> KvMachine::finish_restore() {
  if (auto complete = restore_->loader.end(); !complete) return complete;
  if (store_.index() > restore_->index) {
    return fail(ErrorCode::corrupt, fmt::format("the snapshot contains the state at entry {}, not at {}",
                                                store_.index().value(), restore_->index.value()));
  }
  applied_ = restore_->index;
  is_whole_ = true;
  if (observer_ != nullptr) observer_->state_replaced();
  return {};
}

// The completion may call `apply` or `restore` immediately.
void KvMachine::end_restore(Result<void> result) {
  const std::unique_ptr<Restore> ended = std::exchange(restore_, nullptr);
  ended->source.reset();
  ended->done(std::move(result));
}

}  // namespace keelkv
