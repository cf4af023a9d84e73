#include "stores/storage/wal/wal_recovery.hpp"

#include <algorithm>
#include <limits>
#include <map>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "keel/wire/frame.hpp"
#include "stores/storage/disk/bad_sectors.hpp"
#include "stores/storage/fields.hpp"
#include "stores/storage/log_base.hpp"
#include "stores/storage/other_formats.hpp"
#include "stores/storage/wal/wal_errors.hpp"
#include "stores/storage/wal/wal_scan.hpp"
#include "stores/storage/wal/wal_votes_and_notes.hpp"

namespace keel {
namespace {

constexpr std::uint64_t min_segment = 4096;
constexpr std::uint64_t may_be_unsynced = 3;  // number of newest segments: one prepared, one in use, one just sealed

// A segment file as found, before any decision about it.
struct Found {
  std::shared_ptr<File> file;
  std::uint64_t file_size = 0;
  std::optional<SegmentHeader> header;
  std::optional<SegmentFooter> footer;
  std::optional<std::uint64_t> chain_before;  // from the footer or first record; set if the segment has records
  std::optional<Scan> scan;
  bool is_cut_off = false;  // the file is shorter than its header says, so the header is not used

  [[nodiscard]] const std::string& name() const { return file->name(); }
};

class Recovery {
 public:
  Recovery(Disk& disk, const LogIdentity& identity) : disk_(disk), identity_(identity) {}

  Result<RecoveredLog> run() {
    using Step = Result<void> (Recovery::*)();
    for (const Step step :
         {&Recovery::read_votes, &Recovery::find_segments, &Recovery::find_tail, &Recovery::walk_back,
          &Recovery::replay, &Recovery::load_configurations, &Recovery::judge_tail_end, &Recovery::heal_free_space,
          &Recovery::rewrite_end, &Recovery::pad_next_header, &Recovery::read_notes, &Recovery::settle_vote}) {
      KEEL_TRY((this->*step)());
    }
    report();
    return std::move(log_);
  }

 private:
  Result<void> read_votes() {
    KEEL_ASSIGN(auto found, recover_votes(disk_, identity_));
    log_.vote_file = std::move(found.file);
    log_.vote = found.newest;
    log_.vote_slot = found.slot;
    return {};
  }

  Result<void> find_segments() {
    KEEL_ASSIGN(auto names, disk_.list());
    std::uint64_t highest = 0;
    for (const std::string& name : names) {
      is_new_ = is_new_ && name != vote_file_name && !segment_sequence(name);
      if (is_set_aside(name)) log_.set_aside.push_back(name);
      highest = std::max(highest, segment_sequence(name).value_or(0));
    }
    for (const std::string& name : names) {
      const auto sequence = segment_sequence(name);
      if (!sequence || *sequence == 0) continue;
      auto found = look_at(name, *sequence, highest - *sequence < may_be_unsynced);
      if (!found && found.error().code == ErrorCode::not_found && is_gone(name)) continue;
      if (!found) return std::unexpected(std::move(found.error()));
      found_.emplace(*sequence, std::move(*found));
    }
    return {};
  }

  // An earlier log on this disk may have begun to remove an unused file just before it was closed.
  bool is_gone(const std::string& name) {
    const auto names = disk_.list();
    return names && std::ranges::count(*names, name) == 0;
  }

  Result<Found> look_at(const std::string& name, std::uint64_t sequence, bool sync) {
    Found found;
    KEEL_ASSIGN(auto file, disk_.open(name));
    found.file = std::move(file);
    // A killed process may have left data only in the page cache. Sync it before relying on it.
    if (auto synced = sync ? disk_.sync_now(*found.file) : Result<void>{}; !synced) {
      return std::unexpected(std::move(synced.error()));
    }
    KEEL_ASSIGN(auto size, disk_.size(*found.file));
    found.file_size = size;
    KEEL_ASSIGN(auto bytes, read_past_bad_sectors(disk_, *found.file, 0, segment_prefix + min_segment));
    auto header = decode_segment_header(bytes);
    if (!header && header.error().code != ErrorCode::corrupt) return wrong(name, header.error());
    if (header && header->sequence == sequence) {
      KEEL_TRY(check_owner(name, header->identity, identity_));
      found.is_cut_off = header->size > found.file_size;
      if (header->size == found.file_size && header->size >= min_segment &&
          header->size <= std::numeric_limits<std::uint32_t>::max()) {
        found.header = *header;
      }
    }
    KEEL_TRY(look_for_records(found, sequence));
    return found;
  }

