// Raft's events, leadership transfers, and reads.
#include <algorithm>

#include <fmt/format.h>

#include "node/impl.hpp"

namespace keel {

void Node::Impl::handle_raft_event(const RaftEvent& event) {
  if (const auto* violation = std::get_if<ProtocolViolation>(&event)) {
    fail_node({ErrorCode::failed, "Raft safety violation: " + violation->what}, ErrorCode::failed);
  } else if (const auto* lost = std::get_if<EntriesLost>(&event)) {
    entries_lost(*lost);
  } else if (const auto* joined = std::get_if<JoinedLog>(&event)) {
    joined_log(*joined);
  } else if (const auto* cut = std::get_if<EntriesTruncated>(&event)) {
    handle_truncation(cut->range);
  } else if (const auto* ended = std::get_if<TransferEnded>(&event)) {
    transfers.ended(*ended, executor.now(), completions);
  } else if (const auto* role = std::get_if<RoleChanged>(&event)) {
    if (role->role != RoleName::leader) return commit_times.forget();
    peer_fitness.clear();  // reported to an earlier leadership
    asked_for_fitness = false;
    loading_since.reset();
    next_clock_comparison = executor.now() + raft.options().election_timeout;
  } else if (const auto* changed = std::get_if<LeaderChanged>(&event)) {
    transfers.leader_changed(changed->leader, completions);
    gate.drop_before(raft.term());
  } else if (const auto* failed = std::get_if<FetchFailed>(&event)) {
    entry_unreadable(failed->range.first, failed->error);
  } else if (const auto* stall = std::get_if<StorageStalled>(&event); stall != nullptr && stall->stalled) {
    if (const char* why = why_not_applying()) reads.end_all({ErrorCode::failed, why}, completions);
  }
}

void Node::Impl::transfer_leadership(NodeId target, Completion<void> done) {
  if (can_forward_change()) {
    return forward_change({.timeout = 2 * raft.options().election_timeout, .successor = target},
                          [done = std::move(done)](const Result<Index>& result) mutable {
                            done(result ? Result<void>() : std::unexpected(result.error()));
                          });
  }
  Result<void> begun = std::unexpected(Error{ErrorCode::stopping, "this node has failed"});
  feed([&] {
    if (target == nobody) target = raft.best_successor();
    const bool is_alone = target == nobody && raft.role() == RoleName::leader;
    begun = is_alone ? fail(ErrorCode::no_quorum, "no other member can lead now") : raft.transfer_leadership(target);
  });
  if (!begun) {
    if (begun.error().code == ErrorCode::not_leader) begun.error() = not_leader_error();
    completions.add<void>(std::move(done), std::move(begun));
    return wake();
  }
  transfers.add(target, std::move(done));
}

void Node::Impl::read(const ReadOptions& wanted, Completion<Index> done) {
  wake();
  std::optional<Error> refused;
  if (!runs()) {
    refused = Error{ErrorCode::failed, "this node has failed: " + (failure ? failure->message : std::string())};
  } else if (machine_broken) {
    refused = why_machine_stopped();
  } else if (const char* why = why_not_applying(); why != nullptr && wanted.level != ReadLevel::local) {
    refused = Error{ErrorCode::failed, why};
  } else if (reads.size() >= options.max_waiting_reads) {
    refused = Error{
        ErrorCode::overloaded,
        fmt::format("{} reads are already waiting (max_waiting_reads); try again later", options.max_waiting_reads)};
  }
  if (refused) return completions.add<Index>(std::move(done), std::unexpected(std::move(*refused)));
  const std::optional<Index> index = known_index(wanted);
  if (!index) return reads.add(std::move(done), wanted.deadline);
  if (snapshots.has_state() && applier.applied() >= *index)
    return completions.add<Index>(std::move(done), applier.applied());
  request_reads();
  reads.add_confirmed(*index, std::move(done), wanted.deadline);
}

// What the state must contain for this read, if that is known without asking anybody.
std::optional<Index> Node::Impl::known_index(const ReadOptions& wanted) const {
  switch (wanted.level) {
    case ReadLevel::linearizable: break;
    case ReadLevel::lease: return raft.lease_index(executor.now());
    case ReadLevel::bounded: return reads.known_since(executor.now() - wanted.max_age);
    case ReadLevel::local: return Index(0);
  }
  return std::nullopt;
}

void Node::Impl::request_reads() {
  if (!reads.has_new()) return;
  const ReadId id = reads.start_batch(executor.now());
  if (const auto asked = raft.read(id); !asked) reads.refused(id, asked.error(), completions);
}

void Node::Impl::handle_read_ready(const ReadReady& ready) {
  if (ready.index) return reads.confirmed(ready.id, *ready.index);
  const bool leaderless = raft.leader() == nobody;
  reads.refused(ready.id,
                {leaderless ? ErrorCode::no_leader : ErrorCode::leadership_lost,
                 "leadership changed while the read was being confirmed; try again"},
                completions);
}

}  // namespace keel
