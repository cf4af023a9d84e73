#include "node/releases/era_watch.hpp"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

namespace keel {
namespace {

// In a quiet cluster, one of the last entries has the name.
constexpr std::uint64_t first_search_entries = 4;
constexpr std::uint64_t most_search_entries = 8 * EraWatch::entries_per_name;
constexpr std::size_t search_bytes = 1u << 20;  // per read

}  // namespace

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
  state.trust() = has_level ? Trust(options.release) : Trust();
  has_searched_ = false;
  searched_snapshot_ = {};
  search_.reset();
  applier.data_arrived();
}

void EraWatch::run() {
  if (!is_on_) return;
  follow_format_level();
  if (!is_guarded_) return;
  follow_restore();
  continue_search();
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
  const bool was_restored = std::exchange(restores_, state.restores()) != restores_;
  if (was_restored && is_mark_durable_) is_mark_awaited_ = false;
  const Index loading = restorer.installing();
  const Index searched = std::exchange(searched_snapshot_, loading);
  if (loading != Index() && loading != searched) return begin_search(loading);
  if (loading == Index() && (!has_searched_ || (was_restored && searched != applier.applied())))
    begin_search(applier.applied());
}

void EraWatch::begin_search(Index start) {
  has_searched_ = true;
  state.trust().forget_era();
  search_ = std::make_shared<Search>(Search{.start = start, .piece = {}, .next = {}});
  search_before(start, first_search_entries);
}

void EraWatch::search_before(Index last, std::uint64_t count) {
  const Index first = std::max(raft.log().first(), last - std::min(last.value(), count - 1));
  if (last < first || last > raft.log().last().index || search_->start - last > most_search_entries)
    return end_search();
  search_->piece = {first, last};
  search_->next = first;
}

void EraWatch::continue_search() {
  if (search_ == nullptr || std::exchange(search_->is_reading, true)) return;
  auto take = [this, search = search_](const Result<std::vector<Entry>>& found) {
    if (search != search_) return;
    node.wake();
    search->is_reading = false;
    if (!found || found->empty()) {
      search->name.reset();
      return end_search();
    }
    for (const Entry& entry : *found) {
      const std::optional<EraName> name = era_name_in(entry);
      if (name) std::tie(search->name, last_name_) = std::pair(name->release, entry.index);
    }
    const IndexRange piece = search->piece;
    search->next = found->back().index.next();
    if (search->next <= piece.last) return;
    search->name ? end_search() : search_before(piece.first.previous(), 4 * (search->next - piece.first));
  };
  log.read({search_->next, search_->piece.last}, search_bytes, node.completion(std::move(take)));
}

void EraWatch::end_search() {
  const auto name = std::exchange(search_, nullptr)->name;
  if (name) state.trust().found_era(*name);
  applier.data_arrived();
}

bool EraWatch::admits_with_care(const Entry& entry) {
  if (search_ != nullptr) return false;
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
  Trust& trust = state.trust();
  last_name_ = index;
  if (name.mark == EraMark::running && trust.era() == name.release) return true;
  if (index != applier.position().next()) return false;
  const bool is_forced = trust.is_forced_by(name.release, name.mark);
  const bool is_own = named_.index == index && raft.log().has(named_);
  if (is_forced && !is_own && !is_marked()) return false;
  trust.era_named(index, name.release, name.mark);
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
  if (!append({.method = std::to_underlying(mark), .digest = options.release})) return false;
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
