#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "hosts/log/log_survey.hpp"
#include "keel/storage/data_directory.hpp"
#include "server/group/platform.hpp"

namespace keel {

// What a stopped host has of one group.
struct StoppedGroup {
  enum class State : std::uint8_t {
    intact,
    restorable,  // parity restores all that is damaged
    uncertain,   // no damage shows, but a lost part of the log may have had its newest writes
    damaged,     // the group's log can be read up to `readable_until`
    lost,
  };

  GroupId id;
  State state = State::intact;
  std::string data;  // GroupInfo::data
  LogPosition last;
  Index snapshot;  // the index of the newest intact snapshot; 0: none
  Index readable_until;
  bool is_range = false;
  // The log starts after this entry, and no snapshot has those before. Only the database of the ranges can have them, or
  // a machine's own files. 0: the log and the snapshot are complete.
  Index needs_state_until = {};
};

// The directory of a keel::Host that does not run, and perhaps cannot. Blocks, and changes nothing there.
class StoppedHost {
 public:
  // Reads the whole shared log. `directory` must outlive the result. Errors: those of LogSurvey::run and
  // read_data_directory; `unsupported` if this is a Replica's directory.
  [[nodiscard]] static Result<std::unique_ptr<StoppedHost>> open(Disk& directory);
  StoppedHost(Disk& directory, const DirectoryIdentity& identity)
      : identity_(identity), survey_(directory, {identity.cluster, identity.group, identity.node}) {}

  [[nodiscard]] const DirectoryIdentity& identity() const { return identity_; }
  // The database of the ranges belongs to this. 0: not known.
  [[nodiscard]] Incarnation incarnation() const { return incarnation_; }
  [[nodiscard]] shared::LogSurvey& survey() { return survey_; }
  // Leaves out replicas that were removed, or never got their state.
  [[nodiscard]] const std::vector<StoppedGroup>& groups() const { return groups_; }
  // The catalogue's configuration, which includes the users; null if the catalogue's log cannot be read.
  [[nodiscard]] const Configuration* configuration() const { return configuration_.get(); }

 private:
  [[nodiscard]] Result<void> list_groups();

  const DirectoryIdentity identity_;
  Incarnation incarnation_;
  shared::LogSurvey survey_;
  std::vector<StoppedGroup> groups_;
  std::shared_ptr<const Configuration> configuration_;
};

// Copies all that can be read of the groups to a new directory, on which the host starts with its old options. The copy
// may lack votes. So it is the only host of a cluster with a random id, which no other host accepts; its groups are
// there to be backed up with their whole logs. The caller copies the database of the ranges. Errors: `exists`, `io`, `overloaded`.
[[nodiscard]] Result<void> salvage_host(Platform& platform, StoppedHost& host, const std::filesystem::path& directory);

}  // namespace keel
