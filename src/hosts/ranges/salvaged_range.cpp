#include "hosts/ranges/salvaged_range.hpp"

#include <algorithm>

#include "core/base/try.hpp"
#include "node/identity/peers.hpp"

namespace keel::multi {

Result<void> align_salvaged_range(shared::SharedLog& log, const RangeTable& table, const Label& label,
                                  const Configurations& known) {
  const GroupId id = label.origin.group;
  KEEL_ASSIGN(const auto record, table.database().get(stored_key(RangeTag::record, id.value())));
  KEEL_ASSIGN(const auto progress, table.database().get(stored_key(RangeTag::progress, id.value())));
  if (!record || !progress || decode_stored<RangeRecord>(*record).value_or(RangeRecord()).since != label.since)
    return {};
  const Index applied = decode_stored<RangeProgress>(*progress).value_or(RangeProgress()).applied;
  const shared::StoredGroup& stored = log.groups().at(id);
  if (applied <= Index(1) || applied < stored.entries().first) return {};

  const shared::Change old = stored.summary(id);
  const Term term = applied <= stored.last() ? stored.term_at(applied) : stored.last_position().term;
  LogBase base{{term, applied}, old.reset_to->time, known.genesis(), known.at(applied)};
  if (applied <= stored.last()) {
    log.change({.group = id, .compact_to = std::move(base)}, {});
    return {};
  }
  // The end of the log is lost, so a backup must still ask before it leaves later entries out.
  Notes notes = decode_notes(*old.notes).value_or(Notes());
  notes.acknowledged = std::max(notes.acknowledged, {term, applied.next()});
  log.change({.group = id, .reset_to = std::move(base), .notes = encode(notes)}, {});
  return {};
}

}  // namespace keel::multi
