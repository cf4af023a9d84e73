// One turn of work: all input that the event loop has delivered goes to Raft first; then Raft's output is carried out
// once.
#include "keel/base/assert.hpp"
#include "keel/wire/frame.hpp"
#include "node/impl.hpp"

namespace keel {

void Node::Impl::wake() {
  if (pump_posted || in_turn || state == NodeState::stopped) return;
  pump_posted = true;
  executor.post([weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self == nullptr) return;
    self->pump_posted = false;
    self->pump();
  });
}

// Commands submitted from inside completions are handled in a second turn at once. They are sent together with the
// commit notices of the first: one write per peer instead of two.
void Node::Impl::pump() {
  if (state == NodeState::stopped) return;
  run_turn();
  if (runs() && raft.has_output()) run_turn();
  guard([this] { outbox.flush(); });
  time_updated = false;
  if (has_more()) wake();
  arm_timer();
}

void Node::Impl::run_turn() {
  in_turn = true;
  guard([this] { do_work(); });
  in_turn = false;
  free_bytes_left.reset();
  clock.end_turn();
  applier.end_turn();
  events.deliver();
  completions.run();
  guard([this] { restore_if_due(); });
}

bool Node::Impl::has_more() const {
  if (!completions.empty() || !events.empty()) return true;
  return runs() && (applier.has_more() || raft.has_output() || reads.has_new() || !queued_forwards.empty());
}

void Node::Impl::do_work() {
  time_updated = false;
  update_time();  // again: time may have passed since the first input
  outbox.release();
  for (PeerMessage& message : std::exchange(queued_forwards, {}))  // the transport may submit more from inside `send`
    outbox.send(std::move(message), nullptr);
  if (!runs()) return;
  request_reads();
  do {
    if (raft.has_output()) {
      raft.take_output(output);
      handle_output(output, nullptr);
    }
    if (runs()) applier.run(raft, alive());
    if (runs() && applier.position() > reported_applied) raft.applied(reported_applied = applier.position());
  } while (runs() && raft.has_output());
  if (runs()) tend_entry_repair();
  if (runs()) end_repair_if_done();
  if (runs()) continue_members_changes();
  if (runs()) resume_if_skipped();
  if (runs()) tend_checks();
  if (runs()) look_after_members();
  if (runs()) release_founding_queue();
  if (runs()) tend_snapshots();
  if (runs()) tend_gate();
  if (runs()) scrub_if_due();
  if (runs()) hand_over_if_unfit();
  if (runs()) compare_clocks();
  catch_up.update(raft);
  if (snapshots.has_state()) reads.applied(applier.applied(), completions);
  const Instant now = executor.now();
  commit_times.committed(raft.commit(), now);
  commands.expire(now, completions);
  forwards.expire(now, completions);
  for (Forwards::Resend& again : forwards.unconfirmed(now))
    queued_forwards.push_back(to_peer(again.leader, std::move(again.request)));
  forwarded_changes.leader_is(raft.leader(), raft.term(), now, completions);
  for (ForwardedChanges::Repeated& again : forwarded_changes.due(now, completions))
    queued_forwards.push_back(to_peer(again.leader, std::move(again.request)));
  reads.expire(now, completions);
  transfers.expire(now, completions);
  introduce_again(now);
}

// Raft's time does not change within a turn. It is updated before the turn's first input; otherwise a message that
// arrives after a long silence would seem to have arrived before it.
void Node::Impl::update_time() {
  if (time_updated) return;
  time_updated = true;
  raft.advance(executor.now());
}

void Node::Impl::handle_output(Output& out, const Route* route) {
  for (RaftEvent& event : out.events) {
    if ((handled_events & (EventMask{1} << event.index())) == 0) {
      events.record(std::move(event));
    } else {
      events.record(event);
      handle_raft_event(event);
    }
    if (!runs()) return;
  }
  if (out.members != nullptr) note_format_level(out.members->format_level);
  if (!runs()) return;
  if (out.write) prepare_entries(out.write->batch.entries);
  if (out.write) announce(out.write->batch.entries);
  for (Message& message : out.send) {
    const NodeId to = message.to;
    outbox.send(to_peer(to, std::move(message)), route);
  }
  for (HeldMessage& held : out.send_after_write) {
    const NodeId to = held.message.to;
    outbox.send_after(held.after, to_peer(to, std::move(held.message)), route);
  }
  if (out.write) outbox.flush_transport();  // first: a peer takes longer to answer than the disk
  if (!runs()) return;                      // the transport may have stopped the node, which closes its log
  if (out.write) start_write(*out.write);
  if (!runs()) return;
  if (out.members != nullptr) members_changed(*out.members);
  for (const Fetch& wanted : out.fetch)
    start_fetch(wanted);
  for (const ReadReady& ready : out.reads_ready)
    handle_read_ready(ready);
  if (!out.apply.empty()) applier.extend(out.apply);
}

PeerMessage Node::Impl::to_peer(NodeId to, decltype(PeerMessage::body) body) {
  if (auto* message = std::get_if<Message>(&body)) add_own_report(*message);
  follow_directories();
  Sender sender = peers.sender_to(to);
  sender.newest_format = options.newest_format;
  sender.founding = peers.notes().founding;
  return {options.raft.group, options.raft.id, to, std::move(body), sender};
}

