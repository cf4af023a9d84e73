// Which cluster a replica belongs to: what its options, its directory and the other members say about that.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "keel/replica/options.hpp"
#include "server/group/platform.hpp"

namespace keel {

// As in ReplicaOptions::members.
using MemberAddresses = std::map<std::uint64_t, std::string>;
[[nodiscard]] std::vector<Member> members_of(const MemberAddresses& addresses);
// "1=10.0.0.1:7101,2=10.0.0.2:7101"
[[nodiscard]] std::string list_of(const std::vector<Member>& members);

// Adds the directory to the error of a component, which reports only file names.
[[nodiscard]] std::unexpected<Error> in_directory(const ReplicaOptions& options, Error error);

// Adds `own_address` to `members`, but not to the first members. Error: `invalid`.
[[nodiscard]] Result<void> add_own_address(ReplicaOptions& options);
// Sets Start::existing if the other options rule out a founding. Error: `invalid` if they neither found nor join a
// cluster.
[[nodiscard]] Result<void> settle_start(ReplicaOptions& options, bool is_joiner);

// The first entry of the log of a new cluster with these members. Error: `invalid`.
[[nodiscard]] Result<Genesis> genesis_of(const ReplicaOptions& options);
// The first entry of the log of the cluster in ReplicaOptions::join_through. Blocks.
[[nodiscard]] Result<Genesis> ask_for_genesis(Platform& platform, const ReplicaOptions& options);
// For a replica without StartIntent::seeks. Returns the result of `genesis_of` or `ask_for_genesis`; nullopt for a
// joining replica whose directory already has an identity. Fills in the cluster's name if that is not given.
[[nodiscard]] Result<std::optional<Genesis>> find_genesis(Platform& platform, Disk& disk, ReplicaOptions& options);

// Error: `invalid` if the options ask for another `min_election_voters` than the cluster has.
[[nodiscard]] Result<void> check_same_floor(const Genesis& genesis, const ReplicaOptions& options);
// Takes over a `min_election_voters` that was not the default, as far as `restored` has that many members.
void inherit_floor(Genesis& restored, const Genesis& source);
// The first members, and `min_election_voters` unless it is the default.
[[nodiscard]] std::string describe_founders(const Genesis& genesis);

// Error: `wrong_cluster` if the log is most likely that of another cluster.
[[nodiscard]] Result<void> check_members(const Raft& raft, const ReplicaOptions& options);

}  // namespace keel
