#include "node/storage/repair.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "core/raft/sole_voter.hpp"
#include "node/storage/log_repair.hpp"

namespace keel {
namespace {

// The newest snapshot that continues this log covers everything before it.
void ignore_covered(Recovered& log, const std::vector<SnapshotInfo>& snapshots) {
  const Log whole(log);
  Index covered;
  for (const SnapshotInfo& each : snapshots) {
    if (whole.has(each.base.position)) covered = each.base.position.index;
  }
  for (IndexRange& range : log.untrusted)
    range.first = std::max(range.first, covered.next());
  std::erase_if(log.untrusted, [](const IndexRange& range) { return range.empty(); });
}

bool has_lost_end(const Recovered& log) { return log.acknowledged > end_of(log) && !is_end_of_term(log.acknowledged); }

// Whether the node was a majority by itself, judged by the whole log as far as it can be read; its configuration
// entries are intact. The base that replaces a damaged log may name old members, and so may a log that has lost its
// end. Those members count only if the node has never met another node.
bool was_alone(const FoundLog& found, const Notes& notes, NodeId self) {
  const bool may_be_cut_back = found.new_base || found.recovered.doubt || has_lost_end(found.recovered);
  if (may_be_cut_back && !notes.peers.empty()) return notes.recovery_state.is_alone;
  const auto members = found.new_base ? Configurations(*found.new_base) : Configurations::recover(found.recovered);
  return members && members->has_any() && is_sole_voter(members->cluster(), self);
}

Doubt doubt_of(const Recovered& log, const Doubt& earlier) {
  LogEnd end = log.doubt.end;
  if (log.torn_tail) end = std::max(end, LogEnd::torn);
  if (is_end_of_term(log.acknowledged)) end = LogEnd::lost;
  // The notes may be a step behind the log: an entry of a later term ends a doubt.
  const bool is_open = earlier && (log.terms.empty() || log.terms.back().term <= earlier.term);
  if (end == LogEnd::certain) return is_open ? earlier : Doubt{};
  return {is_open ? std::max(end, earlier.end) : end, log.hard_state.term};
}

}  // namespace

LogPosition end_of(const Recovered& log) {
  return {log.terms.empty() ? log.base.position.term : log.terms.back().term, log.last};
}

Result<LogBase> base_after_genesis(const Notes& notes) {
  KEEL_ASSIGN(auto genesis, decode_genesis(std::as_bytes(std::span(notes.genesis))));
  LogBase base;
  base.position = {Term(1), Index(1)};
  base.genesis = std::make_shared<const Genesis>(std::move(genesis));
  base.configuration = std::shared_ptr<const Configuration>(base.genesis, &base.genesis->configuration);
  return base;
}

Result<FoundLog> open_log(LogStore& store) {
  auto recovered = store.open();
  if (recovered) return FoundLog{std::move(*recovered), {}, {}};
  if (recovered.error().code != ErrorCode::corrupt) return std::unexpected(std::move(recovered.error()));
  auto corrected = store.open_corrected();
  if (corrected) return FoundLog{std::move(*corrected), {}, {}, std::move(recovered.error())};
  if (corrected.error().code == ErrorCode::io) return std::unexpected(std::move(corrected.error()));
  auto rest = store.open_damaged();
  if (!rest) return std::unexpected(unrecoverable_error(std::move(recovered.error())));
  return FoundLog{std::move(*rest), std::move(recovered.error()), {}};
}

void give_up_damaged(FoundLog& found, const std::vector<SnapshotInfo>& snapshots, const Notes& notes) {
  Recovered& log = found.recovered;
  if (found.damage) {
    // A leader's snapshot can become durable before its term does. Such a snapshot was never installed.
    const auto newest = std::find_if(snapshots.rbegin(), snapshots.rend(), [&](const SnapshotInfo& each) {
      return each.base.position.term <= log.hard_state.term;
    });
    auto base = newest == snapshots.rend() ? base_after_genesis(notes) : newest->base;
    if (base) found.new_base = std::move(*base);
    return;
  }
  found.is_shortened = has_lost_end(log);
  if (found.is_shortened) {
    found.damage =
        Error{ErrorCode::corrupt,
              fmt::format("the log store ends at entry {}, but had reached entry {}: it is damaged, or an older copy",
                          log.last.value(), log.acknowledged.index.value())};
  }
  ignore_covered(log, snapshots);
  if (log.untrusted.empty()) return;
  const IndexRange first = log.untrusted.front();
  found.damage = Error{ErrorCode::corrupt, first.first == first.last
                                               ? fmt::format("entry {} in the log is damaged", first.first.value())
                                               : fmt::format("entries {} to {} in the log are damaged",
                                                             first.first.value(), first.last.value())};
}

void apply_recovery_state(FoundLog& found, const Notes& notes, NodeId self, Index applied) {
  Recovered& log = found.recovered;
  log.doubt = doubt_of(log, notes.recovery_state.doubt);
  log.acknowledged = std::max(is_end_of_term(log.acknowledged) ? LogPosition{} : log.acknowledged, notes.acknowledged);
  log.longest_promise = notes.recovery_state.longest_promise;
  if (found.new_base && !log.longest_promise) log.longest_promise = found.new_base->configuration->settings.lease;
  found.was_alone = was_alone(found, notes, self);
  if (found.was_alone) log.doubt = {};                       // no other node could resolve the doubt
  if (log.last == Index() && !found.damage) log.doubt = {};  // the node's very first write was interrupted
  if (log.doubt && applied > std::max(log.last, log.acknowledged.index)) log.doubt.end = LogEnd::lost;
}

std::vector<Index> take_replaceable(FoundLog& found) {
  std::vector<Index> damaged;
  for (const IndexRange& range : found.recovered.untrusted) {
    for (Index index = range.first; index <= range.last; ++index) {
      if (damaged.size() == EntryRepair::max_entries) return {};
      damaged.push_back(index);
    }
  }
  found.recovered.untrusted.clear();
  return damaged;
}

Error unrecoverable_error(Error damage) {
  damage.message += "; treat this node's data as lost (docs/guide/troubleshooting.md)";
  return damage;
}

}  // namespace keel
