#include <algorithm>

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "keel/wire/frame.hpp"
#include "stores/storage/disk/bad_sectors.hpp"
#include "stores/storage/wal/damaged_entry.hpp"
#include "stores/storage/wal/wal_correct.hpp"
#include "stores/storage/wal/wal_log.hpp"

namespace keel {
namespace {

constexpr std::size_t max_chunk = 1u << 20;

}  // namespace

// One read that needs the disk: scans in large chunks from the nearest point before its first entry, then adds the
// entries that were in memory when it was requested.
class WriteAheadLog::Log::Reading : public std::enable_shared_from_this<Reading> {
 public:
  Reading(std::shared_ptr<Log> log, IndexRange on_disk, std::vector<Entry> in_memory, std::size_t max_bytes,
          Completion<std::vector<Entry>> done)
      : log_(std::move(log)),
        range_(on_disk),
        in_memory_(std::move(in_memory)),
        max_bytes_(max_bytes),
        done_(std::move(done)),
        rewrites_(log_->rewrites_) {}

  void start() {
    go_to(range_.first);
    fetch(0);
  }
  void start_unchecked() {
    checks_payloads_ = false;
    start();
  }
  // Instead of reading the first entry, which may be damaged, stops at its frame: `done` then gets no entry.
  void locate(const Entry& entry, std::shared_ptr<Point> place) {
    sought_ = entry;
    place_ = std::move(place);
    start();
  }

 private:
  void go_to(Index index) {
    const Point& point = log_->state_.point_before(index);
    at_ = point;
    until_ = log_->state_.next_point(point.index);
  }

  // Reads the next chunk from the current position, at least `least` bytes.
  void fetch(std::size_t least) {
    const Segment* const segment = log_->segment(at_.segment);
    if (segment == nullptr) return compacted();
    if (at_.offset >= segment->records_end) return corrupt("the segment's records end before this entry");
    const std::size_t wanted = std::min(max_bytes_ - std::min(bytes_, max_bytes_), max_chunk) + point_spacing;
    const auto size =
        static_cast<std::size_t>(std::min<std::uint64_t>(segment->records_end - at_.offset, std::max(wanted, least)));
    salt_ = segment->header.salt;
    file_ = segment->file;
    chunk_at_ = at_.offset;
    least_ = least;
    const auto is_open = [log = log_.get()] { return !log->closed_; };
    auto take = [self = shared_from_this()](Result<BlockPtr> block, const BadSectors&) {
      if (!block) return self->end(std::unexpected(std::move(block.error())));
      if (self->log_->segment(self->at_.segment) == nullptr) return self->compacted();  // the file may be recycled
      self->chunk_ = std::move(*block);
      self->walk();
    };
    read_past_bad_sectors(log_->disk_, *file_, at_.offset, size, is_open, std::move(take));
  }

  void walk() {
    while (true) {
      if (at_.index > range_.last) return end({});
      if (at_.index == until_ && !follow()) return;
      if (obstacle_) {
        if (!skip_damaged_frame()) return;
      } else if (at_.offset == at_.frames_end) {
        if (!next_record()) return;
      } else if (!take_entry()) {
        return;
      }
    }
  }

  // Continues at the next point, which may be in another segment. False if the read has ended or waits for a chunk.
  bool follow() {
    if (rewrites_ != log_->rewrites_) {  // other entries may now have these indices
      end(keel::fail(ErrorCode::not_found, "the entries were truncated during the read"));
      return false;
    }
    if (at_.index <= log_->state_.base().position.index) {
      compacted();
      return false;
    }
    const std::uint64_t segment = at_.segment;
    go_to(at_.index);
    if (at_.segment == segment && at_.offset >= chunk_at_ && at_.offset <= chunk_at_ + chunk_->size()) return true;
    fetch(0);
    return false;
  }

  [[nodiscard]] ByteView rest() const {
    const std::size_t skip = at_.offset - chunk_at_;
    return {chunk_->data() + skip, chunk_->size() - skip};
  }

  // Whether the chunk has `size` more bytes. If not, it fetches them, and `walk` continues when they arrive.
  bool have(std::size_t size) {
    if (rest().size() >= size) return true;
    if (chunk_at_ == at_.offset && least_ >= size) {
      corrupt("the segment's records end before this entry");
    } else {
      fetch(size);
    }
    return false;
  }

  bool next_record() {
    at_.offset = static_cast<std::uint32_t>(aligned(at_.offset));
    at_.frames_end = at_.offset;
    const Segment* const segment = log_->segment(at_.segment);
    if (segment != nullptr && at_.offset >= segment->records_end) {
      corrupt("the segment's records end before this entry");
      return false;
    }
    if (at_.offset > chunk_at_ + chunk_->size()) {
      fetch(record_fixed);
      return false;
    }
    if (!have(record_fixed)) return false;
    const auto extent = corrected_extent(rest(), salt_);
    if (!extent || (extent->entries > 0 && extent->first != at_.index)) {
      corrupt("damaged record head");
      return false;
    }
    const std::uint64_t frames = std::uint64_t{at_.offset} + extent->head_size;
    if (segment != nullptr && frames + extent->frames_size > segment->header.size) {
      corrupt("damaged record head");
      return false;
    }
    at_.frames_end = static_cast<std::uint32_t>(frames + extent->frames_size);
    return move_to(frames);
  }

