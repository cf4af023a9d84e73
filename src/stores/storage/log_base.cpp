#include "stores/storage/log_base.hpp"

#include <fmt/format.h>

#include "core/base/try.hpp"

namespace keel {

Result<void> take_configuration(LogBase& base, const Entry& entry) {
  if (entry.kind == EntryKind::genesis) {
    KEEL_ASSIGN(auto genesis, decode_genesis(entry.payload.bytes()));
    base.genesis = std::make_shared<const Genesis>(std::move(genesis));
    base.configuration = std::shared_ptr<const Configuration>(base.genesis, &base.genesis->configuration);
    return {};
  }
  KEEL_ASSIGN(auto configuration, decode_configuration(entry.payload.bytes()));
  base.configuration = std::make_shared<const Configuration>(std::move(configuration));
  return {};
}

Result<void> check_in_log(Index first, IndexRange entries) {
  if (first < entries.first) {
    return fail(ErrorCode::compacted,
                fmt::format("entry {} was compacted: the log starts at {}", first.value(), entries.first.value()));
  }
  if (first <= entries.last) return {};
  return fail(ErrorCode::not_found,
              fmt::format("entry {} is after the end of the log at {}", first.value(), entries.last.value()));
}

void add_term(std::vector<TermRun>& runs, Index index, Term term) {
  if (runs.empty() || runs.back().term != term) runs.push_back({index, term});
}

}  // namespace keel
