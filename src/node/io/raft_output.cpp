#include "node/io/raft_output.hpp"

#include <utility>

#include "core/raft/only_entries.hpp"
#include "keel/wire/envelope.hpp"
#include "keel/wire/frame.hpp"

namespace keel {

void RaftOutput::carry_out() {
  if (!raft.has_output()) return;
  auto out = buffer_->borrow();
  raft.take_output(*out);
  handle(*out, nullptr);
  buffer_->give_back(std::move(out));
}

// The output that follows from this message must be kept apart from all other output.
void RaftOutput::receive_through(const Route& route, Message message) {
  Output out;
  if (raft.has_output()) {
    raft.take_output(out);
    handle(out, nullptr);
  }
  if (!node.runs()) return;
  raft.receive(std::move(message));
  raft.take_output(out);
  handle(out, &route);
}

void RaftOutput::handle(Output& out, const Route* route) {
  if (out.members != nullptr || !out.send_snapshot.empty()) node.steady().end();
  for (RaftEvent& event : out.events) {
    if ((handled_events & (EventMask{1} << event.index())) == 0) {
      node.events().record(std::move(event));
    } else {
      node.record(event);
      handle_event(event);
    }
    if (!node.runs()) return;
  }
  if (out.members != nullptr) metadata.note_format_level(out.members->format_level);
  if (!node.runs()) return;
  if (out.write) prepare_entries(out.write->batch.entries);
  if (out.write) machine_feed.announce(out.write->batch.entries);
  for (Message& message : out.send) {
    if (has_uncommitted_join(message.to)) continue;
    if (notices_ != nullptr && route == nullptr && is_held(message)) continue;
    add_own_report(message);
    messenger.send(std::move(message), route);
  }
  for (HeldMessage& held : out.send_after_write) {
    if (has_uncommitted_join(held.message.to)) continue;
    add_own_report(held.message);
    messenger.send_after(held.after, std::move(held.message), route);
  }
  if (out.write) outbox.flush_transport();  // send before writing: a peer takes longer to answer than the disk
  if (!node.runs()) return;                 // the transport may have stopped the node, which closes its log
  if (out.write) start_write(*out.write);
  if (!node.runs()) return;
  if (out.members != nullptr) {
    for (const NodeId peer : membership.leaving_with(*out.members)) {
      hand_over.forget_peer(peer);
      clock.forget_member(peer);
    }
    membership.changed(out.members);
    follow_settings();
  }
  for (const Fetch& wanted : out.fetch)
    start_fetch(wanted);
  for (const ReadReady& ready : out.reads_ready)
    reader.handle_ready(ready);
  if (!node.steady().holds()) founding.confirm();
  if (!out.apply.empty()) applier.extend(out.apply);
}

void RaftOutput::hold_notices(bool holds) {
  if (const auto before = std::move(notices_)) before->release();
  if (!holds) return;
  notices_ = std::make_unique<HeldNotices>(node.executor(), node.routine_while_running([this](Message&& notice) {
    node.feed_routine([&] { messenger.send(std::move(notice), nullptr); });
  }));
}

bool RaftOutput::is_held(const Message& message) {
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  return leader != nullptr && notices_->holds(message, leader->prompt_until, raft.now());
}

// A joiner that has heard from a leader stops asking to join, so that a restart cannot undo a cancelled join. So it
// must hear nothing while its join can still be lost. A learner is in no majority, and the leader probes it again with
// each heartbeat. A voter that is being demoted still counts, and may look like a joiner to a leader that has
// restarted, whose commit index is low.
bool RaftOutput::has_uncommitted_join(NodeId peer) const {
  if (node.steady().holds()) return false;
  const Configuration& members = *raft.configurations().current();
  if (!members.joint || raft.role() != RoleName::leader || raft.cluster().is_voter(peer)) return false;
  const Member* member = members.find(peer);
  return member != nullptr && member->role == MemberRole::learner && member->directory != Incarnation() &&
         member->added > raft.commit();
}

void RaftOutput::handle_event(const RaftEvent& event) {
  if (const auto* violation = std::get_if<ProtocolViolation>(&event)) {
    metadata.fail_as_contradicted(*violation);
  } else if (const auto* lost = std::get_if<EntriesLost>(&event)) {
    repair.entries_lost(*lost);
  } else if (const auto* joined = std::get_if<JoinedLog>(&event)) {
    eligibility.joined_log(*joined);
  } else if (const auto* cut = std::get_if<EntriesTruncated>(&event)) {
    machine_feed.truncated(cut->range);
  } else if (const auto* ended = std::get_if<TransferEnded>(&event)) {
    hand_over.transfer_ended(*ended);
  } else if (const auto* role = std::get_if<RoleChanged>(&event)) {
    if (role->role != RoleName::leader) return commit_times_.forget();
    hand_over.became_leader();
    clock_watch.became_leader();
  } else if (const auto* changed = std::get_if<LeaderChanged>(&event)) {
    hand_over.leader_changed(changed->leader);
    gate.leader_changed();
  } else if (const auto* failed = std::get_if<FetchFailed>(&event)) {
    repair.entry_unreadable(failed->range.first, failed->error);
  } else if (const auto* stall = std::get_if<StorageStalled>(&event); stall != nullptr && stall->stalled) {
    const Readiness why = health.readiness_to_apply();
    if (why != Readiness::ready) reader.end_all({ErrorCode::failed, std::string(describe(why))});
  }
}

void RaftOutput::follow_settings() {
  submitter.follow_settings();
  change_forwarder.follow_settings();
  hand_over.follow_settings();
}

// Adds this node's clock and fitness to its replies, and notes the requests that peers answer with theirs.
void RaftOutput::add_own_report(Message& message) {
  if (auto* vote = std::get_if<VoteReply>(&message.body)) {
    vote->clock = node.executor().wall_now();
  } else if (auto* answer = std::get_if<HeartbeatReply>(&message.body)) {
    answer->clock = node.executor().wall_now();
    answer->fitness = health.fitness();
  } else if (const auto* heartbeat = std::get_if<Heartbeat>(&message.body)) {
    if (heartbeat->round != 0) clock.ask(message.term, heartbeat->round);
  } else if (const auto* request = std::get_if<VoteRequest>(&message.body)) {
    if (!request->pre_vote) clock.ask(message.term, 0);
  }
}

// After this, the entries are handed to peers and then to the log store, so they may be in some log from now on.
void RaftOutput::prepare_entries(std::vector<Entry>& entries) {
  if (entries.empty()) return;
  frame_entries(entries);
  if (!node.steady().holds()) founding.observe(entries);
  const Entry& last = entries.back();
  submitter.issued({last.term, last.index});
  const bool leads = raft.role() == RoleName::leader;  // a leader knows the time of its own entries
  if (leads) commit_times_.appended(entries.front().index, last.index, raft.now());
  for (const Entry& entry : entries) {
    // Every entry is observed, because the last one may have no time.
    if (!leads || entry.term != raft.term()) clock.observe(entry);
  }
}

// A leader frames its own entries once, for its disk and for all peers; a follower receives them framed. Raft's own
// entries get their time here; commands got theirs when they were submitted. A leader that has not yet read the end of
// its log gives them no time, because it could be earlier than the log's.
void RaftOutput::frame_entries(std::vector<Entry>& entries) {
  const bool leads = raft.role() == RoleName::leader;
  for (Entry& entry : entries) {
    if (is_for_raft(entry.kind) && entry.kind != EntryKind::genesis && leads && clock.known() &&
        entry.term == raft.term()) {
      wire::set_envelope(entry.payload,
                         {.wall_time = clock.stamp(raft.cluster()), .origin_tag = founding.tag_of_entry(entry.index)});
    }
    wire::frame(entry, node.cluster(), raft.options().group);
  }
}

void RaftOutput::start_write(Write& write) {
  if (shared_log_ != nullptr && node.steady().holds() && has_only_entries(write.batch)) {
    shared_log_->append(write.batch.entries, [this, &runtime = node, id = write.id](Result<void>&& result) {
      __builtin_prefetch(this);  // this object and the node have both left the processor's cache
      if (runtime.runs()) write_finished(id, result);
    });
    return write.batch.entries.clear();
  }
  if (write.batch.reset_to) restorer.log_reset_begins(write.id);
  // This is Runtime::completion, made small enough to need no allocation. No write has the id 0.
  log.write(std::move(write.batch),
            [weak = self_.of(*this, [this] { return node.alive(); }), id = write.id](Result<void>&& result) mutable {
              const auto self = weak.lock();
              if (self != nullptr && self->node.runs() && id != WriteId())
                self->write_finished(std::exchange(id, {}), result);
            });
}

void RaftOutput::write_finished(WriteId id, const Result<void>& result) {
  if (!result) return node.store_failed(result.error());
  node.before_input();
  node.feed_replication([&] {
    outbox.set_durable(id);
    raft.written(id);
    if (!node.steady().holds()) restorer.written(id);
  });
}

void RaftOutput::start_fetch(const Fetch& wanted) {
  if (!node.runs()) return;
  log.read(wanted.range, wanted.max_bytes, node.completion([this, wanted](Result<std::vector<Entry>> found) {
    node.feed([&] {
      if (found) {
        repair.forget_unreadable(wanted.range.first);
        raft.fetched(wanted, std::move(*found));
      } else {
        raft.fetch_failed(wanted, found.error());
      }
    });
  }));
}

}  // namespace keel