  [[nodiscard]] Result<wire::FrameHeader> corrected_header() const {
    const ByteView stored = rest().first(std::min(rest().size(), wire::frame_header_max));
    std::vector bytes(stored.begin(), stored.end());
    correct_frame_header(bytes);
    return wire::decode_header(bytes);
  }

  bool take_entry() {
    if (!have(std::min<std::size_t>(at_.frames_end - at_.offset, wire::frame_header_max))) return false;
    const auto header = checks_payloads_ ? wire::decode_header(rest()) : corrected_header();
    if (!header && header.error().code == ErrorCode::wrong_version) {
      end(keel::fail(ErrorCode::wrong_version, fmt::format("{}: entry {}: {}", segment_name(at_.segment),
                                                           at_.index.value(), header.error().message)));
      return false;
    }
    if (place_ != nullptr && at_.index == sought_.index) return stop_at(header);
    if (!header && at_.index < range_.first) {
      obstacle_ = at_;
      return move_to(segment_prefix);
    }
    if (!header) return damaged(header.error().message);
    const LogIdentity& owner = log_->identity_;
    if (header->index != at_.index || header->cluster != owner.cluster || header->group != owner.group ||
        !may_have(header->term) || header->frame_size() > at_.frames_end - at_.offset) {
      return damaged("found the frame of another entry");
    }
    if (!have(header->frame_size())) return false;
    if (at_.index >= range_.first) {
      bytes_ += header->payload_size;
      if (bytes_ > max_bytes_ && !found_.empty()) {
        end({});
        return false;
      }
      const std::size_t from = at_.offset - chunk_at_;
      auto entry = wire::decode_frame(*header, *chunk_, from, from + header->frame_size());
      if (!entry && !checks_payloads_) {
        entry = Entry{header->index, header->term, header->kind,
                      Payload::copy_of(rest().subspan(header->header_size, header->payload_size))};
      }
      if (!entry) {
        corrupt(entry.error().message);  // the message already names the entry
        return false;
      }
      found_.push_back(std::move(*entry));
    }
    at_.offset += static_cast<std::uint32_t>(header->frame_size());
    ++at_.index;
    return true;
  }

  // A damaged frame header before the first entry hides where the next frame begins. The record's head has the frame's
  // size, and is found by walking from the segment's start, one record per call. A search for the next header could be
  // misled by the bytes of a command.
  bool skip_damaged_frame() {
    if (!have(record_fixed)) return false;
    const auto extent = corrected_extent(rest(), salt_);
    if (!extent) return damaged("damaged record head");
    if (at_.offset + extent->size() <= obstacle_->offset) return move_to(at_.offset + extent->size());
    if (!have(extent->head_size)) return false;
    const auto head = decode_record_head(rest().first(extent->head_size), salt_);
    if (!head || at_.index < head->first || at_.index - head->first >= head->frames.size())
      return damaged("damaged record head");
    const std::uint64_t next = std::uint64_t{obstacle_->offset} + head->frames[at_.index - head->first].size;
    obstacle_.reset();
    ++at_.index;
    return move_to(next);
  }

  // False if the read waits for the chunk with that offset.
  bool move_to(std::uint64_t offset) {
    at_.offset = static_cast<std::uint32_t>(offset);
    if (offset >= chunk_at_ && offset <= chunk_at_ + chunk_->size()) return true;
    fetch(0);
    return false;
  }

  // An intact header must belong to the sought entry. Otherwise the bytes around the header cannot be trusted either.
  bool stop_at(const Result<wire::FrameHeader>& header) {
    const std::size_t size = sought_.payload.frame().size();
    const bool is_other =
        header && (header->index != sought_.index || header->term != sought_.term || header->frame_size() != size);
    if (is_other || size > at_.frames_end - at_.offset) return damaged("found the frame of another entry");
    *place_ = at_;
    end({});
    return false;
  }

  // Whether the entry here can have this term. If a write was lost, an older entry with the same index may be in its
  // place.
  [[nodiscard]] bool may_have(Term term) const {
    if (rewrites_ != log_->rewrites_ || at_.index <= log_->state_.base().position.index) return true;
    return term == log_->state_.term_at(at_.index);
  }

  bool damaged(const std::string& what) {
    corrupt(fmt::format("entry {}: {}", at_.index.value(), what));
    return false;
  }

  void compacted() { end(keel::fail(ErrorCode::compacted, "the entries were compacted during the read")); }

  void corrupt(std::string_view what) {
    end(keel::fail(ErrorCode::corrupt, fmt::format("{} at byte {}: {}; fetch the entries from {} on from a peer",
                                                   file_ ? file_->name() : segment_name(at_.segment), at_.offset, what,
                                                   at_.index.value())));
  }

