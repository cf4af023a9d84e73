#include "keel/replica/fencing.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace keel {
namespace {

// A node with an empty log takes anything higher for a faulty message (Raft::is_possible, Raft::is_credible), in every
// release. The new cluster needs one step of room below that.
constexpr std::uint64_t highest_first_index = (std::uint64_t{1} << 48) - fencing_index_step;
constexpr std::uint64_t highest_first_term = (std::uint64_t{1} << 32) - fencing_term_step;

}  // namespace

// With a step of 1000: the source 70 continues at 1070. If that cluster has given out 1085, the same source continues at 2070.
Result<LogPosition> fenced_position(LogPosition source, const FencingOptions& options) {
  if (options.keep_position && options.above != Index())
    return fail(ErrorCode::invalid, "a cluster cannot both keep its position and begin above another: choose one");
  if (options.keep_position) return source;
  const Index highest = std::max(source.index, options.above);
  const std::uint64_t gap = std::min(highest - source.index, highest_first_index) + fencing_index_step / 2;
  const std::uint64_t steps = (gap + fencing_index_step - 1) / fencing_index_step;
  const LogPosition fenced{source.term + steps * fencing_term_step, source.index + steps * fencing_index_step};
  if (std::max(highest, fenced.index) <= Index(highest_first_index) &&
      std::max(source.term, fenced.term) <= Term(highest_first_term))
    return fenced;
  return fail(ErrorCode::too_large,
              fmt::format("there is no room for higher fencing tokens after entry {} and term {}: check that index; or "
                          "make sure that the old cluster's tokens are accepted nowhere, and keep the position "
                          "(FencingOptions::keep_position)",
                          highest.value(), source.term.value()));
}

}  // namespace keel
