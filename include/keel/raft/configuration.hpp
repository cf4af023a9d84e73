#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/base/history.hpp"
#include "keel/base/ids.hpp"
#include "keel/base/payload.hpp"
#include "keel/base/time.hpp"
#include "keel/raft/access.hpp"
#include "keel/raft/settings.hpp"

namespace keel {

// What a member may do. The numbers are part of the wire and disk formats.
enum class MemberRole : std::uint8_t {
  none = 0,     // not a member of this half of the configuration
  learner = 1,  // receives the log but has no vote
  voter = 2,
  // Votes and stores entries like a voter. Leads only when no other node can, until it has given one the entries that
  // it lacked.
  witness = 3,
};

inline constexpr std::uint8_t default_priority = 100;

// One server of the cluster.
struct Member {
  NodeId id;
  MemberRole role = MemberRole::voter;     // role in the new half
  MemberRole old_role = MemberRole::none;  // role in the old half; only meaningful while joint
  std::string address = {};  // where its transport listens; may change without changing the member's identity
  std::string data = {};     // a few bytes for the application, for example a client address
  // The configuration entry that added this member; 0 for first members. A member that was removed and added again has
  // a new value: its old data directory no longer counts. Set by Raft.
  Index added = {};
  // The member with the highest priority should lead: a leader hands over to one with a higher priority that is alive
  // and up to date. Elections ignore it, so it never delays one. A member that should not lead at all is a witness.
  std::uint8_t priority = default_priority;

  // The rest is set by Raft, from format level 2 on.

  // The data directory that is this member (NodeStatus::directory). Votes and acknowledgements count only from that
  // one. 0: not recorded yet; the leader records the first one that answers at `address`.
  Incarnation directory = {};
  // Of a learner that is joining: the role that it gets, from whichever leader, when it has caught up. A change that
  // names a role for the member cancels this.
  MemberRole wanted_role = MemberRole::none;
  // While joint: the old half had another directory under this id, which counts as absent there.
  bool replaced = false;

  bool operator==(const Member&) const = default;
};

// Changes one member, or adds one. What is not set stays as it is.
struct MemberChange {
  NodeId id;
  std::optional<MemberRole> role = {};  // `none` removes the member
  std::optional<std::string> address = {};
  std::optional<std::string> data = {};
  std::optional<std::uint8_t> priority = {};
  // Makes the change a join of this data directory (NodeStatus::directory of a node that was started with Node::join).
  // Needs format level 2. The node becomes a learner, and any leader gives it `role` once it has caught up: by default
  // that of a voter. If another directory has this id, the new one takes its place and by default its role, priority
  // and data. Repeating a join changes nothing.
  std::optional<Incarnation> directory = {};
  // While an id is held out of the cluster, adding it fails with `denied`, so its server does not return by itself. On a
  // Replica or Host, every removal holds its id out. False, set alone, admits the id again; with the role `none`, it
  // makes a removal that does not hold. True holds out an id that is not a member, or one that a bare Node removes.
  // Beyond `max_held_ids`, the oldest hold ends. Format level 1 has no holds.
  std::optional<bool> hold = {};

  bool operator==(const MemberChange&) const = default;
};

// Changes what all members share. What is not set stays as it is.
struct ClusterChange {
  std::optional<ClusterSettings> settings = {};    // replaces all settings, also those that it does not set
  std::optional<std::uint32_t> format_level = {};  // can only rise. The caller must know that every member can read it
  std::optional<AccessList> access = {};  // replaces the whole list, so use it with `expected`. Needs format level 2

  bool operator==(const ClusterChange&) const = default;
};

// The newest format that this version of Keel can read. Level 4 is final, because release 0.6 must read all that a
// cluster of that level writes. New bytes on disk or on the wire must wait for level 5.
inline constexpr std::uint16_t newest_format = 5;
// A leader with NodeOptions::start raises its cluster to this format level before it accepts a command. Every release
// that may run beside this one reads it.
inline constexpr std::uint16_t oldest_served_format = 4;
// From this format level on, configurations record each member's directory and the joins that are in progress.
inline constexpr std::uint16_t format_with_directories = 2;
// From this format level on, configurations record the cluster's history.
inline constexpr std::uint16_t format_with_histories = 3;
// From this format level on, hosts share their clocks and the versions of their state machines.
inline constexpr std::uint16_t format_with_host_facts = 4;
// From this format level on, configurations record the schema of a typed machine, and the version that its data needs.
inline constexpr std::uint16_t format_with_schemas = 4;
// From this format level on, configurations end with a list of tagged fields, such as `has_gate`.
inline constexpr std::uint16_t format_with_tagged_fields = 5;

// The position at which a restored cluster is to begin. Until its log has moved there, it takes no commands and no
// changes.
struct PendingStart {
  Term term;
  Index index;
  bool is_chosen = false;  // false: these are the highest that are known to be used, and the leader must choose higher

