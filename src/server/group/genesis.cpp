#include "server/group/genesis.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "keel/storage/data_directory.hpp"
#include "server/group/invitation.hpp"

namespace keel {
namespace {

constexpr auto cannot_found = "this replica can only join a cluster, so leave out `Start::new_cluster`";

bool has_default_floor(const Genesis& genesis) {
  return genesis.min_election_voters == make_genesis({}, genesis.configuration.members).min_election_voters;
}

}  // namespace

std::string list_of(const std::vector<Member>& members) {
  std::string list;
  for (const Member& member : members)
    list += fmt::format("{}{}={}", list.empty() ? "" : ",", member.id.value(), member.address);
  return list;
}

std::vector<Member> members_of(const MemberAddresses& addresses) {
  std::vector<Member> members;
  members.reserve(addresses.size());
  for (const auto& [id, address] : addresses)
    members.push_back({.id = NodeId(id), .address = address});
  return members;
}

// Only the error `locked` names the directory already.
std::unexpected<Error> in_directory(const ReplicaOptions& options, Error error) {
  if (error.code != ErrorCode::locked) error.message = options.directory.string() + ": " + error.message;
  if (error.code == ErrorCode::io) error.code = ErrorCode::storage_failed;
  return std::unexpected(std::move(error));
}

Result<void> add_own_address(ReplicaOptions& options) {
  if (options.own_address.empty()) return {};
  if (const auto parsed = net::Address::parse(options.own_address); !parsed)
    return fail(ErrorCode::invalid, "`own_address`: " + parsed.error().message);
  if (const auto listed = options.members.find(options.id); listed != options.members.end()) {
    if (listed->second == options.own_address) return {};
    return fail(ErrorCode::invalid,
                fmt::format("`own_address` is {}, but the members have {} for id {}: correct one of them",
                            options.own_address, listed->second, options.id));
  }
  if (options.join_through.empty())
    return fail(ErrorCode::invalid,
                fmt::format("id {} is not among the members, so it needs `join_through`", options.id));
  if (options.first_members.empty()) options.first_members = options.members;
  if (options.start == Start::new_cluster) return fail(ErrorCode::invalid, cannot_found);
  if (options.first_members.empty()) options.start = Start::existing;
  options.members[options.id] = options.own_address;
  return {};
}

Result<void> settle_start(ReplicaOptions& options, bool is_joiner) {
  if (options.member_data.size() > max_name_bytes) {
    return fail(ErrorCode::invalid, fmt::format("`ReplicaOptions::member_data` has {} bytes, and may have at most {}",
                                                options.member_data.size(), max_name_bytes));
  }
  if (is_joiner || (options.cluster.empty() && !options.join_through.empty())) {
    if (options.start == Start::new_cluster) return fail(ErrorCode::invalid, cannot_found);
    options.start = Start::existing;
  }
  if (options.join_through.empty() || options.start != Start::existing) {
    KEEL_TRY(genesis_of(options));
  } else if (!options.members.contains(options.id)) {
    return fail(ErrorCode::invalid, fmt::format("id {} is not among the members: a replica that joins must give the "
                                                "address at which the others reach it, there or in `own_address`",
                                                options.id));
  }
  return {};
}

Result<Genesis> genesis_of(const ReplicaOptions& options) {
  const auto& members = options.first_members.empty() ? options.members : options.first_members;
  Genesis genesis = make_genesis(options.cluster, members_of(members));
  if (options.min_election_voters != 0) genesis.min_election_voters = options.min_election_voters;
  KEEL_TRY(validate(genesis));
  if (!options.members.contains(options.id)) {
    return fail(ErrorCode::invalid, fmt::format("id {} is not among the members", options.id));
  }
  return genesis;
}

Result<Genesis> ask_for_genesis(Platform& platform, const ReplicaOptions& options) {
  KEEL_ASSIGN(auto invitation, ask_for_invitation(platform, options));
  KEEL_TRY(check_address_is_free(invitation, NodeId(options.id), options.members.at(options.id)));
  const std::string& name = invitation.genesis.cluster_name;
  if (options.cluster.empty() || options.cluster == name) {
    KEEL_TRY(check_same_floor(invitation.genesis, options));
    return std::move(invitation.genesis);
  }
  return fail(ErrorCode::wrong_cluster, fmt::format("cannot join: this is cluster \"{}\", not \"{}\"",
                                                    escape_controls(name), escape_controls(options.cluster)));
}

Result<std::optional<Genesis>> find_genesis(Platform& platform, Disk& disk, ReplicaOptions& options) {
  const bool needs_data = options.join_through.empty();
  const auto owner = read_data_directory(disk);
  if (!owner && owner.error().code != ErrorCode::not_found) return in_directory(options, owner.error());
  if (needs_data && owner) return genesis_of(options);
  if (needs_data) {
    return in_directory(options,
                        {ErrorCode::not_found,
                         "no data here, and `Start::existing` founds no cluster: mount the disk; or, if the "
                         "data is lost, join the cluster through another node; or leave out that option to found one"});
  }
  std::optional<Genesis> genesis;
  if (!owner) {
    KEEL_ASSIGN(genesis, ask_for_genesis(platform, options));
  }
  if (options.cluster.empty()) options.cluster = owner ? owner->cluster_name : genesis->cluster_name;
  return genesis;
}

Result<void> check_same_floor(const Genesis& genesis, const ReplicaOptions& options) {
  if (options.min_election_voters == 0 || options.min_election_voters == genesis.min_election_voters) return {};
  return fail(
      ErrorCode::invalid,
      fmt::format(
          "min_election_voters is {0}, but the cluster was founded with {1}, which cannot change: set it to {1}",
          options.min_election_voters, genesis.min_election_voters));
}

void inherit_floor(Genesis& restored, const Genesis& source) {
  if (has_default_floor(source)) return;
  const auto voters = static_cast<std::uint32_t>(restored.configuration.members.size());
  restored.min_election_voters = std::min(source.min_election_voters, voters);
}

std::string describe_founders(const Genesis& genesis) {
  const std::vector<Member>& members = genesis.configuration.members;
  if (has_default_floor(genesis)) return list_of(members);
  return fmt::format("{} with min_election_voters {}", list_of(members), genesis.min_election_voters);
}

// As long as the members were never changed, a list with other ids most likely belongs to another cluster. A log that
// has just been begun from `first_members` knows only these.
Result<void> check_members(const Raft& raft, const ReplicaOptions& options) {
  const MemberAddresses& given = options.first_members.empty() ? options.members : options.first_members;
  const Configurations& configurations = raft.configurations();
  const std::vector<Member>& known = configurations.current()->members;
  const NodeId self = raft.options().id;
  if (configurations.changed_at() > Index(1) || configurations.current()->find(self) == nullptr) return {};
  if (std::ranges::equal(known, given, {}, &Member::id, [](const auto& member) { return NodeId(member.first); }))
    return {};
  return fail(
      ErrorCode::wrong_cluster,
      fmt::format("this data belongs to a cluster with members {}, which are not the members given ({}): use another "
                  "directory, or start the replica with the members it knows",
                  list_of(known), list_of(members_of(given))));
}

}  // namespace keel