// After this, the entries are handed to peers and then to the log store, so they may be in some log from now on.
void Node::Impl::prepare_entries(std::vector<Entry>& entries) {
  if (entries.empty()) return;
  frame_entries(entries);
  const Entry& last = entries.back();
  last_issued = std::max(last_issued, LogPosition{last.term, last.index});
  const bool leads = raft.role() == RoleName::leader;  // a leader knows the time of its own entries
  if (leads) commit_times.appended(entries.front().index, last.index, executor.now());
  for (const Entry& entry : entries) {
    if (!leads || entry.term != raft.term()) clock.observe(entry);  // each one: the last may have no time
  }
}

void Node::Impl::start_write(Write& write) {
  if (write.batch.reset_to) snapshots.reset = write.id;
  pilot.log.write(std::move(write.batch), [this, weak = alive(), id = write.id](Result<void> result) {
    if (const auto self = weak.lock()) write_finished(id, std::move(result));
  });
}

// A leader frames its own entries once, for its disk and for all peers; a follower receives them framed. Raft's own
// entries get their time here; commands got theirs when they were submitted. A leader that has not yet read the end of
// its log gives them no time, because it could be earlier than the log's.
void Node::Impl::frame_entries(std::vector<Entry>& entries) {
  const bool leads = raft.role() == RoleName::leader;
  for (Entry& entry : entries) {
    if (is_for_raft(entry.kind) && entry.kind != EntryKind::genesis && leads && clock.known() &&
        entry.term == raft.term()) {
      const std::uint64_t founding = entry.index == founding_index ? draw_founding() : 0;
      wire::set_envelope(entry.payload, {.wall_time = clock.stamp(raft.cluster()), .origin_tag = founding});
    }
    wire::frame(entry, cluster, options.raft.group);
  }
}

void Node::Impl::write_finished(WriteId id, Result<void> result) {
  if (!runs()) return;
  if (!result) return store_failed(result.error());
  feed([&] {
    outbox.set_durable(id);
    raft.written(id);
    if (snapshots.reset && *snapshots.reset <= id) log_replaced();
  });
}

// Every error of the store, even a full disk, has the same result: the node stops.
void Node::Impl::store_failed(const Error& error) {
  guard([this] { hand_over_at_once(); });
  fail_node({ErrorCode::storage_failed, "the log store failed: " + error.message}, ErrorCode::storage_failed);
  wake();
}

void Node::Impl::start_fetch(const Fetch& wanted) {
  if (!runs()) return;
  pilot.log.read(wanted.range, wanted.max_bytes, [this, weak = alive(), wanted](Result<std::vector<Entry>> found) {
    const auto self = weak.lock();
    if (self == nullptr) return;
    feed([&] {
      if (found) {
        if (unreadable_from == wanted.range.first) unreadable_from.reset();
        raft.fetched(wanted, std::move(*found));
      } else {
        raft.fetch_failed(wanted, found.error());
      }
    });
  });
}

// One timer for the earliest deadline. One that is armed too early is kept: it finds nothing to do and arms the next.
void Node::Impl::arm_timer() {
  if (!runs()) return;
  std::optional<Instant> next = raft.next_deadline();
  for (const auto due :
       {commands.next_deadline(), forwards.next_deadline(), forwarded_changes.next_deadline(), reads.next_deadline(),
        transfers.next_deadline(), introduction_due, snapshot_deadline(), gate.due, entry_repair.next_deadline(),
        has_level_two() ? reports.next_deadline() : std::nullopt, verifiers.next_deadline()}) {
    if (due) next = next ? std::min(*next, *due) : *due;
  }
  for (const MembershipChange& change : members_changes)
    next = std::min(next.value_or(change.deadline), change.deadline);
  if (options.scrub_interval > Duration::zero() && !scrub.reading) next = next ? std::min(*next, scrub.due) : scrub.due;
  if (!next || (timer != TimerId() && timer_at <= *next)) return;
  executor.cancel(timer);
  timer_at = *next;
  timer = executor.at(*next, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self == nullptr) return;
    self->timer = TimerId();
    self->pump();
  });
}

namespace {

std::string_view wire_name(const PeerMessage& message) {
  if (const auto* protocol = std::get_if<Message>(&message.body)) return name_of(protocol->body);
  constexpr std::array<std::string_view, std::variant_size_v<decltype(PeerMessage::body)>> names = {"",
                                                                                                    "ForwardRequest",
                                                                                                    "ForwardReply",
                                                                                                    "Introduction",
                                                                                                    "SnapshotOffer",
                                                                                                    "SnapshotRequest",
                                                                                                    "SnapshotPart",
                                                                                                    "ChangeRequest",
                                                                                                    "ChangeReply",
                                                                                                    "DataRequest",
                                                                                                    "DataPart",
                                                                                                    "MachineReport"};
  return names[message.body.index()];
}

}  // namespace

