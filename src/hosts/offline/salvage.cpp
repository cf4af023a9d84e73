#include <algorithm>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "hosts/log/group_stores.hpp"
#include "hosts/offline/stopped_host.hpp"
#include "keel/wire/frame.hpp"
#include "node/identity/founding_number.hpp"
#include "node/identity/peers.hpp"
#include "node/restore.hpp"
#include "server/offline/new_directory.hpp"

namespace keel {
namespace {

// Writes a new shared log.
class GroupCopier {
 public:
  GroupCopier(shared::LogSurvey& from, NewDirectory& to)
      : from_(from),
        run_(to.run()),
        disk_(to.disk(), std::string(prefix_of_shared_log)),
        log_(std::make_shared<shared::SharedLog>(
            disk_, to.executor(), WriteAheadLogOptions{.segment_bytes = 16u << 20, .salt_seed = to.random_number()},
            LogIdentity{to.owner().cluster, GroupId(), to.owner().node})) {}

  Result<void> copy(const std::vector<StoppedGroup>& groups) {
    KEEL_TRY(wait_for<void>(run_, [&](auto done) { log_->open(std::move(done)); }));
    for (const StoppedGroup& group : groups) {
      if (group.state == StoppedGroup::State::lost) continue;
      KEEL_TRY(copy_group(group, from_.groups().at(group.id)));
    }
    return flush();
  }

 private:
  static constexpr std::uint64_t max_waiting_bytes = 8u << 20;

  Result<void> copy_group(const StoppedGroup& listed, const shared::SurveyedGroup& group) {
    const GroupId id = listed.id;
    log_->begin_group(id, {group.stored.label().begin(), group.stored.label().end()});
    if (group.snapshot) KEEL_TRY(copy_snapshot(id, group.stored, *group.snapshot));
    if (!group.snapshot && group.start().index != Index()) log_->change({.group = id, .reset_to = group.base}, {});
    for (Index next = group.start().index.next(); next <= group.readable_until;) {
      KEEL_ASSIGN(auto entries, from_.read_entries(group.stored, next));
      if (entries.empty()) return fail(ErrorCode::io, "the old directory has changed while it was read");
      next = entries.back().index.next();
      WriteBatch batch;
      batch.entries = std::move(entries);
      shared::GroupLog(*log_, id).write(std::move(batch), {});
      KEEL_TRY(flush_if_full());
    }
    // A machine with files of its own is saved by a local backup, which a log with missing entries would refuse.
    copy_promises(id, group, listed.is_range || listed.needs_state_until == Index());
    return {};
  }

  Result<void> copy_snapshot(GroupId id, const shared::StoredGroup& group, const SnapshotInfo& snapshot) {
    for (const auto& [key, piece] : group.pieces()) {
      if (piece.snapshot != snapshot.base.position.index) continue;
      KEEL_ASSIGN(const auto bytes, from_.read_piece(piece));
      const shared::Place place = log_->carry(Payload::copy_of(bytes));
      log_->change({.group = id, .pieces = {{piece.snapshot, piece.offset, place}}}, {});
      KEEL_TRY(flush_if_full());
    }
    log_->change({.group = id, .reset_to = snapshot.base, .saved_snapshots = {snapshot}}, {});
    return {};
  }

  // The notes record entries that are or may be missing, so that a backup asks before it leaves them out.
  void copy_promises(GroupId id, const shared::SurveyedGroup& group, bool notes_losses) {
    const LogPosition copied = log_->groups().at(id).last_position();
    shared::Change old = group.stored.summary(id);
    if (old.hard_state.value_or(HardState()).term < copied.term) old.hard_state = HardState{copied.term};
    LogPosition last = group.stored.last_position();
    if (group.may_lack_changes) last = std::max(last, {copied.term, copied.index.next()});
    if (notes_losses && last.index > copied.index && last.term >= copied.term) {
      Notes notes = decode_notes(old.notes.value_or(std::vector<std::byte>())).value_or(Notes());
      notes.acknowledged = std::max(notes.acknowledged, last);
      old.notes = encode(notes);
    }
    log_->change({.group = id, .hard_state = old.hard_state, .notes = std::move(old.notes)}, {});
  }

  Result<void> flush_if_full() { return log_->waiting_bytes() < max_waiting_bytes ? Result<void>() : flush(); }
  Result<void> flush() {
    return wait_for<void>(run_, [&](auto done) { log_->when_durable(std::move(done)); });
  }

  shared::LogSurvey& from_;
  const RunUntil run_;
  PrefixedDisk disk_;
  const std::shared_ptr<shared::SharedLog> log_;
};

// The catalogue is empty, and a host keeps replicas that its catalogue does not know. Its log ends in a change of
// members, because a start then accepts any list of hosts.
Result<void> write_lone_catalogue(NewDirectory& made, const Genesis& genesis, const StoppedHost& host) {
  const Configuration* const old = host.configuration();
  Configuration members = genesis.configuration;
  members.changed_at = founding_index.next();
  members.format_level = std::max<std::uint32_t>(old == nullptr ? 0 : old->format_level, format_with_directories);
  if (old != nullptr) members.access = old->access;
  const std::uint64_t founding =
      make_founding(made.random_number() | 1, static_cast<std::uint8_t>(members.format_level));
  const auto own = std::make_shared<const Genesis>(genesis);
  const LogBase base{{Term(1), Index(1)}, {}, own, {own, &own->configuration}};
  // A host accepts only the database of its own directory.
  const bool has_ranges = std::ranges::any_of(host.groups(), &StoppedGroup::is_range);
  const std::uint64_t incarnation = has_ranges ? host.incarnation().value() : made.random_number();
  WriteBatch first = first_write_of_restored(base, founding, incarnation, members.format_level);
  first.hard_state = HardState{Term(2)};
  for (const EntryKind kind : {EntryKind::term_start, EntryKind::configuration}) {
    const Entry empty{founding_index + first.entries.size(), Term(2), kind, Payload::with_size(0)};
    wire::frame(first.entries.emplace_back(carried_over(empty, members, founding)), made.owner().cluster,
                catalogue_group);
  }
  return made.write_log(std::move(first), [] { return std::vector<Entry>(); }, 0);
}

}  // namespace

Result<void> salvage_host(Platform& platform, StoppedHost& host, const std::filesystem::path& directory) {
  const DirectoryIdentity& old = host.identity();
  const Member* const known = host.configuration() == nullptr ? nullptr : host.configuration()->find(old.node);
  const Genesis genesis =
      make_genesis(old.cluster_name, {{.id = old.node,
                                       .address = known == nullptr ? "" : known->address,
                                       .data = fmt::format("salvaged {:x}", platform.random_number())}});
  const ReplicaOptions options{
      .cluster = old.cluster_name, .id = old.node.value(), .members = {}, .directory = directory};
  const auto fill = [&](NewDirectory& made) -> Result<void> {
    KEEL_TRY(write_lone_catalogue(made, genesis, host));
    return GroupCopier(host.survey(), made).copy(host.groups());
  };
  return make_directory(platform, options, genesis, old.cluster, fill, catalogue_group);
}

}  // namespace keel