  // Looks for a footer, or else a first record. The footer repeats the header, so it can replace a damaged one.
  Result<void> look_for_records(Found& found, std::uint64_t sequence) {
    KEEL_ASSIGN(auto footer, read_footer(found));
    if (footer && footer->header.sequence == sequence && footer->header.identity == identity_ &&
        (!found.header || found.header->salt == footer->header.salt)) {
      if (!found.header) found.header = footer->header;
      found.chain_before = footer->chain_before;
      found.footer = std::move(*footer);
    }
    if (!found.header || found.chain_before) return {};
    FileReader reader(disk_, *found.file, found.file_size);
    auto bytes = reader.at(segment_prefix, record_fixed);
    if (!bytes) return std::unexpected(std::move(bytes.error()));
    const auto extent = record_extent(*bytes, found.header->salt);
    if (!extent || extent->size() > found.file_size - segment_prefix) return {};
    bytes = reader.at(segment_prefix, extent->head_size);
    if (!bytes) return std::unexpected(std::move(bytes.error()));
    if (const auto head = decode_record_head(*bytes, found.header->salt)) found.chain_before = head->chain;
    return {};
  }

  Result<std::optional<SegmentFooter>> read_footer(const Found& found) {
    if (found.file_size < min_segment) return std::nullopt;
    std::size_t size = min_segment;
    for (int attempt = 0; attempt < 2; ++attempt) {
      KEEL_ASSIGN(auto bytes, read_past_bad_sectors(disk_, *found.file, found.file_size - size, size));
      const auto claimed = footer_size(bytes);
      if (!claimed || *claimed > found.file_size - segment_prefix) return std::nullopt;
      if (*claimed <= size) {
        const ByteView stored = ByteView(bytes).last(*claimed);
        auto footer = decode_footer(stored);
        if (!footer && is_intact_footer(stored)) return wrong(found.name(), unknown_contents().error());
        return footer;
      }
      size = *claimed;
    }
    return std::nullopt;
  }

  // Finds the last segment with records, and decides whether the one after it is prepared or was never finished.
  //
  //   found                                             decision
  //   ------------------------------------------------  ---------------------------------------------------
  //   the last segment with records has no footer       it is the tail
  //   it has a footer                                   the next segment is the tail; it must exist, with a header
  //   segment after the tail: intact header             it is the prepared next segment
  //   segment after the tail: no header                 it was never finished: remove it
  //   no records at all: segment 1 has a header         segment 1 is the tail; reading it shows whether it is damaged
  //   no records at all: segment 1 is blank             it was never finished: remove it
  //   no records at all: anything else                  `corrupt`
  Result<void> find_tail() {
    for (const auto& [sequence, found] : found_) {
      if (found.chain_before) tail_ = sequence;
    }
    if (tail_ == 0 && !found_.empty()) {
      // Either nothing was ever written, or the very first record is damaged. Reading through the segment tells.
      if (found_.begin()->first != 1) return missing(1);
      if (found_.begin()->second.header) {
        tail_ = 1;
      } else if (found_.size() > 1) {
        return without_header(found_.begin()->second);
      }
    }
    if (tail_ != 0 && found_.at(tail_).footer) {
      const auto behind = found_.find(tail_ + 1);
      if (behind == found_.end()) return missing(tail_ + 1);
      if (!behind->second.header) return without_header(behind->second);
      ++tail_;
    }
    for (auto behind = found_.upper_bound(tail_); behind != found_.end(); behind = found_.erase(behind)) {
      if (behind->first != tail_ + 1) return missing(tail_ + 1);
      Found& next = behind->second;
      if (next.header) {
        log_.next = segment_of(next);
        KEEL_ASSIGN(auto prints, SectorPrints::load(disk_, *next.file, *next.header));
        log_.next->prints = std::move(prints);
      } else if (auto blank = is_blank(next); !blank) {
        return std::unexpected(std::move(blank.error()));
      } else if (!*blank && tail_ == 0) {
        return without_header(next);
      } else {
        log_.orphan_files.push_back(next.name());
      }
    }
    return {};
  }

  // A first segment that was never finished contains at most a header.
  Result<bool> is_blank(const Found& found) {
    FileReader reader(disk_, *found.file, found.file_size);
    KEEL_ASSIGN(auto bytes, reader.at(segment_prefix, record_fixed));
    return is_zero(bytes);
  }

