#include "disk.hpp"

#include <algorithm>

#include "core/base/assert.hpp"

namespace keel::check {

std::optional<Term> Disk::term_at(Index index) const {
  if (index == base.position.index) return base.position.term;
  if (index < base.position.index || index > last()) return std::nullopt;
  return entries[index - base.position.index - 1].term;
}

void Disk::compact(const LogBase& to) {
  KEEL_ASSERT(to.position.index >= base.position.index && term_at(to.position.index) == to.position.term,
              "a log is compacted at an entry that it does not have");
  entries.erase(entries.begin(),
                entries.begin() + static_cast<std::ptrdiff_t>(to.position.index - base.position.index));
  base = to;
}

void Disk::lose_last() {
  acknowledged = std::max(acknowledged, {entries.back().term, entries.back().index});
  entries.pop_back();
}

void Disk::write_torn(const WriteBatch& batch, std::size_t parts) {
  if (batch.hard_state && parts > 0) hard_state = *batch.hard_state;
  if (batch.reset_to && parts > 1) {
    base = *batch.reset_to;
    entries.clear();
  }
  if (batch.truncate_from && parts > 1) {
    KEEL_ASSERT(*batch.truncate_from > base.position.index && *batch.truncate_from <= last().next(),
                "truncation starts outside the log");
    entries.resize(*batch.truncate_from - base.position.index - 1);
  }
  for (std::size_t i = 0; i < batch.entries.size() && i + 2 < parts; ++i) {
    KEEL_ASSERT(batch.entries[i].index == last().next(), "a write leaves a gap in the log");
    entries.push_back(batch.entries[i]);
  }
  if (batch.compact_to && parts > batch.entries.size() + 1) compact(*batch.compact_to);
}

Recovered Disk::recover() const {
  Recovered found;
  found.hard_state = hard_state;
  found.base = base;
  found.last = last();
  found.acknowledged = acknowledged;
  for (const Entry& entry : entries) {
    if (found.terms.empty() || found.terms.back().term != entry.term) found.terms.push_back({entry.index, entry.term});
    const bool configures = entry.kind == EntryKind::configuration || entry.kind == EntryKind::genesis;
    if (configures) found.configurations.push_back(entry);
  }
  return found;
}

}  // namespace keel::check
