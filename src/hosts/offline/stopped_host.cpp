#include "hosts/offline/stopped_host.hpp"

#include "core/base/try.hpp"
#include "hosts/formats/records.hpp"
#include "keel/raft/configurations.hpp"
#include "node/identity/peers.hpp"
#include "stores/storage/wal/wal_recovery.hpp"

namespace keel {
namespace {

std::optional<NotesCopy> notes_of_catalogue(Disk& disk) {
  const auto file = disk.open(notes_file_name);
  if (!file) return std::nullopt;
  auto copy = decode_notes_copy(disk.read_now(**file, 0, notes_copy_distance).value_or(std::vector<std::byte>()));
  return copy ? std::optional(std::move(*copy)) : std::nullopt;
}

// Both copies in the file `identity` lie in one block, and can be lost together. The catalogue's notes have the
// identity too.
std::optional<DirectoryIdentity> identity_from_notes(Disk& disk) {
  const auto copy = notes_of_catalogue(disk);
  if (!copy) return std::nullopt;
  const auto genesis = decode_genesis(multi::bytes_in(decode_notes(copy->notes).value_or(Notes()).genesis));
  if (!genesis) return std::nullopt;
  const LogIdentity& owner = copy->identity;
  return DirectoryIdentity{
      .cluster = owner.cluster, .cluster_name = genesis->cluster_name, .group = owner.group, .node = owner.node};
}

std::shared_ptr<const Configuration> configuration_in(Disk& disk, const DirectoryIdentity& identity) {
  const auto log = recover_log(disk, {identity.cluster, identity.group, identity.node});
  if (!log) return nullptr;
  const auto known = Configurations::recover(log->report);
  return known && known->has_any() ? known->current() : nullptr;
}

StoppedGroup::State state_of_group(const shared::SurveyedGroup& group, bool is_range) {
  using enum StoppedGroup::State;
  // The database has the state of a range, however little is left of its log.
  if (group.stored.label().empty() || (group.has_damage && group.readable_until <= Index(is_range ? 0 : 1)))
    return lost;
  if (group.has_damage) return damaged;
  if (group.may_lack_changes) return uncertain;
  return group.was_restored ? restorable : intact;
}

std::unexpected<Error> with_advice_on_sectors(Error error) {
  if (error.code == ErrorCode::io)
    error.message +=
        ". If the disk has unreadable sectors, use a copy of the directory with zeros in their place, as ddrescue "
        "makes";
  return std::unexpected(std::move(error));
}

}  // namespace

Result<std::unique_ptr<StoppedHost>> StoppedHost::open(Disk& directory) {
  ReadOnlyDisk disk(directory);
  auto identity = read_data_directory(disk);
  if (!identity && identity.error().code != ErrorCode::wrong_version) {
    if (auto noted = identity_from_notes(disk)) identity = std::move(*noted);
  }
  if (!identity) return with_advice_on_sectors(identity.error());
  if (identity->group != catalogue_group)
    return fail(ErrorCode::unsupported, "this is not the directory of a keel::Host, so it has no groups");
  auto host = std::make_unique<StoppedHost>(directory, *identity);
  if (auto read = host->survey_.run(); !read) return with_advice_on_sectors(read.error());
  KEEL_TRY(host->list_groups());
  const auto noted = decode_notes(notes_of_catalogue(disk).value_or(NotesCopy()).notes);
  host->incarnation_ = noted ? noted->incarnation : host->survey_.directory();
  host->configuration_ = configuration_in(disk, *identity);
  return host;
}

Result<void> StoppedHost::list_groups() {
  for (const auto& [id, group] : survey_.groups()) {
    const ByteView stored = group.stored.label();
    KEEL_ASSIGN(const auto label, stored.empty() ? multi::Label() : multi::decode_record<multi::Label>(stored));
    if (label.state != multi::Label::State::live) continue;
    const Index start = group.start().index;
    groups_.push_back({.id = id,
                       .state = state_of_group(group, label.origin.range.has_value()),
                       .data = label.origin.data,
                       .last = group.stored.last_position(),
                       .snapshot = group.snapshot ? start : Index(),
                       .readable_until = group.readable_until,
                       .is_range = label.origin.range.has_value(),
                       .needs_state_until = group.snapshot || start <= Index(1) ? Index() : start});
  }
  return {};
}

}  // namespace keel