  static std::unexpected<Error> without_header(const Found& found) {
    if (found.is_cut_off) return corrupt(found.name(), found.file_size, "this file is shorter than its header says");
    return corrupt(found.name(), 0, "both copies of the header are damaged");
  }

  static std::unexpected<Error> missing(std::uint64_t sequence) {
    return corrupt(segment_name(sequence), 0, "this log segment is missing");
  }

  static Segment segment_of(const Found& found) {
    Segment segment;
    segment.header = *found.header;
    segment.file = found.file;
    return segment;
  }

  // Walks from the tail back to the segment where the log starts, which the newest base names. Each segment must end
  // with the checksum that the next one's chain starts with.
  Result<void> walk_back() {
    first_ = tail_ == 0 ? 0 : 1;
    std::optional<std::uint64_t> chain;
    for (std::uint64_t at = tail_; at >= first_ && at > 0; --at) {
      const auto here = found_.find(at);
      if (here == found_.end()) return missing(at);
      Found& found = here->second;
      if (!found.header) return without_header(found);
      if (!found.footer) {
        if (auto read = read_through(found, chain); !read) return read;
      } else if (chain && found.footer->chain_after != *chain) {
        return missing_end(found, found.footer->records_end);
      }
      if (const auto base = newest_base(found); base && is_whole_) {
        is_whole_ = false;
        first_ = base->first_segment;
        if (first_ == 0 || first_ > at) return corrupt(found.name(), 0, "its base refers to a later segment");
      }
      // `chain_before` is also set if the first record was torn after its head, and cut off.
      if (found.chain_before) chain = found.chain_before;
    }
    if (first_ == 1 && chain.value_or(0) != 0) return corrupt(segment_name(1), segment_prefix, "records are missing");
    return {};
  }

  static std::unexpected<Error> missing_end(const Found& found, std::uint64_t offset) {
    return corrupt(found.name(), offset, "the next segment does not continue this one: records are missing");
  }

  static std::optional<StoredBase> newest_base(const Found& found) {
    if (found.footer) return found.footer->base;
    if (!found.scan) return std::nullopt;
    std::optional<StoredBase> newest;
    for (const ScannedRecord& record : found.scan->records) {
      if (record.head.base) newest = record.head.base;
    }
    return newest;
  }

  // Reads through a segment without a footer and decides where it ends. `chain`: the checksum it must end with, if a
  // segment with records follows.
  Result<void> read_through(Found& found, std::optional<std::uint64_t> chain) {
    KEEL_ASSIGN(auto scan, scan_segment(disk_, *found.file, *found.header, std::nullopt));
    const bool is_tail = found.header->sequence == tail_;
    if (is_tail) KEEL_TRY(check_end_is_readable(found, scan));
    Result<void> good = is_tail ? cut_tail(found, scan) : chain ? end_at(found, scan, *chain) : Result<void>{};
    found.scan = std::move(scan);
    return good;
  }

  // A bad sector must not pass for a torn write, which is cut off: it may have acknowledged records, and be readable later.
  [[nodiscard]] Result<void> check_end_is_readable(const Found& found, const Scan& scan) const {
    const bool is_confirmed = log_.vote.segment == tail_ && log_.vote.offset >= scan.end;
    if (!scan.is_end_unreadable && (is_confirmed || !scan.is_last_record_unreadable)) return {};
    return corrupt(found.name(), scan.end, "the disk cannot read a sector where the records end");
  }

  // Decides what a damaged end of the last segment is:
  //
  //   found                                             decision
  //   ------------------------------------------------  ---------------------------------------------------
  //   the records end below the known synced offset     a synced record is damaged: `corrupt`
  //   last record: damaged frames, below that offset    keep it; `replay` reports its entries as untrusted
  //   last record: damaged frames, at or beyond it      torn write: cut the record
  Result<void> cut_tail(const Found& found, Scan& scan) {
    std::uint64_t synced = scan.synced;
    if (log_.vote.segment == found.header->sequence) synced = std::max(synced, log_.vote.offset);
    if (synced > scan.end) return corrupt(found.name(), scan.end, lost_record(scan));
    if (!scan.records.empty() && !scan.records.back().damaged.empty() && scan.records.back().offset >= synced) {
      scan.torn_end = std::max(scan.torn_end, scan.end);
      scan.end = scan.torn_begin = scan.records.back().offset;
      scan.records.pop_back();
      scan.torn_tail = true;
    }
    return {};
  }

