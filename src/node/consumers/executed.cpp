#include "node/consumers/executed.hpp"

#include <algorithm>

#include "keel/raft/configuration.hpp"
#include "keel/wire/envelope.hpp"

namespace keel {
namespace {

// `contains` is called before `forgotten`, because a machine on another thread may forget entries meanwhile.
Executed::Verdict verdict_of(const PassedOver* passed_over, Index index) {
  if (passed_over == nullptr) return Executed::Verdict::yes;
  if (passed_over->contains(index)) return Executed::Verdict::no;
  return index <= passed_over->forgotten() ? Executed::Verdict::forgotten : Executed::Verdict::yes;
}

}  // namespace

Executed::Verdict Executed::judge(const Entry& entry) const {
  if (!reaches_machine(entry.kind) || entry.kind == EntryKind::session || entry.kind == EntryKind::split)
    return Verdict::no;
  if (entry.index < first_with_known_skips()) return Verdict::forgotten;
  if (std::ranges::binary_search(skipped_, entry.index)) return Verdict::no;
  if (entry.kind == EntryKind::timer) return verdict_of(timers_, entry.index);
  if (commands_ == nullptr || wire::envelope_of(entry.payload).session == 0) return Verdict::yes;
  return verdict_of(commands_, entry.index);
}

Index Executed::first_certain() const {
  Index first = first_with_known_skips();
  for (const PassedOver* each : {commands_, timers_}) {
    if (each != nullptr) first = std::max(first, each->forgotten().next());
  }
  return first;
}

// A list of skipped entries that is full may have dropped its oldest items.
Index Executed::first_with_known_skips() const {
  return skipped_.size() < max_skipped_entries ? Index(1) : skipped_.front();
}

}  // namespace keel
