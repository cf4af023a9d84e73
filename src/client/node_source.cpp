#include "client/node_source.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "core/base/byte_text.hpp"
#include "keel/wire/envelope.hpp"
#include "runtime/machine/recipe_marks.hpp"
#include "runtime/machine/session_snapshot.hpp"
#include "runtime/machine/timer_format.hpp"

namespace keel::client {
namespace {

LogPart part_of(AppliedEntries applied) {
  LogPart part{{}, applied.next};
  part.commands.reserve(applied.entries.size());
  for (Entry& entry : applied.entries) {
    FollowedCommand& command = part.commands.emplace_back(FollowedCommand{entry.index,
                                                                          entry.term,
                                                                          wire::envelope_of(entry.payload).wall_time,
                                                                          entry.kind,
                                                                          entry.payload.bytes(),
                                                                          {},
                                                                          std::move(entry.payload)});
    if (!command.is_timer()) continue;
    const TimerEntry timer = decode_timer_entry(command.bytes).value_or(TimerEntry());
    command.timer_id = timer.id;
    command.bytes = as_bytes(timer.data);
  }
  return part;
}

// The part ends before its first split, or has nothing else. So the commands before a split never wait for the verdict.
void judge_part(const NodeSource::JudgeSplit& judge, Index from, AppliedEntries applied, Completion<LogPart> done) {
  const Entry entry = std::move(*applied.split);
  if (entry.index > from) {
    std::erase_if(applied.entries, [&](const Entry& each) { return each.index > entry.index; });
    applied.next = entry.index;
    return done(part_of(std::move(applied)));
  }
  judge(entry.payload.bytes(), [entry, done = std::move(done)](Result<std::optional<NodeSource::Split>> split) mutable {
    if (!split) return done(std::unexpected(std::move(split).error()));
    const Index index = *split ? std::max(entry.index, (*split)->birth) : entry.index;
    LogPart part{{}, index.next()};
    if (*split) {
      const Payload key = Payload::copy_of(as_bytes((*split)->key));
      part.commands.push_back({index,
                               entry.term,
                               wire::envelope_of(entry.payload).wall_time,
                               EntryKind::split,
                               key.bytes(),
                               {},
                               key,
                               (*split)->child.value()});
    }
    done(std::move(part));
  });
}

}  // namespace

// One call of `read_snapshot`. A stored snapshot has the timers, a host's bytes, the sessions, the recipes, and then the
// state machine's own bytes.
class NodeSource::SnapshotRead : public std::enable_shared_from_this<SnapshotRead> {
 public:
  SnapshotRead(const NodeSource& source, std::size_t max_bytes, Completion<SnapshotBytes> done)
      : node_(source.node_),
        host_bytes_(source.host_bytes_),
        own_bytes_(source.own_bytes_),
        max_bytes_(std::clamp<std::size_t>(max_bytes, 1, max_batch_bytes)),
        done_(std::move(done)) {}

  void start(const SnapshotPlace& place, Index needed) {
    const std::vector<SnapshotInfo> stored = node_.snapshots();
    for (const SnapshotInfo& each : stored) {
      if (each.base.position.index == place.index && each.checksum == place.checksum) return open(each, place.offset);
    }
    if (!stored.empty() && stored.back().base.position.index.next() >= needed) return open(stored.back(), 0);
    node_.take_snapshot([self = shared_from_this()](const Result<Index>& taken) {
      if (!taken) return self->done_(std::unexpected(taken.error()));
      const std::vector<SnapshotInfo> now = self->node_.snapshots();
      now.empty() ? self->done_(fail(ErrorCode::not_found, "the new snapshot is gone")) : self->open(now.back(), 0);
    });
  }

 private:
  using Bytes = std::vector<std::byte>;
  using SizeOf = Result<std::uint64_t> (*)(ByteView head);
  using Step = void (SnapshotRead::*)();

  void open(const SnapshotInfo& snapshot, std::uint64_t offset) {
    place_ = {snapshot.base.position.index, snapshot.checksum, offset};
    size_ = snapshot.bytes;
    if (own_bytes_->snapshot != place_.index || own_bytes_->checksum != place_.checksum)
      return skip(timers_head_size, size_of_timers, &SnapshotRead::skip_host_bytes);
    begin_ = own_bytes_->begin;
    read_own_bytes();
  }

  void skip_host_bytes() { advance(host_bytes_, &SnapshotRead::skip_sessions); }

