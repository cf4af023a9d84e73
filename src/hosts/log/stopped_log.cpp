#include "hosts/log/stopped_log.hpp"

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "stores/storage/wal/wal_correct.hpp"
#include "stores/storage/wal/wal_recovery.hpp"

namespace keel::shared {

std::string with_file_name(std::string_view message) {
  const std::string_view word = message.substr(0, message.find_first_of(" :"));
  const bool names_file = word == vote_file_name || word == notes_file_name || segment_sequence(word);
  return fmt::format("{}{}{}", prefix_of_shared_log, names_file ? "" : "*: ", message);
}

Result<Recovered> StoppedLog::open(SealedSegments sealed) {
  KEEL_ASSIGN(mark_, read_mark(directory_, owner_.cluster));
  KEEL_TRY(check_files_exist());
  KEEL_TRY(restored_.restore(sealed, mark_.trailer));
  auto log = recover_log(restored_, owner_);
  if (!log && log.error().code == ErrorCode::corrupt && correct_flipped_bits(restored_).value_or(0) > 0)
    log = recover_log(restored_, owner_);
  if (!log) return std::unexpected(std::move(log).error());
  if (log->report.doubt.end == LogEnd::lost)
    return fail(ErrorCode::corrupt, "the end of the log of the groups is lost");
  if (log->report.last >= mark_.reached) return std::move(log->report);
  return fail(ErrorCode::corrupt,
              fmt::format("the log of the groups ends at its entry {}, but had reached entry {}: these files are an "
                          "older copy, or the newest ones are missing or damaged",
                          log->report.last.value(), mark_.reached.value()));
}

// Release 0.3 wrote no mark. But a first start makes the files of both logs before the catalogue has a second entry.
Result<void> StoppedLog::check_files_exist() {
  KEEL_ASSIGN(const auto has_files, has_log_files(files_));
  if (has_files) return {};
  if (mark_.reached == Index()) {
    const auto catalogue = recover_log(directory_, {owner_.cluster, catalogue_group, owner_.node});
    if (!catalogue && catalogue.error().code != ErrorCode::corrupt) return std::unexpected(catalogue.error());
    if (catalogue && catalogue->report.last <= Index(1)) return {};
  }
  return fail(ErrorCode::corrupt, "this host has run before, but the log of its groups is missing");
}

}  // namespace keel::shared
