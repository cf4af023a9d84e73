// Checks of log stores: what they are given, what they report as durable, and what they find when they open again.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "keel/sim/checks.hpp"
#include "sim/check/node_text.hpp"

namespace keel::sim {
namespace {

void reset(std::vector<Term>& terms, const std::optional<LogPosition>& to) {
  if (!to) return;
  terms.assign(to->index.value(), Term(0));
  if (!terms.empty()) terms.back() = to->term;
}

void truncate(std::vector<Term>& terms, const std::optional<Index>& from) {
  if (from && from->value() <= terms.size()) terms.resize(from->value() - 1);
}

}  // namespace

void SafetyChecks::found(NodeId node, const FoundSnapshots& found) {
  view(node).snapshots.clear();
  for (const SnapshotInfo& info : found.snapshots)
    saved(node, info);
}

void SafetyChecks::saved(NodeId node, const SnapshotInfo& info) {
  const Index index = info.base.position.index;
  view(node).snapshots.insert(index);
  if (expects(node, Trouble::machine_differs)) return;
  const auto [known, is_new] = snapshots_.emplace(index, info.checksum);
  if (!is_new && known->second != info.checksum) {
    violate("equal states",
            node_text(node) + "'s snapshot at index " + std::to_string(index.value()) + " differs from another node's");
  }
}

void SafetyChecks::check_compaction(NodeId node, Index up_to) {
  if (up_to <= Index(1)) return;  // the first entry changes no state
  const std::set<Index>& snapshots = view(node).snapshots;
  if (snapshots.lower_bound(up_to) != snapshots.end()) return;
  violate("compaction", node_text(node) + " drops entries up to index " + std::to_string(up_to.value()) +
                            " from its log, but has no snapshot of them");
}

void SafetyChecks::writes(NodeId node, const WriteBatch& batch) {
  View& store = view(node);
  Pending& pending = store.pending.emplace_back();
  const Term before = store.written.term;
  if (batch.hard_state) {
    const HardState& now = *batch.hard_state;
    const bool changed_vote =
        now.term == store.written.term && store.written.vote != nobody && now.vote != store.written.vote;
    if (now.term < store.written.term || changed_vote) {
      violate("monotony", node_text(node) + " writes term " + std::to_string(now.term.value()) + " and a vote for " +
                              node_text(now.vote) + " after term " + std::to_string(store.written.term.value()) +
                              " and a vote for " + node_text(store.written.vote));
    }
    store.written = now;
  }
  pending.hard_state = batch.hard_state;
  pending.truncate_from = batch.truncate_from;
  pending.notes = batch.notes;
  if (batch.compact_to) check_compaction(node, batch.compact_to->position.index);
  if (batch.reset_to) {
    const LogPosition base = batch.reset_to->position;
    check_compaction(node, base.index);
    if (loses_committed(node, base.index.next(), before)) {
      violate("state machine safety", node_text(node) + " replaces a log that had a committed entry after index " +
                                          std::to_string(base.index.value()));
    }
    pending.reset_to = base;
    replaces_after(store, base.index.previous());
    store.last_written = base.index;
  }
  if (batch.truncate_from) {
    pending.is_unjudged = true;
    pending.cuts_committed = loses_committed(node, *batch.truncate_from, before);
    store.last_written = batch.truncate_from->previous();
    if (!expects(node, Trouble::storage_rots)) judge_truncations(node);
  }
  for (const Entry& entry : batch.entries) {
    if (entry.index != store.last_written.next()) {
      violate("recovery", node_text(node) + " writes entry " + std::to_string(entry.index.value()) + " after entry " +
                              std::to_string(store.last_written.value()));
    }
    // The term of the previous entry, which is in this batch, in a pending one, or durable.
    Term previous = pending.terms.empty() ? Term(0) : pending.terms.back();
    if (pending.terms.empty() && batch.reset_to) {
      previous = batch.reset_to->position.term;
    } else if (pending.terms.empty() && store.pending.size() == 1 && !batch.truncate_from) {
      previous = durable_term(node, entry.index.previous()).value_or(Term(0));
    }
    note_entry(node, entry.index, previous, entry);
    pending.terms.push_back(entry.term);
    store.last_written = entry.index;
  }
}

// A node that gives up entries reports that in an event; every other truncation follows a leader. Events come at the
// end of the node's turn, after its writes, so a node that may find damage is judged when its step has ended.
void SafetyChecks::judge_truncations(NodeId node) {
  View& store = view(node);
  for (Pending& batch : store.pending) {
    if (!batch.truncate_from || !std::exchange(batch.is_unjudged, false)) continue;
    const Index first = *batch.truncate_from;
    batch.gives_up = store.given_up.contains(first);
    store.given_up.erase(store.given_up.lower_bound(first), store.given_up.end());
    // Acknowledgements of damaged entries may still be waiting. They stay valid, as for all entries that the node knows
    // to be missing.
    if (batch.gives_up) continue;
    if (batch.cuts_committed) {
      violate("state machine safety",
              node_text(node) + " truncates a committed entry from its log, at index " + std::to_string(first.value()));
    }
    replaces_after(store, first.previous());
  }
}

// The entries that replace those after `last` are not durable yet.
void SafetyChecks::replaces_after(View& store, Index last) {
  if (store.written.term != store.durable.hard_state.term) return;
  Kept& kept = store.kept[store.written.term];
  kept.last = std::min(kept.last, last);
}

// A node in an earlier term than the commit may truncate the entry: it follows an old leader, and its copy was not
// counted for the commit.
bool SafetyChecks::loses_committed(NodeId node, Index index, Term term) const {
  return index <= committed() && committed_[index.value() - 1].seen <= term &&
         durable_term(node, index) == committed_term(index);
}

void SafetyChecks::wrote(NodeId node) {
  View& store = view(node);
  if (store.pending.empty()) {
    return violate("recovery", node_text(node) + "'s store reports the end of a write that was never started");
  }
  judge_truncations(node);
  const Pending done = std::move(store.pending.front());
  store.pending.pop_front();
  Durable& durable = store.durable;
  if (done.hard_state) durable.hard_state = *done.hard_state;
  if (done.gives_up) give_up(store);
  reset(durable.terms, done.reset_to);
  truncate(durable.terms, done.truncate_from);
  durable.terms.insert(durable.terms.end(), done.terms.begin(), done.terms.end());
  if (done.notes) durable.notes = *done.notes;
  note_durable(store);
  if (store.admits && store.pending.empty() && store.missing == LostEntries::unnoticed)
    store.missing = LostEntries::known;
}

// From now on the node lacks entries that it has promised to keep, and knows it. They still count for commits, because
// the node votes for nobody who lacks them.
void SafetyChecks::give_up(View& store) {
  store.missing = LostEntries::known;
  store.acknowledged = std::max(store.acknowledged, store.durable.end());
  if (store.damaged.size() < store.durable.terms.size()) store.damaged = store.durable.terms;
}

void SafetyChecks::note_durable(View& view) {
  Kept& kept = view.kept[view.durable.hard_state.term];
  kept.vote = view.durable.hard_state.vote;
  kept.last = std::max(kept.last, durable_for_good(view));
  if (view.durable.end() >= view.acknowledged) view.missing = LostEntries::none;
}

// The last durable entry that no pending batch of the same term truncates. Within a term a node never truncates entries
// that it has acknowledged.
Index SafetyChecks::durable_for_good(const View& view) {
  Index last = view.durable.last();
  for (const Pending& batch : view.pending) {
    if (batch.hard_state && batch.hard_state->term != view.durable.hard_state.term) break;
    if (batch.reset_to) last = std::min(last, batch.reset_to->index.previous());
    if (batch.truncate_from) last = std::min(last, batch.truncate_from->previous());
  }
  return last;
}

void SafetyChecks::stopped(NodeId node) {
  view(node).before.reset();
  view(node).compared.reset();
  view(node).admits = false;
  view(node).given_up.clear();
}

bool SafetyChecks::agrees(const Durable& model, const Recovered& recovered) {
  if (model.hard_state != recovered.hard_state || model.last() != recovered.last) return false;
  if (model.notes != recovered.notes) return false;
  const auto run_at = [&](Index index) {
    return std::prev(std::ranges::upper_bound(recovered.terms, index, {}, &TermRun::first))->term;
  };
  for (Index index = recovered.base.position.index.next(); index <= recovered.last; ++index) {
    const Term expected = model.terms[static_cast<std::size_t>(index.value()) - 1];
    if (expected != Term(0) && run_at(index) != expected) return false;
  }
  return true;
}

// A crash leaves a prefix of the pending batches. Within a batch the order is: hard state, truncation, entries, notes.
std::optional<std::size_t> SafetyChecks::survived(Durable model, const std::deque<Pending>& pending,
                                                  const Recovered& recovered) {
  std::optional<std::size_t> found;
  if (agrees(model, recovered)) found = 0;
  for (std::size_t i = 0; i < pending.size(); ++i) {
    const Pending& batch = pending[i];
    if (batch.hard_state) model.hard_state = *batch.hard_state;
    if (agrees(model, recovered)) found = i;
    reset(model.terms, batch.reset_to);
    truncate(model.terms, batch.truncate_from);
    if (agrees(model, recovered)) found = i;
    for (const Term term : batch.terms) {
      model.terms.push_back(term);
      if (agrees(model, recovered)) found = i;
    }
    if (batch.notes) model.notes = *batch.notes;
    if (agrees(model, recovered)) found = i + 1;
  }
  return found;
}

void SafetyChecks::opened_damaged(NodeId node, const Recovered& rest) {
  View& store = view(node);
  if (!expects(node, Trouble::storage_rots)) violate("recovery", node_text(node) + " finds its log damaged");
  bool is_last = rest.hard_state == store.durable.hard_state;
  for (const Pending& batch : store.pending)
    is_last = is_last || rest.hard_state == batch.hard_state;
  if (store.known && (!is_last || rest.acknowledged < store.durable.end())) {
    violate("recovery", fmt::format("{}'s store has lost a promise together with its log: it remembers term {} and "
                                    "entries up to index {} of term {}, but had term {} and entries up to index {}",
                                    node_text(node), rest.hard_state.term.value(), rest.acknowledged.index.value(),
                                    rest.acknowledged.term.value(), store.durable.hard_state.term.value(),
                                    store.durable.last().value()));
  }
  give_up(store);
  store.known = true;
  store.pending.clear();
  store.durable = {rest.hard_state, {}, rest.notes};
  store.written = rest.hard_state;
  store.last_written = Index();
}

void SafetyChecks::opened(NodeId node, const Recovered& recovered) {
  View& store = view(node);
  const auto there = survived(store.durable, store.pending, recovered);
  if (store.known && there) {
    writes_survived_ += *there;
    writes_lost_ += store.pending.size() - *there;
  } else if (store.known) {
    violate("recovery",
            fmt::format("{}'s store opens with term {}, last index {}; before it stopped, the durable state was term "
                        "{}, last index {}, and {} batches were pending",
                        node_text(node), recovered.hard_state.term.value(), recovered.last.value(),
                        store.durable.hard_state.term.value(), store.durable.last().value(), store.pending.size()));
  }
  store.known = true;
  store.pending.clear();
  store.durable = {recovered.hard_state, {}, recovered.notes};
  reset(store.durable.terms, recovered.base.position);
  for (std::size_t run = 0; run < recovered.terms.size(); ++run) {
    const bool is_last = run + 1 == recovered.terms.size();
    const Index end = is_last ? recovered.last.next() : recovered.terms[run + 1].first;
    store.durable.terms.resize(end.value() - 1, recovered.terms[run].term);
  }
  store.written = recovered.hard_state;
  store.last_written = recovered.last;
  note_durable(store);
}

}  // namespace keel::sim
