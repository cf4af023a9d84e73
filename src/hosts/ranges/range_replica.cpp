#include "hosts/ranges/range_replica.hpp"

#include <algorithm>
#include <new>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "hosts/ranges/command_threads.hpp"
#include "runtime/machine/catching.hpp"
#include "runtime/machine/timer_table.hpp"

namespace keel::multi {
namespace {

std::unexpected<Error> range_is_closed() { return fail(ErrorCode::stopping, "this replica has stopped"); }

// A split divides the timers by their ids, so a command for a timer must find the range of that id, as it does for a key.
Result<void> check_timer_ids(const Command& command, const KeyRange& range) {
  const auto id =
      command.timers == nullptr ? std::nullopt : command.timers->id_used_outside(command.index, range.begin, range.end);
  if (!id) return {};
  return fail(ErrorCode::wrong_range,
              fmt::format("the timer id '{}' is outside this group's range, {}; nothing has changed", excerpt(*id),
                          describe(range)));
}

}  // namespace

RangeReplica::RangeReplica(std::shared_ptr<RangeTable> table, const RangeOptions& options, GroupId group,
                           RangeRecord record, RangeProgress progress)
    : table_(std::move(table)), options_(options), group_(group), record_(std::move(record)), progress_(progress) {
  has_unstored_record_ = record_.space == KeySpace();
  if (has_unstored_record_) record_.space = table_->new_space();
}

void RangeReplica::close() {
  is_closed_ = true;
  const std::scoped_lock lock(mutex_);
}

bool RangeReplica::try_close() {
  is_closed_ = true;
  return std::unique_lock(mutex_, std::try_to_lock).owns_lock();
}

Result<Replies> RangeReplica::apply(std::span<Command> commands, Index up_to, DurableMachine::Finish& finish) {
  RangeAccess batch(*table_, record_.space, usable_, group_);
  Replies replies;
  DurableMachine::Values values;
  {
    const std::scoped_lock lock(mutex_);
    replies.reserve(commands.size());
    for (Command& command : commands) {
      if (is_closed_) return range_is_closed();
      KEEL_ASSIGN(replies.emplace_back(), command.claim() ? execute(batch, command) : Reply());
      time_ = command.time();
    }
    if (is_closed_) return range_is_closed();
    if (finish) KEEL_TRY(catching([&] { values = finish(replies); }));
  }
  has_erased_span_ = batch.has_erased_span();
  RangeDatabase::Changes changes;
  progress_ = {up_to, progress_.bytes + batch.take_writes(changes)};
  KEEL_TRY(store(std::move(changes), std::move(values)));
  return replies;
}

// Fails only for what is not the same on every replica: the database, and a lack of memory.
Result<Reply> RangeReplica::execute(RangeAccess& batch, const Command& command) {
  commands_begun_.fetch_add(1, std::memory_order_relaxed);
  Result<Reply> reply;
  try {
    const CommandThreads::Running marked(CommandThreads::Running::Code::application);
    reply = options_.execute(batch, command);
    if (!reply) reply.error().code = ErrorCode::rejected;
  } catch (const std::bad_alloc&) {
    return fail(ErrorCode::failed, "a command ran out of memory");
  } catch (const std::exception& thrown) {
    reply = fail(ErrorCode::rejected, thrown.what());
  } catch (...) {
    reply = fail(ErrorCode::rejected, "the command threw something other than a std::exception");
  }
  if (auto own = check_timer_ids(command, usable_); !own) reply = std::unexpected(std::move(own).error());
  if (auto status = batch.status(); !status) reply = std::unexpected(std::move(status).error());
  if (!reply && reply.error().code == ErrorCode::failed) return reply;
  batch.end_command(reply.has_value());
  if (!reply) undo_timers_from(command);
  return encode_range_reply(std::move(reply));
}

Result<void> RangeReplica::store(RangeDatabase::Changes changes, DurableMachine::Values values) {
  add_progress(changes, group_, progress_, std::move(values));
  KEEL_TRY(std::exchange(has_unstored_record_, false) ? table_->write(group_, record_, changes)
                                                      : table_->write(changes));
  table_->erased().note(group_, changes);
  return {};
}

void RangeReplica::set_record(RangeRecord record) {
  record_ = std::move(record);
  usable_ = record_.usable();
  has_unstored_record_ = true;
}

// A start then finds the split as its next entry.
Result<void> RangeReplica::open_split(const std::string& cut, Index split, DurableMachine::Values values) {
  if (is_closed_) return range_is_closed();
  set_record({record_.since, record_.space, record_.range, cut});
  progress_.applied = split.previous();
  return store({}, std::move(values));
}

void RangeReplica::end_split(bool is_made) {
  if (!record_.cut.empty()) set_record({record_.since, record_.space, is_made ? usable_ : record_.range});
}

Result<std::unique_ptr<RangeWalk>> RangeReplica::walk() {
  if (is_closed_) return range_is_closed();
  auto walk = std::make_unique<RangeWalk>(table_, record_);
  if (record_.cut.empty()) return walk;
  KEEL_ASSIGN(const bool is_whole, has_untouched_child(walk->view()));
  if (!is_whole) return fail(ErrorCode::conflict, "the range waits for the decision on its split");
  return walk;
}

// The keys from the cut on are still those of the parent's last entry if the child has them, and has applied nothing
// since its birth. A missing record proves nothing: the child may have changed the keys, and then left this host.
Result<bool> RangeReplica::has_untouched_child(const RangeDatabase::View& view) const {
  const KeyRange offered{record_.cut, record_.range.end};
  std::set<std::uint64_t> children;  // some may be left from splits that were refused
  bool is_untouched = false;
  auto scanned = view.scan(span_of(RangeTag::record), [&](std::string_view key, std::string_view value) {
    const auto record = decode_stored<RangeRecord>(value);
    if (record && record->space == record_.space && record->range == offered) children.insert(number_in_key(key));
    return true;
  });
  const auto look_at_progress = [&](std::string_view key, std::string_view value) {
    if (!children.contains(number_in_key(key))) return true;
    is_untouched = decode_stored<RangeProgress>(value).value_or(RangeProgress()).applied == progress_.applied.next();
    return !is_untouched;
  };
  if (scanned) scanned = view.scan(span_of(RangeTag::progress), look_at_progress);
  if (!scanned) return table_->fail_with(std::move(scanned).error());
  return is_untouched;
}

Result<void> RangeReplica::install(const RangeLoad& loaded, Index index, DurableMachine::Values values) {
  if (is_closed_) return range_is_closed();
  set_record({record_.since, loaded.staging().space(), loaded.range()});
  has_unstored_record_ = false;
  progress_ = {index, loaded.bytes()};
  return table_->install(group_, loaded.staging(), {record_, progress_, std::move(values)});
}

void RangeReplica::correct_size(std::uint64_t estimated, std::uint64_t measured) {
  progress_.bytes = measured + (progress_.bytes - std::min(progress_.bytes, estimated));
}

}  // namespace keel::multi
