#include "node/node_internals.hpp"

#include "node/impl.hpp"

namespace keel {

void NodeInternals::defer_commit_notices(Node::Impl& impl, bool defers) {
  Raft& raft = impl.raft();
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  if (impl.runs() && leader != nullptr && leader->defers_notices != defers)
    impl.feed_routine([&] { raft.defer_commit_notices(defers); });
}

SessionSupport NodeInternals::session_support(Node& node) { return node.impl_->jobs().versions.session_support(); }

void NodeInternals::hold_removals(Node& node) { node.impl_->jobs().member_changes.hold_removals(); }

void NodeInternals::set_claimed_address(Node& node, std::function<std::string(NodeId)> claimed) {
  node.impl_->jobs().member_changes.set_claimed_address(std::move(claimed));
}

void NodeInternals::hold_notices(Node& node, bool holds) { node.impl_->jobs().output.hold_notices(holds); }

void NodeInternals::watch_readiness(Node& node, std::function<void(bool)> watcher) {
  node.impl_->watch_readiness(std::move(watcher));
}

bool NodeInternals::report_readiness(Node& node) { return node.impl_->report_readiness(); }

bool NodeInternals::runs(const Node& node) { return node.impl_->runs(); }

DeadlineHold& NodeInternals::deadline_hold(Node& node) { return node.impl_->deadline_hold(); }

NodeId NodeInternals::hand_over(Node& node, TransferReason reason, const succession::Preference& preference) {
  return node.impl_->jobs().hand_over.request(reason, preference);
}

void NodeInternals::keep_snapshot(Node& node, Index index) { node.impl_->jobs().snapshot_set.keep_for_reader(index); }

const detail::RecipeReporter* NodeInternals::recipes_of(Node& node) { return node.impl_->jobs().timed.stack().recipes; }

Duration NodeInternals::closing_snapshot_time(Node& node, std::optional<Duration> wanted) {
  const Jobs& jobs = node.impl_->jobs();
  if (!jobs.state.trust().is_trusted() || !jobs.restorer.has_state() ||
      jobs.state.last_command() <= jobs.snapshot_set.newest())
    return {};
  return wanted.value_or(jobs.eras.is_on() && jobs.timed.stack().is_in_memory ? usual_closing_time : Duration());
}

bool NodeInternals::is_last_with_release(Node& node) {
  const Jobs& jobs = node.impl_->jobs();
  const bool follows = node.raft().role() != RoleName::leader && node.raft().leader() != nobody;
  return !follows && jobs.state.trust().is_trusted() && !jobs.state.is_broken() &&
         jobs.peer_releases.has_only_other_releases();
}

Duration NodeInternals::take_over_time(Node& node) { return node.impl_->jobs().proof.take_over_time(); }

bool NodeInternals::is_comparing(Node& node) { return node.impl_->jobs().proof.is_comparing(); }

std::uint32_t NodeInternals::starts_of(Node& node) { return node.impl_->jobs().metadata.notes().starts; }

Newcomer& NodeInternals::newcomer_of(Node& node) { return node.impl_->jobs().newcomer; }

std::uint64_t NodeInternals::founding_of(Node& node) { return node.impl_->jobs().founding.number(); }

Duration NodeInternals::own_election_timeout(Node& node) {
  return node.impl_->jobs().node.options().raft.election_timeout;
}

void NodeInternals::take_closing_snapshot(Node& node, Completion<Index> done) {
  node.impl_->jobs().snapshotter.hurry();
  node.take_snapshot(std::move(done));
}

bool NodeInternals::accept_release(Node& node, bool always) {
  return node.impl_->runs() && node.impl_->jobs().admission.accept(always);
}

void NodeInternals::advise_accepting_with(Node& node, std::uint64_t number) {
  node.impl_->jobs().admission.advise_accepting_with(number);
}

}  // namespace keel