  void skip_sessions() { skip(sessions_head_size, size_of_sessions, &SnapshotRead::skip_recipes); }

  void skip_recipes() { skip(recipes_head_size, size_of_recipes, &SnapshotRead::read_own_bytes); }

  // Reads the head at `begin_`, and goes on after the part that it describes.
  void skip(std::size_t head_size, SizeOf size_of, Step then) {
    if (head_.size() == std::min<std::uint64_t>(head_size, size_ - begin_)) {
      const auto size = size_of(std::exchange(head_, {}));
      return size ? advance(*size, then) : done_(std::unexpected(size.error()));
    }
    read(begin_ + head_.size(), head_size - head_.size(), [=, this](const Bytes& bytes) {
      head_.insert(head_.end(), bytes.begin(), bytes.end());
      skip(head_size, size_of, then);
    });
  }

  void advance(std::uint64_t bytes, Step then) {
    if (bytes > size_ - begin_) return done_(fail(ErrorCode::corrupt, "the snapshot ends before the state"));
    begin_ += bytes;
    (this->*then)();
  }

  void read_own_bytes() {
    *own_bytes_ = {place_.index, place_.checksum, begin_};
    const std::uint64_t own = size_ - begin_;
    if (place_.offset > own) return done_(fail(ErrorCode::invalid, "the offset is after the end of the snapshot"));
    if (place_.offset == own) return done_(SnapshotBytes{place_, true});
    read(begin_ + place_.offset, max_bytes_, [this, own](const Bytes& bytes) {
      done_(SnapshotBytes{place_, place_.offset + bytes.size() >= own, std::string(as_text(bytes))});
    });
  }

  template <class Then>
  void read(std::uint64_t offset, std::size_t max_bytes, Then then) {
    node_.read_snapshot(place_.index, offset, max_bytes, [self = shared_from_this(), then](Result<Bytes> bytes) {
      if (bytes && bytes->empty()) bytes = fail(ErrorCode::corrupt, "the snapshot is shorter than its store has said");
      bytes ? then(*bytes) : self->done_(std::unexpected(std::move(bytes).error()));
    });
  }

  Node& node_;
  const std::size_t host_bytes_;
  const std::shared_ptr<OwnBytes> own_bytes_;
  const std::size_t max_bytes_;
  Completion<SnapshotBytes> done_;
  SnapshotPlace place_;
  std::uint64_t size_ = 0;   // of the stored snapshot
  std::uint64_t begin_ = 0;  // the first byte that is not known to be Keel's
  Bytes head_;
};

NodeSource::NodeSource(Node& node, std::size_t host_bytes, JudgeSplit judge, std::function<void()> announced)
    : node_(node), host_bytes_(host_bytes), judge_(std::move(judge)), announced_(std::move(announced)) {}

void NodeSource::read(Index from, std::size_t max_bytes, Duration wait, Duration /*timeout*/,
                      Completion<LogPart> done) {
  if (!judge_) return read_commands(from, max_bytes, wait, std::move(done));
  node_.read_applied(from, std::min(max_bytes, max_batch_bytes), wait,
                     [judge = judge_, from, done = std::move(done)](Result<AppliedEntries> applied) mutable {
                       if (!applied) return done(std::unexpected(std::move(applied).error()));
                       if (applied->split) return judge_part(judge, from, std::move(*applied), std::move(done));
                       done(part_of(std::move(*applied)));
                     });
}

void NodeSource::read_commands(Index from, std::size_t max_bytes, Duration wait, Completion<LogPart> done) {
  node_.read_applied(from, std::min(max_bytes, max_batch_bytes), wait,
                     [done = std::move(done)](Result<AppliedEntries> applied) mutable {
                       if (!applied) return done(std::unexpected(std::move(applied).error()));
                       done(part_of(std::move(*applied)));
                     });
}

void NodeSource::hold(const std::string& name, Index from, Duration timeout, Completion<void> done) {
  node_.hold_log(name, from, timeout, std::move(done));
}

void NodeSource::read_snapshot(SnapshotPlace place, Index needed, std::size_t max_bytes, Duration /*timeout*/,
                               Completion<SnapshotBytes> done) {
  std::make_shared<SnapshotRead>(*this, max_bytes, std::move(done))->start(place, needed);
}

// Clients know a group by the history of its hosts. A consumer on the host itself ends with the host.
HistoryRecord NodeSource::history() const {
  return node_.raft().options().group == GroupId() ? node_.history() : HistoryRecord();
}

}  // namespace keel::client
