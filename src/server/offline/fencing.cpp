#include "keel/replica/fencing.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "node/identity/history_rank.hpp"
#include "server/offline/fencing.hpp"

namespace keel {
namespace {

// A node with an empty log takes an index above 2^48 or a term above 2^32 for a faulty message (Raft::is_possible,
// Raft::is_credible), in every release. The new cluster needs one step of room below these limits.
constexpr std::uint64_t highest_first_index = (std::uint64_t{1} << 48) - fencing_index_step;
constexpr std::uint64_t highest_first_term = (std::uint64_t{1} << 32) - fencing_term_step;
static_assert(terms_per_rank == fencing_term_step);

// How many steps take `from` at least half a step beyond `other`. `most` keeps the sums from overflowing.
std::uint64_t steps_beyond(std::uint64_t from, std::uint64_t other, std::uint64_t step, std::uint64_t most) {
  const std::uint64_t gap = std::min(std::max(from, other) - from, most) + (step / 2);
  return (gap + step - 1) / step;
}

}  // namespace

// With a step of 1000: the source 70 continues at 1070. If that cluster has given out 1085, the same source continues
// at 2070.
Result<LogPosition> fenced_position(LogPosition source, const FencingOptions& options) {
  if (options.keep_position && (options.above != Index() || options.above_term != Term()))
    return fail(ErrorCode::invalid, "a cluster cannot both keep its position and begin above another: choose one");
  if (options.keep_position) return source;
  const Index highest = std::max(source.index, options.above);
  const Term highest_term = std::max(source.term, options.above_term);
  // After a recovery without snapshots the terms are some steps ahead. The index catches up, so that `above` covers the
  // terms too.
  const std::uint64_t term_steps = std::min(source.term.value(), highest_first_term) / fencing_term_step;
  const std::uint64_t index_steps = std::min(term_steps, source.index.value() / fencing_index_step);
  const Index level = source.index + ((term_steps - index_steps) * fencing_index_step);
  const std::uint64_t steps =
      std::max(steps_beyond(level.value(), highest.value(), fencing_index_step, highest_first_index),
               steps_beyond(source.term.value(), highest_term.value(), fencing_term_step, highest_first_term));
  const LogPosition fenced{source.term + (steps * fencing_term_step), level + (steps * fencing_index_step)};
  if (std::max(highest, fenced.index) <= Index(highest_first_index) &&
      std::max(highest_term, fenced.term) <= Term(highest_first_term))
    return fenced;
  return fail(ErrorCode::too_large,
              fmt::format("there is no room for higher fencing tokens after entry {} and term {}: check that index; or "
                          "make sure that the old cluster's tokens are accepted nowhere, and keep the position "
                          "(`FencingOptions::keep_position`)",
                          highest.value(), highest_term.value()));
}

FencingOptions fencing_for_recovery(const SurvivorInfo& survivor, FencingOptions options) {
  if (options.above != Index() && !survivor.snapshot)
    options.above_term = std::max(options.above_term, survivor.term + fencing_term_step);
  return options;
}

}  // namespace keel