  // Records beyond the end that the next segment's chain gives belong to a write that was torn and cut earlier.
  static Result<void> end_at(const Found& found, Scan& scan, std::uint64_t chain) {
    const std::uint64_t end = scan.end;
    const auto begins_with = scan.records.empty() ? chain : scan.records.front().head.chain;
    while (!scan.records.empty() && scan.records.back().head.checksum != chain) {
      scan.end = scan.records.back().offset;
      scan.records.pop_back();
    }
    if (scan.records.empty() && begins_with != chain) return missing_end(found, end);
    return {};
  }

  static std::string lost_record(const Scan& scan) {
    Index next{1};
    if (!scan.records.empty()) next = scan.records.back().head.last().next();
    return fmt::format("a synced record is damaged; entries from {} on cannot be recovered", next.value());
  }

  Result<void> replay() {
    if (!is_whole_) log_.state.begin_anywhere();
    for (auto& [sequence, found] : found_) {
      if (sequence < first_) {
        if (found_.at(first_).chain_before == 0u) {  // only the replacement of a damaged log begins a new chain
          log_.replaced.push_back(found.file);
        } else if (found.header) {
          log_.spares.push_back(segment_of(found));
        } else {
          log_.orphan_files.push_back(found.name());
        }
        continue;
      }
      log_.segments.push_back(segment_of(found));
      const auto good = found.footer ? replay_footer(found) : replay_records(found);
      if (!good) return good;
    }
    if (log_.state.has_gap()) return corrupt(segment_name(first_), segment_prefix, "its first entries are missing");
    if (const VoteSlot& vote = log_.vote; vote.segment > tail_ || (vote.segment == tail_ && vote.offset > end())) {
      return corrupt(segment_name(std::max(tail_, std::uint64_t{1})), end(),
                     fmt::format("the log ends here, but had reached {} byte {}: records are missing",
                                 segment_name(vote.segment), vote.offset));
    }
    return {};
  }

  [[nodiscard]] std::uint64_t end() const { return log_.segments.empty() ? 0 : log_.segments.back().records_end; }

  Result<void> replay_footer(const Found& found) {
    Segment& segment = log_.segments.back();
    segment.records_end = found.footer->records_end;
    segment.chain_before = found.footer->chain_before;
    segment.chain_after = found.footer->chain_after;
    segment.sealed = true;
    if (!log_.state.apply(*found.footer, segment)) {
      return corrupt(found.name(), found.file_size, "its footer contradicts the segments before it");
    }
    return {};
  }

  Result<void> replay_records(const Found& found) {
    Segment& segment = log_.segments.back();
    segment.records_end = found.scan->end;
    segment.chain_before = segment.chain_after = last_chain();
    if (!found.scan->records.empty()) {
      segment.chain_before = found.scan->records.front().head.chain;
      segment.chain_after = found.scan->records.back().head.checksum;
    }
    for (const ScannedRecord& record : found.scan->records) {
      if (!log_.state.apply(record.head, segment, record.offset)) {
        return corrupt(found.name(), record.offset, "this record contradicts the records before it");
      }
      for (const std::uint32_t entry : record.damaged) {
        const Index index = record.head.first + entry;
        if (index > log_.state.base().position.index) log_.state.add_untrusted(index);
      }
    }
    // Parts of a torn write are never overwritten: the next record goes to the next segment.
    segment.torn_tail = found.scan->torn_tail;
    return found.header->sequence == tail_ ? end_with(*found.scan) : Result<void>{};
  }

  // The last segment will get a footer. Non-zero bytes in the place of that footer come from a torn footer, not a
  // record.
  Result<void> end_with(const Scan& scan) {
    const Segment& segment = log_.segments.back();
    const std::uint64_t footer = encode(log_.state.footer_of(segment)).size();
    if (segment.records_end + footer > segment.header.size) {
      return corrupt(segment.file->name(), segment.records_end, "its records leave no space for its footer");
    }
    if (scan.torn_end > 0 && scan.torn_begin < segment.header.size - footer) {
      log_.report.torn_tail = {segment.file->name(), scan.end, scan.torn_end - scan.end, log_.state.last().next()};
    }
    return {};
  }

