#include "keel/port/observer.hpp"

#include <fmt/format.h>

namespace keel {
namespace {

std::string text(const RaftEvent& event) { return describe(event); }
std::string text(const NodeStarted& event) {
  return fmt::format("NodeStarted term {} last {}", event.term.value(), event.last.value());
}
std::string text(const LogTailCut& event) {
  return fmt::format("LogTailCut {} at byte {}, {} bytes, from entry {} on", event.tail.file, event.tail.offset,
                     event.tail.bytes, event.tail.first.value());
}
std::string text(const RepairStarted& event) {
  return fmt::format("RepairStarted {}: {}", to_string(event.error.code), event.error.message);
}
std::string text(const RepairEnded& event) { return fmt::format("RepairEnded last {}", event.last.value()); }
std::string text(const NodeFailed& event) {
  return fmt::format("NodeFailed {}: {}", to_string(event.error.code), event.error.message);
}
std::string text(const MachineFailed& event) {
  return fmt::format("MachineFailed at {} {}: {}", event.index.value(), to_string(event.error.code),
                     event.error.message);
}
std::string text(const StorageFull& event) {
  return fmt::format("StorageFull {} free_bytes {}", event.full ? "yes" : "no", event.free_bytes);
}
std::string text(const EntrySkipped& event) {
  return fmt::format("EntrySkipped {} kind {}", event.index.value(), static_cast<unsigned>(event.kind));
}
std::string text(const PeerRefused& event) {
  return fmt::format("PeerRefused {} {}: {}", event.peer.value(), to_string(event.error.code), event.error.message);
}
std::string text(const RefusedByPeer& event) {
  return fmt::format("RefusedByPeer {} {}: {}", event.peer.value(), to_string(event.error.code), event.error.message);
}
std::string text(const ClockDiffers& event) {
  return fmt::format("ClockDiffers {} ahead {} ms",
                     event.node == nobody ? "log" : fmt::format("node {}", event.node.value()), event.ahead.count());
}
std::string text(const OptionsWarning& event) { return "OptionsWarning " + event.what; }
std::string text(const SnapshotSaved& event) {
  return fmt::format("SnapshotSaved {} {} bytes", event.index.value(), event.bytes);
}
std::string text(const SnapshotRestored& event) {
  return fmt::format("SnapshotRestored {} {} bytes", event.index.value(), event.bytes);
}
std::string text(const SnapshotFailed& event) {
  return fmt::format("SnapshotFailed {}: {}", to_string(event.error.code), event.error.message);
}
std::string text(const DataMissing& event) {
  return fmt::format("DataMissing for entry {} {}: {}", event.index.value(), to_string(event.error.code),
                     event.error.message);
}
std::string text(const StatesDiffer& event) {
  return fmt::format("StatesDiffer at {} member {} stops {}", event.index.value(), event.member.value(),
                     event.stops ? "yes" : "no");
}
std::string text(const LeftCluster& event) { return fmt::format("LeftCluster {}", event.index.value()); }
std::string text(const NodeStopped&) { return "NodeStopped"; }

bool error(const RaftEvent& event) {
  if (const auto* rejected = std::get_if<MessageRejected>(&event)) {
    return rejected->reason == RejectReason::not_for_us || rejected->reason == RejectReason::malformed;
  }
  if (const auto* stall = std::get_if<StorageStalled>(&event)) return stall->stalled;
  return std::holds_alternative<FetchFailed>(event) || std::holds_alternative<EntriesLost>(event) ||
         std::holds_alternative<ProtocolViolation>(event);
}
bool error(const NodeFailed&) { return true; }
bool error(const MachineFailed&) { return true; }
bool error(const StorageFull& event) { return event.full; }
bool error(const EntrySkipped&) { return true; }
bool error(const PeerRefused&) { return true; }
bool error(const RefusedByPeer&) { return true; }
bool error(const ClockDiffers& event) { return event.ahead.count() != 0; }
bool error(const OptionsWarning&) { return false; }
bool error(const NodeStarted&) { return false; }
bool error(const LogTailCut&) { return false; }
bool error(const RepairStarted&) { return true; }
bool error(const RepairEnded&) { return false; }
bool error(const SnapshotSaved&) { return false; }
bool error(const SnapshotRestored&) { return false; }
bool error(const SnapshotFailed&) { return true; }
bool error(const DataMissing&) { return true; }
bool error(const StatesDiffer&) { return true; }
bool error(const LeftCluster&) { return false; }
bool error(const NodeStopped&) { return false; }

}  // namespace

std::string describe(const Event& event) {
  const double seconds = std::chrono::duration<double>(event.at.time_since_epoch()).count();
  return fmt::format("#{} {:.6f} {}", event.number, seconds, describe_what(event.what));
}

std::string describe_what(const NodeEvent& what) {
  return std::visit([](const auto& event) { return text(event); }, what);
}

bool is_error(const NodeEvent& what) {
  return std::visit([](const auto& event) { return error(event); }, what);
}

}  // namespace keel
