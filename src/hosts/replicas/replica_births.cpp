// The part of ReplicaReconciler for births: a split, a merge or an import gives a new replica its first state.
#include <algorithm>
#include <utility>

#include "hosts/replicas/replica_labels.hpp"
#include "hosts/replicas/replica_reconciler.hpp"
#include "keel/raft/random.hpp"
#include "node/restore.hpp"
#include "runtime/machine/session_table.hpp"

namespace keel::multi {
namespace {

constexpr int patience_with_births = 10;  // election timeouts without progress

}  // namespace

void ReplicaReconciler::cancel_birth(GroupId id) {
  std::exchange(births_.extract(id).mapped().done, nullptr)({});
  due_.insert(id);
}

// Saving a child's first state holds up the parent and `followed`. Once a majority has the child, this host can get the
// state from its peers instead.
void ReplicaReconciler::cancel_stalled_births() {
  const Instant now = log_.executor().now();
  for (auto each = births_.begin(); each != births_.end();) {
    auto& [id, saving] = *each++;
    if (saving.store == nullptr) continue;
    const std::uint64_t bytes = log_.groups().at(id).live_bytes();
    const bool is_made = catalogue_.outcome_of(id, label_of(id).value_or(Label()).since) == SplitOutcome::made;
    if (std::exchange(saving.bytes, bytes) != bytes || !is_made) saving.moved_at = now;
    if (now >= saving.moved_at + patience_with_births * needs_.options.election_timeout) cancel_birth(id);
  }
}

// A refused child can be deleted: it has never run, so its parent has all its keys. The child is kept if the catalogue
// is of another history and knows neither group.
void ReplicaReconciler::start_decided() {
  for (auto each = undecided_.begin(); each != undecided_.end() && !is_stopped_;) {
    const GroupId id = *each++;
    Label label = label_of(id).value_or(Label());
    const SplitOutcome outcome = catalogue_.outcome_of(id, label.origin.created);
    if (outcome == SplitOutcome::not_reached || outcome == SplitOutcome::open) continue;
    const GroupId parent = label.origin.parent;
    const bool knows_parent = catalogue_.find(parent) != nullptr || catalogue_.state().removed.contains(parent);
    undecided_.erase(id);
    if (outcome == SplitOutcome::refused && knows_parent) {
      remove(id, label.since);
      continue;
    }
    log_.change({.group = id, .hard_state = HardState{label.birth.position.term, nobody}}, {});
    add(std::move(label));
  }
}

// The first state of a merge is empty, so each founder makes it alone, however late. It does so on a full disk too,
// because nothing else can serve these keys any more.
void ReplicaReconciler::create_merged(const Listing& listing) {
  if (listing.is_unborn) return;
  const Origin& origin = listing.origin;
  StoredRange empty{{origin.created, {}, origin.range.value_or(KeyRange())}, {listing.birth.position.index}};
  if (needs_.options.sessions) empty.values = SessionTable(*needs_.options.sessions).all_values();
  save_initial_state(origin, listing.birth, RangeOffer{{}, std::move(empty)}, [](const Result<void>&) {});
}

// If the child runs on this host, its split was made, and replaying the split needs no catalogue.
bool ReplicaReconciler::runs_here(const Origin& child) const {
  const auto found = replicas_.find(child.group);
  return found != replicas_.end() && found->second.group->label().origin.created == child.created;
}

void ReplicaReconciler::ask_to_split(const Origin& child, Completion<SplitOutcome> done) {
  if (runs_here(child)) return done(SplitOutcome::made);
  splits_.when_reached(child, std::move(done));
  needs_.moved_on();
}

// A replica of the parent that came here after the split only replays it. This host's part in the child, if any, is in
// the past.
void ReplicaReconciler::deliver(AppliedSplit split, Completion<SplitOutcome> done) {
  const Origin& child = split.child;
  if (runs_here(child)) return done(SplitOutcome::made);
  if (child.is_merge() && split.state) {
    splits_.when_merged(child, {std::get<RangeOffer>(*split.state).parent, split.birth}, std::move(done));
    return needs_.moved_on();
  }
  auto await = [this, child, done = std::move(done)](const Result<void>& made) mutable {
    splits_.when_decided(child, made ? std::nullopt : std::optional(made.error()), std::move(done));
    needs_.moved_on();
  };
  if (!split.state) return await(std::unexpected(split.state.error()));
  const bool is_founder = std::ranges::binary_search(child.founders, needs_.self) && split.parent_since < child.created;
  // A new release may have replayed the parent wrongly, and the child has no records that would show it. If a majority
  // makes the child, this host gets the state from there.
  if (is_founder && !split.is_trusted && !birth_of(child) && !was_made(child)) {
    return await(fail(ErrorCode::no_quorum,
                      "too many replicas run another release, or have not compared their states yet, so nothing was "
                      "split: try again"));
  }
  if (!is_founder || !split.is_trusted) return await({});
  save_initial_state(child, split.birth, std::move(*split.state), std::move(await));
}

std::optional<Birth> ReplicaReconciler::birth_of(const Origin& origin) const {
  const std::optional<Label> label = label_of(origin.group);
  if (!label || label->state != Label::State::live || label->since != origin.created ||
      unwritten_.contains(origin.group))
    return std::nullopt;
  return label->birth;
}

bool ReplicaReconciler::was_made(const Origin& child) const {
  const SplitOutcome outcome = catalogue_.outcome_of(child.group, child.created);
  return runs_here(child) || outcome == SplitOutcome::made || outcome == SplitOutcome::forgotten;
}

// A replica that gets the state from its peers has no snapshot until the state arrives, and no record in the database of
// the ranges. A removed replica may belong to a split that was refused.
bool ReplicaReconciler::has_had_state_of(const Origin& child) const {
  if (runs_here(child) && child.range && needs_.ranges != nullptr &&
      needs_.ranges->table()->replicas().contains(child.group))
    return true;
  if (runs_here(child)) return !log_.groups().at(child.group).snapshots().empty();
  const std::optional<Label> label = label_of(child.group);
  return was_made(child) && label && label->since >= child.created && label->state == Label::State::removed;
}

std::optional<Index> ReplicaReconciler::first_split_without_child(GroupId parent) const {
  std::optional<Index> first;
  for (const auto& [id, replica] : replicas_) {
    const Label& child = replica.group->label();
    if (child.origin.parent == parent && child.is_founder() && !has_had_state_of(child.origin))
      first = std::min(child.birth.position.index, first.value_or(child.birth.position.index));
  }
  return first;
}

void ReplicaReconciler::save_initial_state(const Origin& origin, const Birth& birth, InitialState state,
                                           Completion<void> done, std::uint64_t bytes_to_load,
                                           const std::string& schema) {
  if (is_stopped_) return done(fail(ErrorCode::stopping, "this host is closed"));
  const std::optional<Label> known = label_of(origin.group);
  if (known && known->origin != origin && is_salvaged(*known, log_, needs_.cluster))
    return done(fail(ErrorCode::exists, "a host has a salvaged group with this id: choose a new one"));
  const bool was_born = known && (known->since > origin.created ||
                                  (known->since == origin.created && known->state != Label::State::unborn));
  if (was_born || births_.contains(origin.group)) return done({});
  SpaceLedger::Reservation files = log_.ledger().reserve_machine_files();
  if (bytes_to_load > 0 && !log_.ledger().admit({.bytes = bytes_to_load}, files)) {
    return done(
        fail(ErrorCode::overloaded,
             "this host needs free disk space of four times the range's size, beside the ranges that it is loading: "
             "try again, free space, or import on another host"));
  }

  // A live replica with this id is left over from an attempt that was refused.
  if (known && known->state == Label::State::live) remove(origin.group, known->since);
  if (deleter_.is_deleting(origin.group))
    return done(fail(ErrorCode::conflict, "the files of an earlier attempt with this id are being deleted: try again"));
  const Listing* const imported = origin.parent == GroupId() ? catalogue_.find(origin.group) : nullptr;
  const bool needs_other_voters = imported != nullptr && imported->voters.size() > 1;
  const Label label{Label::State::unborn, origin.created, origin, birth, needs_other_voters};
  Saving& saving =
      births_.emplace(origin.group, Saving{nullptr, std::move(done), std::move(files), log_.executor().now()})
          .first->second;
  due_.insert(origin.group);  // the child may have been moved away or removed already
  if (auto* const offer = std::get_if<RangeOffer>(&state)) {
    // A record in the database whose label a crash has taken would stay forever.
    return log_.begin_group(origin.group, label_bytes(label),
                            [this, label, offer = std::move(*offer)](const Result<void>& written) mutable {
                              if (!written || is_stopped_) return;
                              needs_.ranges->adopt(label.origin.group, std::move(offer),
                                                   std::bind_front(&ReplicaReconciler::end_saving, this, label));
                            });
  }
  log_.begin_group(origin.group, label_bytes(label));
  saving.store = std::make_unique<shared::GroupSnapshots>(log_, origin.group);
  saving.schema = schema;
  saving.store->save(base_of(label, schema), std::get<std::unique_ptr<SnapshotSource>>(std::move(state)),
                     [this, label](const Result<SnapshotInfo>& saved) {
                       end_saving(Label(label), saved ? Result<void>() : std::unexpected(saved.error()));
                     });
}

void ReplicaReconciler::end_saving(const Label& label, const Result<void>& saved) {
  if (is_stopped_) return;
  const std::string schema = std::move(births_.at(label.origin.group).schema);
  Completion<void> waiting = std::move(births_.extract(label.origin.group).mapped().done);
  due_.insert(label.origin.group);
  saved ? finish_birth(label, std::move(waiting), schema) : waiting(saved);
}

// The label comes last, so a crash leaves a whole child or none.
void ReplicaReconciler::finish_birth(Label label, Completion<void> done, const std::string& schema) {
  const GroupId id = label.origin.group;
  const std::uint64_t founding = Random(needs_.cluster.value() ^ label.origin.created.value()).next() | 1;
  WriteBatch first = first_write_of_restored(base_of(label, schema), founding, needs_.random.next());
  if (label.origin.parent != GroupId()) first.hard_state = mark_of_undecided(label, needs_.self);
  shared::GroupLog(log_, id).write(std::move(first), {});
  label.state = Label::State::live;
  unwritten_.insert(id);
  log_.relabel(id, label_bytes(label), [this, id, done = std::move(done)](Result<void> written) mutable {
    if (written) unwritten_.erase(id);
    needs_.moved_on();
    if (done) done(std::move(written));
  });
  if (label.origin.parent == GroupId()) {
    add(std::move(label));
  } else {
    undecided_.insert(id);
  }
}

// Only a backup of format level 4 has a schema, and only hosts of that level import it.
LogBase ReplicaReconciler::base_of(const Label& child, const std::string& schema) const {
  const auto genesis = std::make_shared<const Genesis>(genesis_of_group(child.origin, needs_.cluster));
  Configuration members = genesis->configuration;
  members.format_level = schema.empty() ? format_with_directories : format_with_schemas;
  members.schema = schema;
  members.machine_version = child.birth.machine_version;
  members.changed_at = child.birth.position.index;
  return {child.birth.position, child.birth.time, genesis, std::make_shared<const Configuration>(std::move(members))};
}

}  // namespace keel::multi