  bool operator==(const PendingStart&) const = default;
};

// The members of the cluster. Replicated as a log entry and in force as soon as it is appended (thesis 4.1). While
// `joint`, decisions need a majority of both halves (thesis 4.3).
struct Configuration {
  std::vector<Member> members;  // sorted by id, no duplicates
  bool joint = false;
  // The newest format that may be written to logs and sent to members. It rises by command, once all members run a
  // version that can read it; until then they can go back to the version before.
  std::uint32_t format_level = 1;
  ClusterSettings settings = {};
  // The entry that last changed anything but the Records. Set by Raft from format level 2 on; otherwise 0.
  Index changed_at = {};
  // The version of the state machine that all members have had (StateMachine::machine_version). Rises from format level
  // 2 on.
  std::uint32_t machine_version = 1;
  // Commands that no member applies (NodeOptions::skip_entry), ascending: the latest `max_skipped_entries`.
  std::vector<Index> skipped = {};
  AccessList access = {};
  // Set from format level 3 on. A restore or recovery writes the source and the lowest rank, and the first leader the
  // rest.
  HistoryRecord history = {};
  // For a typed machine, from format level 4 on: how many of the versions up to `machine_version` no command has used.
  // `machine_version` falls again if a member goes back to an earlier release.
  std::uint32_t unused_versions = 0;
  std::string schema = {};  // likewise: what its commands and its state may contain (docs/internals/formats.md)
  std::optional<PendingStart> pending_start = {};  // at any format level
  // From format level 5 on: commands may refer to data outside the log, so a member without an AppendGate does not run.
  bool has_gate = false;

  [[nodiscard]] const Member* find(NodeId id) const;
  // The version that the log and the snapshots need. It never falls, and a program with a lower one does not start.
  [[nodiscard]] std::uint32_t used_version() const { return machine_version - unused_versions; }
  bool operator==(const Configuration&) const = default;
};

// What a leader writes into the configuration without being asked. It changes no majority, so it needs no joint
// configuration.
struct Records {
  // The data directory with which the leader has met a member.
  struct Directory {
    NodeId member;
    Incarnation directory;
  };
  std::uint32_t format_level = 0;           // that the cluster was founded with; ignored unless it is higher
  std::vector<Directory> directories = {};  // like the rest, ignored below `format_with_directories`
  std::uint32_t machine_version = 0;        // that all members have; ignored unless it is higher
  Index skipped = {};                       // a command that no member may apply; 0: none
  bool requires_tls = false;                // the cluster was founded with TLS
  HistoryId history = {};                   // ignored if its number is 0, and below `format_with_histories`
  // These two are ignored below `format_with_schemas`.
  std::uint32_t offered_version = 0;  // that all members have, without being used; may be lower than before
  std::optional<std::string> schema = {};
  std::optional<PendingStart> pending_start = {};  // at any format level
  bool has_gate = false;                           // ignored if false, and below `format_with_tagged_fields`
};
[[nodiscard]] Configuration with_records(Configuration configuration, const Records& records);

// The first entry of every log, written once at bootstrap and identical on all first voters. Its constants never
// change.
struct Genesis {
  std::string cluster_name;
  Configuration configuration;
  std::uint32_t min_election_voters = 0;  // no election and no configuration with fewer voters

  [[nodiscard]] ClusterId cluster_id() const;
  bool operator==(const Genesis& other) const {
    return cluster_name == other.cluster_name && configuration == other.configuration &&
           min_election_voters == other.min_election_voters;
  }
};

// A genesis whose min_election_voters is a majority of its voters.
[[nodiscard]] Genesis make_genesis(std::string cluster_name, std::vector<Member> members);

inline constexpr std::size_t max_members = 64;
inline constexpr std::size_t max_skipped_entries = 32;
inline constexpr std::size_t max_schema_bytes = 64u << 10;
inline constexpr std::size_t max_name_bytes = 255;  // for a cluster name, an address or a member's data

// Fails with `invalid` and says what is wrong (no voter, duplicate id, id 0, too many members, text too long, ...).
[[nodiscard]] Result<void> validate(const Configuration& configuration);
[[nodiscard]] Result<void> validate(const Genesis& genesis);

// The joint configuration that leads from `current`, which is not joint, with these changes. `index`: of
// the entry that will contain it. Fails with `invalid` if nothing changes, the result would not be valid, or a member
// would get the address of another; with `wrong_version` for a join or a hold below format level 2; with `denied` if
// it adds an id that is held out.
[[nodiscard]] Result<Configuration> joint_configuration(const Configuration& current,
                                                        std::span<const MemberChange> changes, Index index,
                                                        const ClusterChange& cluster = {});
// The new half of a joint configuration.
[[nodiscard]] Configuration new_half(const Configuration& joint);

// The entries' payloads. Encoding needs valid input. Decoding accepts any bytes and fails with `corrupt` or
// `wrong_version`.
[[nodiscard]] Payload encode(const Configuration& configuration);
[[nodiscard]] Payload encode(const Genesis& genesis);
[[nodiscard]] Result<Configuration> decode_configuration(ByteView bytes);
[[nodiscard]] Result<Genesis> decode_genesis(ByteView bytes);

}  // namespace keel
