#include "server/upgrade/log_copy.hpp"

#include <algorithm>
#include <limits>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "core/wire/checksum.hpp"
#include "keel/wire/frame.hpp"
#include "server/upgrade/v01/log_reader.hpp"
#include "stores/storage/fields.hpp"
#include "stores/storage/other_formats.hpp"
#include "stores/storage/snapshot/snapshot_format.hpp"
#include "stores/storage/wal/wal_errors.hpp"
#include "stores/storage/wal/wal_format.hpp"
#include "stores/storage/wal/wal_recovery.hpp"

namespace keel {
namespace {

constexpr std::size_t longest_small_file = 64u << 10;

Result<std::optional<std::vector<std::byte>>> read_small_file(Disk& disk, std::string_view name) {
  auto file = disk.open(name);
  if (!file && file.error().code == ErrorCode::not_found) return std::nullopt;
  if (!file) return std::unexpected(std::move(file.error()));
  return disk.read_now(**file, 0, longest_small_file);
}

Result<v01::KnownPeers> read_known_peers(Disk& disk) {
  KEEL_ASSIGN(const auto bytes, read_small_file(disk, v01::peers_file_name));
  if (!bytes) return {};
  if (auto peers = v01::decode_peers(*bytes)) return std::move(*peers);
  return corrupt(v01::peers_file_name, 0, "this file is damaged");
}

// Release 0.1 had no founding number. It is derived from the log's second entry, so members with the same entry get the
// same number. The highest bit keeps the number from being 0, or one of a later format level.
std::uint64_t founding_for(const Entry& second) {
  std::vector<std::byte> bytes;
  FieldWriter out(bytes);
  out.put(second.term);
  out.put(static_cast<std::uint64_t>(wire::envelope_of(second.payload).wall_time.time_since_epoch().count()));
  return wire::checksum_of(bytes) | std::uint64_t{1} << 63;
}

void convert_envelope(Entry& entry, const UpgradeOptions& options) {
  Envelope envelope = wire::envelope_of(entry.payload);
  if (entry.index == founding_index && entry.kind == EntryKind::term_start) envelope.origin_tag = founding_for(entry);
  if (entry.kind == EntryKind::command && options.mark_command) options.mark_command(entry.payload.bytes(), envelope);
  wire::set_envelope(entry.payload, envelope);
}

// Incarnation 0 means "none" in the current format, so it becomes 1.
Incarnation usable(Incarnation old) { return old == Incarnation() ? Incarnation(1) : old; }

// The members go on refusing a directory that is not the one that they knew.
Notes notes_for(Incarnation own, const v01::KnownPeers& peers) {
  Notes notes;
  notes.has_level_two = true;  // so that 0.2.0 refuses the directory: it would apply marked commands by its own rules
  notes.incarnation = usable(own);
  for (const auto& [id, incarnation] : peers) {
    if (id != nobody && notes.peers.size() < Peers::max_peers) notes.peers[id].incarnation = usable(incarnation);
  }
  return notes;
}

Result<void> find_old_genesis(OldLog& log) {
  if (log.base.genesis != nullptr) log.genesis = *log.base.genesis;
  if (log.base.position.index != Index() || log.last == Index()) return {};
  KEEL_ASSIGN(const auto first, log.read(Index(1), 1));
  if (first.front().kind != EntryKind::genesis) return {};
  KEEL_ASSIGN(log.genesis, decode_genesis(first.front().payload.bytes()));
  return {};
}

// 0.1 noted a peer only when its own log was durable.
std::unexpected<Error> without_log(Disk& disk) {
  if (has_log_files(disk).value_or(true)) return corrupt(segment_name(1), 0, "this member's log is missing");
  return fail(ErrorCode::unsupported,
              "this member has no write-ahead log: the log is lost, or its program keeps it in a store of its own, "
              "which Keel cannot convert");
}

}  // namespace

Result<std::optional<OldLog>> open_log_of_0_1(Disk& disk, const UpgradeOptions& options, std::uint64_t drawn) {
  KEEL_ASSIGN(const auto bytes, read_small_file(disk, identity_file_name));
  const auto identity = bytes ? v01::decode_identity(*bytes) : std::nullopt;
  KEEL_ASSIGN(const auto is_old, bytes ? Result<bool>(identity.has_value()) : has_log_of_0_1(disk));
  if (!is_old) return std::nullopt;
  KEEL_ASSIGN(const auto peers, read_known_peers(disk));
  if (!identity && !peers.empty()) return corrupt(identity_file_name, 0, "this file is missing");

  std::optional<LogIdentity> owner;
  if (identity) owner = {identity->cluster, identity->group, identity->node};
  const auto reader = std::make_shared<v01::LogReader>(disk, owner);
  KEEL_TRY(reader->open());
  if (reader->last() == Index() && !peers.empty()) return without_log(disk);

  OldLog log;
  log.owner.cluster = reader->owner().cluster;
  log.owner.group = reader->owner().group;
  log.owner.node = reader->owner().node;
  if (identity) log.owner = *identity;
  log.has_identity = identity.has_value();
  log.hard_state = reader->hard_state();
  log.base = reader->base();
  log.last = reader->last();
  log.notes = notes_for(identity ? identity->incarnation : Incarnation(drawn), peers);
  // Damage can look like a torn write, and the new log will not show that there was one.
  if (reader->had_torn_tail()) log.notes.recovery_state.doubt = {LogEnd::torn, log.hard_state.term};
  log.segment_bytes = reader->segment_bytes();
  log.read = [reader, &options](Index first, std::size_t max_bytes) {
    auto entries = reader->read(first, max_bytes);
    if (!entries) return entries;
    for (Entry& entry : *entries)
      convert_envelope(entry, options);
    return entries;
  };
  KEEL_TRY(find_old_genesis(log));
  return log;
}

Result<OldLog> reopen_converted_log(Disk& disk, Executor& executor, const RunUntil& run,
                                    const DirectoryIdentity& owner) {
  KEEL_ASSIGN(const auto names, disk.list());
  const auto stopped = std::make_shared<StoppedLog>(disk, executor, run, owner);
  KEEL_ASSIGN(const auto found, stopped->open());
  OldLog log;
  log.owner = owner;
  log.has_identity = true;
  log.hard_state = found.hard_state;
  log.base = found.base;
  log.last = found.last;
  log.segment_bytes = std::numeric_limits<std::uint64_t>::max();
  log.read = [stopped, last = log.last](Index first, std::size_t max_bytes) {
    return stopped->read({first, last}, max_bytes);
  };
  KEEL_TRY(find_old_genesis(log));

  bool may_change =
      log.genesis && log.base.position.index == Index() && found.configurations.size() == 1 &&
      std::ranges::none_of(names, [](const std::string& name) { return snapshot_number(name).has_value(); });
  if (may_change && log.last >= founding_index) {
    KEEL_ASSIGN(const auto second, log.read(founding_index, 1));
    may_change = wire::envelope_of(second.front().payload).origin_tag == founding_for(second.front());
  }
  if (!may_change) {
    return fail(
        ErrorCode::invalid,
        "the first members of this directory cannot be changed, because it is not one of 0.1, or has a snapshot "
        "or a new configuration since: give its first members to the other nodes instead");
  }
  KEEL_ASSIGN(log.notes, decode_notes(found.notes));
  const LogEnd end = std::max(found.doubt.end, found.torn_tail ? LogEnd::torn : LogEnd::certain);
  if (end != LogEnd::certain)
    log.notes.recovery_state.doubt = {std::max(end, log.notes.recovery_state.doubt.end), log.hard_state.term};
  return log;
}

namespace {

constexpr std::size_t copied_at_once = 1u << 20;

}  // namespace

LogCopy::LogCopy(const Needs& needs, const OldLog& old) : needs_(needs), old_(old), owner_(old.owner) {
  if (old.genesis) owner_.cluster = old.genesis->cluster_id();
}

Result<std::vector<Entry>> LogCopy::read_converted(Index first, std::size_t max_bytes) {
  KEEL_ASSIGN(auto entries, old_.read(first, max_bytes));
  for (Entry& entry : entries) {
    if (entry.kind == EntryKind::genesis && old_.genesis) entry.payload = encode(*old_.genesis);
    wire::frame(entry, owner_.cluster, owner_.group);
  }
  return entries;
}

template <class Read>
Result<LogCopy::Sum> LogCopy::sum_up(Read read) {
  Sum sum;
  for (Index next = old_.base.position.index.next(); next <= old_.last;) {
    KEEL_ASSIGN(const auto entries, read(next));
    for (const Entry& entry : entries) {
      sum.bytes += entry.payload.frame().size();
      sum.checksum = wire::checksum_of(entry.payload.frame(), sum.checksum);
      count(entry.payload.frame().size());
    }
    next = entries.back().index.next();
  }
  return sum;
}

Result<void> LogCopy::check() {
  KEEL_ASSIGN(sum_, sum_up([this](Index next) { return read_converted(next, copied_at_once); }));
  KEEL_ASSIGN(const auto free, needs_.disk.free_bytes_now());
  const std::uint64_t needed = sum_.bytes + sum_.bytes / 8 + segment_bytes() + notes_file_size + 4 * vote_file_size;
  if (free >= needed) return {};
  return fail(ErrorCode::overloaded,
              fmt::format("the new log needs {} bytes beside the old one, and the disk has {}: free some space, or "
                          "convert a copy of the directory on another disk. Nothing was changed",
                          needed, free));
}

// Segments are no larger than the program's own, which its limits allow for. But each segment needs an open file, so
// they grow if there would be more than 256.
std::uint64_t LogCopy::segment_bytes() const {
  constexpr std::uint64_t unit = 4096;
  constexpr std::uint64_t small = 1u << 20;
  constexpr std::uint64_t largest = 1u << 30;
  const std::uint64_t wanted = std::min(old_.segment_bytes, std::max(small, sum_.bytes / 2));
  return (std::min(std::max(wanted, sum_.bytes / 256), largest) + unit - 1) / unit * unit;
}

WriteBatch LogCopy::first_write() const {
  WriteBatch batch;
  batch.hard_state = old_.hard_state;
  if (old_.base.position.index != Index()) batch.reset_to = old_.base;
  if (!old_.genesis) return batch;
  if (batch.reset_to) batch.reset_to->genesis = std::make_shared<const Genesis>(*old_.genesis);
  Notes notes = old_.notes;
  const Payload genesis = encode(*old_.genesis);
  notes.genesis.assign(as_text(genesis.bytes()));
  batch.notes = encode(notes);
  return batch;
}

Result<void> LogCopy::write() {
  WriteAheadLog log(
      staged_, needs_.executor,
      {.segment_bytes = segment_bytes(), .salt_seed = needs_.salt_seed, .first_segment_bytes = segment_bytes()},
      {owner_.cluster, owner_.group, owner_.node});
  auto written = write_entries(log);
  log.close();
  needs_.run([this] { return staged_.is_idle(); });
  return written ? read_back() : written;
}

// Small records fill the segments well, so that the new log takes no more of the program's `max_log_bytes` than the
// old.
Result<void> LogCopy::write_entries(WriteAheadLog& log) {
  KEEL_TRY(log.open());
  KEEL_TRY(write_and_wait(needs_.run, log, first_write()));
  const auto record_bytes = static_cast<std::size_t>(std::min<std::uint64_t>(copied_at_once, segment_bytes() / 16));
  for (Index next = old_.base.position.index.next(); next <= old_.last;) {
    KEEL_ASSIGN(auto entries, read_converted(next, record_bytes));
    next = entries.back().index.next();
    for (const Entry& entry : entries)
      count(entry.payload.frame().size());
    WriteBatch batch;
    batch.entries = std::move(entries);
    KEEL_TRY(write_and_wait(needs_.run, log, std::move(batch)));
  }
  return {};
}

// Reports every error as `io`, because a bad copy does not mean that the directory's data is damaged.
Result<void> LogCopy::read_back() {
  const auto differs = [](std::string_view why) {
    return fail(ErrorCode::io, fmt::format("cannot read back the new log, so the old one was kept: {}", why));
  };
  StoppedLog log(staged_, needs_.executor, needs_.run, owner_);
  const auto found = log.open();
  if (!found) return differs(found.error().message);
  if (found->hard_state != old_.hard_state || found->base.position != old_.base.position || found->last != old_.last ||
      found->notes != first_write().notes.value_or(std::vector<std::byte>())) {
    return differs("it has another vote, end or notes");
  }
  const auto sum = sum_up([&](Index next) { return log.read({next, old_.last}, copied_at_once); });
  if (!sum) return differs(sum.error().message);
  if (*sum != sum_) return differs("it has other entries");
  return {};
}

// The total is known after `check`. Writing and reading back are one half each.
void LogCopy::count(std::uint64_t bytes) {
  if (sum_.bytes == 0 || !needs_.options.progress) return;
  done_ += bytes;
  needs_.options.progress(done_ / 2, sum_.bytes);
}

}  // namespace keel