void Node::Impl::receive(PeerMessage message, ReplyPath path) {
  if (!runs()) return;
  const std::optional<Route> route =
      path ? std::optional<Route>({message.from, std::make_shared<ReplyPath>(std::move(path))}) : std::nullopt;
  const Route* through = route ? &*route : nullptr;
  const NodeId from = message.from;
  const bool ours = message.group == options.raft.group && message.to == options.raft.id;
  if (!ours) return reject(from, wire_name(message), RejectReason::not_for_us);
  bool admitted = false;
  guard([&] {
    admitted = admits(message, through);
    // A node that begins with a snapshot never applies the entry that has the founding.
    if (admitted && peers.notes().founding == 0 && from == raft.leader()) learn_founding(message.sender.founding);
  });
  if (!admitted || !runs()) return;
  gate_census.observe(message);
  if (auto* protocol = std::get_if<Message>(&message.body)) {
    if (protocol->from != from) return reject(from, name_of(protocol->body), RejectReason::malformed);
    if (const auto commit = commit_of_leader(message); commit && protocol->term >= raft.term())
      catch_up.leader_committed(*commit, std::holds_alternative<AppendRequest>(protocol->body), raft.now());
    feed([&] { receive_raft_message(std::move(*protocol), through); });
  } else if (auto* request = std::get_if<ForwardRequest>(&message.body)) {
    feed([&] { handle_forward_request(from, std::move(*request), through); });
  } else if (const auto* reply = std::get_if<ForwardReply>(&message.body)) {
    if (forwards.may_answer(*reply, message.sender.incarnation)) feed([&] { handle_forward_reply(from, *reply); });
  } else if (const auto* offer = std::get_if<SnapshotOffer>(&message.body)) {
    feed([&] { handle_snapshot_offer(from, *offer); });
  } else if (const auto* wanted = std::get_if<SnapshotRequest>(&message.body)) {
    feed([&] { handle_snapshot_request(from, *wanted); });
  } else if (const auto* part = std::get_if<SnapshotPart>(&message.body)) {
    feed([&] { handle_snapshot_part(from, *part); });
  } else if (const auto* change = std::get_if<ChangeRequest>(&message.body)) {
    feed([&] { handle_change_request(from, *change); });
  } else if (const auto* outcome = std::get_if<ChangeReply>(&message.body)) {
    feed([&] { handle_change_reply(from, message.sender.incarnation, *outcome); });
  } else if (const auto* data = std::get_if<DataRequest>(&message.body)) {
    feed([&] {
      if (!handle_entry_request(from, *data)) handle_data_request(from, *data);
    });
  } else if (const auto* arrived = std::get_if<DataPart>(&message.body)) {
    feed([&] {
      if (!handle_entry_part(from, *arrived)) handle_data_part(from, *arrived);
    });
  } else if (const auto* report = std::get_if<MachineReport>(&message.body)) {
    feed([&] { handle_machine_report(from, message.sender, *report); });
  }
}

// With a reply path, the output that follows from this message must be kept apart from all other output.
void Node::Impl::receive_raft_message(Message message, const Route* route) {
  if (std::holds_alternative<AppendRequest>(message.body) && entry_repair.has_uncommitted(raft)) return;
  if (!pass_gate(message) || !has_space_for(message)) return;
  record_peer_report(message);
  // A promise begins now, even if this process was suspended during the turn.
  if (raft.options().lease > Duration()) raft.advance(executor.now());
  if (route == nullptr) return raft.receive(std::move(message));
  Output out;
  if (raft.has_output()) {
    raft.take_output(out);
    handle_output(out, nullptr);
  }
  if (!runs()) return;
  raft.receive(std::move(message));
  raft.take_output(out);
  handle_output(out, route);
}

// A follower whose disk is full drops commands as if the network had lost them, because a full disk must never become a
// failed write. It also leaves later append requests without entries unanswered; otherwise its leader would resend the
// commands again and again. Raft's own entries are small and always accepted, or no leader could become ready. A leader
// stops at twice this reserve, so with equal disks no follower gets here.
bool Node::Impl::has_space_for(Message& message) {
  auto* append = std::get_if<AppendRequest>(&message.body);
  if (append == nullptr) return true;
  std::uint64_t bytes = 0;
  for (const Entry& entry : append->entries)
    bytes += is_for_raft(entry.kind) ? 0 : wire::frame_size(entry);
  if (bytes == 0 && !append->entries.empty()) return true;
  const std::uint64_t wanted = bytes == 0 ? free_bytes_wanted : options.min_free_bytes / 2 + bytes;
  if (wanted == 0) return true;
  const bool fits = free_bytes_for_commands() >= wanted;
  if (fits) free_bytes_left = *free_bytes_left - bytes;
  if (fits) snapshots.space.log_grew(bytes);
  if (!fits) set_disk_full(true);
  free_bytes_wanted = fits ? 0 : wanted;
  return fits || refuse_entries(*append);
}

// The store is asked once per turn; what the turn accepts is subtracted.
std::uint64_t Node::Impl::free_bytes() {
  if (!free_bytes_left) free_bytes_left = pilot.log.stats().free_bytes;
  return *free_bytes_left;
}

}  // namespace keel
