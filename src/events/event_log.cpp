#include "keel/port/event_log.hpp"

#include <cstdlib>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

#include <fmt/format.h>

namespace keel {
namespace {

struct Place {
  LogSubject subject;
  LogLevel level;
};

// Subject and level of each event. An event without a row does not compile. The argument only selects the row and is null.
using enum LogSubject;
constexpr Place place_of(const LeaderChanged*) { return {election, LogLevel::info}; }
constexpr Place place_of(const LeaderReady*) { return {election, LogLevel::info}; }
constexpr Place place_of(const SteppedDown*) { return {election, LogLevel::info}; }
constexpr Place place_of(const RoleChanged*) { return {election, LogLevel::debug}; }
constexpr Place place_of(const TermChanged*) { return {election, LogLevel::debug}; }
constexpr Place place_of(const CampaignStarted*) { return {election, LogLevel::debug}; }
constexpr Place place_of(const VoteCast*) { return {election, LogLevel::debug}; }
constexpr Place place_of(const SplitVote*) { return {election, LogLevel::debug}; }
constexpr Place place_of(const CommitAdvanced*) { return {replication, LogLevel::trace}; }
constexpr Place place_of(const EntriesAppended*) { return {replication, LogLevel::trace}; }
constexpr Place place_of(const EntriesTruncated*) { return {replication, LogLevel::info}; }
constexpr Place place_of(const PeerStateChanged*) { return {replication, LogLevel::debug}; }
constexpr Place place_of(const MessageRejected*) { return {replication, LogLevel::debug}; }
constexpr Place place_of(const FetchFailed*) { return {replication, LogLevel::warn}; }
constexpr Place place_of(const ConfigurationInForce*) { return {membership, LogLevel::info}; }
constexpr Place place_of(const TransferStarted*) { return {membership, LogLevel::info}; }
constexpr Place place_of(const TransferEnded*) { return {membership, LogLevel::info}; }
constexpr Place place_of(const StorageStalled*) { return {log, LogLevel::warn}; }
constexpr Place place_of(const LogReplaced*) { return {snapshot, LogLevel::info}; }
constexpr Place place_of(const ProtocolViolation*) { return {log, LogLevel::error}; }
constexpr Place place_of(const NodeStarted*) { return {log, LogLevel::info}; }
constexpr Place place_of(const StorageFull*) {
  return {log, LogLevel::info};
}  // ClusterWatch warns before this happens
constexpr Place place_of(const EntrySkipped*) { return {log, LogLevel::error}; }
constexpr Place place_of(const EntriesLost*) { return {log, LogLevel::debug}; }  // RepairStarted tells
constexpr Place place_of(const JoinedLog*) { return {membership, LogLevel::info}; }
constexpr Place place_of(const LeftCluster*) { return {membership, LogLevel::warn}; }
constexpr Place place_of(const LogTailCut*) { return {log, LogLevel::warn}; }
constexpr Place place_of(const RepairStarted*) { return {log, LogLevel::warn}; }
constexpr Place place_of(const RepairEnded*) { return {log, LogLevel::warn}; }
constexpr Place place_of(const PeerRefused*) { return {membership, LogLevel::warn}; }
constexpr Place place_of(const RefusedByPeer*) { return {membership, LogLevel::warn}; }
constexpr Place place_of(const ClockDiffers*) { return {log, LogLevel::warn}; }
constexpr Place place_of(const OptionsWarning*) { return {log, LogLevel::warn}; }
constexpr Place place_of(const SnapshotSaved*) { return {snapshot, LogLevel::info}; }
constexpr Place place_of(const SnapshotRestored*) { return {snapshot, LogLevel::info}; }
constexpr Place place_of(const SnapshotFailed*) { return {snapshot, LogLevel::warn}; }
constexpr Place place_of(const DataMissing*) { return {log, LogLevel::warn}; }
constexpr Place place_of(const StatesDiffer*) { return {log, LogLevel::error}; }
constexpr Place place_of(const NodeFailed*) { return {log, LogLevel::error}; }
constexpr Place place_of(const MachineFailed*) { return {log, LogLevel::error}; }
constexpr Place place_of(const NodeStopped*) { return {log, LogLevel::info}; }

template <class E>
constexpr Place place_of_type = place_of(static_cast<const E*>(nullptr));

// The text of a line. Events that are shown by default have their own wording; the protocol's other events are logged
// as their name and fields.
template <class E>
std::string text_of(const E& event) {
  return describe(RaftEvent(event));
}
std::string text_of(const LeaderChanged& change) {
  if (change.leader == nobody) return fmt::format("no leader in term {}", change.term.value());
  return fmt::format("node {} leads in term {}", change.leader.value(), change.term.value());
}
std::string text_of(const FetchFailed& failed) {
  return fmt::format("cannot read entries {} to {} for node {}: {}; retrying when the node answers again",
                     failed.range.first.value(), failed.range.last.value(), failed.peer.value(), failed.error.message);
}
std::string text_of(const StorageStalled& storage) {
  return storage.stalled
             ? "a disk write takes too long: this node will not lead until the write completes; check the disk"
             : "the disk responds again";
}
std::string text_of(const ProtocolViolation& violation) {
  return fmt::format("Raft safety violation; this node stops: {}", violation.what);
}
std::string text_of(const NodeStarted& started) {
  return fmt::format("started in term {} with entries up to {}", started.term.value(), started.last.value());
}
std::string text_of(const StorageFull& storage) {
  return fmt::format("{} entries from the leader: {} bytes left for the log",
                     storage.full ? "refusing" : "accepting again", storage.free_bytes);
}
std::string text_of(const EntrySkipped& skipped) {
  if (skipped.on_request)
    return fmt::format("entry {} was not applied: the cluster skips it, as an operator asked", skipped.index.value());
  return fmt::format("entry {} has unknown kind {} and was not applied: upgrade this node", skipped.index.value(),
                     static_cast<unsigned>(skipped.kind));
}
std::string text_of(const ConfigurationInForce& changed) {
  std::string members;
  for (const Member& member : changed.configuration->members) {
    if (member.role == MemberRole::none) continue;
    const char* const role = member.role == MemberRole::learner   ? " (learner)"
                             : member.role == MemberRole::witness ? " (witness)"
                                                                  : "";
    members += fmt::format("{}{}{}", members.empty() ? "" : ", ", member.id.value(), role);
  }
  return fmt::format("{} {} (entry {})", changed.configuration->joint ? "changing the members to" : "members:", members,
                     changed.index.value());
}
std::string text_of(const JoinedLog& joined) {
  return fmt::format("joined the cluster: getting the log, which ends at entry {}", joined.until.index.value());
}
std::string text_of(const LeftCluster& left) {
  return fmt::format("this node was removed from the cluster (entry {}): stop it", left.index.value());
}
std::string text_of(const LogReplaced& replaced) {
  return fmt::format("installed the leader's snapshot up to entry {}", replaced.base.index.value());
}
std::string text_of(const LogTailCut& cut) {
  return fmt::format(
      "{} at byte {}: removed {} bytes of an unfinished write, starting with entry {}: normal after a power failure or "
      "a kill, otherwise a sign of a damaged disk",
      cut.tail.file, cut.tail.offset, cut.tail.bytes, cut.tail.first.value());
}
std::string text_of(const RepairStarted& repair) {
  return fmt::format("{}; {}", repair.error.message,
                     repair.lacks_entries ? "this node does not lead until it has got what is missing from the others"
                                          : "repairing it");
}
std::string text_of(const RepairEnded& repair) {
  return fmt::format("repaired: the log is complete again up to entry {}", repair.last.value());
}
std::string text_of(const PeerRefused& refused) { return refused.error.message; }
std::string text_of(const RefusedByPeer& refused) { return refused.error.message; }
std::string text_of(const ClockDiffers& clock) {
  const std::string whose =
      clock.node == nobody ? "the log's time" : fmt::format("the clock of node {}", clock.node.value());
  if (clock.ahead.count() == 0) return whose + " agrees with the others again";
  const char* const what_to_do = clock.node == nobody
                                     ? "it stands still until the clocks catch up; to repair it see docs/operating.md"
                                     : "correct it; the log's time follows the other clocks";
  return fmt::format("{} is {} s {} the other nodes' clocks: {}", whose, std::abs(clock.ahead.count()) / 1000,
                     clock.ahead.count() > 0 ? "ahead of" : "behind", what_to_do);
}
std::string text_of(const OptionsWarning& warning) { return warning.what; }
std::string text_of(const SnapshotSaved& saved) {
  return fmt::format("saved a snapshot up to entry {}: {} bytes", saved.index.value(), saved.bytes);
}
std::string text_of(const SnapshotRestored& restored) {
  return fmt::format("restored the data from a snapshot up to entry {}: {} bytes", restored.index.value(),
                     restored.bytes);
}
std::string text_of(const SnapshotFailed& failed) {
  return fmt::format("no snapshot: {}; trying again later", failed.error.message);
}
std::string text_of(const DataMissing& missing) {
  return fmt::format("entry {} waits for its data: {}", missing.index.value(), missing.error.message);
}
std::string text_of(const StatesDiffer& found) {
  const std::string advice = "see 'Notice that replicas differ' in docs/state-machines.md";
  if (found.member == nobody)
    return fmt::format("the members' states differ at entry {}, and none has a majority: {}", found.index.value(),
                       advice);
  return fmt::format("the {} of node {} differs from the majority's at entry {}{}: {}",
                     found.stops ? "state" : "snapshot", found.member.value(), found.index.value(),
                     found.stops ? "; that node serves no more and must be rebuilt" : "", advice);
}
std::string text_of(const NodeFailed& failed) { return "this node has stopped: " + failed.error.message; }
std::string text_of(const MachineFailed& failed) {
  return fmt::format("the state machine has failed at entry {}, and no more commands are applied: {}",
                     failed.index.value(), failed.error.message);
}
std::string text_of(const NodeStopped&) { return "stopped"; }

template <std::size_t... I>
EventMask wanted(const LogLevels& levels, std::index_sequence<I...>) {
  const auto bit = [&](Place place, std::size_t number) {
    return levels.include(place.subject, place.level) ? EventMask{1} << number : EventMask{0};
  };
  return (bit(place_of_type<std::variant_alternative_t<I, RaftEvent>>, I) | ...);
}

}  // namespace

EventMask EventLog::wants() const {
  return sink_ ? wanted(levels_, std::make_index_sequence<std::variant_size_v<RaftEvent>>()) : EventMask();
}

void EventLog::on_event(const Event& event) {
  const auto tell = [&]<class E>(const E& what) {
    constexpr Place place = place_of_type<E>;
    if (levels_.include(place.subject, place.level)) write({place.subject, place.level, text_of(what), &event});
  };
  const auto tell_any = [&]<class E>(const E& what) {
    if constexpr (std::is_same_v<E, RaftEvent>) {
      std::visit(tell, what);
    } else {
      tell(what);
    }
  };
  std::visit(tell_any, event.what);
}

void EventLog::write(const LogLine& line) const {
  if (!sink_ || !levels_.include(line.subject, line.level)) return;
  try {
    sink_(line);
  } catch (...) {
    return;  // there is nowhere left to report it
  }
}

}  // namespace keel