  void end(Result<void> result) {
    if (chunk_ != nullptr) return answer(std::move(result));
    // This may still be the call that asked for the entries, and its completion must not run inside it.
    log_->executor_.post([self = shared_from_this(), result = std::move(result)]() mutable {
      if (!self->log_->closed_) self->answer(std::move(result));
    });
  }

  // Entries found before an error are valid and are returned without it.
  void answer(Result<void> result) {
    if (!result && found_.empty()) return done_(std::unexpected(std::move(result.error())));
    if (result && at_.index > range_.last) {
      for (Entry& entry : in_memory_) {
        bytes_ += entry.payload.size();
        if (bytes_ > max_bytes_) break;
        found_.push_back(std::move(entry));
      }
    }
    done_(std::move(found_));
  }

  const std::shared_ptr<Log> log_;
  const IndexRange range_;
  std::vector<Entry> in_memory_;
  const std::size_t max_bytes_;
  Completion<std::vector<Entry>> done_;
  const std::uint64_t rewrites_;

  bool checks_payloads_ = true;
  Entry sought_;
  std::shared_ptr<Point> place_;  // null unless an entry is sought

  Point at_;                       // the next entry; `offset` is that of its frame, or of the record before it
  Index until_;                    // the next point's index
  std::optional<Point> obstacle_;  // while `at_.offset` goes from head to head: the damaged frame to step over
  std::uint64_t salt_ = 0;
  std::shared_ptr<File> file_;
  BlockPtr chunk_;
  std::uint64_t chunk_at_ = 0;
  std::size_t least_ = 0;  // the chunk's required size
  std::vector<Entry> found_;
  std::size_t bytes_ = 0;
};

void WriteAheadLog::Log::locate(const Entry& entry, Completion<Point> done) {
  const auto place = std::make_shared<Point>();
  auto found = [place, done = std::move(done)](const Result<std::vector<Entry>>& read) mutable {
    done(read ? Result<Point>(*place) : std::unexpected(read.error()));
  };
  std::make_shared<Reading>(shared_from_this(), IndexRange{entry.index, entry.index}, std::vector<Entry>(), 1,
                            std::move(found))
      ->locate(entry, place);
}

void DamagedEntry::read(WriteAheadLog& log, Index index, Completion<std::vector<Entry>> done) {
  log.log_->read_unchecked(index, std::move(done));
}

std::shared_ptr<File> DamagedEntry::file_of(const WriteAheadLog& log, Index index) { return log.log_->file_of(index); }

std::shared_ptr<File> WriteAheadLog::Log::file_of(Index index) const {
  if (index < first_ || index > state_.last()) return nullptr;
  const Segment* const found = segment(state_.point_before(index).segment);
  return found == nullptr ? nullptr : found->file;
}

void WriteAheadLog::Log::read_unchecked(Index index, Completion<std::vector<Entry>> done) {
  const bool is_on_disk = index >= first_ && index <= last_ && (tail_.empty() || index < tail_.front().entry.index);
  if (!is_on_disk) return read({index, index}, 1, std::move(done));
  std::make_shared<Reading>(shared_from_this(), IndexRange{index, index}, std::vector<Entry>(), 1, std::move(done))
      ->start_unchecked();
}

void WriteAheadLog::Log::read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) {
  KEEL_ASSERT(pool_ != nullptr && !closed_, "only an open log is read from");
  KEEL_ASSERT(!range.empty(), "the range of a read is not empty");
  const auto refuse = [&](ErrorCode code, std::string message) {
    post([done = std::move(done), error = keel::fail(code, std::move(message))]() mutable { done(error); });
  };
  if (range.first < first_) {
    return refuse(ErrorCode::compacted,
                  fmt::format("entry {} was compacted: the log starts at {}", range.first.value(), first_.value()));
  }
  if (range.first > last_) {
    return refuse(ErrorCode::not_found,
                  fmt::format("entry {} is after the end of the log at {}", range.first.value(), last_.value()));
  }
  const Index last = std::min(range.last, last_);
  const Index memory_first = tail_.empty() ? last_.next() : tail_.front().entry.index;
  const Index from = std::max(range.first, memory_first);
  std::vector<Entry> in_memory;
  std::size_t bytes = 0;
  for (Index at = from; at <= last; ++at) {
    const Entry& entry = tail_[at - memory_first].entry;
    bytes += entry.payload.size();
    if (bytes > max_bytes && !(in_memory.empty() && at == range.first)) break;
    in_memory.push_back(entry);
  }
  if (range.first >= memory_first) {
    return post([done = std::move(done), in_memory = std::move(in_memory)]() mutable { done(std::move(in_memory)); });
  }
  const IndexRange on_disk{range.first, std::min(last, memory_first.previous())};
  std::make_shared<Reading>(shared_from_this(), on_disk, std::move(in_memory), max_bytes, std::move(done))->start();
}

}  // namespace keel
