// How a Raft begins: from what its log store has recovered, as a founder of a cluster, or as a joiner.
#include <algorithm>
#include <string>
#include <utility>

#include "core/base/assert.hpp"
#include "core/base/try.hpp"
#include "core/raft/max_term.hpp"
#include "keel/raft/raft.hpp"

namespace keel {
namespace {

std::unexpected<Error> contradiction(const std::string& what) {
  return fail(ErrorCode::corrupt, "the log store returned contradictory state: " + what +
                                      "; treat this node's data as lost (docs/guide/troubleshooting.md)");
}

// The start time is part of the seed, so that a restart with the same configured seed draws different numbers. Only
// these numbers distinguish replies to read requests of an earlier start from ours; accepting a late one would serve a
// stale read.
Random random_of(const RaftOptions& options, Instant now) {
  const auto moment = static_cast<std::uint64_t>(now.time_since_epoch().count());
  return Random(options.seed.drawn ^ Random(options.id.value()).next() ^ Random(~moment).next());
}

// The store may be user code, so check everything it returned.
Result<void> check(const Recovered& found) {
  const std::string end = "entry " + std::to_string(found.last.value());
  if (!found.untrusted.empty() && found.untrusted.front().first <= std::max(found.base.position.index, Index(1))) {
    return contradiction("the damaged entries include the first one, or entries before the log's base");
  }
  if (found.hard_state.term > max_term) return contradiction("the recorded term is implausibly high");
  const LogPosition base = found.base.position;
  if (found.last < base.index) return contradiction("the log ends at " + end + ", before its base");
  TermRun before{base.index, base.term};
  for (const TermRun& run : found.terms) {
    const bool first = &run == &found.terms.front();
    const bool follows = first ? run.first == base.index.next() && run.term >= before.term
                               : run.first > before.first && run.term > before.term;
    if (!follows || run.first > found.last) {
      return contradiction("the run of terms at entry " + std::to_string(run.first.value()) + " is out of order");
    }
    before = run;
  }
  if (found.terms.empty() && found.last > base.index) return contradiction(end + " has no term");
  if (before.term > found.hard_state.term)
    return contradiction(end + " has term " + std::to_string(before.term.value()) + ", higher than the recorded term " +
                         std::to_string(found.hard_state.term.value()));
  if (base.index > Index() && (found.base.genesis == nullptr || found.base.configuration == nullptr)) {
    return contradiction("the log starts after entry " + std::to_string(base.index.value()) +
                         " but has no configuration for that point");
  }
  const Log log(found);
  Index configured = base.index;
  for (const Entry& entry : found.configurations) {
    const std::string which = "the configuration at entry " + std::to_string(entry.index.value());
    if (entry.index <= configured || entry.index > found.last) return contradiction(which + " is out of order");
    const EntryKind fitting = entry.index == Index(1) ? EntryKind::genesis : EntryKind::configuration;
    if (entry.kind != fitting) return contradiction(which + " has the wrong entry kind");
    if (!log.has({entry.term, entry.index}))
      return contradiction(which + " has a different term than the log has there");
    configured = entry.index;
  }
  return {};
}

}  // namespace

Result<Raft> Raft::make(RaftOptions options, const Recovered& recovered, Instant now) {
  KEEL_TRY(validate(options));
  KEEL_TRY(check(recovered));
  KEEL_ASSIGN(auto configurations, Configurations::recover(recovered));

  Raft raft(options);
  raft.now_ = now;
  raft.random_ = random_of(options, now);
  raft.hard_state_ = recovered.hard_state;
  raft.log_ = Log(recovered);
  raft.writes_.start_at(recovered.last);
  raft.configurations_ = std::move(configurations);
  raft.commit_ = raft.applied_ = raft.apply_until_ = recovered.base.position.index;
  raft.vote_floor_ = recovered.acknowledged;
  raft.read_context_ = raft.random_.next() >> 1;  // ignores replies to read requests of an earlier start
  raft.apply_settings();
  raft.begin_doubt(recovered);
  raft.recall_promise(recovered);
  raft.reset_election_deadline();
  raft.has_input_ = true;
  if (raft.configurations_.has_any()) raft.out_.members = raft.configurations_.current();
  if (!recovered.untrusted.empty()) raft.lose_from(recovered.untrusted.front().first);
  return raft;
}

// No promise of this voter can become durable before its genesis entry, because writes become durable in order.
Result<Raft> Raft::bootstrap(RaftOptions options, const Genesis& genesis, Instant now) {
  KEEL_TRY(validate(genesis));
  if (genesis.configuration.find(options.id) == nullptr) {
    return fail(ErrorCode::invalid, "node " + std::to_string(options.id.value()) +
                                        " is not among the first members of this cluster: it cannot bootstrap, "
                                        "only join later");
  }
  auto made = make(options, Recovered{}, now);
  if (!made) return made;
  made->begin_log(genesis);
  return made;
}

void Raft::begin_log(const Genesis& genesis) {
  const Entry first{Index(1), Term(1), EntryKind::genesis, encode(genesis)};
  const auto taken = configurations_.append(first);
  KEEL_ASSERT(taken, "a valid genesis can be decoded");
  hard_state_ = {Term(1), nobody};
  writes_.save(hard_state_);
  log_.append(Entry(first));
  writes_.append(first);
  out_.members = configurations_.current();
  apply_settings();
}

Result<Raft> Raft::join(RaftOptions options, const Genesis& genesis, Instant now) {
  KEEL_TRY(validate(genesis));
  Recovered nothing;
  nothing.acknowledged = unknown_end;
  auto made = make(options, nothing, now);
  if (made) made->begin_log(genesis);
  return made;
}

}  // namespace keel
