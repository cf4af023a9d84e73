#include "hosts/replicas/replica_reconciler.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "core/base/try.hpp"
#include "core/raft/bytes.hpp"
#include "hosts/ranges/salvaged_range.hpp"
#include "hosts/replicas/replica_labels.hpp"
#include "keel/raft/random.hpp"
#include "stores/storage/catalogue_group.hpp"

namespace keel::multi {

namespace {

constexpr std::size_t followed_at_once = 1024;
constexpr int patience_with_parents = 3;          // election timeouts
constexpr std::size_t written_by_a_start = 2048;  // bytes, for one replica
constexpr std::size_t max_replaying = 512;        // more would delay the reads of a group that somebody waits for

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
      KEEL_TRY(check_sessions(recorded_sessions_.value_or(SessionChoice::unknown), needs_.options));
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
    if (due_.empty() && births_.empty()) confirm(catalogue_.state().index);
  }
  splits_.run();
  deleter_.run();
  const std::size_t room =
      std::min<std::uint64_t>(max_replaying - std::min(max_replaying, log_.reads_waiting()),
                              log_.ledger().room_for(SpaceUse::vote) / written_by_a_start / needs_.options.threads);
  needs_.loops.tell_all([room](GroupLoop& loop) { loop.start_waiting(room); });
}

void ReplicaReconciler::record_sessions(SessionChoice choice) {
  if (!is_stopped_ && log_id_ != 0 && std::exchange(recorded_sessions_, choice) != choice) write_own_label();
}

void ReplicaReconciler::write_own_label() {
  std::vector<std::byte> label;
  ByteWriter(label).put(drawn_log_id_);
  label.push_back(static_cast<std::byte>(recorded_sessions_.value_or(SessionChoice::unknown)));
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
