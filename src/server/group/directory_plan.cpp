#include "server/group/directory_plan.hpp"

#include <fmt/format.h>

#include "server/group/store_record.hpp"
#include "stores/storage/snapshot/snapshot_format.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel {
namespace {

constexpr auto other_store_text =
    "this directory has a write-ahead log, and the store from `make_log` is empty: start without `make_log`. To change "
    "the store, let this node join with an empty directory. If it was just restored, restore it again";
constexpr auto lost_log_text =
    "this replica has had data (see the file '{}'), but its log store is empty: start it with the `make_log` and the "
    "database that it had. If its log is lost, let it join with an empty directory, or restore a backup";
constexpr auto other_genesis_text =
    "this directory was created for a cluster with other initial members or addresses, and has no log. If it had "
    "another log store, start with that `make_log`. If its first start did not finish, start the replica with those "
    "members, or with an empty directory";

}  // namespace

DirectoryMarkers find_markers(Platform& platform, const std::filesystem::path& directory) {
  return {
      .identity = platform.has_file(directory / "identity"),
      .correcting = platform.has_file(directory / correcting_file),
      .unstarted = platform.has_file(directory / unstarted_file),
      .next_index = platform.has_file(directory / next_index_file),
      .emptying = platform.has_file(directory / setting_aside_file) || platform.has_file(directory / discarding_file),
      .answer = platform.has_file(directory / answer_file)};
}

bool is_log_file(std::string_view name) {
  return name == vote_file_name || name == notes_file_name || segment_sequence(name);
}

DirectoryFiles classify_files(const std::vector<std::string>& names) {
  DirectoryFiles files;
  for (const std::string& name : names) {
    if (name == vote_file_name || segment_sequence(name)) files.has_log = true;
    if (name == moved_log_file) files.has_used_store = true;
    const bool shows_data = name == moved_log_file || name == next_index_file || snapshot_number(name);
    if (shows_data && files.sign_of_data.empty()) files.sign_of_data = name;
  }
  return files;
}

StartIntent intent_of(const ReplicaOptions& options) {
  const bool has_only_peers = options.join_through.empty() && options.members.size() > 1;
  return {.uses_store = options.make_log != nullptr, .seeks = options.start != Start::existing || has_only_peers};
}

Preparation plan_preparation(StartIntent intent, DirectoryMarkers found) {
  return {.finishes_emptying = found.emptying,
          .drops_answer = found.answer && !intent.seeks,
          .finishes_correction = found.correcting && intent.seeks && !intent.uses_store,
          .moves_log = found.unstarted,
          .replays_log = found.next_index,
          .fits_directory = intent.seeks};
}

// The first rule that applies decides.
Result<OpeningStep> plan_opening(const DirectoryFacts& facts) {
  const bool joins = facts.can_join;
  const bool uses_store = facts.intent.uses_store;
  const DirectoryFiles& files = facts.files;
  const bool had_data = !files.sign_of_data.empty();
  const auto lost_log = [&] { return fail(ErrorCode::invalid, fmt::format(lost_log_text, files.sign_of_data)); };

  if (!facts.is_log_empty) {
    if (uses_store || files.has_log) return OpeningStep::resume;
    // Resuming would create an empty write-ahead log, so these refusals come first.
    if (files.has_used_store) return lost_log();  // a member that has joined would join again, and replace itself
    if (!joins && had_data) return lost_log();
    if (!joins && facts.genesis == GenesisFit::other) return fail(ErrorCode::wrong_cluster, other_genesis_text);
    return OpeningStep::resume;
  }
  if (uses_store && files.has_log) return fail(ErrorCode::invalid, other_store_text);
  if (!joins && had_data) return lost_log();
  if (facts.genesis == GenesisFit::unknown) return OpeningStep::ask;  // the first start ended before it wrote a log
  if (facts.genesis == GenesisFit::other) return fail(ErrorCode::wrong_cluster, other_genesis_text);
  return OpeningStep::join;
}

}  // namespace keel
