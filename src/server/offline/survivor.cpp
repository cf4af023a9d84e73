#include "server/offline/survivor.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/try.hpp"
#include "core/raft/access_list.hpp"
#include "keel/raft/configurations.hpp"
#include "keel/raft/log.hpp"
#include "keel/wire/frame.hpp"
#include "node/identity/first_position.hpp"
#include "node/identity/founding_number.hpp"
#include "node/identity/history_rank.hpp"
#include "node/restore.hpp"
#include "node/storage/repair.hpp"
#include "runtime/port/function_source.hpp"
#include "server/group/fencing.hpp"
#include "server/group/first_start.hpp"
#include "server/group/genesis.hpp"
#include "stores/storage/catalogue_group.hpp"
#include "stores/storage/log_base.hpp"

namespace keel {
namespace {

constexpr std::size_t piece_bytes = 4u << 20;
constexpr LogPosition genesis_position{Term(1), Index(1)};  // the genesis changes nothing in a state machine

std::string range_text(Index first, Index last) {
  return first == last ? fmt::format("entry {}", first.value())
                       : fmt::format("entries {} to {}", first.value(), last.value());
}

// Only the members and the history are replaced. Each command must be applied with the format level and machine version
// that it had.
Configuration with_members_of(const Genesis& genesis, const HistoryRecord& history, const Configuration& old) {
  Configuration configuration = old;
  if (old.format_level >= format_with_histories) configuration.history = history;
  configuration.joint = false;
  configuration.pending_start.reset();
  configuration.members = genesis.configuration.members;
  for (Member& member : configuration.members) {
    if (const Member* before = old.find(member.id)) member.data = before->data;
  }
  keep_newcomers_revoked(configuration, old);
  return configuration;
}

// A survivor that has joined may not have replaced its state machine's old files yet: see node/start_plan.cpp.
std::vector<std::byte> with_distrust_of(ByteView survivors_notes, ByteView new_notes) {
  const RecoveryState old = decode_notes(survivors_notes).value_or(Notes()).recovery_state;
  Notes notes = decode_notes(new_notes).value();
  notes.recovery_state.distrusts_machine = old.distrusts_machine;
  notes.recovery_state.may_differ = old.may_differ;
  notes.recovery_state.distrusted_index = old.distrusted_index;
  return encode(notes);
}

}  // namespace

Result<void> SurvivorData::open(const Progress& progress, std::optional<std::string_view> end_origin) {
  KEEL_ASSIGN(const auto identity, read_data_directory(disk_));
  if (identity.group == catalogue_group)
    return fail(ErrorCode::unsupported,
                "this is the directory of a keel::Host, whose groups are saved one by one with `keelctl backup`. "
                "If the host cannot start, `keelctl log salvage DIR NEW_DIR` makes a copy that can");
  info_.cluster = identity.cluster_name;
  info_.owner = {identity.cluster, identity.group, identity.node};
  KEEL_TRY(open_log(end_origin));
  if (const auto notes = decode_notes(recovered_.notes); !notes && notes.error().code == ErrorCode::wrong_version)
    return std::unexpected(notes.error());
  KEEL_TRY(open_snapshots());
  progress_ = progress;
  total_ = log_bytes_ + (all_.empty() ? 0 : all_.back().bytes);
  for (auto each = all_.rbegin(); each != all_.rend() && !info_.snapshot; ++each) {
    const auto read = read_through(*each);
    if (read) info_.snapshot = *each;
    if (!read) info_.problems.push_back("a snapshot cannot be read: " + read.error().message);
  }
  KEEL_TRY(read_entries());
  if (is_log_readable_ && !make_log_) {
    KEEL_TRY(prefer_replaced_log());
  }
  KEEL_TRY(check_has_data());
  KEEL_ASSIGN(info_.members, newest_members());
  info_.term = std::max(recovered_.hard_state.term, info_.last.term);
  info_.committed = std::max({Index(1), start().index, recovered_.base.position.index,
                              all_.empty() ? Index() : all_.back().base.position.index});
  const LogPosition end = is_log_readable_ ? std::max(Log(recovered_).last(), info_.last) : info_.last;
  const Doubt noted = decode_notes(recovered_.notes).value_or(Notes()).recovery_state.doubt;
  for (const Doubt& doubt : {recovered_.doubt, noted}) {
    if (doubt.end == LogEnd::lost) recovered_.acknowledged = std::max(recovered_.acknowledged, end_of_term(doubt.term));
  }
  if (std::string missing = explain_missing(recovered_, end); !missing.empty())
    info_.problems.push_back(std::move(missing));
  total_ = done_;  // `copy_to` reads the same bytes again
  return {};
}

// A log that cannot be opened may still say up to where it went.
Result<void> SurvivorData::open_log(std::optional<std::string_view> end_origin) {
  // The log has not moved into the store from `make_log` yet.
  if (disk_.open(unstarted_file) && !disk_.open(moved_log_file)) make_log_ = nullptr;
  log_ = make_log_
             ? make_log_(executor_, info_.owner)
             : std::make_unique<WriteAheadLog>(disk_, executor_, WriteAheadLogOptions{.salt_seed = 1}, info_.owner);
  auto opened = log_->open();
  is_log_readable_ = opened.has_value();
  if (opened) {
    recovered_ = std::move(*opened);
    KEEL_ASSIGN(const auto found, read_store_record(disk_, end_origin));
    if (found.record && !is_new_store(recovered_, *found.record)) {
      KEEL_TRY(judge_store(recovered_, *found.record));
    }
    log_bytes_ = log_->stats().bytes;
    info_.lacks_log = recovered_.last == Index();
    if (info_.lacks_log) {
      info_.problems.push_back(fmt::format(
          "{}, so all writes after the snapshot are left out: the node has another log store, or has lost its "
          "log",
          make_log_ ? "the store from `make_log` is empty" : "there is no write-ahead log here"));
    }
    return {};
  }
  if (opened.error().code != ErrorCode::corrupt) return std::unexpected(std::move(opened.error()));
  info_.problems.push_back("the log cannot be used: " + opened.error().message);
  if (auto rest = log_->open_damaged()) recovered_ = std::move(*rest);
  return {};
}

Result<void> SurvivorData::open_snapshots() {
  snapshots_ = std::make_unique<FileSnapshotStore>(disk_, executor_, info_.owner);
  KEEL_ASSIGN(auto found, snapshots_->open());
  all_ = std::move(found.snapshots);
  std::ranges::move(found.damaged, std::back_inserter(info_.problems));
  return {};
}

// Advances `offset` past the piece.
Result<std::vector<std::byte>> SurvivorData::read_piece(Index snapshot, std::uint64_t& offset, std::size_t max_bytes) {
  const auto begin = [&](auto done) { snapshots_->read(snapshot, offset, max_bytes, std::move(done)); };
  KEEL_ASSIGN(auto piece, wait_for<std::vector<std::byte>>(run_, begin));
  offset += piece.size();
  count(piece.size());
  return piece;
}

Result<void> SurvivorData::read_through(const SnapshotInfo& snapshot) {
  for (std::uint64_t offset = 0;;) {
    KEEL_ASSIGN(const auto piece, read_piece(snapshot.base.position.index, offset, piece_bytes));
    if (piece.empty()) return {};
  }
}

// Where the entries begin that come from the log.
LogPosition SurvivorData::start() const { return info_.snapshot ? info_.snapshot->base.position : genesis_position; }

// Finds out how far the log continues the snapshot.
Result<void> SurvivorData::read_entries() {
  const Log log(recovered_);
  info_.last = start();
  if (!is_log_readable_ && !make_log_) {
    KEEL_ASSIGN(auto salvage, LogSalvage::open(disk_, info_.owner));
    KEEL_TRY(salvage_entries(std::move(salvage)));
  }
  if (!info_.snapshot && (is_log_readable_ ? log.base().index > Index(1) : info_.last == start())) {
    return fail(ErrorCode::corrupt,
                fmt::format("nothing can be recovered here, because there is no intact snapshot{}{}",
                            info_.problems.empty() ? "" : ": ", fmt::join(info_.problems, "; ")));
  }
  if (!is_log_readable_ || !log.has(start())) {
    if (is_log_readable_ && log.base().index > start().index) {
      info_.problems.push_back(fmt::format("{} cannot be used, because {} can be read nowhere",
                                           range_text(log.first(), log.last().index),
                                           range_text(start().index.next(), log.base().index)));
    }
    return {};
  }
  while (info_.last.index < recovered_.last) {
    const Index next = info_.last.index.next();
    const auto entries = read({next, recovered_.last});
    if (!entries && entries.error().code == ErrorCode::wrong_version) return std::unexpected(entries.error());
    if (!entries) {
      info_.problems.push_back(fmt::format("{} cannot be used, because entry {} is damaged",
                                           range_text(next, recovered_.last), next.value()));
      return {};
    }
    info_.last = {entries->back().term, entries->back().index};
  }
  return {};
}

Result<void> SurvivorData::check_has_data() const {
  if (recovered_.last > Index(1) || !all_.empty() || salvage_ || !is_log_readable_) return {};
  if (recovered_.acknowledged.index > Index(1))
    return fail(ErrorCode::corrupt,
                "nothing can be recovered here: the log store has lost all entries, and there is no snapshot");
  return fail(ErrorCode::not_found, fmt::format("this node has not received any data of its cluster yet{}{}",
                                                info_.lacks_log ? ", or its log is in another store. " : "",
                                                info_.lacks_log ? other_store_advice : ""));
}

// A node that starts with a damaged log begins an empty one. Until a leader has filled that, the old one has more.
Result<void> SurvivorData::prefer_replaced_log() {
  const Notes notes = decode_notes(recovered_.notes).value_or(Notes());
  if (notes.acknowledged <= info_.last && !notes.recovery_state.doubt) return {};
  KEEL_ASSIGN(auto salvage, LogSalvage::open_replaced(disk_, info_.owner));
  const LogPosition in_new_log = std::exchange(info_.last, start());
  KEEL_TRY(salvage_entries(std::move(salvage)));
  if (info_.last > in_new_log) return {};
  salvage_.reset();
  info_.last = in_new_log;
  return {};
}

// Takes from a damaged log the intact entries that continue the snapshot.
Result<void> SurvivorData::salvage_entries(LogSalvage salvage) {
  salvage_.emplace(std::move(salvage));
  LogBase base = info_.snapshot ? info_.snapshot->base : LogBase();
  if (!info_.snapshot) {
    const auto first = base_after_genesis(decode_notes(recovered_.notes).value_or(Notes()));
    if (first) base = *first;
    if (const auto entry = read({Index(1), Index(1)}); entry && !first) (void)take_configuration(base, entry->front());
    if (base.configuration == nullptr) return {};
  }
  const Index end = salvage_->last_after(start()).index;
  while (info_.last.index < end) {
    const auto entries = read({info_.last.index.next(), end});
    if (!entries && entries.error().code != ErrorCode::corrupt) return std::unexpected(entries.error());
    if (!entries) break;
    for (const Entry& entry : *entries) {
      KEEL_TRY(is_configuration(entry.kind) ? take_configuration(base, entry) : Result<void>());
      info_.last = {entry.term, entry.index};
    }
  }
  salvaged_members_ = base.configuration;
  return {};
}

Result<std::vector<Entry>> SurvivorData::read(IndexRange range) {
  auto entries = salvage_ ? salvage_->read(range, piece_bytes) : wait_for<std::vector<Entry>>(run_, [&](auto done) {
    log_->read(range, piece_bytes, std::move(done));
  });
  if (entries) {
    for (const Entry& entry : *entries)
      count(wire::frame_size(entry));
  }
  return entries;
}

Result<std::shared_ptr<const Configuration>> SurvivorData::newest_members() const {
  if (salvage_) return salvaged_members_;
  if (info_.snapshot && info_.last == start()) return info_.snapshot->base.configuration;
  Recovered readable = recovered_;
  std::erase_if(readable.configurations, [&](const Entry& entry) { return entry.index > info_.last.index; });
  KEEL_ASSIGN(const auto configurations, Configurations::recover(readable));
  return configurations.current();
}

void SurvivorData::count(std::uint64_t bytes) {
  done_ += bytes;
  if (progress_) progress_(done_, std::max(done_, total_));
}

// The founding number records the initial format level (node/identity/founding_number.hpp). Commands may have been
// appended before any configuration recorded that level.
Result<std::uint32_t> SurvivorData::level_at_founding() {
  if (info_.snapshot || info_.last.index < founding_index)
    return level_of_founding(decode_notes(recovered_.notes).value_or(Notes()).founding);
  KEEL_ASSIGN(const auto entry, read({founding_index, founding_index}));
  return level_of_founding(wire::envelope_of(entry.front().payload).origin_tag);
}

Result<void> SurvivorData::copy_to(NewDirectory& made, const Genesis& genesis, const Progress& progress, Term term) {
  progress_ = progress;
  done_ = 0;
  HistoryId source = info_.members->history.id;
  if (source.number == 0) source.number = decode_notes(recovered_.notes).value_or(Notes()).founding;
  const HistoryRecord history = history_after(source, info_.term, info_.committed, info_.last.index);
  LogBase base = info_.snapshot ? info_.snapshot->base : LogBase();
  base.position = start();
  base.genesis = std::make_shared<const Genesis>(genesis);
  base.configuration = std::make_shared<const Configuration>(
      info_.snapshot ? with_members_of(genesis, history, *base.configuration) : genesis.configuration);

  KEEL_ASSIGN(const auto level, level_at_founding());
  const std::uint64_t founding = make_founding(made.random_number() | 1, static_cast<std::uint8_t>(level));
  WriteBatch first =
      first_write_of_restored(base, founding, made.random_number(), std::max(level, info_.members->format_level));
  first.hard_state = HardState{std::max(term, info_.term), nobody};
  first.notes = with_distrust_of(recovered_.notes, *first.notes);
  Index next = base.position.index.next();
  const auto entries = [&]() -> Result<std::vector<Entry>> {
    if (next > info_.last.index) return {};
    KEEL_ASSIGN(auto some, read({next, info_.last.index}));
    for (Entry& entry : some) {
      Result<Configuration> old;
      if (entry.kind == EntryKind::configuration) old = decode_configuration(entry.payload.bytes());
      if (!old) return std::unexpected(std::move(old).error());
      entry = carried_over(entry, with_members_of(genesis, history, *old), founding);
      wire::frame(entry, made.owner().cluster, made.owner().group);
    }
    next = some.back().index.next();
    return some;
  };
  KEEL_TRY(made.write_log(std::move(first), entries, log_bytes_));
  if (!info_.snapshot) return {};
  auto state = [this, offset = std::uint64_t{0}](std::size_t max_bytes, FunctionSource::Done done) mutable {
    done(read_piece(start().index, offset, max_bytes));
  };
  return made.save_snapshot(base, std::make_unique<FunctionSource>(state), info_.snapshot->checksum);
}

Result<void> recover_directory(Platform& platform, const ReplicaOptions& options, SurvivorData& data,
                               const SurvivorData::Progress& progress, const RecoveryOptions& recovery) {
  KEEL_ASSIGN(const auto genesis, genesis_of(options));
  if (genesis.configuration.members.size() != 1) {
    return fail(
        ErrorCode::invalid,
        "a recovered cluster begins with one member: name only this replica in `members`, and add others later");
  }
  const SurvivorInfo& info = data.info();
  if (info.lacks_log && !recovery.snapshot_only) {
    return fail(
        ErrorCode::unsupported,
        fmt::format("the node's log was not found, so the writes after its snapshot would be lost. {} If the log "
                    "is gone, accept that with `RecoveryOptions::snapshot_only`",
                    other_store_advice));
  }
  KEEL_ASSIGN(const auto used, highest_used({info.term, info.last.index}, *info.members, recovery.fencing));
  return make_directory(platform, options, genesis, info.owner.cluster, [&](NewDirectory& made) {
    const LogPosition fenced =
        recovery.fencing.keep_position ? used : first_position_after(used, made.executor().wall_now());
    auto copied = data.copy_to(made, genesis, progress, fenced.term);
    return copied && fenced.index > info.last.index ? made.continue_at(fenced.index) : copied;
  });
}

}  // namespace keel
