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
// A follower needs the leader's replies only if its own turn out to differ, so large ones are not worth sending.
constexpr std::size_t max_sent_reply_bytes = 16u << 10;
constexpr std::size_t sent_reply_overhead = 32;

ReleaseVerdict::Difference difference_of(const OwnResults::Compared& compared) {
  using enum ReleaseVerdict::Difference;
  if (BatchResults::is_crash(compared.own)) return own_crash;
  return BatchResults::is_crash(compared.theirs) ? leaders_crash : other_result;
}

}  // namespace

// Whoever has installed the snapshot has ended the calls before it.
void ResultCheck::follow_restore() {
  if (std::exchange(restores_, state.restores()) == restores_) return;
  own_ = {};
  last_result_ = confirmed_ = {};
  held_.clear();
}

// Reads get a turn with the state that was just loaded, because the very next command may change it again.
void ResultCheck::run_between_batches() {
  if (is_on_ && restores_ != state.restores() && state.has_other_release()) applier.pause_after(applier.position());
}

ResultCheck::WaitingPeer& ResultCheck::waiting_peer(NodeId id) {
  const auto found = std::ranges::find(waiting_peers_, id, &WaitingPeer::id);
  return found != waiting_peers_.end() ? *found : waiting_peers_.emplace_back(WaitingPeer{.id = id});
}

void ResultCheck::note_result(const Entry& entry, const Envelope* envelope, Reply* reply) {
  follow_restore();
  std::uint32_t hash = envelope == nullptr ? 0 : machine.table().results().hash_at(entry.index);
  // A timer that no longer fires changes the past too.
  if (hash == 0 && entry.kind == EntryKind::timer &&
      raft.configurations().current()->format_level >= format_with_host_facts)
    hash = 1;
  if (entry.kind == EntryKind::timer && machine.table().results().is_unreadable(entry.index) &&
      entry.index > std::min(node.options().accept_results_up_to, node.last_index_at_start()))
    proof.timer_is_unreadable(entry.index);
  own_.add(entry.index, hash);
  if (hash != 0) last_result_ = entry.index;
  if (raft.role() == RoleName::leader && entry.term == raft.term() && state.is_proven()) {
    confirmed_ = entry.index;
    const NodeId origin = envelope == nullptr ? nobody : envelope->origin;
    if (origin != nobody && origin != raft.options().id && last_result_ != Index()) {
      WaitingPeer& peer = waiting_peer(origin);
      const std::size_t bytes = peer.bytes + reply->size() + sent_reply_overhead;
      if (reply->size() <= max_sent_reply_bytes && bytes <= raft.options().max_entry_bytes / 2) {
        peer.bytes = bytes;
        peer.replies.push_back({envelope->origin_tag, {entry.term, entry.index}, std::move(*reply)});
      }
    }
  }
  if (entry.kind != EntryKind::check) return;
  const auto report = decode_result_report(entry.payload.bytes());
  if (!report || report->index >= entry.index) return;
  if (report->kind == ResultReport::Kind::digest) return proof.leader_reported(*report);
  seniority.note_release(entry.index, report->digest);
  if (report->kind == ResultReport::Kind::comparison) seniority.note_comparison(*report);
  if (report->kind != ResultReport::Kind::results) return;
  compare(*report, {});  // the log counts, even if an earlier leader's message has confirmed these results
  own_.forget_up_to(report->index);
}

void ResultCheck::compare(const ResultReport& theirs, Index after) {
  const Index accepted = std::min(node.options().accept_results_up_to, node.last_index_at_start());
  const OwnResults::Compared compared = own_.compare(theirs, std::max(after, accepted), confirmed_);
  proof.results_agreed(compared.equal);
  if (compared.first_difference) return proof.result_differs(*compared.first_difference, difference_of(compared));
  confirmed_ = std::max(confirmed_, theirs.index);
}

void ResultCheck::pass_on(LogPosition position, const Envelope* envelope, Reply* reply) {
  if (held_.size() == max_held_replies) {
    const Error unknown{ErrorCode::timed_out, "the leader has not confirmed the result; the command may have applied"};
    submitter.end_all(unknown, unknown);
  }
  if (submitter.waiting() == 0) held_.clear();
  if (submitter.waiting() == 0 || (held_.empty() && confirmed_ >= last_result_ && state.is_proven()))
    return submitter.applied(position, envelope, reply);
  if (envelope == nullptr) return held_.push_back({position, std::nullopt, {}, last_result_});
  held_.push_back({position, *envelope, submitter.may_await(*envelope) ? std::move(*reply) : Reply(), last_result_});
}

