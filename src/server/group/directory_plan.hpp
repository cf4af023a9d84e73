// Decides what the start of a Replica, or of a Host's catalogue, does with its data directory. The `plan` functions are
// pure. Apart from its options, certificates and ports, a start can be refused in these places:
//
//   multi/both_logs.hpp    a host lacks one of its two logs
//   plan_preparation       refuses nothing, but the work that it names can fail
//   start/start_steps.hpp  a store without LogStore::set_aside would have to be emptied
//   genesis.hpp            the options and the other members name no cluster to found or join
//   data_directory.hpp     the directory is locked, has another owner or format, or has no intact identity
//   plan_opening           the directory does not fit its empty log
//   store_record.hpp       the store from `make_log` belongs to another directory
//   the stores             a file of the log or a snapshot belongs to another cluster or node
//   node/start_plan.hpp    log, snapshots and state machine do not fit together, the directory is outdated or damaged,
//                          or the program's format, version or schema does not fit
//   genesis.hpp            the log's first members or `min_election_voters` are not those of the options
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "keel/replica/options.hpp"
#include "server/group/platform.hpp"

namespace keel {

// Releases up to 0.6 wrote this while they reset a directory: see server/process/correction.hpp.
inline constexpr std::string_view correcting_file = "correcting";
// A restore or recovery has left a write-ahead log that no node has used. It moves into the store from `make_log`.
inline constexpr std::string_view unstarted_file = "unstarted";
// The log has entries of the old cluster. They are applied, and the state continues at this index: see replay.hpp.
inline constexpr std::string_view next_index_file = "next-index";
// These two exist while `fit_directory` renames or removes the directory's data.
inline constexpr std::string_view setting_aside_file = "setting-aside";
inline constexpr std::string_view discarding_file = "discarding";
// The answer of another server, for which this node must start again.
inline constexpr std::string_view answer_file = "start-answer";

// Which files exist. This is known before the directory is created or locked.
struct DirectoryMarkers {
  bool identity = false;
  bool correcting = false;
  bool unstarted = false;
  bool next_index = false;
  bool emptying = false;  // setting aside or discarding
  bool answer = false;
};
[[nodiscard]] DirectoryMarkers find_markers(Platform& platform, const std::filesystem::path& directory);

// Whether the file is a part of a write-ahead log.
[[nodiscard]] bool is_log_file(std::string_view name);

// What the names in a locked directory say about its log.
struct DirectoryFiles {
  bool has_log = false;           // a write-ahead log
  bool has_used_store = false;    // its log is in a store from `make_log`: see store_record.hpp
  std::string sign_of_data = {};  // a file that only a replica with data has; empty if there is none
};
[[nodiscard]] DirectoryFiles classify_files(const std::vector<std::string>& names);

// What the options ask for.
struct StartIntent {
  bool uses_store = false;  // ReplicaOptions::make_log
  // A ClusterSeeker decides how the node gets into its cluster. Otherwise the node can only join, and has either admin
  // ports to join through, or nobody to ask.
  bool seeks = false;
};
[[nodiscard]] StartIntent intent_of(const ReplicaOptions& options);

// The work that comes before the directory is opened, in its order.
struct Preparation {
  bool finishes_emptying = false;
  bool drops_answer = false;
  bool finishes_correction = false;
  bool moves_log = false;
  bool replays_log = false;
  bool fits_directory = false;
};
[[nodiscard]] Preparation plan_preparation(StartIntent intent, DirectoryMarkers found);

// How the genesis from the options or from the other members compares with the directory's identity.
enum class GenesisFit : std::uint8_t { unknown, same, other };

struct DirectoryFacts {
  StartIntent intent;
  DirectoryFiles files;
  GenesisFit genesis = GenesisFit::unknown;
  bool is_log_empty = false;  // OpeningStep::resume has found that
  bool can_join = false;      // a leader can replace what the directory has lost
};

enum class OpeningStep : std::uint8_t {
  resume,  // plan again if the log turns out to be empty
  ask,     // the other members for the genesis, and plan again
  join,    // also a founder begins like this
};
[[nodiscard]] Result<OpeningStep> plan_opening(const DirectoryFacts& facts);

}  // namespace keel
