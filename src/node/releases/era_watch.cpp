#include "node/releases/era_watch.hpp"

#include <algorithm>
#include <utility>

namespace keel {

EraWatch::EraWatch(const EraWatchNeeds& needs) : EraWatchNeeds(needs) {
  follow_format_level();
  // The node writes its notes when it starts.
  bool& is_marked = metadata.edit().recovery_state.may_differ;
  is_marked = is_marked && is_guarded_ && !stack.is_in_memory && applier.applied() > Index();
  if (is_marked) state.trust().doubt(applier.applied(), applier.applied() <= options.accept_results_up_to);
  state.release().is_compared = !stack.is_in_memory && !is_marked;
}

void EraWatch::follow_format_level() {
  const bool has_level = is_on_ && raft.configurations().current()->format_level >= format_with_host_facts;
  state.release().awaits_level = is_on_ && !has_level;
  if (std::exchange(is_guarded_, has_level) == has_level) return;
  state.trust() = has_level ? StateTrust(options.release) : StateTrust();
  has_searched_ = false;
  searched_snapshot_ = {};
  search_.cancel();
  applier.data_arrived();
}

void EraWatch::run() {
  if (!is_on_) return;
  follow_format_level();
  if (!is_guarded_) return;
  follow_restore();
  if (state.trust().is_trusted() && restorer.has_state() && !state.is_broken()) make_trust_durable();
}

// The next start must not replay what has made the state provisional, or what the operator has accepted. A database
// also holds the notes, so its state is durable before the end of its mark is.
void EraWatch::make_trust_durable() {
  bool& is_marked = metadata.edit().recovery_state.may_differ;
  if (!is_mark_awaited_ && !applier.is_applying() && std::exchange(is_marked, false)) metadata.write();
  const Index doubtful = std::max(state.trust().last_foreign(), accepted());
  const bool is_saved = !stack.is_in_memory || doubtful <= std::max(snapshot_set.newest(), saved_after_);
  if (is_saved || !state.trust().runs_era() || applier.position() < doubtful) return;
  saved_after_ = doubtful;
  snapshotter.want(doubtful);
}

// The search runs while the snapshot is being loaded, so that a leader need not hold commands for that long.
void EraWatch::follow_restore() {
  const bool was_restored = std::exchange(restores_, state.restores()) != state.restores();
  if (was_restored) loaded_ = applier.applied();
  if (was_restored && is_mark_durable_) is_mark_awaited_ = false;
  const Index loading = restorer.installing();
  const Index searched = std::exchange(searched_snapshot_, loading);
  const Index start = loading != Index() ? loading : applier.applied();
  if (start != searched && (loading != Index() || was_restored)) has_searched_ = false;
  if (!std::exchange(has_searched_, true)) {
    state.trust().forget_era();
    search_.begin(start);
  }
  const auto outcome = search_.run();
  if (!outcome) return;
  applier.data_arrived();
  if (!outcome->found) return;
  last_name_ = outcome->found->index;
  state.trust().found_era(era_name_in(*outcome->found).value_or(EraName()).release);
}

bool EraWatch::admits_with_care(const Entry& entry) {
  if (search_.is_busy()) return false;
  if (const auto name = era_name_in(entry)) return admits_name(entry.index, *name);
  if (!reaches_machine(entry.kind) || state.trust().runs_era()) return true;
  if (raft.configurations().at(std::max(entry.index, state.reported()))->format_level < format_with_host_facts)
    return true;
  if (!is_marked()) return false;
  state.trust().executes(entry.index);
  return true;
}

// A new name begins a batch, so that the results before it are judged by the era in which they were given.
bool EraWatch::admits_name(Index index, const EraName& name) {
  StateTrust& trust = state.trust();
  last_name_ = index;
  if (name.mark == EraMark::running && trust.era() == name.release) return true;
  if (index != applier.position().next()) return false;
  const bool is_forced = trust.is_forced_by(name.release, name.mark);
  const bool is_own = named_.index == index && raft.log().has(named_);
  if (is_forced && !is_own && !is_marked()) return false;
  trust.era_named(index, name.release, name.mark, stack.is_in_memory && name.base == EraName::base_of(loaded_));
  if (is_forced && is_own) trust.matched(index);
  if (is_forced && stack.is_in_memory) state.release().is_compared = false;
  node.steady().end();
  return true;
}

bool EraWatch::is_marked() {
  if (stack.is_in_memory) return true;
  if (!std::exchange(metadata.edit().recovery_state.may_differ, true)) {
    is_mark_durable_ = false;
    metadata.write([this] {
      is_mark_durable_ = true;
      applier.data_arrived();
    });
  }
  is_mark_awaited_ = !is_mark_durable_;
  return is_mark_durable_;
}

bool EraWatch::append(const ResultReport& report) {
  return space.fits(SpaceUse::deletion) && proposer.propose(EntryKind::check, encode(report), {}, std::nullopt);
}

bool EraWatch::name_era(EraMark mark) {
  const std::uint32_t base = mark == EraMark::running ? 0 : EraName::base_of(std::max(snapshot_set.newest(), loaded_));
  if (!append(report_of({options.release, mark, base}))) return false;
  named_ = raft.log().last();
  if (mark != EraMark::running) state.release().era_entry = named_;
  return true;
}

void EraWatch::peer_needs_name(Index after) {
  if (decides() && (named_.term != raft.term() || named_.index <= after)) name_era(EraMark::running);
}

void EraWatch::leader_records_nothing() {
  if (!is_guarded_ || !has_applied_term() || applier.is_applying()) return;
  state.trust().era_named(applier.position(), options.release, EraMark::begins);
  state.trust().matched(applier.position());
  node.wake();
}

}  // namespace keel