bool ResultCheck::handle_part(NodeId from, const DataPart& part) {
  using enum ResultReport::Kind;
  if (part.tag != result_report_tag) return false;
  auto report = decode_result_report(part.bytes.bytes());
  if (!report) {
    node.reject(from, "DataPart", RejectReason::malformed);
  } else if (report->kind == ask_results || report->kind == ask_comparison) {
    if (!is_on_) messenger.send(from, message_of({.kind = records_nothing}));
    if (is_on_ && report->kind == ask_comparison) proof.peer_asks(from, report->index);
    if (is_on_ && report->kind == ask_results && proof.decides()) waiting_peer(from);
  } else if (report->kind == records_nothing && from == raft.leader()) {
    unrecorded_term_ = raft.term();
    proof.leader_records_nothing();
  } else if (report->kind == compares_later && from == raft.leader()) {
    proof.leader_compares_later();
  } else if (report->kind == results && is_on_ && raft.cluster().is_member(from)) {
    take_results(std::move(*report));
  } else if (report->kind == runs_fix && is_on_) {
    choice.peer_runs_fix(from);
  } else if (report->kind == age && is_on_) {
    seniority.peer_told(from, *report);
  } else if (report->kind == vouches_for_nothing && from == raft.leader()) {
    choice.leader_vouches_for_nothing(report->index);
  } else if (report->kind == ask_digest) {
    proof.successor_asks(from, *report);
  } else if (report->kind == digest && from == raft.leader()) {
    proof.leader_reported(*report);
  }
  return true;
}

void ResultCheck::take_results(ResultReport report) {
  for (ResultReport::Reply& reply : std::exchange(report.replies, {}))
    submitter.leader_replied(reply.tag, reply.position, std::move(reply.bytes));
  if (messages_.size() == max_early_reports) messages_.pop_back();
  messages_.push_back(std::move(report));
  has_asked_ = false;
}

void ResultCheck::exchange_results() {
  follow_restore();
  // A message leaves out what earlier entries have recorded, so it counts only after those were applied.
  std::erase_if(messages_, [this](const ResultReport& report) {
    if (report.index <= applier.position()) compare(report, confirmed_);
    return report.index <= applier.position();
  });
  const bool decides = proof.decides();
  const bool needs_leader = !decides && unrecorded_term_ != raft.term();
  if (!needs_leader) confirmed_ = applier.position();
  const bool may_follow =
      needs_leader && applier.is_applying() && (last_result_ != Index() || state.has_other_release());
  const std::optional<Index> at_batch = may_follow ? std::optional(applier.position()) : std::nullopt;
  state.set_unconfirmed_after(last_result_ > confirmed_ ? std::optional(confirmed_) : at_batch);
  release_replies();
  pause_for_reads();
  if (!decides) return ask_leader();
  tell_followers();
  record_if_due();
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

void ResultCheck::release_replies() {
  if (held_.empty() || !state.is_proven()) return;
  auto each = held_.begin();
  for (; each != held_.end() && each->needs <= confirmed_; ++each) {
    const Envelope* const envelope = each->envelope ? &*each->envelope : nullptr;
    submitter.applied(each->position, envelope, envelope == nullptr ? nullptr : &each->reply);
    due_.reset();
  }
  held_.erase(held_.begin(), each);
}

// The leader's message may be lost, and a new leader may have these entries only in a snapshot.
void ResultCheck::ask_leader() {
  waiting_peers_.clear();
  const bool waits =
      (!held_.empty() || snapshot_set.is_saving() || has_asked_) && last_result_ > confirmed_ && state.is_proven();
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
    if (!tells_all && std::ranges::count(waiting_peers_, peer.id, &WaitingPeer::id) == 0) continue;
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
  const bool is_awaited = proposer.awaits_record() && applier.position() == raft.log().last().index;
  if (is_awaited) proposer.results_recorded();
  if (own_.size() == 0 || last_result_ <= recorded || is_in_flight || state.is_broken()) return;
  if (is_awaited || node.now() >= next_record_ ||
      std::min<std::size_t>(own_.size(), last_result_ - recorded) >= results_per_record) {
    next_record_ = node.now() + (raft.options().heartbeat_interval / records_per_heartbeat);
    ResultReport report = own_.report(raft.options().max_entry_bytes, recorded);
    report.digest = node.options().release;
    if (proof.append(report)) {
      record_ = raft.log().last();
      recorded_ = report.index;
      return;
    }
  }
  due_ = next_record_;
}

}  // namespace keel