  [[nodiscard]] std::uint64_t last_chain() const {
    return log_.segments.size() < 2 ? 0 : log_.segments[log_.segments.size() - 2].chain_after;
  }

  Result<void> load_configurations() {
    for (KnownConfiguration& each : log_.state.configurations()) {
      const Segment& segment = log_.segments[static_cast<std::size_t>(each.segment - first_)];
      KEEL_ASSIGN(auto bytes, read_past_bad_sectors(disk_, *segment.file, each.offset, each.size));
      const BlockPtr block(Block::make(bytes.size()));
      std::ranges::copy(bytes, block->data());
      auto entry = wire::decode_frame(*block, 0, block->size());
      LogBase decoded;
      const bool is_intact = entry && entry->index == each.index && entry->term == log_.state.term_at(each.index) &&
                             is_configuration(entry->kind);
      const Result<void> taken = is_intact ? take_configuration(decoded, *entry) : Result<void>();
      if (!taken && taken.error().code == ErrorCode::wrong_version) return wrong(segment.file->name(), taken.error());
      if (!is_intact || !taken) {
        return corrupt(segment.file->name(), each.offset,
                       fmt::format("configuration entry {} is damaged", each.index.value()));
      }
      each.entry = std::move(*entry);
    }
    return {};
  }

  Result<void> judge_tail_end() {
    if (tail_ == 0) return {};
    const Found& tail = found_.at(tail_);
    const ScannedRecord* const last = tail.scan->records.empty() ? nullptr : &tail.scan->records.back();
    const SeenEnd seen{
        .offset = end(),
        .is_confirmed = log_.vote.segment == tail_ && log_.vote.offset == end(),
        .is_damaged = last != nullptr && !last->damaged.empty() && last->damaged.back() + 1 == last->head.frames.size(),
        .has_more = log_.report.torn_tail.has_value()};
    FileReader reader(disk_, *tail.file, tail.file_size);
    KEEL_TRY(reader.hide_old_bytes(*tail.header));
    KEEL_ASSIGN(const auto judged, judge_log_end(reader, *tail.header, seen));
    log_.report.doubt.end = judged;
    return {};
  }

  // The footer may begin in a bad sector, and a write of only a part of that sector would fail.
  Result<void> heal_free_space() {
    if (tail_ == 0) return {};
    const Found& tail = found_.at(tail_);
    for (const std::uint64_t sector : tail.scan->bad_sectors) {
      if (sector >= end()) KEEL_TRY(disk_.write_now(*tail.file, sector, std::vector<std::byte>(bad_sector_bytes)));
    }
    return {};
  }

  // The last write may be readable and still never reach the device: after a failed sync the page cache treats the page
  // as clean, and another sync does nothing (H50; Rebello et al., "Can applications recover from fsync failures?",
  // 2020). Everything before the last write was durable by then. So write the last record again, or, if the segment has
  // none, its header and the footer before it.
  Result<void> rewrite_end() {
    if (log_.next) {
      if (auto done = rewrite(*log_.next->file, 0, segment_prefix); !done) return done;
    }
    if (tail_ == 0 || (log_.vote.segment == tail_ && log_.vote.offset >= end())) return {};
    const Found& tail = found_.at(tail_);
    if (!tail.scan->records.empty()) return rewrite(*tail.file, tail.scan->records.back().offset, end());
    if (tail_ > 1 && found_.at(tail_ - 1).footer) {  // otherwise its records replace the footer
      const Found& before = found_.at(tail_ - 1);
      const std::uint64_t footer = before.file_size - encode(*before.footer).size();
      if (auto done = rewrite(*before.file, footer, before.file_size); !done) return done;
    }
    return rewrite(*tail.file, 0, segment_prefix);
  }

  // Rewrites whole blocks with their own contents, so nothing around the range changes.
  Result<void> rewrite(File& file, std::uint64_t begin, std::uint64_t end) {
    constexpr std::uint64_t block = 4096;
    constexpr std::size_t step = 1u << 20;
    for (std::uint64_t at = begin / block * block; at < end; at += step) {
      const std::uint64_t left = (end - at + block - 1) / block * block;
      KEEL_ASSIGN(const auto bytes,
                  disk_.read_now(file, at, static_cast<std::size_t>(std::min<std::uint64_t>(left, step))));
      if (auto written = disk_.write_now(file, at, bytes); !written) return written;
    }
    return {};
  }

