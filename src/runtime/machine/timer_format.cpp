#include "runtime/machine/timer_format.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "core/base/byte_text.hpp"
#include "core/wire/checksum.hpp"
#include "keel/port/snapshot_source.hpp"
#include "runtime/machine/timer_table.hpp"
#include "runtime/port/snapshot_beginning.hpp"

namespace keel {

// Timers in a snapshot. Head: u64 magic, u64 size of the body, u64 checksum (XXH3-64) of these two. Body: u32 size of
// the PassedOver, its bytes, and each timer in the order of their times: u64 time, u64 index, u16 size of the id, u32
// size of the data, the id, the data.
//
// The timers come before the state machine's bytes, but only if there are any. A snapshot reads them while they change,
// without a copy.

namespace {

using Piece = std::vector<std::byte>;

constexpr std::uint64_t timers_magic = 0x314d4954'4c45454bULL;  // "KEELTIM1"
constexpr std::size_t timer_record_bytes = 22;                  // without id and data
constexpr std::size_t most_passed_over_bytes = 12 + 8 * PassedOver::capacity;

std::unexpected<Error> malformed_timers() { return fail(ErrorCode::corrupt, "the snapshot's timers are malformed"); }

class TimersAndState final : public SnapshotSource {
 public:
  TimersAndState(std::shared_ptr<TimerTable> table, std::unique_ptr<SnapshotSource> state)
      : table_(std::move(table)), state_(std::move(state)) {
    Piece passed_over;
    ByteWriter list(passed_over);
    table_->passed_over().save(list);
    ByteWriter out(ready_);
    out.put(timers_magic);
    out.put(std::uint64_t{4 + passed_over.size() + reader_->count() * timer_record_bytes + reader_->text_bytes()});
    out.put(wire::checksum_of(ready_));
    out.put(static_cast<std::uint32_t>(passed_over.size()));
    out.bytes(passed_over);
  }

  void read(std::size_t max_bytes, Completion<Piece> done) override {
    fill(max_bytes);
    if (ready_.empty()) return state_->read(max_bytes, std::move(done));
    const auto end = ready_.begin() + static_cast<std::ptrdiff_t>(std::min(max_bytes, ready_.size()));
    Piece piece(ready_.begin(), end);
    ready_.erase(ready_.begin(), end);
    done(std::move(piece));
  }

 private:
  void fill(std::size_t bytes) {
    ByteWriter out(ready_);
    while (reader_ != nullptr && ready_.size() < bytes) {
      const TimerRef timer = table_->read_next(*reader_);
      if (timer == nullptr) return reader_.reset();
      out.put(static_cast<std::uint64_t>(timer->when.time_since_epoch().count()));
      out.put(timer->set_by);
      out.put(static_cast<std::uint16_t>(timer->id.size()));
      out.put(static_cast<std::uint32_t>(timer->data.size()));
      out.bytes(as_bytes(timer->id));
      out.bytes(as_bytes(timer->data));
    }
  }

  const std::shared_ptr<TimerTable> table_;
  std::shared_ptr<TimerTable::Reader> reader_ = table_->begin_reading();  // null after the last timer
  std::unique_ptr<SnapshotSource> state_;
  Piece ready_;
};

// Takes the body in pieces of any size.
class TimersParser {
 public:
  TimersParser(std::shared_ptr<TimerTable> table, std::uint64_t size) : table_(std::move(table)), left_(size) {}

  Result<void> take(std::string_view piece) {
    left_ -= piece.size();
    buffer_ += piece;
    ByteView unread = as_bytes(buffer_);
    for (ByteReader in(unread); is_valid_ && (has_passed_over_ ? take_timer(in) : take_passed_over(in));)
      unread = unread.last(in.left());
    buffer_.erase(0, buffer_.size() - unread.size());
    return is_valid_ ? Result<void>() : malformed_timers();
  }
  [[nodiscard]] bool is_complete() const { return left_ == 0 && buffer_.empty() && has_passed_over_; }

 private:
  // `take_passed_over` and `take_timer` return false if more bytes are needed.
  bool take_passed_over(ByteReader& in) {
    const auto size = in.take<std::uint32_t>();
    is_valid_ = size <= most_passed_over_bytes;
    ByteReader list(in.bytes(size));
    if (!in.ok()) return false;
    table_->passed_over().load(list);
    is_valid_ = list.ok() && list.left() == 0;
    return has_passed_over_ = true;
  }
  bool take_timer(ByteReader& in) {
    const WallTime when(WallTime::duration(static_cast<std::int64_t>(in.take<std::uint64_t>())));
    const auto set_by = in.id<Index>();
    const auto id_size = in.take<std::uint16_t>();
    const auto data_size = in.take<std::uint32_t>();
    is_valid_ = data_size <= TimerTable::max_data_bytes;
    const std::string_view id = as_text(in.bytes(id_size));
    const std::string_view data = as_text(in.bytes(data_size));
    if (!in.ok()) return false;
    is_valid_ = table_->load({when, set_by, std::string(id), std::string(data)});
    return true;
  }

  const std::shared_ptr<TimerTable> table_;
  std::uint64_t left_;
  std::string buffer_;
  bool has_passed_over_ = false;
  bool is_valid_ = true;
};

void load_timers_body(std::shared_ptr<TimerTable> table, const std::shared_ptr<SnapshotSource>& source,
                      std::uint64_t size, Completion<std::unique_ptr<SnapshotSource>> done) {
  const auto parser = std::make_shared<TimersParser>(std::move(table), size);
  read_up_to(
      source, size, [parser](std::string_view piece) { return parser->take(piece); },
      [parser, source, done = std::move(done)](Result<void> read) mutable {
        if (!read) return done(std::unexpected(std::move(read).error()));
        if (!parser->is_complete()) return done(malformed_timers());
        done(remainder_of(source));
      });
}

}  // namespace

Result<std::uint64_t> size_of_timers(ByteView beginning) {
  ByteReader in(beginning);
  in.require(in.take<std::uint64_t>() == timers_magic);
  const auto size = in.take<std::uint64_t>();
  const auto checksum = in.take<std::uint64_t>();
  if (!in.ok() || checksum != wire::checksum_of(beginning.first(16))) return 0;
  if (size > TimerTable::max_total_bytes + 4 + most_passed_over_bytes) return malformed_timers();
  return timers_head_size + size;
}

std::unique_ptr<SnapshotSource> with_timers(std::shared_ptr<TimerTable> table, std::unique_ptr<SnapshotSource> state) {
  if (table->size() == 0 && table->passed_over().empty()) return state;
  return std::make_unique<TimersAndState>(std::move(table), std::move(state));
}

void load_timers(std::shared_ptr<TimerTable> table, std::unique_ptr<SnapshotSource> snapshot,
                 Completion<std::unique_ptr<SnapshotSource>> done) {
  const std::shared_ptr<SnapshotSource> source = std::move(snapshot);
  read_at_most(source, timers_head_size,
               [table = std::move(table), source, done = std::move(done)](Result<Piece> head) mutable {
                 const auto size = head ? size_of_timers(*head) : std::unexpected(head.error());
                 if (!size) return done(std::unexpected(size.error()));
                 table->clear();
                 if (*size == 0) return done(put_back(std::move(*head), source));
                 load_timers_body(std::move(table), source, *size - timers_head_size, std::move(done));
               });
}

}  // namespace keel
