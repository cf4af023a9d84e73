// One row for each of the node's own events.
#pragma once

#include <cstdlib>
#include <string>

#include <fmt/format.h>

#include "core/raft/event_rows.hpp"
#include "keel/port/observer.hpp"

namespace keel::event_rows {

inline std::string code_and_message(const Error& error) { return word(error.code) + ": " + error.message; }

template <>
inline constexpr EventRow<NodeStarted> row<NodeStarted>{
    .kind = {"NodeStarted", LogSubject::log, LogLevel::info},
    .fields = [](const auto& e) { return "term " + text(e.term) + " last " + text(e.last); },
    .sentence =
        [](const auto& e) {
          return "this node has started in term " + text(e.term) +
                 (e.last == Index() ? " with an empty log" : " with entries up to " + text(e.last));
        },
    .log_line = [](const auto& e) { return "started in term " + text(e.term) + " with entries up to " + text(e.last); },
};

template <>
inline constexpr EventRow<LogTailCut> row<LogTailCut>{
    .kind = {"LogTailCut", LogSubject::log, LogLevel::warn},
    .fields =
        [](const auto& e) {
          return fmt::format("{} at byte {}, {} bytes, from entry {} on", e.tail.file, e.tail.offset, e.tail.bytes,
                             e.tail.first.value());
        },
    .sentence =
        [](const auto& e) {
          return fmt::format(
              "{} at byte {}: removed {} bytes of an unfinished write, starting with entry {}: normal after a power "
              "failure or a kill, otherwise a sign of a damaged disk",
              e.tail.file, e.tail.offset, e.tail.bytes, e.tail.first.value());
        },
};

template <>
inline constexpr EventRow<RepairStarted> row<RepairStarted>{
    .kind = {"RepairStarted", LogSubject::log, LogLevel::warn},
    .fields = [](const auto& e) { return code_and_message(e.error); },
    .sentence =
        [](const auto& e) {
          if (!e.lacks_entries) return e.error.message + "; repairing it";
          return e.error.message + "; this node does not lead until it has got what is missing from the others";
        },
    .is_error = always,
};

template <>
inline constexpr EventRow<RepairEnded> row<RepairEnded>{
    .kind = {"RepairEnded", LogSubject::log, LogLevel::warn},
    .fields = [](const auto& e) { return "last " + text(e.last); },
    .sentence = [](const auto& e) { return "the log is repaired, and complete again up to entry " + text(e.last); },
    .log_line = [](const auto& e) { return "repaired: the log is complete again up to entry " + text(e.last); },
};

template <>
inline constexpr EventRow<NodeFailed> row<NodeFailed>{
    .kind = {"NodeFailed", LogSubject::log, LogLevel::error},
    .fields = [](const auto& e) { return code_and_message(e.error); },
    .sentence = [](const auto& e) { return "this node has stopped: " + e.error.message; },
    .is_error = always,
};

template <>
inline constexpr EventRow<MachineFailed> row<MachineFailed>{
    .kind = {"MachineFailed", LogSubject::log, LogLevel::error},
    .fields = [](const auto& e) { return "at " + text(e.index) + " " + code_and_message(e.error); },
    .sentence =
        [](const auto& e) {
          return fmt::format("the state machine has failed at entry {}, and no more commands are applied: {}",
                             e.index.value(), e.error.message);
        },
    .is_error = always,
};

// ClusterWatch warns before the storage is full.
template <>
inline constexpr EventRow<StorageFull> row<StorageFull>{
    .kind = {"StorageFull", LogSubject::log, LogLevel::info},
    .fields = [](const auto& e) { return fmt::format("{} free_bytes {}", e.full ? "yes" : "no", e.free_bytes); },
    .sentence =
        [](const auto& e) {
          return fmt::format("this node {}: {} bytes are left for its log",
                             e.full ? "refuses new entries" : "accepts entries again", e.free_bytes);
        },
    .log_line =
        [](const auto& e) {
          return fmt::format("{} entries from the leader: {} bytes left for the log",
                             e.full ? "refusing" : "accepting again", e.free_bytes);
        },
    .is_error = [](const auto& e) { return e.full; },
};

template <>
inline constexpr EventRow<EntrySkipped> row<EntrySkipped>{
    .kind = {"EntrySkipped", LogSubject::log, LogLevel::error},
    .fields = [](const auto& e) { return fmt::format("{} kind {}", e.index.value(), static_cast<unsigned>(e.kind)); },
    .sentence =
        [](const auto& e) {
          if (e.on_request)
            return "entry " + text(e.index) + " was not applied: the cluster skips it, as an operator asked";
          return fmt::format("entry {} has unknown kind {} and was not applied: upgrade this node", e.index.value(),
                             static_cast<unsigned>(e.kind));
        },
    .is_error = always,
};

template <>
inline constexpr EventRow<PeerRefused> row<PeerRefused>{
    .kind = {"PeerRefused", LogSubject::membership, LogLevel::warn},
    .fields = [](const auto& e) { return text(e.peer) + " " + code_and_message(e.error); },
    .sentence = [](const auto& e) { return e.error.message; },
    .is_error = always,
};

template <>
inline constexpr EventRow<RefusedByPeer> row<RefusedByPeer>{
    .kind = {"RefusedByPeer", LogSubject::membership, LogLevel::warn},
    .fields = [](const auto& e) { return text(e.peer) + " " + code_and_message(e.error); },
    .sentence = [](const auto& e) { return e.error.message; },
    .is_error = always,
};

template <>
inline constexpr EventRow<ClockDiffers> row<ClockDiffers>{
    .kind = {"ClockDiffers", LogSubject::log, LogLevel::warn},
    .fields =
        [](const auto& e) {
          return fmt::format("{} ahead {} ms", e.node == nobody ? "log" : "node " + text(e.node), e.ahead.count());
        },
    .sentence =
        [](const auto& e) {
          const std::string whose = e.node == nobody ? "the log's time" : "the clock of node " + text(e.node);
          if (e.ahead.count() == 0) return whose + " agrees with the others again";
          const char* const advice =
              e.node == nobody
                  ? "it stands still until the clocks catch up; to repair it see docs/guide/troubleshooting.md"
                  : "correct it; the log's time follows the other clocks";
          return fmt::format("{} is {} s {} the other nodes' clocks: {}", whose, std::abs(e.ahead.count()) / 1000,
                             e.ahead.count() > 0 ? "ahead of" : "behind", advice);
        },
    .is_error = [](const auto& e) { return e.ahead.count() != 0; },
};

template <>
inline constexpr EventRow<OptionsWarning> row<OptionsWarning>{
    .kind = {"OptionsWarning", LogSubject::log, LogLevel::warn},
    .fields = [](const auto& e) { return e.what; },
    .sentence = [](const auto& e) { return e.what; },
};

template <>
inline constexpr EventRow<SnapshotSaved> row<SnapshotSaved>{
    .kind = {"SnapshotSaved", LogSubject::snapshot, LogLevel::info},
    .fields = [](const auto& e) { return fmt::format("{} {} bytes", e.index.value(), e.bytes); },
    .sentence =
        [](const auto& e) {
          return fmt::format("this node has saved a snapshot of {} bytes, up to entry {}", e.bytes, e.index.value());
        },
    .log_line =
        [](const auto& e) {
          return fmt::format("saved a snapshot up to entry {}: {} bytes", e.index.value(), e.bytes);
        },
};

template <>
inline constexpr EventRow<SnapshotRestored> row<SnapshotRestored>{
    .kind = {"SnapshotRestored", LogSubject::snapshot, LogLevel::info},
    .fields = [](const auto& e) { return fmt::format("{} {} bytes", e.index.value(), e.bytes); },
    .sentence =
        [](const auto& e) {
          return fmt::format("this node has restored its state from a snapshot of {} bytes, up to entry {}", e.bytes,
                             e.index.value());
        },
    .log_line =
        [](const auto& e) {
          return fmt::format("restored the data from a snapshot up to entry {}: {} bytes", e.index.value(), e.bytes);
        },
};

template <>
inline constexpr EventRow<SnapshotFailed> row<SnapshotFailed>{
    .kind = {"SnapshotFailed", LogSubject::snapshot, LogLevel::warn},
    .fields = [](const auto& e) { return code_and_message(e.error); },
    .sentence = [](const auto& e) { return "a snapshot has failed, and will be tried again: " + e.error.message; },
    .log_line = [](const auto& e) { return "no snapshot: " + e.error.message + "; trying again later"; },
    .is_error = always,
};

template <>
inline constexpr EventRow<LeftCluster> row<LeftCluster>{
    .kind = {"LeftCluster", LogSubject::membership, LogLevel::warn},
    .fields = [](const auto& e) { return text(e.index); },
    .sentence =
        [](const auto& e) { return "this node was removed from the cluster (entry " + text(e.index) + "): stop it"; },
};

template <>
inline constexpr EventRow<NodeStopped> row<NodeStopped>{
    .kind = {"NodeStopped", LogSubject::log, LogLevel::info},
    .sentence = [](const auto&) -> std::string { return "this node has stopped"; },
    .log_line = [](const auto&) -> std::string { return "stopped"; },
};

template <>
inline constexpr EventRow<DataMissing> row<DataMissing>{
    .kind = {"DataMissing", LogSubject::log, LogLevel::warn},
    .fields = [](const auto& e) { return "for entry " + text(e.index) + " " + code_and_message(e.error); },
    .sentence = [](const auto& e) { return "entry " + text(e.index) + " waits for its data: " + e.error.message; },
    .is_error = always,
};

template <>
inline constexpr EventRow<StatesDiffer> row<StatesDiffer>{
    .kind = {"StatesDiffer", LogSubject::log, LogLevel::error},
    .fields =
        [](const auto& e) {
          return fmt::format("at {} member {} stops {}", e.index.value(), e.member.value(), e.stops ? "yes" : "no");
        },
    .sentence =
        [](const auto& e) {
          const char* const advice = "see 'Replicas differ' in docs/guide/troubleshooting.md";
          if (e.member == nobody) {
            return fmt::format("the members' states differ at entry {}, and none has a majority: {}", e.index.value(),
                               advice);
          }
          return fmt::format("the {} of node {} differs from the majority's at entry {}{}: {}",
                             e.stops ? "state" : "snapshot", e.member.value(), e.index.value(),
                             e.stops ? "; that node serves no more and must be rebuilt" : "", advice);
        },
    .is_error = always,
};

}  // namespace keel::event_rows