  // A torn write of the header may have left old bytes where SectorPrints expects zeros. They would make a torn record
  // look damaged.
  Result<void> pad_next_header() {
    if (!log_.next || log_.next->prints == nullptr) return {};
    KEEL_ASSIGN(auto bytes, disk_.read_now(*log_.next->file, 0, segment_prefix));
    bytes.resize(SectorPrints::block);
    return disk_.write_now(*log_.next->file, 0, bytes);
  }

  Result<void> read_notes() {
    KEEL_ASSIGN(auto found, recover_notes(disk_, identity_, is_new_));
    log_.notes_file = std::move(found.file);
    log_.notes = std::move(found.newest);
    return {};
  }

  // Makes the log and the vote file agree on the newest vote. The vote file then also records the end of the log.
  Result<void> settle_vote() {
    if (is_newer(log_.vote.hard_state, log_.state.hard_state())) log_.state.set_hard_state(log_.vote.hard_state);
    if (const HardState &a = log_.vote.hard_state, &b = log_.state.hard_state();
        a.term == b.term && a.vote != b.vote && a.vote != nobody && b.vote != nobody) {
      return corrupt(vote_file_name, 0,
                     fmt::format("this file has a vote for node {} in term {}, but the log has a vote for node {}",
                                 a.vote.value(), a.term.value(), b.vote.value()));
    }
    // The slot is written even if the file has this vote already: what is readable may still not be durable.
    const LogPosition last{log_.state.term_at(log_.state.last()), log_.state.last()};
    log_.vote = {identity_, log_.vote.counter + 1, log_.state.hard_state(), tail_, end(), last};
    return log_.vote_file != nullptr ? write_older_slot() : make_vote_file();
  }

  // Writes in place, so that a node can restart on a full disk. If this write is torn, the newer slot is still intact.
  Result<void> write_older_slot() {
    log_.vote_slot = 1 - log_.vote_slot;
    return disk_.write_now(*log_.vote_file, log_.vote_slot * vote_slot_distance, encode(log_.vote));
  }

  // Creates the file with two equal slots, so that each slot always has a vote.
  Result<void> make_vote_file() {
    const std::vector<std::byte> slot = encode(log_.vote);
    std::vector<std::byte> contents = slot;
    contents.resize(vote_slot_distance);
    contents.insert(contents.end(), slot.begin(), slot.end());
    contents.resize(vote_file_size);
    log_.vote_slot = 0;
    if (auto written = disk_.replace_now(vote_file_name, contents); !written) return written;
    KEEL_ASSIGN(auto file, disk_.open(vote_file_name));
    log_.vote_file = std::move(file);
    return {};
  }

  void report() {
    Recovered& report = log_.report;
    const LogState& state = log_.state;
    report.hard_state = state.hard_state();
    if (report.doubt) report.doubt.term = state.hard_state().term;
    report.base = state.base();
    report.terms = state.terms();
    report.last = state.last();
    report.notes = log_.notes.notes;
    report.acknowledged = {state.term_at(state.last()), state.last()};
    for (const KnownConfiguration& each : state.configurations()) {
      report.configurations.push_back(each.entry);
    }
    for (const Index index : state.untrusted()) {
      if (!report.untrusted.empty() && report.untrusted.back().last.next() == index) {
        report.untrusted.back().last = index;
      } else {
        report.untrusted.push_back({index, index});
      }
    }
  }

  Disk& disk_;
  const LogIdentity& identity_;
  RecoveredLog log_;
  std::map<std::uint64_t, Found> found_;
  std::uint64_t tail_ = 0;   // the last live segment; 0 if there is none
  std::uint64_t first_ = 0;  // the first live segment
  bool is_whole_ = true;     // no compaction or reset has dropped the start of the log
  bool is_new_ = true;       // the directory has no files of a log
};

}  // namespace

// A log of release 0.1 never opens, because it has no notes. Recovery may fail earlier with any error, though, so the
// format is checked after every failure except `io`.
Result<RecoveredLog> recover_log(Disk& disk, const LogIdentity& identity) {
  auto log = Recovery(disk, identity).run();
  if (log || log.error().code == ErrorCode::io) return log;
  KEEL_TRY(check_log_format(disk));
  return log;
}

Result<bool> has_log_files(Disk& disk) {
  KEEL_ASSIGN(const auto names, disk.list());
  return std::ranges::any_of(names, [](const auto& name) { return name == vote_file_name || segment_sequence(name); });
}

}  // namespace keel
