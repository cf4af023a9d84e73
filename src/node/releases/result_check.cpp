#include "node/releases/result_check.hpp"

#include <algorithm>
#include <utility>

namespace keel {
namespace {

// A result is recorded at once, unless the last record is very recent. These two bound what a dying leader leaves
// unrecorded, beside the entries in flight.
constexpr int records_per_heartbeat = 4;
constexpr std::size_t results_per_record = 512;
constexpr std::size_t max_early_reports = 16;
constexpr std::size_t max_held_replies = 1u << 16;
constexpr std::size_t sent_reply_overhead = 32;

// A peer that has not reported yet may be provisional.
bool needs_results(const MemberRelease* peer) { return peer == nullptr || peer->rank != StateRank::current; }

}  // namespace

// Whoever has installed the snapshot has ended the calls before it.
void ResultCheck::follow_restore() {
  if (std::exchange(restores_, state.restores()) == state.restores()) return;
  own_ = {};
  last_result_ = confirmed_ = {};
  held_.clear();
}

// Reads get a turn with the state that was just loaded, because the very next command may change it again.
void ResultCheck::run_between_batches() {
  if (is_on_ && restores_ != state.restores() && reader.waiting() > 0) applier.pause_after(applier.position());
}

ResultCheck::WaitingPeer& ResultCheck::waiting_peer(NodeId id) {
  const auto found = std::ranges::find(waiting_peers_, id, &WaitingPeer::id);
  return found != waiting_peers_.end() ? *found : waiting_peers_.emplace_back(WaitingPeer{.id = id});
}

void ResultCheck::note_result(const Entry& entry, const Envelope* envelope, Reply* reply) {
  follow_restore();
  std::uint32_t hash = envelope == nullptr ? 0 : machine.table().results().hash_at(entry.index);
  if (entry.kind == EntryKind::timer && eras.is_guarded()) {
    hash = std::max(hash, 1u);  // a timer that no longer fires changes the past too
    if (machine.table().results().is_unreadable(entry.index) && entry.index > eras.accepted()) {
      state.trust().doubt(entry.index);
      admission.found(ReleaseAdmission::Difference::timer, entry.index);
    }
  }
  own_.add(entry.index, hash);
  if (hash != 0) last_result_ = entry.index;
  if (entry.kind == EntryKind::check) take_report(entry);
  if (!state.trust().is_current() || !held_.empty()) return hold({entry.term, entry.index}, envelope, reply, hash);
  if (envelope != nullptr && envelope->origin != nobody && raft.role() == RoleName::leader)
    keep_for_origin(entry, *envelope, *reply);
  submitter.applied({entry.term, entry.index}, envelope, reply);
}

void ResultCheck::take_report(const Entry& entry) {
  const auto report = decode_result_report(entry.payload.bytes());
  if (!report || report->index >= entry.index) return;
  if (report->kind == ResultReport::Kind::digest) return proof.leader_reported(*report);
  if (report->kind != ResultReport::Kind::results) return;
  compare(*report, true);  // the log counts, even if an earlier leader's message has confirmed these results
  own_.forget_up_to(report->index);
}

void ResultCheck::keep_for_origin(const Entry& entry, const Envelope& envelope, const Reply& reply) {
  if (envelope.origin == raft.options().id || !eras.is_guarded() || !needs_results(peers.find(envelope.origin))) return;
  WaitingPeer& peer = waiting_peer(envelope.origin);
  const std::size_t bytes = peer.bytes + reply.size() + sent_reply_overhead;
  if (bytes > raft.options().max_entry_bytes / 2) return;
  peer.bytes = bytes;
  peer.replies.push_back({envelope.origin_tag, {entry.term, entry.index}, reply});
}

// A state that lacks only the name of its era may turn out to be trusted, so only the record judges it. A message leaves
// out what earlier entries have recorded, and perhaps its oldest results.
void ResultCheck::compare(const ResultReport& theirs, bool is_record) {
  const StateTrust& trust = state.trust();
  if (!is_record && (trust.is_current() || trust.lacks_only_name())) return;
  const auto found = own_.first_difference(theirs, std::max(eras.accepted(), is_record ? Index() : confirmed_));
  if (found && trust.is_trusted() && found->index > trust.last_foreign()) {
    admission.raise_alarm(found->index);
  } else if (found) {
    // A crash may merely follow from an earlier difference, in this record or before it.
    using Difference = ReleaseAdmission::Difference;
    const bool begins_with_crash = BatchResults::is_crash(found->own) && !trust.differs();
    admission.found(begins_with_crash ? Difference::crash : Difference::result, found->index);
    state.trust().found_difference(found->last);  // the states may turn out to be equal after the first one
  }
  confirmed_ = std::max(confirmed_, theirs.index);
  for (HeldReply& each : held_) {
    if (each.position.index > theirs.index) break;
    const std::uint32_t hash = theirs.hash_at(each.position.index);
    if (each.verdict != HeldReply::Verdict::open || each.hash == 0 || (hash == 0 && !is_record)) continue;
    each.verdict = each.hash == hash ? HeldReply::Verdict::right : HeldReply::Verdict::wrong;
  }
}

void ResultCheck::hold(LogPosition position, const Envelope* envelope, Reply* reply, std::uint32_t hash) {
  if (held_.size() == max_held_replies) {
    const Error unknown{ErrorCode::timed_out, "the leader has not confirmed the result; the command may have applied"};
    submitter.end_all(unknown, unknown);
  }
  if (submitter.waiting() == 0) held_.clear();
  const bool is_awaited = submitter.waiting() > 0 && envelope != nullptr && submitter.may_await(*envelope);
  if (!is_awaited && held_.empty()) return submitter.applied(position, envelope, reply);
  if (!is_awaited) return held_.push_back({position});
  held_.push_back({position, *envelope, std::move(*reply), hash, last_result_, HeldReply::Verdict::open});
}

// A reply without a recorded result, such as that of a repeated command, is right unless the state is known to differ.
void ResultCheck::release_replies() {
  using enum HeldReply::Verdict;
  const StateTrust& trust = state.trust();
  auto each = held_.begin();
  for (; each != held_.end(); ++each) {
    if (each->verdict == open && trust.is_current()) each->verdict = right;
    if (each->verdict == open && each->hash == 0 && each->needs <= confirmed_)
      each->verdict = trust.rank() == StateRank::unfit ? wrong : right;
    if (each->verdict == open) break;
    const Envelope* const envelope = each->envelope ? &*each->envelope : nullptr;
    if (each->verdict == wrong) submitter.withhold_own_reply(each->position, *envelope);
    submitter.applied(each->position, envelope, envelope == nullptr ? nullptr : &each->reply);
    due_.reset();
  }
  held_.erase(held_.begin(), each);
}

bool ResultCheck::handle_part(NodeId from, const DataPart& part) {
  using enum ResultReport::Kind;
  if (part.tag != result_report_tag) return false;
  auto report = decode_result_report(part.bytes.bytes());
  if (!report) {
    node.reject(from, "DataPart", RejectReason::malformed);
  } else if (report->kind == ask_digest) {
    proof.successor_asks(from, *report);
  } else if (!is_on_) {
    if (report->kind == ask_results || report->kind == ask_comparison)
      messenger.send(from, message_of({.kind = records_nothing}));
  } else if (report->kind == ask_comparison) {
    proof.peer_asks(from, *report);
  } else if (report->kind == ask_results) {
    if (eras.decides()) waiting_peer(from);
  } else if (report->kind == results && raft.cluster().is_member(from)) {
    take_results(std::move(*report));
  } else if (report->kind == age) {
    admission.handle_report(from, *report);
  } else if (from == raft.leader()) {
    if (report->kind == records_nothing) eras.leader_records_nothing();
    if (report->kind == compares_later) proof.leader_compares_later();
    if (report->kind == vouches_for_nothing) choice.leader_vouches_for_nothing(report->index);
    if (report->kind == digest) proof.leader_reported(*report);
  }
  return true;
}

// A node applies nothing while it fetches the leader's state, but its callers need not wait for that.
void ResultCheck::take_results(ResultReport report) {
  if (state.trust().is_current()) return;
  for (ResultReport::Reply& reply : std::exchange(report.replies, {}))
    submitter.leader_replied(reply.tag, reply.position, std::move(reply.bytes));
  if (state.fetch() == StateFetch::state) state.note_answered(submitter.give_leaders_replies());
  if (messages_.size() == max_early_reports) messages_.pop_back();
  messages_.push_back(std::move(report));
  has_asked_ = false;
}

// A steady node has a trusted state.
void ResultCheck::exchange_results() {
  if (node.steady().holds() && held_.empty() && messages_.empty()) {
    confirmed_ = applier.position();
  } else {
    judge_own_results();
  }
  if (!eras.decides()) return ask_leader();
  tell_followers();
  record_if_due();
}

void ResultCheck::judge_own_results() {
  follow_restore();
  // A message leaves out what earlier entries have recorded, so it counts only after those were applied.
  std::erase_if(messages_, [this](const ResultReport& report) {
    if (report.index <= applier.position()) compare(report, false);
    return report.index <= applier.position();
  });
  if (!held_.empty()) release_replies();
  const StateTrust& trust = state.trust();
  if (trust.is_current()) confirmed_ = applier.position();
  const std::optional<Index> at_batch = applier.is_applying() ? std::optional(applier.position()) : std::nullopt;
  const std::optional<Index> unconfirmed = last_result_ > confirmed_ ? std::optional(confirmed_) : at_batch;
  state.set_unconfirmed_after(trust.is_trusted() ? std::nullopt : unconfirmed);
  pause_for_reads();
}

// Under load this node would otherwise always be ahead of what the leader has confirmed.
void ResultCheck::pause_for_reads() {
  if (!reader.awaits_confirmation() || raft.role() != RoleName::follower || raft.leader() == nobody) {
    has_asked_ = false;
    return applier.resume();
  }
  applier.pause_after(messages_.empty() ? applier.position() : messages_.front().index);
  if (messages_.empty() && !applier.is_applying() && !std::exchange(has_asked_, true)) due_ = node.now();
}

// The leader's message may be lost, and a new leader may have these entries only in a snapshot.
void ResultCheck::ask_leader() {
  waiting_peers_.clear();
  const bool waits = (!held_.empty() || has_asked_) && last_result_ > confirmed_;
  if (!waits || raft.leader() == nobody || raft.role() == RoleName::leader) return due_.reset();
  if (due_ && node.now() < *due_) return;
  if (due_) messenger.send(raft.leader(), message_of({.kind = ResultReport::Kind::ask_results}));
  due_ = node.now() + raft.options().heartbeat_interval;
}

// A leader that hands over can append no record, so its successor needs the message too.
void ResultCheck::tell_followers() {
  const auto& leader = std::get<Leader>(raft.role_state());
  const bool tells_all = leader.transfer && own_.size() > 0 && std::exchange(told_all_, last_result_) != last_result_;
  if (!tells_all && waiting_peers_.empty()) return;
  for (const Progress& peer : leader.peers) {
    const bool is_told = tells_all && needs_results(peers.find(peer.id));
    if (!is_told && std::ranges::count(waiting_peers_, peer.id, &WaitingPeer::id) == 0) continue;
    WaitingPeer& waiting = waiting_peer(peer.id);
    ResultReport report = own_.report(raft.options().max_entry_bytes - waiting.bytes);
    report.replies = std::move(waiting.replies);
    messenger.send(peer.id, message_of(report));
  }
  waiting_peers_.clear();
}

void ResultCheck::record_if_due() {
  due_.reset();
  const Index recorded = record_.term == raft.term() ? recorded_ : Index();
  const bool is_in_flight = record_.term == raft.term() && record_.index > raft.commit();
  if (is_in_flight || state.is_broken() || !eras.is_guarded()) return;
  if (own_.size() == 0 || last_result_ <= recorded) return eras.repeat_name();
  if (node.now() >= next_record_ || std::min<std::size_t>(own_.size(), last_result_ - recorded) >= results_per_record) {
    next_record_ = node.now() + (raft.options().heartbeat_interval / records_per_heartbeat);
    ResultReport report = own_.report(raft.options().max_entry_bytes, recorded);
    report.digest = node.options().release;
    if (eras.append(report)) {
      record_ = raft.log().last();
      recorded_ = report.index;
      return;
    }
  }
  due_ = next_record_;
}

}  // namespace keel
