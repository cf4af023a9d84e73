#include "stores/storage/wal/wal_damaged.hpp"

#include <algorithm>
#include <map>

#include "core/base/try.hpp"
#include "core/wire/bytes.hpp"
#include "keel/wire/frame.hpp"
#include "stores/storage/fields.hpp"
#include "stores/storage/wal/wal_errors.hpp"
#include "stores/storage/wal/wal_scan.hpp"
#include "stores/storage/wal/wal_votes_and_notes.hpp"

namespace keel {
namespace {

// What a survey has found in one segment.
struct Surveyed {
  File* file = nullptr;
  std::uint64_t size = 0;
  std::optional<SegmentHeader> header;
  LogPosition last;
  std::uint64_t records_end = segment_prefix;  // of the last record whose size can be read
  std::uint64_t last_salt = 0;                 // where the last record begins, whatever its state; 0: there is none
  bool is_sealed = false;
};

// Finds the highest entry in a segment of which any part may be damaged. Steps over intact records and frames, so that
// nothing in a command is taken for one, and looks for the next at every byte after damage.
//
// In a recycled segment it may find old entries. That does no harm: every leader's log soon reaches any position that
// this node has ever had, because its own term is higher, or it is the leader who sent that entry.
class Survey {
 public:
  // Nothing later than `promised` was ever reported as durable.
  Survey(Disk& disk, File& file, std::uint64_t size, const LogIdentity& identity, const HardState& promised)
      : reader_(disk, file, size), identity_(identity), promised_(promised) {}

  Result<Surveyed> run() {
    KEEL_ASSIGN(const auto prefix, reader_.at(0, segment_prefix));
    if (const auto header = decode_segment_header(prefix)) {
      found_.header = *header;
      salt_ = header->salt;
    }
    for (std::uint64_t at = segment_prefix; at + record_fixed <= reader_.size();) {
      KEEL_ASSIGN(const auto bytes, reader_.at(at, chunk));
      at += first_candidate(bytes);
      KEEL_ASSIGN(const auto size, take(at));
      at += size;
    }
    if (salt_ == 0 || reader_.size() < segment_prefix + footer_trailer) return found_;
    KEEL_ASSIGN(const auto trailer, reader_.at(reader_.size() - footer_trailer, footer_trailer));
    found_.is_sealed = wire::load<std::uint64_t>(trailer.data()) == salt_;
    return found_;
  }

 private:
  static constexpr std::size_t chunk = 64u << 10;

  // Where a record or a frame could begin: the last place in `bytes` if there is no other.
  [[nodiscard]] std::size_t first_candidate(ByteView bytes) const {
    const std::size_t end = bytes.size() - record_fixed;
    for (std::size_t at = 0; at < end; ++at) {
      if (salt_ != 0 && wire::load<std::uint64_t>(bytes.data() + at) == salt_) return at;
      if (wire::load<std::uint64_t>(bytes.data() + at + 8) == identity_.cluster.value()) return at;
    }
    return end;
  }

  // Takes what begins at `at`, and returns its size: 1 if it is neither a record nor a frame.
  Result<std::uint64_t> take(std::uint64_t at) {
    auto bytes = reader_.at(at, record_fixed);
    if (!bytes) return std::unexpected(bytes.error());
    if (salt_ != 0 && wire::load<std::uint64_t>(bytes->data()) == salt_) found_.last_salt = at;
    if (const auto extent = salt_ != 0 ? record_extent(*bytes, salt_) : std::nullopt; extent) {
      found_.records_end = std::max(found_.records_end, at + extent->size());
      bytes = reader_.at(at, extent->head_size);
      if (!bytes) return std::unexpected(bytes.error());
      const auto head = decode_record_head(*bytes, salt_);
      if (!head) return record_fixed;  // the record's frames still show which entries it had
      if (head->hard_state && contradicts(*head->hard_state)) {
        return corrupt(vote_file_name, 0, "this file has another vote than the log, which is damaged");
      }
      if (!head->frames.empty()) note({head->term_of(head->frames.size() - 1), head->last()});
      return head->size();
    }
    bytes = reader_.at(at, wire::frame_header_max);
    if (!bytes) return std::unexpected(bytes.error());
    const auto frame = wire::decode_header(*bytes);
    if (!frame || frame->cluster != identity_.cluster || frame->group != identity_.group) return 1;
    note({frame->term, frame->index});
    return frame->frame_size();
  }

