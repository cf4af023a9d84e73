#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "keel/port/snapshot_store.hpp"
#include "keel/replica.hpp"
#include "keel/replica/fencing.hpp"
#include "keel/replica/survivor_info.hpp"
#include "keel/storage/write_ahead_log.hpp"

namespace keel {

// The data directory of a replica that does not run. It stays locked for the life of this object and is never changed.
class Survivor {
 public:
  // Gets the number of bytes read or written so far, and about how many there are.
  using Progress = std::function<void(std::uint64_t done, std::uint64_t total)>;

  // Reads everything in the directory, and blocks meanwhile. Damage is no error as long as some state is left. Errors:
  // `not_found`: not a data directory, or without any data; `locked`: a replica runs on it; `corrupt`: no complete
  // state can be read; `wrong_version`, `io`.
  static Result<Survivor> open(const std::filesystem::path& directory, const Progress& progress = {});
  // The same for a replica with any log store. Only `directory` and `make_log` of its options are used. The store is
  // opened as at a start, which may complete its own journal, and stays open for the life of this object; nothing is
  // written to it.
  static Result<Survivor> open_replica(const ReplicaOptions& options, const Progress& progress = {});
  Survivor(Survivor&&) noexcept;
  Survivor& operator=(Survivor&&) = delete;
  ~Survivor();

  [[nodiscard]] const SurvivorInfo& info() const;

 private:
  struct State;
  friend Result<void> recover_replica(const ReplicaOptions&, const Survivor&, const Progress&, const RecoveryOptions&);
  explicit Survivor(std::unique_ptr<State> state);
  std::unique_ptr<State> state_;
};

// For a cluster that has lost a majority of its members for good. Makes the data directory of the first and only member
// of a new cluster, which has everything that the survivor has: every entry up to `info().last`, whether or not it was
// committed. What only the lost members had is lost. Blocks until everything is durable.
//
// The options are used as by `restore_replica`. `members` is this replica alone; others join later, as they join any
// cluster (ReplicaOptions::join_through). `directory` is absent or empty, and not the survivor's, which stays as it is.
// The log store may be of any kind, but must be empty. Start the replica with the same options.
//
// The new cluster has another id than the old one, whose members can never join by accident. The id follows from name
// and members, so if the old cluster began with the same ones, another name is needed.
//
// Entries keep their index, term, time and bytes. The first Replica::open applies them, and then continues at a
// much higher position. That needs a snapshot: a state machine without snapshots gets only the higher term.
//
// After a crash or an error no replica starts on the new directory; after an error it is empty. Errors: `invalid`
// options; `exists`: the directory or the log store is not empty, or the old cluster has the same id; `unsupported`:
// the survivor lacks its log; `corrupt`: the survivor's data was damaged since it was opened; `locked`, `overloaded`
// (no space), `io`; those of FencingOptions.
Result<void> recover_replica(const ReplicaOptions& options, const Survivor& from,
                             const Survivor::Progress& progress = {}, const RecoveryOptions& recovery = {});

}  // namespace keel
