// The types that describe an event, and one row for each event of the protocol. The rows are in this layer because
// keel::raft prints its events by itself.
#pragma once

#include <string>
#include <string_view>

#include "core/raft/succession.hpp"
#include "core/raft/text.hpp"
#include "keel/base/log_level.hpp"
#include "keel/raft/event.hpp"

namespace keel {

// A row is all that Keel says about one type of event. The protocol's rows are below, the node's in
// events/node_rows.hpp.

struct EventKind {
  std::string_view name;
  LogSubject subject;
  LogLevel level;
};

template <class E>
struct EventRow {
  EventKind kind;
  // What follows the name in traces and at the admin port, also in their JSON. Null: the event has no fields.
  std::string (*fields)(const E&) = nullptr;
  // For people: on the admin page, in `keelctl events` and in logs. Every row has one.
  std::string (*sentence)(const E&) = nullptr;
  // The line in a log, where operators search for other words than the sentence's. Null: the sentence.
  std::string (*log_line)(const E&) = nullptr;
  // Whether the line in a log ends with the name and the fields, because scripts wait for those.
  bool is_named_in_log = false;
  // See keel::is_error.
  bool (*is_error)(const E&) = [](const E&) { return false; };
};

namespace event_rows {

// Specialized for each event. Code that prints an event without a row does not compile.
template <class E>
inline constexpr EventRow<E> row = E::has_no_row;

inline constexpr auto always = [](const auto&) { return true; };

template <class E>
std::string name_and_fields(const E& event) {
  const EventRow<E> found = row<E>;
  std::string line(found.kind.name);
  return found.fields == nullptr ? line : line + " " + found.fields(event);
}

}  // namespace event_rows
}  // namespace keel

