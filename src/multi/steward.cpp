#include "multi/steward.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "keel/node/restore.hpp"
#include "keel/raft/random.hpp"
#include "raft/bytes.hpp"
#include "storage/catalogue_group.hpp"

namespace keel::multi {
namespace {

constexpr std::size_t followed_at_once = 1024;
constexpr std::size_t max_replaying = 512;  // more would delay the reads of a group that somebody waits for

std::vector<std::byte> label_bytes(const Label& label) {
  const std::string text = encode_record(label);
  const ByteView bytes = bytes_in(text);
  return {bytes.begin(), bytes.end()};
}

}  // namespace

// The log's id is the label of the catalogue's group, which has nothing else there.
Result<void> Steward::open() {
  for (const auto& [id, stored] : shared_.log->groups()) {
    if (id == catalogue_group) {
      log_id_ = ByteReader(stored.label()).take<std::uint64_t>();
      continue;
    }
    auto label = decode_record<Label>(stored.label());
    if (!label) return std::unexpected(std::move(label).error());
    if (label->state == Label::State::live) add(std::move(*label));
    due_.insert(id);
  }
  if (log_id_ != 0) return {};
  const std::uint64_t drawn = random_number_() | 1;
  std::vector<std::byte> label;
  ByteWriter(label).put(drawn);
  shared_.log->begin_group(catalogue_group, std::move(label), [this, drawn](const Result<void>& written) {
    if (written) log_id_ = drawn;
  });
  return {};
}

std::shared_ptr<HostedGroup> Steward::find(GroupId group) const {
  const std::scoped_lock lock(mutex_);
  const auto found = groups_.find(group);
  return found == groups_.end() ? nullptr : found->second;
}

bool Steward::is_enrolled() const {
  const auto known = catalogue_.state().logs.find(NodeId(shared_.options.id));
  return known != catalogue_.state().logs.end() && known->second == log_id_;
}

std::optional<Label> Steward::label_of(GroupId id) const {
  const auto stored = shared_.log->groups().find(id);
  if (stored == shared_.log->groups().end()) return std::nullopt;
  return decode_record<Label>(stored->second.label()).value();
}

void Steward::run() {
  if (is_enrolled()) {
    due_.merge(catalogue_.take_touched());
    for (std::size_t count = 0; count < followed_at_once && !due_.empty() && !is_stopped_; ++count)
      follow(due_.extract(due_.begin()).value());
    if (due_.empty() && births_.empty()) confirm(catalogue_.state().index);
  }
  const auto has_room = [this] { return sleepers_.has_room() && shared_.log->reads_waiting() < max_replaying; };
  for (; !unstarted_.empty() && has_room() && !is_stopped_; unstarted_.pop_front()) {
    if (HostedGroup* const group = find_in(groups_, unstarted_.front())) group->start();
  }
}

void Steward::confirm(Index index) {
  if (std::exchange(following_, index) == index || is_stopped_) return;
  shared_.log->when_durable([this, index](const Result<void>& written) {
    if (written) followed_ = index;
    moved_on_();
  });
}

void Steward::follow(GroupId id) {
  if (births_.contains(id)) return;  // it is due again afterwards
  const std::optional<Label> label = label_of(id);
  if (label && label->since > catalogue_.state().index) return;
  const Listing* const listing = catalogue_.find(id);
  const NodeId self(shared_.options.id);
  const Index wanted = listing != nullptr && listing->holders.contains(self) ? listing->holders.at(self) : Index();
  if (label && label->state != Label::State::removed && label->since != wanted) remove(id, label->since);
  const bool is_new =
      !label || wanted > label->since || (wanted == label->since && label->state == Label::State::unborn);
  if (wanted != Index() && is_new) create(*listing, wanted);
}

// A child's founder normally gets the state from its own replica of the parent. If a majority was faster, it gets it from them. Its log
// then begins at the same position, so it never takes the child for an empty group.
void Steward::create(const Listing& listing, Index since) {
  const Label label{.since = since, .origin = listing.origin};
  if (listing.origin.parent == GroupId() || !label.is_founder()) {
    shared_.log->begin_group(label.origin.group, label_bytes(label));
    return add(label);
  }
  if (listing.is_unborn) return;
  const Label unborn{Label::State::unborn, since, listing.origin, listing.birth};
  shared_.log->begin_group(label.origin.group, label_bytes(unborn));
  finish_birth(unborn, {});
}

void Steward::remove(GroupId id, Index since) {
  std::unique_lock lock(mutex_);
  auto removed = groups_.extract(id);
  lock.unlock();
  if (removed) {
    sleepers_.remove(id);
    removed.mapped()->stop({ErrorCode::not_found, fmt::format("group {} was removed from this host", id.value())});
    removed.mapped()->release();
  }
  shared_.log->begin_group(id, label_bytes({.state = Label::State::removed, .since = since, .origin = {.group = id}}));
}

void Steward::add(Label label) {
  const GroupId id = label.origin.group;
  auto group = HostedGroup::make(shared_, std::move(label));
  unstarted_.push_back(id);
  const std::scoped_lock lock(mutex_);
  groups_.emplace(id, std::move(group));
}

// A replica of the parent that came here after the split only replays it. This host's part in the child, if any, is in the past.
void Steward::deliver(GroupId parent, const Origin& child, const Birth& birth, std::unique_ptr<SnapshotSource> state,
                      Completion<void> done) {
  const std::optional<Label> known = label_of(child.group);
  const bool is_founder = std::ranges::binary_search(child.founders, NodeId(shared_.options.id)) &&
                          groups_.at(parent)->label().since < child.created;
  const bool was_born = known && (known->since > child.created || known->state != Label::State::unborn);
  if (!is_founder || was_born || births_.contains(child.group)) return done({});

  const Label label{Label::State::unborn, child.created, child, birth};
  shared_.log->begin_group(child.group, label_bytes(label));
  auto& store = births_[child.group] = std::make_unique<shared::GroupSnapshots>(*shared_.log, child.group);
  store->save(base_of(label), std::move(state),
              [this, label, parent = std::weak_ptr(groups_.at(parent)),
               done = std::move(done)](const Result<SnapshotInfo>& saved) mutable {
                births_.erase(label.origin.group);
                due_.insert(label.origin.group);
                Completion<void> resume = [parent, done = std::move(done)](Result<void> born) mutable {
                  if (const auto group = parent.lock(); group != nullptr && group->node() != nullptr)
                    done(std::move(born));
                };
                saved ? finish_birth(label, std::move(resume)) : resume(std::unexpected(saved.error()));
              });
}

// The label comes last, so a crash leaves a whole child or none.
void Steward::finish_birth(Label label, Completion<void> done) {
  const GroupId id = label.origin.group;
  const std::uint64_t founding = Random(shared_.cluster.value() ^ label.origin.created.value()).next() | 1;
  shared::GroupLog(*shared_.log, id).write(first_write_of_restored(base_of(label), founding, random_number_()), {});
  label.state = Label::State::live;
  unwritten_.insert(id);
  shared_.log->relabel(id, label_bytes(label), [this, id, done = std::move(done)](Result<void> written) mutable {
    if (written) unwritten_.erase(id);
    moved_on_();
    if (done) done(std::move(written));
  });
  add(std::move(label));
}

LogBase Steward::base_of(const Label& child) const {
  const auto genesis = std::make_shared<const Genesis>(genesis_of_group(child.origin, shared_.cluster));
  Configuration members = genesis->configuration;
  members.format_level = format_with_directories;
  members.machine_version = child.birth.machine_version;
  members.changed_at = child.birth.position.index;
  return {child.birth.position, child.birth.time, genesis, std::make_shared<const Configuration>(std::move(members))};
}

bool Steward::is_safe(GroupId child, Index created) const {
  const Listing* const listing = catalogue_.find(child);
  return catalogue_.state().index >= created &&
         (listing == nullptr || !listing->is_unborn || listing->origin.created != created);
}

void Steward::stop() {
  if (std::exchange(is_stopped_, true)) return;
  for (const auto& [id, store] : births_)
    store->close();
  for (const auto& [id, group] : groups_)
    group->stop({ErrorCode::stopping, "this host is closed"});
}

void Steward::release() {
  births_.clear();
  for (const auto& [id, group] : groups_)
    group->release();
  const std::scoped_lock lock(mutex_);
  groups_.clear();
}

}  // namespace keel::multi
