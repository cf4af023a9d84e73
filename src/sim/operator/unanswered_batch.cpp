#include "sim/operator/unanswered_batch.hpp"

#include <algorithm>
#include <utility>

#include "core/base/byte_text.hpp"
#include "sim/watched.hpp"

namespace keel::sim {

void UnansweredBatch::begin(std::span<const Command> commands) {
  commands_.clear();
  for (const Command& each : commands) {
    const Command bare{.index = each.index,
                       .term = each.term,
                       .kind = each.kind,
                       .bytes = {},
                       .envelope = each.envelope,
                       .context = {}};
    commands_.push_back({bare, std::string(each.text().substr(0, command_mark_size))});
  }
}

void UnansweredBatch::executed(Index index) {
  const auto found =
      std::ranges::lower_bound(commands_, index, {}, [](const Kept& kept) { return kept.command.index; });
  if (found != commands_.end()) found->is_executed = true;
}

bool UnansweredBatch::report(Index applied, Ledger& ledger) {
  std::vector<Kept> committed = std::exchange(commands_, {});
  std::erase_if(committed, [applied](const Kept& kept) {
    const bool has_not_fired = kept.command.is_timer() && !kept.is_executed;
    return kept.command.index > applied || has_not_fired;
  });
  for (Kept& kept : committed) {
    kept.command.bytes = as_bytes(kept.mark);
    ledger.applied_without_reply(kept.command, kept.is_executed);
  }
  return !committed.empty();
}

}  // namespace keel::sim