namespace keel::event_rows {

// The name of an enumerator.
std::string word(auto value) { return std::string(to_string(value)); }

// "1, 2, 3 (witness), 4 (learner)"
inline std::string member_list(const Configuration& configuration) {
  std::string list;
  for (const Member& member : configuration.members) {
    if (member.role == MemberRole::none) continue;
    list += (list.empty() ? "" : ", ") + text(member.id);
    if (member.role == MemberRole::learner) list += " (learner)";
    if (member.role == MemberRole::witness) list += " (witness)";
  }
  return list;
}

// "entry 4", or "entries 4 to 6"
inline std::string entries_in(IndexRange range) {
  if (range.first == range.last) return "entry " + text(range.first);
  return "entries " + text(range.first) + " to " + text(range.last);
}

inline std::string in_words(StepDownReason reason) {
  switch (reason) {
    case StepDownReason::higher_term: return "another node has begun a later term";
    case StepDownReason::lost_quorum: return "it cannot replicate to a majority";
    case StepDownReason::disk_stalled: return "a write to its disk takes too long";
    case StepDownReason::entries_lost: return "its log has damaged entries";
    case StepDownReason::removed: return "it was removed, or its role is not meant to lead";
    case StepDownReason::asked: return "it was asked to";
  }
  return word(reason);
}

inline std::string in_words(ReplicationState state) {
  switch (state) {
    case ReplicationState::probe: return "gets no new entries until it answers and the leader knows where its log ends";
    case ReplicationState::pipeline: return "answers, and gets new entries as they come";
    case ReplicationState::snapshot: return "needs a snapshot, because the log no longer has the entries that it lacks";
  }
  return word(state);
}

inline std::string in_words(RejectReason reason) {
  switch (reason) {
    case RejectReason::old_term: return "it is from an earlier term";
    case RejectReason::non_member: return "the sender is not a member";
    case RejectReason::not_for_us: return "it is addressed to another node or group";
    case RejectReason::stale: return "it answers a request that no longer matters";
    case RejectReason::malformed: return "it is malformed";
    case RejectReason::wrong_role: return "it has no meaning in this node's role";
  }
  return word(reason);
}

inline std::string in_words(TransferEnd end) {
  switch (end) {
    case TransferEnd::done: return "has started an election";
    case TransferEnd::timed_out: return "has timed out";
    case TransferEnd::replaced: return "was replaced by a newer one";
    case TransferEnd::target_gone: return "has failed, because that node has left the cluster";
    case TransferEnd::lost_leadership: return "has ended, because this node no longer leads";
  }
  return word(end);
}

template <>
inline constexpr EventRow<RoleChanged> row<RoleChanged>{
    .kind = {"RoleChanged", LogSubject::election, LogLevel::debug},
    .fields = [](const auto& e) { return word(e.role) + " term " + text(e.term); },
    .sentence =
        [](const auto& e) {
          return (e.role == RoleName::leader ? "this node is the " : "this node is a ") + word(e.role) + " in term " +
                 text(e.term);
        },
    .is_named_in_log = true,
};

template <>
inline constexpr EventRow<TermChanged> row<TermChanged>{
    .kind = {"TermChanged", LogSubject::election, LogLevel::debug},
    .fields = [](const auto& e) { return text(e.term); },
    .sentence = [](const auto& e) { return "this node has entered term " + text(e.term); },
    .is_named_in_log = true,
};

template <>
inline constexpr EventRow<LeaderChanged> row<LeaderChanged>{
    .kind = {"LeaderChanged", LogSubject::election, LogLevel::info},
    .fields =
        [](const auto& e) {
          return (e.leader == nobody ? "nobody" : "node " + text(e.leader)) + " term " + text(e.term);
        },
    .sentence =
        [](const auto& e) {
          return (e.leader == nobody ? "this node knows no leader" : "node " + text(e.leader) + " leads") +
                 " in term " + text(e.term);
        },
    .log_line =
        [](const auto& e) {
          return (e.leader == nobody ? "no leader" : "node " + text(e.leader) + " leads") + " in term " + text(e.term);
        },
};

template <>
inline constexpr EventRow<CampaignStarted> row<CampaignStarted>{
    .kind = {"CampaignStarted", LogSubject::election, LogLevel::debug},
    .fields =
        [](const auto& e) {
          return (e.pre_vote ? "pre-vote for term " : "for term ") + text(e.term) + (e.for_transfer ? ", asked" : "");
        },
    .sentence =
        [](const auto& e) {
          if (e.pre_vote) return "this node asks whether it could win an election for term " + text(e.term);
          return "this node asks for votes in term " + text(e.term) +
                 (e.for_transfer ? ", because the leader hands over to it" : "");
        },
    .is_named_in_log = true,
};

template <>
inline constexpr EventRow<VoteCast> row<VoteCast>{
    .kind = {"VoteCast", LogSubject::election, LogLevel::debug},
    .fields = [](const auto& e) { return "for node " + text(e.candidate) + " term " + text(e.term); },
    .sentence =
        [](const auto& e) { return "this node has voted for node " + text(e.candidate) + " in term " + text(e.term); },
    .is_named_in_log = true,
};

template <>
inline constexpr EventRow<SplitVote> row<SplitVote>{
    .kind = {"SplitVote", LogSubject::election, LogLevel::debug},
    .fields = [](const auto& e) { return "term " + text(e.term); },
    .sentence =
        [](const auto& e) { return "the votes are split, so nobody can win the election of term " + text(e.term); },
    .is_named_in_log = true,
};

template <>
inline constexpr EventRow<LeaderReady> row<LeaderReady>{
    .kind = {"LeaderReady", LogSubject::election, LogLevel::info},
    .fields = [](const auto& e) { return "term " + text(e.term); },
    .sentence = [](const auto& e) { return "this node is ready to serve as the leader of term " + text(e.term); },
    .is_named_in_log = true,
};

template <>
inline constexpr EventRow<SteppedDown> row<SteppedDown>{
    .kind = {"SteppedDown", LogSubject::election, LogLevel::info},
    .fields = [](const auto& e) { return "term " + text(e.term) + ": " + word(e.reason); },
    .sentence =
        [](const auto& e) {
          return "this node has stopped leading in term " + text(e.term) + ", because " + in_words(e.reason);
        },
    .is_named_in_log = true,
};

template <>
inline constexpr EventRow<CommitAdvanced> row<CommitAdvanced>{
    .kind = {"CommitAdvanced", LogSubject::replication, LogLevel::trace},
    .fields = [](const auto& e) { return text(e.commit); },
    .sentence = [](const auto& e) { return "the log is committed up to entry " + text(e.commit); },
    .is_named_in_log = true,
};

template <>
inline constexpr EventRow<EntriesAppended> row<EntriesAppended>{
    .kind = {"EntriesAppended", LogSubject::replication, LogLevel::trace},
    .fields = [](const auto& e) { return text(e.range) + " term " + text(e.term); },
    .sentence =
        [](const auto& e) {
          return "this node has added " + entries_in(e.range) + " to its log in term " + text(e.term);
        },
    .is_named_in_log = true,
};

template <>
inline constexpr EventRow<EntriesTruncated> row<EntriesTruncated>{
    .kind = {"EntriesTruncated", LogSubject::replication, LogLevel::info},
    .fields = [](const auto& e) { return text(e.range); },
    .sentence = [](const auto& e) { return "this node has removed " + entries_in(e.range) + " from its log"; },
    .is_named_in_log = true,
};

template <>
inline constexpr EventRow<ConfigurationInForce> row<ConfigurationInForce>{
    .kind = {"ConfigurationInForce", LogSubject::membership, LogLevel::info},
    .fields = [](const auto& e) { return "index " + text(e.index) + ": " + short_form(*e.configuration); },
    .sentence =
        [](const auto& e) {
          return "from entry " + text(e.index) + " on, the members are " +
                 (e.configuration->joint ? "changing to " : "") + member_list(*e.configuration);
        },
    .log_line =
        [](const auto& e) {
          return (e.configuration->joint ? "changing the members to " : "members: ") + member_list(*e.configuration) +
                 " (entry " + text(e.index) + ")";
        },
};

template <>
inline constexpr EventRow<PeerStateChanged> row<PeerStateChanged>{
    .kind = {"PeerStateChanged", LogSubject::replication, LogLevel::debug},
    .fields = [](const auto& e) { return "node " + text(e.peer) + " " + word(e.state); },
    .sentence = [](const auto& e) { return "node " + text(e.peer) + " " + in_words(e.state); },
    .is_named_in_log = true,
};

template <>
inline constexpr EventRow<MessageRejected> row<MessageRejected>{
    .kind = {"MessageRejected", LogSubject::replication, LogLevel::debug},
    .fields = [](const auto& e) { return std::string(e.type) + " from node " + text(e.from) + ": " + word(e.reason); },
    .sentence =
        [](const auto& e) {
          return "this node has ignored a message of type " + std::string(e.type) + " from node " + text(e.from) +
                 ", because " + in_words(e.reason);
        },
    .is_named_in_log = true,
    .is_error =
        [](const auto& e) { return e.reason == RejectReason::not_for_us || e.reason == RejectReason::malformed; },
};

template <>
inline constexpr EventRow<TransferStarted> row<TransferStarted>{
    .kind = {"TransferStarted", LogSubject::membership, LogLevel::info},
    .fields = [](const auto& e) { return "to node " + text(e.target); },
    .sentence =
        [](const auto& e) {
          const std::string why(succession::explain(e.reason));
          return "this node hands its leadership over to node " + text(e.target) +
                 (why.empty() ? "" : ", because " + why);
        },
    .is_named_in_log = true,
};

template <>
inline constexpr EventRow<TransferEnded> row<TransferEnded>{
    .kind = {"TransferEnded", LogSubject::membership, LogLevel::info},
    .fields = [](const auto& e) { return "to node " + text(e.target) + ": " + word(e.end); },
    .sentence =
        [](const auto& e) { return "the transfer of leadership to node " + text(e.target) + " " + in_words(e.end); },
    .is_named_in_log = true,
};

template <>
inline constexpr EventRow<StorageStalled> row<StorageStalled>{
    .kind = {"StorageStalled", LogSubject::log, LogLevel::warn},
    .fields = [](const auto& e) { return text(e.stalled); },
    .sentence = [](const auto& e) -> std::string {
      if (!e.stalled) return "the disk responds again";
      return "a disk write takes too long: this node will not lead until the write completes; check the disk";
    },
    .is_error = [](const auto& e) { return e.stalled; },
};

template <>
inline constexpr EventRow<FetchFailed> row<FetchFailed>{
    .kind = {"FetchFailed", LogSubject::replication, LogLevel::warn},
    .fields =
        [](const auto& e) {
          return text(e.range) + " for node " + text(e.peer) + ": " + word(e.error.code) + ", " + e.error.message;
        },
    .sentence =
        [](const auto& e) {
          return "cannot read entries " + text(e.range.first) + " to " + text(e.range.last) + " for node " +
                 text(e.peer) + ": " + e.error.message + "; retrying when the node answers again";
        },
    .is_error = always,
};

// EntriesLost is logged at debug level, because RepairStarted gives the warning.
template <>
inline constexpr EventRow<EntriesLost> row<EntriesLost>{
    .kind = {"EntriesLost", LogSubject::log, LogLevel::debug},
    .fields =
        [](const auto& e) { return "the log ends at " + text(e.last) + ", acknowledged was " + text(e.acknowledged); },
    .sentence =
        [](const auto& e) {
          return "this node has lost entries: its log ends at entry " + text(e.last) +
                 ", but it may have acknowledged up to entry " + text(e.acknowledged.index);
        },
    .is_named_in_log = true,
    .is_error = always,
};

template <>
inline constexpr EventRow<JoinedLog> row<JoinedLog>{
    .kind = {"JoinedLog", LogSubject::membership, LogLevel::info},
    .fields = [](const auto& e) { return "must reach " + text(e.until); },
    .sentence =
        [](const auto& e) {
          return "this node has joined the cluster, and votes once it has the log up to entry " + text(e.until.index);
        },
    .log_line =
        [](const auto& e) { return "joined the cluster: getting the log, which ends at entry " + text(e.until.index); },
};

template <>
inline constexpr EventRow<LogReplaced> row<LogReplaced>{
    .kind = {"LogReplaced", LogSubject::snapshot, LogLevel::info},
    .fields = [](const auto& e) { return "by a snapshot up to " + text(e.base); },
    .sentence =
        [](const auto& e) {
          return "this node has replaced its log with the leader's snapshot up to entry " + text(e.base.index);
        },
    .log_line = [](const auto& e) { return "installed the leader's snapshot up to entry " + text(e.base.index); },
};

template <>
inline constexpr EventRow<ProtocolViolation> row<ProtocolViolation>{
    .kind = {"ProtocolViolation", LogSubject::log, LogLevel::error},
    .fields = [](const auto& e) { return e.what; },
    .sentence = [](const auto& e) { return "Raft safety violation; this node stops: " + e.what; },
    .is_error = always,
};

}  // namespace keel::event_rows
