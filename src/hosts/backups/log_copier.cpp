#include "hosts/backups/log_copier.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "keel/wire/envelope.hpp"
#include "keel/wire/frame.hpp"
#include "node/identity/peers.hpp"
#include "node/restore.hpp"
#include "stores/storage/log_base.hpp"

namespace keel::multi {
namespace {

constexpr std::size_t copied_at_once = 1u << 20;

Error changed_meanwhile() { return {ErrorCode::not_found, "the replica's log has changed while it was copied"}; }

Error loses_after(Index last, std::string_view why) {
  return {ErrorCode::corrupt,
          fmt::format("{}. Use another replica, or accept the loss: set `BackupOptions::last_index` to {}", why,
                      last.value())};
}

bool has_genesis(const Recovered& log) {
  return !log.configurations.empty() && log.configurations.front().index == Index(1);
}

Entry without_effect(const Entry& entry) {
  Entry empty{entry.index, entry.term, EntryKind::term_start, Payload::with_size(0)};
  wire::set_envelope(empty.payload, {.wall_time = wire::envelope_of(entry.payload).wall_time});
  return empty;
}

}  // namespace

LogCopier::LogCopier(shared::SharedLog& log, Wish wish)
    : wish_(std::move(wish)), log_(log, wish_.group), snapshots_(log, wish_.group) {}

void LogCopier::start(Completion<LogCopy> done) {
  done_ = std::move(done);
  const Result<void> inspected = inspect();
  inspected ? try_next_snapshot() : give_up(inspected.error());
}

Result<void> LogCopier::inspect() {
  KEEL_ASSIGN(found_, log_.open());
  if (found_.last <= Index(1)) return fail(ErrorCode::no_data, "this replica has not received any data yet");
  terms_ = Log(found_);
  last_ = wish_.last == Index() ? found_.last : std::min(wish_.last, found_.last);
  if (const std::string missing = explain_missing(found_, terms_.last()); !missing.empty() && wish_.last == Index())
    return std::unexpected(loses_after(last_, missing));
  founding_ = decode_notes(found_.notes).value_or(Notes()).founding;
  candidates_ = snapshots_.open().value_or(FoundSnapshots()).snapshots;
  std::erase_if(candidates_, [&](const SnapshotInfo& each) {
    return each.base.position.index > last_ || !terms_.has(each.base.position);
  });
  const auto is_too_new = [this](const SnapshotInfo& each) {
    return wish_.omitted_split && each.base.position.index >= *wish_.omitted_split;
  };
  if (has_genesis(found_) || !std::ranges::all_of(candidates_, is_too_new)) std::erase_if(candidates_, is_too_new);
  return {};
}

void LogCopier::try_next_snapshot() {
  snapshot_.reset();
  if (!candidates_.empty()) {
    SnapshotImage::Snapshot& snapshot = snapshot_.emplace(SnapshotImage::Snapshot{candidates_.back(), {}});
    snapshot.state.reserve(snapshot.info.bytes);
    candidates_.pop_back();
    return read_snapshot(snapshot);
  }
  LogBase first{.position = {Term(1), Index(1)}, .genesis = {}, .configuration = {}};
  if (has_genesis(found_) && take_configuration(first, found_.configurations.front()))
    return begin_at(std::move(first));
  const auto stored = snapshots_.open().value_or(FoundSnapshots()).snapshots;
  if (!stored.empty() && stored.front().base.position.index > last_) {
    return give_up(
        {ErrorCode::compacted,
         fmt::format("this replica's oldest snapshot has entry {}: `BackupOptions::last_index` cannot be lower",
                     stored.front().base.position.index.value())});
  }
  give_up({ErrorCode::corrupt, "this replica has no intact snapshot that its log continues: use another one"});
}

void LogCopier::read_snapshot(SnapshotImage::Snapshot& snapshot) {
  snapshots_.read(snapshot.info.base.position.index, snapshot.state.size(), copied_at_once,
                  [this, &snapshot](const Result<std::vector<std::byte>>& piece) {
                    if (!piece && piece.error().code != ErrorCode::corrupt) return give_up(piece.error());
                    if (!piece) return try_next_snapshot();
                    snapshot.state.insert(snapshot.state.end(), piece->begin(), piece->end());
                    piece->empty() ? begin_at(snapshot.info.base) : read_snapshot(snapshot);
                  });
}

// Each command must be applied with the format level and the machine version that it had.
Configuration LogCopier::alone(Configuration configuration) const {
  configuration.joint = false;
  configuration.members = {member_on(wish_.self, Index(1))};
  return configuration;
}

// The genesis is replaced too, because it forbids elections with so few voters.
void LogCopier::begin_at(LogBase base) {
  base_ = std::move(base);
  base_.configuration = std::make_shared<const Configuration>(alone(*base_.configuration));
  base_.genesis =
      std::make_shared<const Genesis>(make_genesis(base_.genesis->cluster_name, base_.configuration->members));
  if (snapshot_) snapshot_->info.base = base_;
  read_entries();
}

void LogCopier::read_entries() {
  if (copied() == last_) return finish();
  log_.read({copied().next(), last_}, copied_at_once, [this](const Result<std::vector<Entry>>& entries) {
    if (!entries && entries.error().code == ErrorCode::corrupt)
      return give_up(loses_after(copied(), fmt::format("entry {} is damaged", copied().next().value())));
    if (!entries) return give_up(entries.error().code == ErrorCode::compacted ? changed_meanwhile() : entries.error());
    const ClusterId cluster = base_.genesis->cluster_id();
    for (const Entry& entry : *entries) {
      auto carried = carry_over(entry);
      if (!carried) return give_up(std::move(carried).error());
      wire::frame(entries_.emplace_back(std::move(*carried)), cluster, wish_.group);
    }
    read_entries();
  });
}

Result<Entry> LogCopier::carry_over(const Entry& entry) {
  if (!terms_.has({entry.term, entry.index})) return std::unexpected(changed_meanwhile());
  if (entry.index == founding_index) founding_ = wire::envelope_of(entry.payload).origin_tag;
  if (entry.kind == EntryKind::configuration) {
    KEEL_ASSIGN(const auto old, decode_configuration(entry.payload.bytes()));
    format_level_ = std::max(format_level_, old.format_level);
    return carried_over(entry, alone(old), founding_);
  }
  if (entry.kind == EntryKind::split) {
    KEEL_ASSIGN(const auto child, decode_record<Origin>(entry.payload.bytes()));
    if (!wish_.has_child(child)) {
      has_omitted_split_ = true;
      return without_effect(entry);
    }
  }
  // The recorded results are those of a state without the child's keys.
  if (entry.kind == EntryKind::check && has_omitted_split_) return without_effect(entry);
  return carried_over(entry, {}, founding_);
}

void LogCopier::finish() {
  WriteBatch log = first_write_of_restored(base_, std::max<std::uint64_t>(founding_, 1), 1, format_level_);
  log.hard_state = HardState{std::max(found_.hard_state.term, terms_.last().term), nobody};
  const LogPosition last = entries_.empty() ? base_.position : LogPosition{entries_.back().term, last_};
  log.entries = std::move(entries_);
  std::exchange(done_, nullptr)(LogCopy{std::move(log), std::move(snapshot_), last});
}

}  // namespace keel::multi
