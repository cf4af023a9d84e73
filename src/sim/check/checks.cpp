#include "keel/sim/checks.hpp"

#include <algorithm>

#include "core/base/json.hpp"
#include "keel/port/session_machine.hpp"
#include "sim/check/node_text.hpp"
#include "sim/digest.hpp"
#include "sim/watched.hpp"

namespace keel::sim {
namespace {

std::string at(Index index) { return "index " + std::to_string(index.value()); }
std::string in(Term term) { return "term " + std::to_string(term.value()); }

// The beginning of a command or reply, which may be of any length and hold any bytes.
std::string in_quotes(std::string_view bytes) {
  constexpr std::size_t shown = 200;
  if (bytes.size() <= shown) return json_string(bytes);
  return json_string(bytes.substr(0, shown)) + "... (" + std::to_string(bytes.size()) + " bytes)";
}

std::size_t slot(Index index) { return static_cast<std::size_t>(index.value()) - 1; }

}  // namespace

SafetyChecks::SafetyChecks(std::size_t nodes) : views_(nodes) {}

void SafetyChecks::violate(std::string_view check, std::string text) {
  if (!violation_) violation_ = Violation{std::string(check), std::move(text)};
}

std::optional<Term> SafetyChecks::committed_term(Index index) const {
  if (index == Index(0) || index > committed()) return std::nullopt;
  return committed_[slot(index)].term;
}

std::optional<Term> SafetyChecks::durable_term(NodeId node, Index index) const {
  const std::vector<Term>& terms = view(node).durable.terms;
  if (index == Index(0) || index.value() > terms.size()) return std::nullopt;
  return terms[slot(index)];
}

std::vector<AppliedCommand> SafetyChecks::applied_commands() const {
  std::vector<AppliedCommand> commands;
  std::set<std::pair<std::uint64_t, std::uint64_t>> seen;  // sessions and numbers
  for (const AppliedEntry& entry : applied_) {
    if (entry.first.node == nobody || (hides_sessions_ && entry.is_of_sessions)) continue;
    AppliedCommand command = entry.first;
    if (hides_sessions_ && entry.session != 0) {
      auto reply = session_reply(command.reply);
      if (!reply || !seen.emplace(entry.session, entry.sequence >> 16).second) continue;
      command.reply = std::move(*reply);
    }
    commands.push_back(std::move(command));
  }
  return commands;
}

// Log Matching by induction: if an entry's index and term determine its content and the term of the entry before it,
// they determine everything before it.
void SafetyChecks::note_entry(NodeId node, Index index, Term previous, const Entry& entry) {
  const std::uint64_t digest = mix(static_cast<std::uint64_t>(entry.kind), digest_of(entry.payload.bytes()));
  if (index.value() > entries_.size()) entries_.resize(index.value(), 0);
  for (std::uint32_t i = entries_[slot(index)]; i != 0; i = variants_[i - 1].next) {
    const Variant& known = variants_[i - 1];
    if (known.term != entry.term) continue;
    if (known.digest != digest || (known.previous != previous && previous != Term(0) && known.previous != Term(0))) {
      violate("log matching", node_text(node) + " writes an entry of " + in(entry.term) + " at " + at(index) +
                                  " that differs from another node's, or follows a different entry");
    }
    return;
  }
  variants_.push_back({entry.term, previous, digest, entries_[slot(index)]});
  entries_[slot(index)] = static_cast<std::uint32_t>(variants_.size());
}

void SafetyChecks::sent(const PeerMessage& peer_message) {
  const auto* message = std::get_if<Message>(&peer_message.body);
  if (message == nullptr) return;
  View& sender = view(message->from);
  check_promise(*message);
  if (const auto* vote = std::get_if<VoteReply>(&message->body); vote && vote->granted && !vote->pre_vote) {
    check_vote(message->from, message->to, *message);
  } else if (const auto* request = std::get_if<VoteRequest>(&message->body); request && !request->pre_vote) {
    check_vote(message->from, message->from, *message);
  } else if (const auto* reply = std::get_if<AppendReply>(&message->body); reply && reply->accepted) {
    const Index last = sender.kept[message->term].last;
    if (reply->index > last && sender.durable.hard_state.term <= message->term) {
      violate("promises", node_text(message->from) + " acknowledges " + at(reply->index) + " in " + in(message->term) +
                              ", but its last durable entry in that term was at " + at(last));
    }
  } else if (std::holds_alternative<AppendRequest>(message->body) || std::holds_alternative<Heartbeat>(message->body)) {
    note_leader(message->from, message->term);
    if (sender.kept[message->term].vote != message->from) {
      violate("promises",
              node_text(message->from) + " leads in " + in(message->term) + " without a durable vote for itself");
    }
  }
}

// Two nodes that have both lost their disks may accept each other.
void SafetyChecks::check_promise(const Message& message) {
  const auto* vote = std::get_if<VoteReply>(&message.body);
  const auto* reply = std::get_if<AppendReply>(&message.body);
  const bool promises = (vote != nullptr && vote->granted && !vote->pre_vote) || (reply != nullptr && reply->accepted);
  if (!promises || !view(message.from).forgotten || view(message.to).forgotten) return;
  violate("promises", node_text(message.from) + " has lost its disk, and " +
                          (vote != nullptr ? "votes for " : "acknowledges entries to ") + node_text(message.to) +
                          " in " + in(message.term) + " before it is readmitted");
}

// A node sends at most one vote per term, and only after it is durable. A durable later term is enough too: it prevents
// another vote in the earlier one.
void SafetyChecks::check_vote(NodeId node, NodeId candidate, const Message& message) {
  View& voter = view(node);
  const bool over = voter.durable.hard_state.term > message.term;
  if (!over && voter.kept[message.term].vote != candidate) {
    violate("promises", node_text(node) + " votes for " + node_text(candidate) + " in " + in(message.term) +
                            " before its vote is durable");
  }
  const auto [vote, is_new] = voter.votes.try_emplace(message.term, candidate);
  if (!is_new && vote->second != candidate) {
    violate("election safety", node_text(node) + " votes for " + node_text(candidate) + " and for " +
                                   node_text(vote->second) + " in " + in(message.term));
  }
}

void SafetyChecks::note_leader(NodeId node, Term term) {
  const auto [leader, is_new] = leaders_.try_emplace(term, node);
  if (leader->second != node) {
    violate("election safety", node_text(node) + " and " + node_text(leader->second) + " lead in " + in(term));
  }
}

void SafetyChecks::expect_no_more(NodeId node, Trouble trouble) {
  unsigned& count = troubles(node, trouble);
  if (count > 0) --count;
}

void SafetyChecks::expect_nothing() {
  for (View& each : views_)
    each.troubles = {};
}

bool SafetyChecks::expects(NodeId node, Trouble trouble) const {
  return view(node).troubles[static_cast<std::size_t>(trouble)] > 0;
}

void SafetyChecks::disk_replaced(NodeId node) {
  expect(node, Trouble::disk_replaced);
  View& lost = view(node);
  lost.known = false;
  lost.kept.clear();
  lost.votes.clear();
  lost.missing = LostEntries::none;
  if (!lost.forgotten) lost.forgotten = lost.durable.terms;
}

void SafetyChecks::disk_renewed(NodeId node) {
  disk_replaced(node);  // the other nodes refuse this node until they have heard that it left
  view(node).forgotten.reset();
}

// Entries that the node acknowledged with its previous disk still count for commits while that disk is swapped out.
void SafetyChecks::disk_swapped(NodeId node) {
  view(node).damaged = view(node).durable.terms;
  disk_renewed(node);
}

void SafetyChecks::readmit(NodeId node) { view(node).forgotten.reset(); }

void SafetyChecks::disk_reverted(NodeId node) {
  expect(node, Trouble::disk_reverted);
  View& reverted = view(node);
  reverted.known = false;
  reverted.kept.clear();
  reverted.missing = LostEntries::unnoticed;
  reverted.acknowledged = reverted.durable.end();
}

void SafetyChecks::log_cut(NodeId node) {
  expect(node, Trouble::storage_rots);
  View& cut = view(node);
  cut.known = false;
  cut.kept.clear();
  cut.is_unsure = true;
  give_up(cut);
}

bool SafetyChecks::has_held(NodeId node, Index index, Term term) const {
  const auto& forgotten = view(node).forgotten;
  const std::vector<Term>& damaged = view(node).damaged;
  return durable_term(node, index) == term || (index.value() <= damaged.size() && damaged[slot(index)] == term) ||
         (forgotten && index.value() <= forgotten->size() && (*forgotten)[slot(index)] == term);
}

// Whether a snapshot could not be read or written because of a disk fault.
bool SafetyChecks::may_lose_snapshot(NodeId node, ErrorCode code) const {
  if (code == ErrorCode::corrupt) return expects(node, Trouble::storage_rots);
  return code == ErrorCode::io && expects(node, Trouble::storage_fails);
}

// A transfer also ends if its sender stops or no longer has the snapshot.
bool SafetyChecks::may_miss_snapshot(NodeId node, ErrorCode code) const {
  const bool abandoned = code == ErrorCode::not_found || code == ErrorCode::timed_out;
  const bool full = code == ErrorCode::overloaded && expects(node, Trouble::storage_full);
  return abandoned || full || may_lose_snapshot(node, code);
}

// NodeFailed reports both broken disks and violated invariants; no Trouble explains the latter.
void SafetyChecks::check_explained(NodeId node, const NodeEvent& event) {
  if (!is_error(event)) return;
  if (const auto* failed = std::get_if<NodeFailed>(&event)) {
    const ErrorCode code = failed->error.code;
    const bool of_storage = code == ErrorCode::io || code == ErrorCode::corrupt || code == ErrorCode::storage_failed;
    if (of_storage && (expects(node, Trouble::storage_fails) || expects(node, Trouble::storage_full))) return;
    if (code == ErrorCode::corrupt && expects(node, Trouble::storage_rots)) return;
    if (code == ErrorCode::wrong_incarnation && expects(node, Trouble::disk_replaced)) return;
  }
  if (const auto* failed = std::get_if<SnapshotFailed>(&event); failed && may_miss_snapshot(node, failed->error.code)) {
    return;
  }
  const bool refuses = std::holds_alternative<PeerRefused>(event) || std::holds_alternative<RefusedByPeer>(event);
  const auto was_replaced = [](const View& each) { return each.troubles[std::size_t(Trouble::disk_replaced)] > 0; };
  if (refuses && std::ranges::any_of(views_, was_replaced)) return;
  // A message that a peer sent before its restart may arrive later than a node allows for. A peer that is really
  // refused reports that itself.
  const auto* refused = std::get_if<PeerRefused>(&event);
  if (refused != nullptr && refused->error.code == ErrorCode::wrong_incarnation) return;
  if (refused != nullptr && refused->peer.value() > views_.size()) return;  // not a node of this world
  if (const auto* machine = std::get_if<MachineFailed>(&event)) {
    if (expects(node, Trouble::machine_fails) || may_lose_snapshot(node, machine->error.code)) return;
  }
  // Equal states may have different snapshots, so only an alarm that stops a member must have a reason.
  const auto* found = std::get_if<StatesDiffer>(&event);
  if (found != nullptr && (!found->stops || expects(found->member, Trouble::machine_differs))) return;
  if (const auto* skipped = std::get_if<EntrySkipped>(&event); skipped != nullptr && skipped->on_request) return;
  const bool of_lost_data = expects(node, Trouble::disk_reverted) || expects(node, Trouble::storage_rots);
  const bool unreadable = expects(node, Trouble::storage_fails);
  if (std::holds_alternative<RepairStarted>(event) && (of_lost_data || unreadable)) return;
  if (std::holds_alternative<StorageFull>(event) && expects(node, Trouble::storage_full)) return;
  if (std::holds_alternative<ClockDiffers>(event)) return;  // only the simulator sets clocks wrong
  if (std::holds_alternative<DataMissing>(event)) return;   // lost messages alone can cause this event
  if (const auto* protocol = std::get_if<RaftEvent>(&event)) {
    if (std::holds_alternative<StorageStalled>(*protocol) && expects(node, Trouble::storage_stalls)) return;
    const auto* rejected = std::get_if<MessageRejected>(protocol);
    if (rejected != nullptr && rejected->from.value() > views_.size()) return;
    if (std::holds_alternative<EntriesLost>(*protocol) && of_lost_data) return;
    if (std::holds_alternative<FetchFailed>(*protocol) &&
        (expects(node, Trouble::storage_fails) || expects(node, Trouble::storage_rots))) {
      return;
    }
  }
  violate("unexpected event", node_text(node) + ": " + keel::describe(Event{.number = 0, .at = {}, .what = event}));
}

void SafetyChecks::happened(NodeId node, const NodeEvent& event, const Raft* raft) {
  check_explained(node, event);
  const auto* protocol = std::get_if<RaftEvent>(&event);
  if (protocol == nullptr) return;
  if (const auto* lost = std::get_if<EntriesLost>(protocol)) {
    view(node).admits = true;
    if (lost->given_up_from != Index()) view(node).given_up.insert(lost->given_up_from);
  }
  if (const auto* role = std::get_if<RoleChanged>(protocol); role && role->role == RoleName::leader) {
    note_leader(node, role->term);
    if (raft != nullptr) check_leader(node, role->term, *raft);
  }
}

// Leader Completeness: a new leader's log contains every entry committed in an earlier term. Checking the newest of
// them is enough, because of Log Matching.
void SafetyChecks::check_leader(NodeId node, Term term, const Raft& raft) {
  if (raft.role() != RoleName::leader || raft.term() != term) return;  // the node has already stepped down
  const auto later = std::ranges::partition_point(committed_, [&](const Committed& c) { return c.seen < term; });
  const Index newest(static_cast<std::uint64_t>(later - committed_.begin()));
  if (newest <= raft.log().base().index) return;
  if (raft.log().term_at(newest) != committed_term(newest)) {
    violate("leader completeness", node_text(node) + " leads in " + in(term) + " but lacks the committed entry at " +
                                       at(newest) + " of " + in(*committed_term(newest)));
  }
}

bool SafetyChecks::Compared::is_of(const Raft& raft) const {
  const Log& log = raft.log();
  return role == raft.role() && term == raft.term() && commit == raft.commit() && base == log.base().index &&
         last == log.last().index && terms == log.terms();
}

bool SafetyChecks::stepped(NodeId node, const Raft& raft) {
  View& watched = view(node);
  judge_truncations(node);
  if (auto broken = check_node(raft)) violate("invariants", *broken);
  if (watched.before) {
    if (auto broken = check_step(*watched.before, raft)) violate("monotony", *broken);
  }
  const Index base = raft.log().base().index;
  // All nodes start with the same first entry.
  if (base == Index(1) && committed_.empty()) committed_.push_back({Term(1), Term(1)});
  if (base > committed())
    violate("commit", node_text(node) + " has a snapshot up to " + at(base) + ", which is not committed");
  // Of the entries in a snapshot, the log knows only the last.
  const Index known = watched.before ? std::max(watched.before->committed.index, base.previous()) : base;
  if (raft.commit() > known) check_commits(node, raft, known);
  const Index stable = raft.log().stable();
  if (stable > raft.log().base().index && durable_term(node, stable) != raft.log().term_at(stable)) {
    violate("durability", node_text(node) + " considers " + at(stable) + " durable before its store has reported that");
  }
  const HardState& vote = raft.hard_state();
  const bool votes = watched.before && vote != watched.before->hard_state && vote.vote != nobody;
  // A node that votes for itself is judged by its whole log, which need not be durable yet. Once there is a leader, the
  // node may have received other entries.
  const auto last_of_chosen = [&] { return vote.vote == node ? raft.log().last() : durable(vote.vote).end(); };
  watched.is_unsure = raft.doubt().end == LogEnd::lost || (watched.is_unsure && watched.missing != LostEntries::none);
  // The candidate may have lost its directory after it had sent its request.
  if (votes && !watched.is_unsure && watched.missing == LostEntries::known && raft.leader() == nobody &&
      !view(vote.vote).forgotten && last_of_chosen() < watched.acknowledged) {
    violate("promises", node_text(node) + " votes for " + node_text(vote.vote) + " in " + in(vote.term) +
                            ", which lacks entries up to " + at(watched.acknowledged.index) +
                            " that the disk of the voter has lost");
  }
  watched.before = remember(raft);
  if (watched.compared && watched.compared->is_of(raft)) return false;
  const Log& log = raft.log();
  watched.compared = {raft.role(), raft.term(), raft.commit(), log.base().index, log.last().index, log.terms()};
  return true;
}

void SafetyChecks::check_commits(NodeId node, const Raft& raft, Index from) {
  for (Index index = from.next(); index <= raft.commit(); ++index) {
    const Term term = raft.log().term_at(index).value_or(Term(0));
    if (index <= committed()) {
      if (committed_term(index) != term) {
        violate("state machine safety", node_text(node) + " commits an entry of " + in(term) + " at " + at(index) +
                                            ", where one of " + in(*committed_term(index)) + " was committed");
      }
      continue;
    }
    const Term before = committed_.empty() ? Term(0) : committed_.back().seen;
    committed_.push_back({term, std::max(before, raft.term())});
    if (index != raft.commit()) continue;
    // A change of the members in the same step does not apply to what was committed before it.
    const auto holds = [&](NodeId id) { return has_held(id, index, term); };
    if (!raft.cluster().is_quorum(holds) && !Cluster(*raft.configurations().at(index)).is_quorum(holds)) {
      violate("commit",
              node_text(node) + " commits " + at(index) + " of " + in(term) + ", which is not durable on a quorum");
    }
    if (raft.role() == RoleName::leader && term != raft.term()) {
      violate("commit", node_text(node) + " commits " + at(index) + " of " + in(term) + " by counting replicas in " +
                            in(raft.term()));
    }
  }
}

void SafetyChecks::compare(const Raft& a, const Raft& b) {
  if (auto broken = check_pair(a, b)) violate("invariants", *broken);
}

void SafetyChecks::applied(NodeId node, const Command& command, std::string_view reply) {
  if (command.index.value() > applied_.size()) applied_.resize(command.index.value());
  AppliedEntry& entry = applied_[slot(command.index)];
  const std::uint64_t digest = mix(static_cast<std::uint64_t>(command.kind), digest_of(command.bytes));
  const std::string_view text = as_text(unmarked(command.bytes));
  if (entry.first.node == nobody) {
    entry = {command.term, digest, {node, command.index, std::string(text), std::string(reply)}};
    entry.is_of_sessions = command.kind == EntryKind::session;
    entry.session = command.envelope.session;
    entry.sequence = command.envelope.sequence;
  }
  if (committed_term(command.index) != command.term) {
    violate("state machine safety", node_text(node) + " applies an entry of " + in(command.term) + " at " +
                                        at(command.index) + ", which is not the committed one");
  }
  if (entry.digest != digest || entry.term != command.term) {
    violate("state machine safety", node_text(node) + " applies " + in_quotes(text) + " at " + at(command.index) +
                                        ", where " + node_text(entry.first.node) + " applied " +
                                        in_quotes(entry.first.command));
  } else if (entry.first.reply != reply) {
    const bool again = entry.first.node == node;
    violate("state machine safety",
            "different replies to command " + in_quotes(text) + " at " + at(command.index) + ": " +
                node_text(entry.first.node) + " replied " + in_quotes(entry.first.reply) + ", " +
                (again ? "and after a restart " : node_text(node) + " replied ") + in_quotes(reply) +
                ". A state machine's replies must depend only on the commands before them");
  }
}

// A batch ends with its last command, but a snapshot may also cover Raft's own entries after that command.
void SafetyChecks::reached(NodeId node, Index up_to, std::uint64_t digest) {
  if (expects(node, Trouble::machine_differs)) return;
  if (up_to.value() > applied_.size()) applied_.resize(up_to.value());
  while (up_to > Index() && applied_[slot(up_to)].first.node == nobody)
    up_to = up_to.previous();
  if (up_to == Index()) return;
  std::optional<std::uint64_t>& state = applied_[slot(up_to)].state;
  if (state && *state != digest) {
    violate("equal states", "the state machine of " + node_text(node) + " has another digest at " + at(up_to) +
                                " than another node's after the same commands");
  }
  state = digest;
}

}  // namespace keel::sim
