#include "node/storage/holds.hpp"

#include <algorithm>
#include <utility>

namespace keel {

std::optional<Index> Holds::first_needed() const {
  std::optional<Index> first;
  if (inherited_ > raft.log().base().index) first = inherited_;
  for (const auto& [name, from] : table())
    first = std::min(first.value_or(from), from);
  return first;
}

Index Holds::latest_entry() const { return has_proposed() ? proposed_at_.index : metadata.notes().holds_at; }

// A leader that is ready has applied the tables of all earlier terms.
Result<HoldTable> Holds::table_after(ByteView request) const {
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  if (leader == nullptr) return std::unexpected(node.not_leader_error());
  if (!leader->ready) return fail(ErrorCode::no_leader, "this node is taking over as leader; try again");
  if (!has_level_two(raft)) return fail(ErrorCode::wrong_version, "the cluster is at format level 1");
  const auto changes = decode_hold_table(request);
  if (!changes) return fail(ErrorCode::invalid, "malformed request of a consumer");
  HoldTable next = has_proposed() ? proposed_ : table();
  for (const auto& [name, from] : *changes)
    next[name] = from;
  std::erase_if(next, [](const auto& hold) { return hold.second == Index(); });
  if (next.size() > max_consumer_names) next.erase(std::string(follow_mark_name));
  if (next.size() > max_consumer_names) return fail(ErrorCode::too_large, "too many named consumers");
  return next;
}

void Holds::proposed(LogPosition position, HoldTable table) {
  proposed_at_ = position;
  proposed_ = std::move(table);
}

// After a restart, entries older than the table in the notes are applied again. `note` ignores them.
void Holds::applied(const Entry& entry) {
  if (auto table = decode_hold_table(entry.payload.bytes())) note(entry.index, std::move(*table));
}

// Writes the notes at once, so that they precede the write that resets the log to the snapshot.
void Holds::take(Index entry, HoldTable table) {
  note(entry, std::move(table));
  run();
}

void Holds::note(Index entry, HoldTable table) {
  if (entry <= metadata.notes().holds_at) return;
  metadata.edit().holds = std::move(table);
  metadata.edit().holds_at = entry;
  is_unwritten_ = true;
}

void Holds::run() {
  if (!std::exchange(is_unwritten_, false)) return;
  metadata.write([this, written = applied_entry()] {
    durable_at_ = std::max(durable_at_, written);
    for (auto& [entry, then] : std::exchange(waiting_, {}))
      when_durable(entry, std::move(then));
  });
}

void Holds::when_durable(Index entry, Task then) {
  if (entry <= durable_at_) return then();
  waiting_.emplace_back(entry, std::move(then));
}

}  // namespace keel
