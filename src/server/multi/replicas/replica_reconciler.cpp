#include "server/multi/replicas/replica_reconciler.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "core/base/try.hpp"
#include "core/raft/bytes.hpp"
#include "keel/node/restore.hpp"
#include "keel/raft/configurations.hpp"
#include "keel/raft/random.hpp"
#include "runtime/machine/session_table.hpp"
#include "server/multi/ranges/salvaged_range.hpp"
#include "stores/storage/catalogue_group.hpp"

namespace keel::multi {

namespace {

constexpr std::size_t followed_at_once = 1024;
constexpr int patience_with_births = 10;          // election timeouts without progress
constexpr int patience_with_parents = 3;          // election timeouts
constexpr std::size_t written_by_a_start = 2048;  // bytes, for one replica
constexpr std::size_t max_replaying = 512;        // more would delay the reads of a group that somebody waits for

std::vector<std::byte> label_bytes(const Label& label) {
  const std::string text = encode_record(label);
  const ByteView bytes = bytes_in(text);
  return {bytes.begin(), bytes.end()};
}

// Until its split is decided, a child has a vote in the term of its birth. No election uses that term, and version 0.3,
// which reads no further state of a label, is not disturbed by it.
HardState mark_of_undecided(const Label& child, NodeId self) { return {child.birth.position.term, self}; }

// The label of a removed replica has no use for a birth. This one says that the whole group was removed, which older
// releases ignore.
Birth mark_of_removed_group(Index created) { return {.position = {Term(), created}}; }

Result<Configurations> configurations_of(const shared::StoredGroup& group) {
  const auto stored = group.recovered();
  return stored ? Configurations::recover(*stored) : std::unexpected(stored.error());
}

// A salvaged replica was founded in another cluster, so this catalogue's indices say nothing about it.
bool is_salvaged(const Label& label, const shared::SharedLog& log, ClusterId cluster) {
  const auto known = configurations_of(log.groups().at(label.origin.group));
  return label.state == Label::State::live && known && known->genesis() != nullptr &&
         known->genesis()->cluster_name != genesis_of_group(label.origin, cluster).cluster_name;
}

// Whether this host's first replica of a child was moved to another host.
bool has_left(const Label& child, const Listing* listing, NodeId self) {
  if (listing == nullptr || listing->origin.created != child.since) return false;
  return !listing->holders.contains(self) || listing->holders.at(self) != child.since;
}

}  // namespace

// The label of the catalogue's group, which has nothing else here, is the log's u64 id. From format level 3 on, the
// cluster's SessionChoice follows. Once the host has had a database of ranges, the choice is there at any level, and a
// byte 1 follows it.
Result<void> ReplicaReconciler::open() {
  for (const auto& [id, stored] : log_.groups()) {
    if (id == catalogue_group) {
      ByteReader in(stored.label());
      drawn_log_id_ = log_id_ = in.take<std::uint64_t>();
      if (in.left() > 0) recorded_sessions_ = static_cast<SessionChoice>(in.take<std::uint8_t>());
      has_database_ = in.left() > 0 && in.flag();
      KEEL_TRY(check_sessions(recorded_sessions_, needs_.options));
      continue;
    }
    KEEL_ASSIGN(auto label, decode_record<Label>(stored.label()));
    const bool is_undecided = label.birth != Birth() && stored.hard_state() == mark_of_undecided(label, needs_.self);
    if (label.state == Label::State::removed && label.origin.created != Index()) deleter_.add(label);
    if (label.state == Label::State::live) {
      if (is_undecided) {
        undecided_.insert(id);
      } else {
        add(std::move(label));
      }
    }
    due_.insert(id);
  }
  has_old_replicas_ = !replicas_.empty();
  if (log_id_ != 0) return {};
  const std::uint64_t drawn = drawn_log_id_ = needs_.random.next() | 1;
  std::vector<std::byte> label;
  ByteWriter(label).put(drawn);
  log_.begin_group(catalogue_group, std::move(label), [this, drawn](const Result<void>& written) {
    if (written) log_id_ = drawn;
  });
  return {};
}

Result<void> ReplicaReconciler::open_ranges(Incarnation directory) {
  const bool must_exist = has_database_ && std::ranges::any_of(log_.groups(), [this](const auto& each) {
                            const Label label = each.first == catalogue_group ? Label() : label_of(each.first).value();
                            return label.state == Label::State::live && label.origin.range;
                          });
  if (needs_.ranges == nullptr)
    return must_exist ? fail(ErrorCode::invalid, "this host has ranges: set HostOptions::ranges") : Result<void>();
  const auto has_left = [this](GroupId id, Index since) {
    const std::optional<Label> label = label_of(id);
    return label && (label->since > since || (label->since == since && label->state == Label::State::removed));
  };
  KEEL_TRY(needs_.ranges->start({directory, must_exist, has_left, log_.ledger()}));
  for (const auto& [id, replica] : replicas_) {
    const Label& label = replica.group->label();
    if (!label.origin.range || !is_salvaged(label, log_, needs_.cluster)) continue;
    KEEL_TRY(align_salvaged_range(log_, *needs_.ranges->table(), label, *configurations_of(log_.groups().at(id))));
  }
  if (!std::exchange(has_database_, true)) write_own_label();
  return {};
}

std::shared_ptr<HostedGroup> ReplicaReconciler::find(GroupId group) const {
  const std::scoped_lock lock(mutex_);
  const auto found = replicas_.find(group);
  return found == replicas_.end() ? nullptr : found->second.group;
}

const HostedGroup* ReplicaReconciler::next_after(GroupId group) const {
  const auto found = replicas_.upper_bound(group);
  return found == replicas_.end() ? nullptr : found->second.group.get();
}

Hosts ReplicaReconciler::voters_of(const HostedGroup& replica) const {
  const auto known = configurations_of(log_.groups().at(replica.id()));
  if (!known || !known->has_any()) return replica.label().origin.founders;
  Hosts voters;
  for (const Member& member : known->current()->members) {
    if (member.role == MemberRole::voter) voters.push_back(member.id);
  }
  return voters;
}

bool ReplicaReconciler::is_enrolled() const {
  const auto known = catalogue_.state().logs.find(needs_.self);
  return known != catalogue_.state().logs.end() && known->second == log_id_;
}

bool ReplicaReconciler::may_enrol() const {
  return log_id_ != 0 && (replicas_.empty() || (splits_.has_caught_up() && !is_log_replaced()));
}

// A catalogue that release 0.3 has founded again lists none of the replicas, so they stay when their log is enrolled.
bool ReplicaReconciler::is_log_replaced() const {
  if (is_enrolled() || !splits_.has_caught_up() || !catalogue_.state().logs.contains(needs_.self)) return false;
  return std::ranges::any_of(replicas_, [this](const auto& each) { return catalogue_.find(each.first) != nullptr; });
}

std::optional<Label> ReplicaReconciler::label_of(GroupId id) const {
  const auto stored = log_.groups().find(id);
  if (stored == log_.groups().end()) return std::nullopt;
  return decode_record<Label>(stored->second.label()).value();
}

void ReplicaReconciler::run() {
  if (!enrolled_by_ && is_enrolled()) enrolled_by_ = needs_.catalogue.state().index;
  if (is_enrolled()) {
    cancel_stalled_births();
    due_.merge(catalogue_.take_touched());
    if (!postponed_.empty() && log_.ledger().room_for(SpaceUse::snapshot) > 0)
      due_.merge(std::exchange(postponed_, {}));
    for (std::size_t count = 0; count < followed_at_once && !due_.empty() && !is_stopped_; ++count)
      follow(due_.extract(due_.begin()).value());
    start_decided();
    record_sessions();
    if (due_.empty() && births_.empty()) confirm(catalogue_.state().index);
  }
  splits_.run();
  deleter_.run();
  const std::size_t room =
      std::min<std::uint64_t>(max_replaying - std::min(max_replaying, log_.reads_waiting()),
                              log_.ledger().room_for(SpaceUse::vote) / written_by_a_start / needs_.options.threads);
  needs_.loops.tell_all([room](GroupLoop& loop) { loop.start_waiting(room); });
}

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

// Stores the cluster's SessionChoice in the shared log, so that the next start can refuse other options before it has
// the catalogue.
void ReplicaReconciler::record_sessions() {
  const SessionChoice choice = catalogue_.state().sessions;
  if (choice == SessionChoice::unknown || is_stopped_ || std::exchange(recorded_sessions_, choice) == choice) return;
  write_own_label();
}

void ReplicaReconciler::write_own_label() {
  std::vector<std::byte> label;
  ByteWriter(label).put(drawn_log_id_);
  label.push_back(static_cast<std::byte>(recorded_sessions_));
  if (has_database_) label.push_back(std::byte{1});
  log_.relabel(catalogue_group, std::move(label));
}

// A removed replica serves until the removal has reached its loop, so `followed_` then waits for the loops too.
void ReplicaReconciler::confirm(Index index) {
  if (std::exchange(following_, index) == index || is_stopped_) return;
  const auto when_durable = [this, index] {
    if (is_stopped_) return;
    const auto durable = [this, index](const Result<void>& written) {
      if (written) followed_ = std::max(followed_, index);
      needs_.moved_on();
    };
    log_.is_all_durable() ? durable({}) : log_.when_durable(durable);
  };
  followed_ < last_removal_ ? needs_.loops.survey(false, when_durable) : when_durable();
}

// Whether the catalogue says that this replica's group is gone. An unborn replica has nothing that its parent lacks.
bool ReplicaReconciler::is_given_up(const Label& label) const {
  const Listings& state = catalogue_.state();
  const auto refusal = state.refusals.find(label.origin.group);
  return label.state == Label::State::unborn || state.removed.contains(label.origin.group) ||
         (refusal != state.refusals.end() && refusal->second.created >= label.origin.created);
}

const Label* ReplicaReconciler::find_unknown(GroupId group) const {
  const auto found = replicas_.find(group);
  if (found == replicas_.end() || catalogue_.find(group) != nullptr) return nullptr;
  const Label& label = found->second.group->label();
  return is_given_up(label) ? nullptr : &label;
}

void ReplicaReconciler::follow(GroupId id) {
  const std::optional<Label> label = label_of(id);
  if (births_.contains(id)) {
    // A child that was given up or moved away may wait forever, for space or for its state. A birth that ends is due
    // again. That of a range always ends.
    const bool is_wanted = !catalogue_.state().removed.contains(id) &&
                           catalogue_.outcome_of(id, label->since) != SplitOutcome::refused &&
                           !has_left(*label, catalogue_.find(id), needs_.self);
    if (label->origin.parent == GroupId() || is_wanted || label->origin.range) return;
    return cancel_birth(id);
  }
  if (label && label->since > catalogue_.state().index) return;
  const Listing* const listing = catalogue_.find(id);
  const NodeId self = needs_.self;
  const Index wanted = listing != nullptr && listing->holders.contains(self) ? listing->holders.at(self) : Index();
  if (label && label->state != Label::State::removed && label->since != wanted) {
    if (listing == nullptr && !is_given_up(*label)) return;
    // Only a split or an import can be refused, and free its id. So this catalogue has lost the group that the replica
    // belongs to.
    if (listing != nullptr && listing->origin.created != label->origin.created && label->birth == Birth()) return;
    if (is_salvaged(*label, log_, needs_.cluster)) return;
    remove(id, label->since);
  }
  const bool is_new =
      !label || wanted > label->since || (wanted == label->since && label->state == Label::State::unborn);
  if (wanted == Index() || !is_new || deleter_.is_deleting(id) || deleter_.awaits_machine(id)) {
    awaited_parents_.erase(id);
    return;
  }
  if (listing->origin.is_merge() && wanted == listing->origin.created && needs_.ranges != nullptr) {
    create_merged(*listing);
  } else if (log_.ledger().room_for(SpaceUse::snapshot) > 0 && !awaits_parent(*listing)) {
    create(*listing, wanted);
  } else {
    postponed_.insert(id);
  }
}

// The parent's replica here may be about to apply the split, which saves a transfer of the child's keys.
bool ReplicaReconciler::awaits_parent(const Listing& listing) {
  const Origin& child = listing.origin;
  const auto parent = replicas_.find(child.parent);
  if (!child.range || listing.is_unborn || listing.holders.at(needs_.self) != child.created) return false;
  if (parent == replicas_.end() || parent->second.group->label().since > child.created) return false;
  const Instant now = log_.executor().now();
  const Instant end = now + patience_with_parents * needs_.options.election_timeout;
  if (now < awaited_parents_.try_emplace(child.group, end).first->second) return true;
  awaited_parents_.erase(child.group);
  return false;
}

// A child's founder normally gets the state from its own replica of the parent. If a majority was faster, the founder
// gets the state from its peers. Its log still begins at the position of the birth, so it never mistakes the child for
// an empty group.
//
// No replica of a child runs while its split is open, not even the empty one of a host that has lost its disk. The
// parent would take that replica as proof of the split, and could not get its keys back if the split were abandoned.
void ReplicaReconciler::create(const Listing& listing, Index since) {
  if (listing.is_unborn && listing.origin.parent != GroupId()) return;
  const Label label{.since = since, .origin = listing.origin};
  if ((!listing.is_unborn && listing.birth == Birth()) || !label.is_founder()) return create_empty(label);
  if (listing.is_unborn) return;
  const Label unborn{Label::State::unborn, since, listing.origin, listing.birth};
  log_.begin_group(label.origin.group, label_bytes(unborn));
  finish_birth(unborn, {});
}

// A machine may create files at once. Nobody would delete those if a crash took the label, and the group moved on.
void ReplicaReconciler::create_empty(const Label& label) {
  const GroupId id = label.origin.group;
  log_.begin_group(id, label_bytes(label));
  if (!deleter_.needs_origin(label)) return add(label);
  log_.when_durable([this, id, label](const Result<void>& written) {
    if (!written || is_stopped_ || label_of(id) != label) return;
    add(label);
    needs_.moved_on();
  });
}

// The first state of a merge is empty, so each founder makes it alone, however late. It does so on a full disk too,
// because nothing else can serve these keys any more.
void ReplicaReconciler::create_merged(const Listing& listing) {
  if (listing.is_unborn) return;
  const Origin& origin = listing.origin;
  StoredRange empty{{origin.created, {}, origin.range.value_or(KeyRange())}, {listing.birth.position.index}};
  if (needs_.options.sessions) empty.values = SessionTable(*needs_.options.sessions, true).values();
  save_initial_state(origin, listing.birth, RangeOffer{{}, std::move(empty)}, [](const Result<void>&) {});
}

void ReplicaReconciler::remove(GroupId id, Index since) {
  std::unique_lock lock(mutex_);
  const auto removed = (set_aside_.contains(id) ? set_aside_ : replicas_).extract(id);
  lock.unlock();
  undecided_.erase(id);
  if (removed) {
    needs_.loops.tell(id,
                      [id, is_moved = catalogue_.find(id) != nullptr](GroupLoop& loop) { loop.remove(id, is_moved); });
    removed.mapped().stores->close();
    last_removal_ = catalogue_.state().index;
    deleter_.await_machine(removed.mapped().group->label(), [this, id] {
      due_.insert(id);
      needs_.moved_on();
    });
  }
  const Label old = label_of(id).value();
  const bool keeps_origin = removed && deleter_.needs_origin(old);
  Label label{Label::State::removed, since, keeps_origin ? old.origin : Origin{.group = id}};
  if (catalogue_.state().removed.contains(id)) label.birth = mark_of_removed_group(old.origin.created);
  log_.begin_group(id, label_bytes(label));
  if (keeps_origin || old.origin.range) deleter_.add(old);
}

bool ReplicaReconciler::set_aside(GroupId id, Index created) {
  const auto found = replicas_.find(id);
  if (is_stopped_ || found == replicas_.end() || found->second.group->label().origin.created != created) return false;
  std::unique_lock lock(mutex_);
  const Replica& replica = set_aside_.insert(replicas_.extract(found)).position->second;
  lock.unlock();
  needs_.loops.tell(id, [id](GroupLoop& loop) { loop.remove(id, false); });
  replica.stores->close();
  return true;
}

bool ReplicaReconciler::knows_of_removal(GroupId id, Index created) const {
  if (id == catalogue_group || created == Index() || replicas_.contains(id)) return false;
  const std::map<GroupId, Index>& removed = catalogue_.state().removed_origins;
  if (const auto found = removed.find(id); found != removed.end()) return found->second == created;
  const std::optional<Label> label = label_of(id);
  return label && label->state == Label::State::removed && label->birth == mark_of_removed_group(created);
}

// The stopped replica stays listed until its successor is added. A node takes all that it finds in its log for durable.
void ReplicaReconciler::restart(GroupId id, Index since) {
  const auto found = replicas_.find(id);
  if (found == replicas_.end() || found->second.group->label().since != since) return;
  const auto is_wanted = [this, id, stores = std::weak_ptr(found->second.stores)] {
    return !is_stopped_ && replicas_.contains(id) && replicas_.at(id).stores == stores.lock();
  };
  const auto add_again = [this, id, is_wanted](const Result<void>& written) {
    if (!written || !is_wanted()) return;
    const std::shared_ptr<HostedGroup> stopped = replicas_.at(id).group;
    add(stopped->label());
    stopped->set_successor(replicas_.at(id).group);
    needs_.moved_on();
  };
  const auto await_log = [this, is_wanted, add_again](const Result<void>& loaded) {
    if (loaded && is_wanted()) log_.is_all_durable() ? add_again({}) : log_.when_durable(add_again);
  };
  const auto find_state = [this, id, is_wanted, await_log] {
    if (!is_wanted()) return;
    replicas_.at(id).stores->close();
    const bool has_keys = replicas_.at(id).group->is_range() && needs_.ranges != nullptr;
    has_keys ? needs_.ranges->find_again(id, await_log) : await_log({});
  };
  needs_.loops.tell(id, [id, find_state](GroupLoop& loop) { loop.stop_for_restart(id, find_state); });
}

void ReplicaReconciler::forget_origin(GroupId id, Index since) {
  const Birth mark = label_of(id).value_or(Label()).birth;
  log_.relabel(id, label_bytes({Label::State::removed, since, {.group = id}, mark}));
  due_.insert(id);
  needs_.moved_on();
}

void ReplicaReconciler::add(Label label) {
  const GroupId id = label.origin.group;
  auto stores = std::make_shared<GroupStores>(log_, id, needs_.loops.are_bridged());
  Replica replica{needs_.loops.add(std::move(label), stores), stores};
  const std::scoped_lock lock(mutex_);
  replicas_.insert_or_assign(id, std::move(replica));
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
  auto await = [this, child, has_split = split.state.has_value(),
                done = std::move(done)](const Result<void>& made) mutable {
    // Below format level 3, one refusal would delete the child, which hosts of version 0.3 may be serving.
    if (!made && has_split && !may_abandon_splits(needs_.format)) return done(std::unexpected(made.error()));
    splits_.when_decided(child, made ? std::nullopt : std::optional(made.error()), std::move(done));
    needs_.moved_on();
  };
  if (!split.state) return await(std::unexpected(split.state.error()));
  const bool is_founder = std::ranges::binary_search(child.founders, needs_.self) && split.parent_since < child.created;
  // A new release may have replayed the parent wrongly, and the child has no records that would show it. If a majority
  // makes the child, this host gets the state from there.
  if (is_founder && !split.is_proven && !birth_of(child) && !was_made(child)) {
    return await(
        fail(ErrorCode::no_quorum,
             "too many replicas have restarted and not compared their states yet, so nothing was split: try again"));
  }
  is_founder&& split.is_proven ? save_initial_state(child, split.birth, std::move(*split.state), std::move(await))
                               : await({});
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
  const bool needs_other_voters =
      imported != nullptr && imported->voters.size() > 1 && needs_.format.level() >= format_with_histories;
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
  using IfFull = shared::GroupSnapshots::IfFull;
  const bool may_refuse = origin.parent == GroupId() || may_abandon_splits(needs_.format);
  saving.store = std::make_unique<shared::GroupSnapshots>(log_, origin.group, may_refuse ? IfFull::fail : IfFull::wait);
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

void ReplicaReconciler::stop() {
  if (std::exchange(is_stopped_, true)) return;
  splits_.stop();
  deleter_.stop();
  for (const auto& [id, saving] : births_) {
    if (saving.store != nullptr) saving.store->close();
  }
  for (const auto& [id, replica] : replicas_)
    replica.stores->close();
}

void ReplicaReconciler::release() {
  births_.clear();
  splits_.release();
  deleter_.release();
  const std::scoped_lock lock(mutex_);
  replicas_.clear();
  set_aside_.clear();
}

}  // namespace keel::multi
