#include "server/group/fencing.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "node/identity/first_position.hpp"

namespace keel {

Result<LogPosition> highest_used(LogPosition source, const FencingOptions& options) {
  if (options.keep_position && (options.above != Index() || options.above_term != Term()))
    return fail(ErrorCode::invalid, "a cluster cannot both keep its position and begin above another: choose one");
  const LogPosition used{std::max(source.term, options.above_term), std::max(source.index, options.above)};
  const bool has_room = used.index <= Index(most_fencing_steps * fencing_index_step) &&
                        used.term <= Term(most_fencing_steps * fencing_term_step);
  if (has_room || options.keep_position) return used;
  return fail(ErrorCode::too_large,
              fmt::format("there is no room for higher fencing tokens after entry {} and term {}: check that index; or "
                          "make sure that the old cluster's tokens are accepted nowhere, and keep the position "
                          "(`FencingOptions::keep_position`)",
                          used.index.value(), used.term.value()));
}

// Below format level 3 only the term's step tells clients which history is newer (node/identity/history_rank.hpp).
Result<LogPosition> highest_used(LogPosition source, const Configuration& old, const FencingOptions& options) {
  if (old.pending_start) source.term = std::max(source.term, old.pending_start->term);
  Result<LogPosition> used = highest_used(source, options);
  if (used && old.format_level < format_with_histories && !options.keep_position)
    used->term = Term(((used->term.value() / fencing_term_step) + 1) * fencing_term_step);
  return used;
}

bool may_be_imported_from(LogPosition first, LogPosition source, const FencingOptions& options) {
  const Result<LogPosition> used = highest_used(source, options);
  return used && (options.keep_position ? first == source : may_come_from(first, *used));
}

}  // namespace keel
