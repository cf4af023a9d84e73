#include "stores/storage/database/log_table.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "keel/port/disk.hpp"
#include "keel/wire/frame.hpp"
#include "stores/storage/fields.hpp"
#include "stores/storage/log_base.hpp"
#include "stores/storage/wal/wal_errors.hpp"

namespace keel {
namespace {

constexpr std::uint32_t table_format = 1;
constexpr Index end_of_time{std::uint64_t(INT64_MAX)};
// How many compacted entries a write removes, so that no write takes long.
constexpr std::uint64_t removed_at_once = 1000;

std::uint64_t seed_of(std::string_view name) { return wire::checksum_of(as_bytes(name)); }

Result<Entry> decode(ByteView frame) {
  const BlockPtr block(Block::make(frame.size()));
  std::ranges::copy(frame, block->data());
  return wire::decode_frame(*block, 0, frame.size());
}

}  // namespace

void LogTable::create(const LogIdentity& owner) {
  std::vector<std::byte> value;
  FieldWriter out(value);
  out.put(table_format);
  out.put(owner.cluster);
  out.put(owner.group);
  out.put(owner.node);
  save("owner", std::move(value));
  save_base({});
  save("notes", {});
  set_unapplied(Unapplied::empty);
}

Result<void> LogTable::check(const LogIdentity& owner) {
  KEEL_ASSIGN(const auto stored, load("owner"));
  FieldReader in(stored);
  if (const auto format = in.take<std::uint32_t>(); format != table_format) {
    return fail(ErrorCode::wrong_version,
                fmt::format("{} has format {}, this build reads format {}: use a build that reads it",
                            db_.path().string(), format, table_format));
  }
  const auto cluster = in.id<ClusterId>();
  const auto group = in.id<GroupId>();
  return check_owner(db_.path().string(), {cluster, group, in.id<NodeId>()}, owner);
}

Result<Recovered> LogTable::recover() {
  KEEL_TRY(load_state());
  Recovered found;
  found.hard_state = hard_state_;
  found.base = base_;
  KEEL_ASSIGN(found.notes, load("notes"));
  last_ = base_.position.index;
  stored_first_ = first();
  Result<void> taken;
  db_.scan({Index(0), end_of_time}, [&](Index index, ByteView frame) {
    bytes_ += frame.size();
    stored_first_ = std::min(stored_first_, index);
    if (index >= first()) taken = take_entry(index, frame, found);
    return taken.has_value();
  });
  if (!taken) return std::unexpected(std::move(taken).error());
  found.last = last_;
  found.acknowledged = {found.terms.empty() ? base_.position.term : found.terms.back().term, last_};
  KEEL_TRY(db_.status());
  return found;
}

std::unexpected<Error> LogTable::damage(std::string_view what) const {
  return fail(ErrorCode::corrupt, fmt::format("{}: {}: treat this node's data as lost (docs/guide/troubleshooting.md)",
                                              db_.path().string(), what));
}

Result<void> LogTable::load_state() {
  for (const std::string_view name : {"raft", "applied", "genesis", "configuration"}) {
    KEEL_ASSIGN(const auto value, load(name));
    FieldReader in(value);
    if (name == "raft") {
      hard_state_.term = in.id<Term>();
      hard_state_.vote = in.id<NodeId>();
      base_.position = in.position();
      base_.time = WallTime(WallTime::duration(static_cast<WallTime::rep>(in.take<std::uint64_t>())));
    } else if (name == "applied") {
      applied_ = in.id<Index>();
      unapplied_ = value.size() > sizeof(std::uint64_t) ? Unapplied{in.take<std::uint8_t>()} : Unapplied::unknown;
    } else if (!value.empty()) {
      const EntryKind kind = name == "genesis" ? EntryKind::genesis : EntryKind::configuration;
      KEEL_TRY(take_configuration(base_, {{}, {}, kind, Payload::copy_of(value)}));
    }
    if (!in.ok()) return damage(fmt::format("'{}' is too short", name));
  }
  return {};
}

// An entry whose header is intact is known to have existed, even if its payload is damaged.
Result<void> LogTable::take_entry(Index index, ByteView frame, Recovered& found) {
  const auto header = wire::decode_header(frame);
  if (!header && header.error().code == ErrorCode::wrong_version) return wrong(db_.path().string(), header.error());
  if (!header || header->index != index || header->frame_size() != frame.size())
    return damage(fmt::format("entry {} is damaged", index.value()));
  if (index != last_.next()) return damage(fmt::format("entry {} is missing", last_.next().value()));
  last_ = index;
  add_term(found.terms, index, header->term);
  found_commands_ = found_commands_ || reaches_machine(header->kind);
  const bool is_intact = wire::payload_intact(*header, frame);
  if (!is_configuration(header->kind)) {
    if (!is_intact) found.untrusted.push_back({index, index});
    return {};
  }
  auto entry = decode(frame);
  if (!entry) return damage(fmt::format("configuration entry {} is damaged", index.value()));
  found.configurations.push_back(std::move(*entry));
  return {};
}

void LogTable::write(const WriteBatch& batch) {
  if (batch.hard_state) hard_state_ = *batch.hard_state;
  if (batch.reset_to) {
    bytes_ -= db_.remove({stored_first_, last_});
    last_ = batch.reset_to->position.index;
    stored_first_ = last_.next();
  }
  if (batch.truncate_from) {
    bytes_ -= db_.remove({*batch.truncate_from, last_});
    last_ = std::min(last_, batch.truncate_from->previous());
  }
  db_.append_all(batch.entries);
  for (const Entry& entry : batch.entries) {
    bytes_ += entry.payload.frame().size();
    last_ = entry.index;
  }
  if (batch.reset_to) save_base(*batch.reset_to);
  if (batch.compact_to && batch.compact_to->position.index > base_.position.index) {
    save_base(*batch.compact_to);
  } else if (batch.hard_state && !batch.reset_to) {
    save_base(base_);
  }
  if (batch.notes) save("notes", *batch.notes);
  remove_compacted();
}

Result<std::vector<Entry>> LogTable::read(IndexRange range, std::size_t max_bytes) {
  KEEL_TRY(check_in_log(range.first, {first(), last_}));
  std::vector<Entry> found;
  std::size_t bytes = 0;
  Result<void> decoded;
  db_.scan({range.first, std::min(range.last, last_)}, [&](Index, ByteView frame) {
    auto entry = decode(frame);
    if (!entry) {
      decoded = std::unexpected(std::move(entry).error());
      return false;
    }
    bytes += entry->payload.size();
    if (bytes > max_bytes && !found.empty()) return false;
    found.push_back(std::move(*entry));
    return true;
  });
  if (!decoded && found.empty()) {  // otherwise the next read reports the error
    return fail(decoded.error().code,
                fmt::format("{}: entry {}: {}", db_.path().string(), range.first.value(), decoded.error().message));
  }
  return found;
}

Result<void> LogTable::replace(const Entry& entry) {
  if (entry.index < first() || entry.index > last_) {
    return fail(entry.index < first() ? ErrorCode::compacted : ErrorCode::not_found,
                fmt::format("entry {} is not in the log", entry.index.value()));
  }
  bytes_ -= db_.remove({entry.index, entry.index});
  db_.append(entry.index, entry.payload.frame());
  bytes_ += entry.payload.frame().size();
  return {};
}

void LogTable::set_applied(Index index) {
  applied_ = index;
  std::vector<std::byte> value;
  FieldWriter(value).put(index);
  save("applied", std::move(value));
}

void LogTable::set_unapplied(Unapplied state) {
  applied_ = Index(0);
  unapplied_ = state;
  std::vector<std::byte> value;
  FieldWriter out(value);
  out.put(applied_);
  out.put(static_cast<std::uint8_t>(state));
  save("applied", std::move(value));
}

// The state is not reset if the log lacks its beginning, because then only a snapshot can rebuild the state. Until a
// snapshot arrives, what is left may be the last copy of the data.
bool LogTable::must_reset_state() const {
  if (applied_ != Index(0) || base_.position.index > Index(1)) return false;
  return unapplied_ == Unapplied::unknown ? found_commands_ : unapplied_ != Unapplied::empty;
}

void LogTable::save(std::string_view name, std::vector<std::byte> value) {
  FieldWriter(value).checksum(seed_of(name));
  db_.save(name, value);
}

Result<std::vector<std::byte>> LogTable::load(std::string_view name) const {
  std::vector<std::byte> value = db_.load(name);
  KEEL_TRY(db_.status());
  if (!checks_out(value, seed_of(name))) return damage(fmt::format("'{}' is damaged or missing", name));
  value.resize(value.size() - wire::checksum_size);
  return value;
}

// Also saves the hard state.
void LogTable::save_base(const LogBase& base) {
  const auto save_payload = [this](std::string_view name, const Payload& payload) {
    save(name, {payload.bytes().begin(), payload.bytes().end()});
  };
  if (base.genesis != base_.genesis || !base.genesis)
    save_payload("genesis", base.genesis ? encode(*base.genesis) : Payload());
  if (base.configuration != base_.configuration || !base.configuration)
    save_payload("configuration", base.configuration ? encode(*base.configuration) : Payload());
  base_ = base;
  std::vector<std::byte> value;
  FieldWriter out(value);
  out.put(hard_state_.term);
  out.put(hard_state_.vote);
  out.put(base.position);
  out.put(static_cast<std::uint64_t>(base.time.time_since_epoch().count()));
  save("raft", std::move(value));
}

void LogTable::remove_compacted() {
  if (!has_compacted()) return;
  const Index last = std::min(base_.position.index, stored_first_ + (removed_at_once - 1));
  bytes_ -= db_.remove({stored_first_, last});
  stored_first_ = last.next();
}

}  // namespace keel
