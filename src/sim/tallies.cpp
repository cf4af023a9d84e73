// World::counters.
#include <algorithm>

#include <fmt/format.h>

#include "keel/sim/world.hpp"
#include "sim/host.hpp"

namespace keel::sim {
namespace {

// The names of a variant's alternatives.
template <class Variant>
auto names_of(auto name) {
  return [&]<std::size_t... I>(std::index_sequence<I...>) {
    return std::array{std::string(name(Variant(std::in_place_index<I>)))...};
  }(std::make_index_sequence<std::variant_size_v<Variant>>());
}

template <class Enum, std::size_t N>
void add_by(Counters& counters, std::string_view prefix, const std::array<std::uint64_t, N>& counts,
            std::size_t kinds) {
  for (std::size_t i = 0; i < kinds; ++i) {
    counters.add(fmt::format("{}{}", prefix, to_string(static_cast<Enum>(i))), counts[i]);
  }
}

// Reasons why a snapshot is not received that have nothing to do with this node's disk.
bool ends_a_transfer(ErrorCode code) { return code == ErrorCode::timed_out || code == ErrorCode::not_found; }

}  // namespace

void World::count(const NodeEvent& event) {
  if (std::holds_alternative<NodeFailed>(event)) ++tallies_.failed_nodes;
  if (std::holds_alternative<RepairStarted>(event)) ++tallies_.repairs_begun;
  if (std::holds_alternative<RepairEnded>(event)) ++tallies_.repairs_ended;
  if (std::holds_alternative<SnapshotSaved>(event)) ++tallies_.snapshots_taken;
  if (std::holds_alternative<SnapshotRestored>(event)) ++tallies_.snapshots_restored;
  if (const auto* failed = std::get_if<SnapshotFailed>(&event)) {
    ++tallies_.snapshots_failed;
    if (failed->error.code == ErrorCode::corrupt) ++tallies_.snapshots_damaged;
    if (ends_a_transfer(failed->error.code)) ++tallies_.transfers_interrupted;
  }
  const auto* protocol = std::get_if<RaftEvent>(&event);
  if (protocol == nullptr) return;
  ++tallies_.events[protocol->index()];
  if (std::holds_alternative<LogReplaced>(*protocol)) ++tallies_.snapshots_installed;
  if (const auto* role = std::get_if<RoleChanged>(protocol)) ++tallies_.roles[static_cast<std::size_t>(role->role)];
  if (const auto* campaign = std::get_if<CampaignStarted>(protocol)) tallies_.pre_votes += campaign->pre_vote ? 1 : 0;
  if (const auto* cut = std::get_if<EntriesTruncated>(protocol)) {
    tallies_.truncated += cut->range.last.next() - cut->range.first;
  }
  if (const auto* r = std::get_if<MessageRejected>(protocol)) ++tallies_.rejected[static_cast<std::size_t>(r->reason)];
  if (const auto* down = std::get_if<SteppedDown>(protocol)) {
    ++tallies_.stepped_down[static_cast<std::size_t>(down->reason)];
  }
  if (const auto* ended = std::get_if<TransferEnded>(protocol)) {
    ++tallies_.transfers[static_cast<std::size_t>(ended->end)];
  }
}

Counters World::counters() const {
  Counters counters;
  const auto events = names_of<RaftEvent>([](const RaftEvent& event) { return name_of(event); });
  for (std::size_t i = 0; i < events.size(); ++i) {
    if ((Host::rare() >> i & 1) != 0) counters.add("event: " + events[i], tallies_.events[i]);
  }
  const auto messages = names_of<MessageBody>([](const MessageBody& body) { return name_of(body); });
  for (std::size_t i = 0; i < messages.size(); ++i)
    counters.add("message: " + messages[i], tallies_.messages[i]);
  const auto peer_messages = names_of<decltype(PeerMessage::body)>(
      [](const auto& body) { return name_of(PeerMessage{.group = {}, .from = {}, .to = {}, .body = body}); });
  for (std::size_t i = 1; i < peer_messages.size(); ++i)  // the first is Message, which is counted by its body
    counters.add("message: " + peer_messages[i], tallies_.peer_messages[i]);
  add_by<RejectReason>(counters, "rejected: ", tallies_.rejected, 6);
  add_by<StepDownReason>(counters, "stepped down: ", tallies_.stepped_down,
                         static_cast<std::size_t>(StepDownReason::asked) + 1);
  add_by<TransferEnd>(counters, "transfer: ", tallies_.transfers, 5);

  add_by<RoleName>(counters, "role: ", tallies_.roles, tallies_.roles.size());
  counters.add("role: pre_candidate", tallies_.pre_votes);
  counters.add("raft: leaderships", leaderships_.size());
  counters.add("raft: pre-votes", tallies_.pre_votes);
  counters.add("raft: campaigns", counters.of("event: CampaignStarted") - tallies_.pre_votes);
  counters.add("raft: entries truncated", tallies_.truncated);
  counters.add("raft: entries committed", checks_.committed().value());

  const NetworkCounters& network = network_.counters();
  counters.add("turns: with a message and a write's end", tallies_.gathered);
  counters.add("messages: sent", network.sent);
  counters.add("messages: delivered", network.delivered);
  counters.add("faults: messages lost", network.lost_by(Loss::chance));
  counters.add("faults: messages cut off", network.lost_by(Loss::cut));
  counters.add("faults: messages to nodes that were down", network.lost_by(Loss::down));
  counters.add("faults: messages repeated", network.duplicated);
  counters.add("faults: messages reordered", network.reordered);
  counters.add("faults: messages delayed", network.delayed);
  counters.add("faults: messages that waited for bandwidth", network.queued);
  counters.add("faults: messages lost from full queues", network.lost_by(Loss::overflow));
  counters.add("faults: crashes", tallies_.crashes);
  counters.add("faults: leaders crashed", tallies_.leader_crashes);
  counters.add("faults: nodes failed", tallies_.failed_nodes);
  counters.add("reads: under a lease", tallies_.reads_under_lease);
  counters.add("repairs: begun", tallies_.repairs_begun);
  counters.add("repairs: ended", tallies_.repairs_ended);
  counters.add("snapshots: taken", tallies_.snapshots_taken);
  counters.add("snapshots: installed", tallies_.snapshots_installed);
  counters.add("snapshots: restored at a start",
               tallies_.snapshots_restored - std::min(tallies_.snapshots_restored, tallies_.snapshots_installed));
  counters.add("snapshots: transfers interrupted", tallies_.transfers_interrupted);
  counters.add("snapshots: restores interrupted", tallies_.restores_interrupted);
  counters.add("snapshots: failed", tallies_.snapshots_failed);
  counters.add("snapshots: found damaged", tallies_.snapshots_damaged);
  counters.add("snapshots: logs compacted", tallies_.logs_compacted);
  counters.add("faults: writes lost in crashes", checks_.writes_lost());
  counters.add("faults: writes that survived crashes unsynced", checks_.writes_survived());

  for (const auto& host : hosts_) {
    const MachineCounts& machine = host->machine_counts();
    counters.add("machines: batches applied late", machine.late);
    counters.add("machines: stopped during a batch", machine.cut_short);
    counters.add("machines: started with their state", machine.kept);
    counters.add("machines: state lost in crashes", machine.lost);
    const SimMedia::Troubles& troubles = host->media().troubles();
    for (std::size_t op = 0; op < disk_ops; ++op)
      counters.add(fmt::format("faults: disk {} errors", to_string(static_cast<DiskOp>(op))), troubles.failed[op]);
    counters.add("faults: disks without space", troubles.full);
    counters.add("faults: disk writes lost", troubles.lost);
    counters.add("faults: disk writes torn", troubles.torn);
    counters.add("faults: disk writes reordered", troubles.reordered);
    counters.add("faults: disk sectors reverted", troubles.reverted);
    counters.add("faults: disk writes cut short", troubles.short_writes);
    counters.add("faults: disk operations slowed", troubles.slowed);
    counters.add("faults: disk operations hung", troubles.hung);
  }

  for (const CommandRecord& command : commands_) {
    counters.add("commands: submitted");
    if (command.lost) {
      counters.add("commands: unknown");
    } else if (command.answered && !command.error) {
      counters.add("commands: acknowledged");
    } else if (command.answered) {
      const Outcome outcome = outcome_of(command.error->code);
      counters.add(outcome == Outcome::unknown     ? "commands: unknown"
                   : outcome == Outcome::discarded ? "commands: discarded"
                                                   : "commands: refused");
    }
  }
  for (const ReadRecord& read : reads_)
    counters.add(read.answered && !read.error ? "reads: answered" : "reads: failed");
  for (std::size_t i = 0; i < tallies_.command_errors.size(); ++i) {
    if (tallies_.command_errors[i] == 0 && tallies_.read_errors[i] == 0) continue;
    const std::string_view code = to_string(static_cast<ErrorCode>(i));
    counters.add(fmt::format("error: command {}", code), tallies_.command_errors[i]);
    counters.add(fmt::format("error: read {}", code), tallies_.read_errors[i]);
  }
  return counters;
}

}  // namespace keel::sim
