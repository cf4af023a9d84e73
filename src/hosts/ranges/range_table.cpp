#include "hosts/ranges/range_table.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/try.hpp"

namespace keel::multi {
namespace {

using ChangeKind = RangeDatabase::Change::Kind;

RangeDatabase::Change erasing(RangeDatabase::Span span) {
  return {ChangeKind::erase_span, std::move(span.begin), std::move(span.end)};
}

RangeDatabase::Change naming(Incarnation directory) {
  return {ChangeKind::put, stored_key(RangeTag::identity, 0), encode_stored(RangeIdentity{.directory = directory})};
}

RangeDatabase::Change listing_garbage(std::uint64_t serial, const RangeDatabase::Span& span) {
  return {ChangeKind::put, stored_key(RangeTag::garbage, serial), encode_stored(span)};
}

}  // namespace

Error lost_records(std::string_view damage) {
  return {ErrorCode::corrupt, fmt::format("the records of the ranges are damaged: {}: treat this host's data as lost "
                                          "(docs/guide/troubleshooting.md)",
                                          damage)};
}

void add_progress(RangeDatabase::Changes& changes, GroupId group, const RangeProgress& progress,
                  DurableMachine::Values values) {
  for (auto& [name, value] : values) {
    const ChangeKind kind = value.empty() ? ChangeKind::erase : ChangeKind::put;
    changes.push_back({kind, stored_key(RangeTag::value, group.value(), name), std::move(value)});
  }
  changes.push_back({ChangeKind::put, stored_key(RangeTag::progress, group.value()), encode_stored(progress)});
}

// A destructor must not wait for the disk, so the next sweep erases the keys.
RangeTable::Staging::~Staging() {
  const std::scoped_lock lock(table_->mutex_);
  table_->staged_.erase(space_);
  if (is_installed_) return;
  const Span span = span_of(RangeTag::data, space_.value());
  table_->unerased_.push_back(span);
  table_->add_garbage(space_.value(), span);
}

Result<void> RangeTable::load() {
  for (const RangeTag tag :
       {RangeTag::identity, RangeTag::record, RangeTag::progress, RangeTag::value, RangeTag::garbage}) {
    KEEL_TRY(load_span(span_of(tag)));
  }
  if (directory_ != Incarnation()) return {};
  bool has_keys = false;
  KEEL_TRY(database_->scan({"", "\xff\xff"}, [&](std::string_view, std::string_view) { return !(has_keys = true); }));
  if (!has_keys) return {};
  return fail(ErrorCode::invalid, fmt::format("{}: this database has the data of another program", folder_));
}

// The database may restore the damage that ends a scan, so the rest is tried again.
Result<void> RangeTable::load_span(const Span& span) {
  constexpr int attempts = 4;
  Result<void> loaded;
  std::string next = span.begin;
  const auto take = [&](std::string_view key, std::string_view value) {
    const std::scoped_lock lock(mutex_);
    next.assign(key).push_back('\0');
    loaded = load_key(key, value);
    return loaded.has_value();
  };
  auto scanned = database_->scan(span, take);
  for (int attempt = 1; attempt < attempts && loaded && !scanned && scanned.error().code == ErrorCode::corrupt;
       ++attempt)
    scanned = database_->scan({next, span.end}, take);
  if (!scanned) return load_beside_damage(span, std::move(scanned).error());
  if (!loaded) loaded.error().message = fmt::format("{}: {}", folder_, loaded.error().message);
  return loaded;
}

// The garbage and the identity lie just before the keys, so a scan of them may run into damage among those.
Result<void> RangeTable::load_beside_damage(const Span& span, Error why) {
  if (why.code != ErrorCode::corrupt) return std::unexpected(std::move(why));
  if (span == span_of(RangeTag::garbage)) return has_lost_garbage_ = true, Result<void>();
  const std::string key = stored_key(RangeTag::identity, 0);
  const auto identity = span == span_of(RangeTag::identity) ? database_->get(key).value_or(std::nullopt) : std::nullopt;
  return identity ? load_key(key, *identity) : std::unexpected(lost_records(why.message));
}

Result<void> RangeTable::load_key(std::string_view key, std::string_view value) {
  const auto tag = static_cast<RangeTag>(key.front());
  const std::uint64_t number = number_in_key(key);
  if (tag == RangeTag::identity) {
    const auto identity = decode_stored<RangeIdentity>(value);
    if (!identity || identity->format != RangeIdentity().format)
      return fail(ErrorCode::wrong_version, "the database has a format that this release does not read");
    directory_ = identity->directory;
  } else if (key.size() < range_prefix_bytes) {
    return fail(ErrorCode::corrupt, "the database has a malformed key");
  } else if (tag == RangeTag::record) {
    KEEL_ASSIGN(const auto record, decode_stored<RangeRecord>(value));
    last_number_ = std::max<std::uint64_t>(last_number_, record.space.value());
    found_[GroupId(number)].record = records_[GroupId(number)] = record;
  } else if (tag == RangeTag::garbage) {
    KEEL_ASSIGN(const auto span, decode_stored<Span>(value));
    last_number_ = std::max<std::uint64_t>(last_number_, number);  // the serial is not below its space
    unerased_.push_back(span);
    add_garbage(number, span);
  } else if (!found_.contains(GroupId(number))) {
    return fail(ErrorCode::corrupt, fmt::format("the record of group {} is missing", number));
  } else if (tag == RangeTag::progress) {
    KEEL_ASSIGN(found_.at(GroupId(number)).progress, decode_stored<RangeProgress>(value));
  } else {
    found_.at(GroupId(number)).values.emplace_back(key.substr(range_prefix_bytes), value);
  }
  return {};
}

Result<void> RangeTable::claim(Incarnation directory) {
  directory_ = directory;
  KEEL_TRY(write({naming(directory)}));
  return flush(writes_);
}

std::map<GroupId, Index> RangeTable::replicas() const {
  std::map<GroupId, Index> replicas;
  const std::scoped_lock lock(records_mutex_);
  for (const auto& [group, record] : records_)
    replicas.emplace(group, record.since);
  return replicas;
}

std::optional<RangeDatabase::Span> RangeTable::keys_of(GroupId group) const {
  const std::scoped_lock lock(records_mutex_);
  const auto found = records_.find(group);
  if (found == records_.end()) return std::nullopt;
  return span_of(RangeTag::data, found->second.space.value(), found->second.range);
}

void RangeTable::close() {
  for (const auto& each : std::exchange(views_, {})) {
    if (const View view = each.lock()) view->reset();
  }
  database_.reset();
}

RangeTable::View RangeTable::view() {
  auto view = std::make_shared<View::element_type>(database_->view());
  const std::scoped_lock lock(mutex_);
  std::erase_if(views_, [](const auto& each) { return each.expired(); });
  views_.push_back(view);
  return view;
}

std::vector<RangeTable::View::weak_type> RangeTable::views() const {
  const std::scoped_lock lock(mutex_);
  return views_;
}

std::unexpected<Error> RangeTable::fail_with(Error why) {
  if (why.code != ErrorCode::corrupt) return stop_with(std::move(why));
  return fail(ErrorCode::failed, "this replica's keys are damaged: " + why.message);
}

std::unexpected<Error> RangeTable::stop_with(Error why) {
  auto failed = fail(ErrorCode::failed, "the database of the ranges has failed: " + why.message);
  const std::scoped_lock lock(mutex_);
  if (!failure_) failure_ = std::move(why);
  return failed;
}

std::optional<Error> RangeTable::failure() const {
  const std::scoped_lock lock(mutex_);
  return failure_;
}

std::optional<StoredRange> RangeTable::take_found(GroupId group, Index since) {
  const std::scoped_lock lock(mutex_);
  const auto found = found_.find(group);
  if (found == found_.end() || found->second.record.since != since) return std::nullopt;
  return std::move(found_.extract(found).mapped());
}

void RangeTable::start_empty(GroupId group) {
  const std::scoped_lock lock(mutex_);
  starting_empty_.insert(group);
}

Result<void> RangeTable::find_again(GroupId group) {
  KEEL_TRY(flush(writes_));
  const std::scoped_lock lock(records_mutex_);
  std::unique_lock inner(mutex_);
  if (starting_empty_.erase(group) != 0 || !records_.contains(group)) return {};
  found_[group] = {records_.at(group)};
  inner.unlock();
  for (const RangeTag tag : {RangeTag::progress, RangeTag::value}) {
    if (auto loaded = load_span(span_of(tag, group.value())); !loaded) return stop_with(std::move(loaded).error());
  }
  return {};
}

Result<void> RangeTable::write(const Changes& changes) {
  if (auto written = database_->write(changes); !written) return stop_with(std::move(written).error());
  ++writes_;
  return {};
}

Result<void> RangeTable::write(GroupId group, const RangeRecord& record, Changes changes) {
  const std::scoped_lock lock(records_mutex_);
  if (const auto old = records_.find(group); old != records_.end() && old->second.space != record.space)
    changes.insert(changes.begin(), erasing(span_of(RangeTag::value, group.value())));
  return replace(group, &record, std::move(changes));
}

// The mark is an entry of garbage, which no sweep sees while the Staging exists.
Result<std::shared_ptr<RangeTable::Staging>> RangeTable::stage(const std::shared_ptr<RangeTable>& table) {
  const std::scoped_lock lock(table->records_mutex_);
  const KeySpace space = table->new_space();
  KEEL_TRY(table->write({listing_garbage(space.value(), span_of(RangeTag::data, space.value()))}));
  const std::scoped_lock inner(table->mutex_);
  table->staged_.insert(space);
  return std::make_shared<Staging>(table, space);
}

Result<void> RangeTable::install(GroupId group, Staging& staging, const StoredRange& state) {
  Changes changes{{ChangeKind::erase, stored_key(RangeTag::garbage, staging.space().value())}};
  add_progress(changes, group, state.progress, state.values);
  staging.is_installed_ = true;
  return write(group, state.record, std::move(changes));
}

// The child has never run, so whatever it has stored is from an earlier attempt.
Result<void> RangeTable::adopt(GroupId parent, GroupId child, StoredRange state) {
  const std::scoped_lock lock(records_mutex_);
  const auto offer = records_.find(parent);
  if (parent == GroupId()) {
    state.record.space = new_space();
  } else if (offer == records_.end() || offer->second.space != state.record.space ||
             KeyRange{offer->second.cut, offer->second.range.end} != state.record.range) {
    return fail(ErrorCode::stopping, "the parent's replica has left this host during the split");
  }
  Changes changes;
  if (records_.contains(child)) changes.push_back(erasing(span_of(RangeTag::value, child.value())));
  add_progress(changes, child, state.progress, state.values);
  KEEL_TRY(replace(child, &state.record, std::move(changes)));
  const std::scoped_lock inner(mutex_);
  found_[child] = std::move(state);
  return {};
}

Result<void> RangeTable::remove(GroupId group, Index since) {
  const std::scoped_lock lock(records_mutex_);
  const auto record = records_.find(group);
  if (record == records_.end() || record->second.since > since) return {};
  (void)take_found(group, record->second.since);
  erased_.forget(group);
  return replace(group, nullptr,
                 {erasing(span_of(RangeTag::value, group.value())),
                  {ChangeKind::erase, stored_key(RangeTag::progress, group.value())}});
}

// The caller holds `records_mutex_`.
Result<void> RangeTable::replace(GroupId group, const RangeRecord* record, Changes changes) {
  const auto old = records_.extract(group);
  if (record != nullptr) records_.emplace(group, *record);
  changes.push_back({record == nullptr ? ChangeKind::erase : ChangeKind::put,
                     stored_key(RangeTag::record, group.value()), record == nullptr ? "" : encode_stored(*record)});
  std::map<std::uint64_t, Span> garbage;
  for (const KeyRange& range : old ? uncovered(old.mapped()) : std::vector<KeyRange>()) {
    const auto& [serial, span] =
        *garbage.emplace(++last_number_, span_of(RangeTag::data, old.mapped().space.value(), range)).first;
    changes.push_back(erasing(span));
    changes.push_back(listing_garbage(serial, span));
  }
  KEEL_TRY(write(changes));
  const std::scoped_lock lock(mutex_);
  for (auto& [serial, span] : garbage)
    add_garbage(serial, std::move(span));
  if (record == nullptr) starting_empty_.erase(group);
  if (record == nullptr || !old || old.mapped().space != record->space) damaged_.erase(group);
  return {};
}

// The parts of a former record's range that no record covers now.
std::vector<KeyRange> RangeTable::uncovered(const RangeRecord& old) const {
  const auto is_before_end = [&](const std::string& key) { return old.range.end.empty() || key < old.range.end; };
  std::vector<const KeyRange*> covers;
  for (const auto& [group, record] : records_) {
    if (record.space == old.space && is_before_end(record.range.begin)) covers.push_back(&record.range);
  }
  std::ranges::sort(covers, {}, &KeyRange::begin);
  std::vector<KeyRange> gaps;
  std::string next = old.range.begin;
  for (const KeyRange* const cover : covers) {
    if (next < cover->begin) gaps.push_back({next, cover->begin});
    if (cover->end.empty()) return gaps;
    next = std::max(next, cover->end);
  }
  if (is_before_end(next)) gaps.push_back({next, old.range.end});
  return gaps;
}

// The caller holds `mutex_`.
void RangeTable::add_garbage(std::uint64_t serial, Span span) {
  garbage_.emplace(serial, std::move(span));
  has_new_garbage_ = true;
}

Result<void> RangeTable::flush(std::uint64_t writes) {
  const std::scoped_lock lock(flush_mutex_);
  if (auto earlier = failure()) return stop_with(std::move(*earlier));
  if (flushed_ >= writes) return {};
  const std::uint64_t covered = writes_;
  if (auto flushed = database_->flush(); !flushed) return stop_with(std::move(flushed).error());
  flushed_ = covered;
  return {};
}

// Freeing space is not ordered with the writes, so the records must be gone for good before it begins.
Result<void> RangeTable::sweep(bool is_short_of_space) {
  std::unique_lock lock(mutex_);
  has_new_garbage_ = false;
  const std::map<std::uint64_t, Span> garbage = garbage_;
  Changes changes;
  for (Span& span : std::exchange(unerased_, {}))
    changes.push_back(erasing(std::move(span)));
  lock.unlock();
  if (garbage.empty()) return {};
  if (!changes.empty()) KEEL_TRY(write(std::exchange(changes, {})));
  KEEL_TRY(flush(writes_));

  std::vector<Span> spans;
  spans.reserve(garbage.size());
  for (const auto& [serial, span] : garbage)
    spans.push_back(span);
  const auto reclaimed = database_->reclaim(spans, is_short_of_space);
  if (!reclaimed) return fail_with(reclaimed.error());
  lock.lock();
  for (const auto& [serial, span] : garbage) {
    if (std::ranges::count(*reclaimed, span) == 0) continue;
    garbage_.erase(serial);
    changes.push_back({ChangeKind::erase, stored_key(RangeTag::garbage, serial)});
  }
  lock.unlock();
  return changes.empty() ? Result<void>() : write(changes);
}

Result<void> RangeTable::compact_all() {
  if (auto compacted = database_->compact_all(); !compacted) return fail_with(std::move(compacted).error());
  return {};
}

std::vector<RangeTable::Cover> RangeTable::covers() const {
  const std::scoped_lock lock(records_mutex_, mutex_);
  return locked_covers();
}

// The caller holds both mutexes. A Staging that was installed has given its space to a record.
std::vector<RangeTable::Cover> RangeTable::locked_covers() const {
  std::vector<Cover> covers;
  std::set<KeySpace> staged = staged_;
  for (const auto& [group, record] : records_) {
    covers.push_back({group, record.space, span_of(RangeTag::data, record.space.value(), record.range)});
    staged.erase(record.space);
  }
  for (const KeySpace space : staged)
    covers.push_back({GroupId(), space, span_of(RangeTag::data, space.value())});
  return covers;
}

// After a restart the counter may be below the spaces of keys that were erased.
KeySpace RangeTable::close_spaces_in(const Span& bounds) {
  const std::uint64_t highest =
      bounds.end.starts_with(std::to_underlying(RangeTag::data)) ? number_in_key(bounds.end) : 0;
  std::uint64_t last = last_number_;
  while (last < highest && !last_number_.compare_exchange_weak(last, highest)) {
  }
  return KeySpace(last_number_);
}

Result<void> RangeTable::write_again(const Span& bounds) {
  const std::scoped_lock lock(records_mutex_);
  std::unique_lock inner(mutex_);
  std::vector<Cover> covers = locked_covers();
  Changes changes{naming(directory_), erasing(span_of(RangeTag::garbage))};
  for (const auto& [serial, span] : garbage_)
    changes.push_back(listing_garbage(serial, span));
  inner.unlock();

  const Span keys = span_of(RangeTag::data);
  std::string next = std::max(keys.begin, bounds.begin);
  const auto erase_up_to = [&](const std::string& key) {
    if (const std::string& end = std::min(key, bounds.end); next < end) changes.push_back(erasing({next, end}));
  };
  std::ranges::sort(covers, {}, [](const Cover& cover) -> const std::string& { return cover.span.begin; });
  for (const Cover& cover : covers) {
    if (cover.group == GroupId()) changes.push_back(listing_garbage(cover.space.value(), cover.span));
    erase_up_to(cover.span.begin);
    next = std::max(next, cover.span.end);
  }
  erase_up_to(keys.end);
  return write(changes);
}

RangeTable::DamagedReplicas RangeTable::damaged() const {
  const std::scoped_lock lock(mutex_);
  return damaged_;
}

void RangeTable::set_damaged(DamagedReplicas replicas) {
  const std::scoped_lock lock(records_mutex_, mutex_);
  std::erase_if(replicas, [this](const auto& each) {
    return !records_.contains(each.first) || records_.at(each.first).space != each.second.space;
  });
  damaged_ = std::move(replicas);
}

}  // namespace keel::multi