  // A record contradicts the file `vote` only if one of the files belongs to another history of this node.
  [[nodiscard]] bool contradicts(const HardState& state) const {
    return state.term == promised_.term && state.vote != nobody && promised_.vote != nobody &&
           state.vote != promised_.vote;
  }
  void note(LogPosition entry) {
    if (entry.term <= promised_.term) found_.last = std::max(found_.last, entry);
  }

  FileReader reader_;
  const LogIdentity& identity_;
  const HardState promised_;
  std::uint64_t salt_ = 0;
  Surveyed found_;
};

// Judges the end of the last segment with records, which no footer has closed.
Result<LogEnd> judge_open_segment(Disk& disk, const Surveyed& tail, std::uint64_t confirmed) {
  const std::uint64_t end = std::max(tail.records_end, confirmed);
  FileReader reader(disk, *tail.file, tail.size);
  KEEL_TRY(reader.hide_old_bytes(*tail.header));
  KEEL_ASSIGN(const auto after, reader.at(end, record_fixed));
  if (reader.has_bad_sector(end, end + record_fixed)) return LogEnd::lost;
  return judge_log_end(
      reader, *tail.header,
      {.offset = end,
       .is_confirmed = confirmed == end,
       .is_damaged = confirmed > tail.records_end,
       .has_more = tail.last_salt >= end || (!reader.shows_old_bytes(*tail.header) && !is_zero(after))});
}

// The surveys show how far the log reached only if its newest records are among them. At most one segment follows the
// one that was written last, and a segment always follows a footer.
Result<LogEnd> judge_surveyed_end(Disk& disk, const std::map<std::uint64_t, Surveyed>& segments, const VoteSlot& vote) {
  std::uint64_t last = vote.segment;
  for (const auto& [sequence, each] : segments) {
    if (each.records_end > segment_prefix || each.last_salt != 0) last = std::max(last, sequence);
  }
  if (segments.contains(last) && segments.at(last).is_sealed) ++last;
  const auto tail = segments.find(last);
  if (tail == segments.end() || !tail->second.header || tail->second.header->sequence != last) return LogEnd::lost;
  if (segments.rbegin()->first > last + 1) return LogEnd::lost;
  return judge_open_segment(disk, tail->second, vote.segment == last ? vote.offset : 0);
}

}  // namespace

Result<RecoveredLog> recover_damaged_log(Disk& disk, const LogIdentity& identity) {
  KEEL_ASSIGN(auto votes, recover_votes(disk, identity));
  if (votes.file == nullptr || !votes.complete) {
    return corrupt(vote_file_name, 0, "the second copy of this node's vote is damaged");
  }
  KEEL_ASSIGN(auto notes, recover_notes(disk, identity, false));
  KEEL_ASSIGN(auto names, disk.list());

  RecoveredLog log;
  const HardState promised = votes.newest.hard_state;
  LogPosition last = votes.newest.last;
  std::map<std::uint64_t, Surveyed> segments;
  for (const std::string& name : names) {
    if (is_set_aside(name)) log.set_aside.push_back(name);
    const auto sequence = segment_sequence(name);
    if (!sequence) continue;
    KEEL_ASSIGN(auto file, disk.open(name));
    KEEL_ASSIGN(auto size, disk.size(*file));
    KEEL_ASSIGN(auto found, Survey(disk, *file, size, identity, promised).run());
    found.file = file.get();
    found.size = size;
    segments.emplace(*sequence, found);
    last = std::max(last, found.last);
    log.last_sequence = std::max(log.last_sequence, *sequence);
    log.damaged.push_back(std::move(file));
  }
  KEEL_ASSIGN(const auto end, judge_surveyed_end(disk, segments, votes.newest));
  if (end != LogEnd::certain) log.report.doubt = {end, promised.term};
  if (end == LogEnd::lost) last = end_of_term(promised.term);
  log.last_sequence = std::max(log.last_sequence, votes.newest.segment);

  log.state.set_hard_state(promised);
  log.vote_file = std::move(votes.file);
  log.vote = votes.newest;
  log.vote_slot = votes.slot;
  log.notes_file = std::move(notes.file);
  log.notes = std::move(notes.newest);
  log.report.hard_state = promised;
  log.report.acknowledged = last;
  log.report.notes = log.notes.notes;
  return log;
}

}  // namespace keel
