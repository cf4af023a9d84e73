// What hosts write down about groups: in the catalogue, in a parent's log, and beside each replica.
//
// A record is u8 format 1, and the members that RecordFormat in records.cpp lists. Enumerators and flags take a byte;
// texts, lists and maps begin with a u32 count. A KeyRange is two texts of at most 4 KiB: the first key, and the end or
// an empty text. Members of later format levels follow at the end, each only if it or a later one is set. So a record
// without them has the bytes of 0.3.
//
//   record    may end with
//   --------  ---------------------------------------------------------------------------------------------------
//   Origin    `range`; `second_parent`. An Origin inside another record leaves both to that record
//   Label     `needs_other_voters`; the origin's `range`; its `second_parent`
//   Request   `is_planned`; `range`
//   Listings  `refused_on` with `removed_origins`; `declared` with `sessions`; `retired`; `placement`; a map from each
//             range's group to its first and its present bounds; `programs` with a map of `min_election_voters`;
//             a map from groups to their `second_parent` and `emptiness`
//   HostHeartbeat      `clock`
//
// An Origin, Label or Request with a `min_election_voters` has format 2: that u32, followed by the fields of format 1.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "keel/replica/groups.hpp"

namespace keel::multi {

using Hosts = std::vector<NodeId>;  // ascending

// All that the first replicas of a group must agree on. It never changes.
struct Origin {
  GroupId group;
  std::string data = {};
  GroupId parent = {};
  Hosts founders = {};
  Index created = {};  // the catalogue entry that has created the group
  // The keys with which a range begins. From format level 3 on, and stored only if it is set.
  std::optional<KeyRange> range = {};
  std::uint32_t min_election_voters = 0;  // as in NewGroup. From format level 4 on, and stored only if it is set
  GroupId second_parent = {};             // of a merge: the range after `parent`. Likewise

  [[nodiscard]] bool is_merge() const { return second_parent != GroupId(); }
  [[nodiscard]] bool has_parent(GroupId id) const { return id != GroupId() && (id == parent || id == second_parent); }
  [[nodiscard]] GroupInfo info() const { return {group.value(), data, parent.value()}; }
  bool operator==(const Origin&) const = default;
};

// A group's snapshot has the Origin::created of its last split, in so many bytes.
inline constexpr std::size_t split_head_bytes = sizeof(std::uint64_t);

// The entry of the parent's log that has made a child. The child's log continues after it, so the ids of its sessions
// stay unique. An imported group has a Birth too.
struct Birth {
  LogPosition position;
  WallTime time{};
  std::uint32_t machine_version = 1;

  bool operator==(const Birth&) const = default;
};

// A replica's label in the shared log. The label stays when the replica is removed, so that the same replica cannot be
// created again without its vote. Its origin then has only the group, unless the StateDeleter still needs the rest.
struct Label {
  enum class State : std::uint8_t { unborn, live, removed };  // unborn: the child's state is being saved

  State state = State::live;
  Index since;  // the entry of the catalogue that has put this replica here
  Origin origin = {};
  Birth birth = {};  // only of a child's first replicas
  // This replica has imported a group of several voters, and takes no commands while it is the only one. From format
  // level 3 on, and stored only if it is set.
  bool needs_other_voters = false;

  [[nodiscard]] bool is_founder() const { return since == origin.created; }
  bool operator==(const Label&) const = default;
};

// How far a range is on its way to a merge: see RangeMerger.
enum class Emptiness : std::uint8_t {
  unknown,
  reported,  // by the range's leader. The range may have got keys since
  merged,    // another range has the keys. This group stays only until callers and consumers have left it
};

// A group in the catalogue.
struct Listing {
  Origin origin;
  Hosts voters = {};  // the voters that the group should have
  // Label::since of each host that must keep a replica: the voters, and the hosts that are leaving.
  std::map<NodeId, Index> holders = {};
  Index changed_at = {};   // the last change of `voters` or `holders`; 0 once the group's own members agree
  NodeId moved_from = {};  // the last move, to recognize its repetition
  NodeId moved_to = {};
  // The group that is being split off, or the merge or import that is to replace this group. Such an import has the same
  // bounds, and its origin has no parent.
  GroupId child = {};
  // Set for a child or an imported group, until a majority of its founders has its state.
  bool is_unborn = false;
  Hosts born_on = {};  // for the parent of an open merge: the hosts that have found it empty
  Birth birth = {};
  std::optional<KeyRange> range = origin.range;  // the keys that a range has after its splits
  Emptiness emptiness = Emptiness::unknown;

  [[nodiscard]] bool was_merged() const { return emptiness == Emptiness::merged; }
  [[nodiscard]] bool is_moving() const { return holders.size() > voters.size(); }
  [[nodiscard]] bool is_changing() const { return changed_at != Index() || child != GroupId() || is_unborn; }
  bool operator==(const Listing&) const = default;
};

// A command for the catalogue. Every request is safe to repeat.
struct Request {
  enum class Kind : std::uint8_t {
    enrol,   // host `from` has the shared log with the id `number`
    create,  // `number` is the limit on groups
    move,
    settle,  // the members are those of `version`
    split,   // `group` is the child; `number` as for `create`
    // Host `from` has the child that was created at `version`. For a merge, its replica of `parent` is empty at `birth`.
    born,
    // A state machine has refused to give or take the state of `group`. `number` is the error's code, and `data` its
    // message. `from` names the host if other hosts may have another result.
    refuse,
    remove,
    // As `create`, but host `from` alone begins the group, at `birth`. From format level 4 on, it replaces `parent`.
    import_backup,
    declare,  // from format level 3 on: host `from` has the SessionChoice `number`; `voters` are those of the catalogue
    end_move,  // from format level 3 on: as `settle`, but other replicas are still being rebuilt
    // From format level 3 on: the hosts in `voters` are about to be removed. Only a creation, import or move whose
    // `version` is at least this entry's index can give them a replica.
    retire,
    confirm_removal,  // from format level 3 on: host `from`, which was retired at `version`, is no longer a member
    // The next four are for placement, from format level 3 on.
    describe,  // host `from` has the PlacementOptions in `data`, or none if that is empty
    pause,     // `number` is 1 to pause, and 0 to resume
    empty,     // the hosts in `voters` are to lose all their replicas
    keep,      // ends the emptying of host `from`
    announce,  // from format level 4 on: host `from` runs the Program in `data`
    merge,     // from format level 4 on: range `parent` is empty. If a neighbour is too, `group` is to replace both
  };

  Kind kind = Kind::enrol;
  GroupId group = {};
  GroupId parent = {};
  NodeId from = {};
  NodeId to = {};
  Hosts voters = {};
  std::string data = {};
  Index version = {};
  std::uint64_t number = 0;
  Birth birth = {};
  // Placement has chosen the hosts. A creation then counts as repeated whatever its voters, and a move needs the group to
  // have `voters` still. An automatic split sets it too. From format level 3 on, and stored only if it is set.
  bool is_planned = false;
  // For the creation or import of a range. For its split, `begin` is the child's first key. Likewise.
  std::optional<KeyRange> range = {};
  std::uint32_t min_election_voters = 0;  // as in Origin

  // The hosts that would get a replica, other than by a split.
  [[nodiscard]] Hosts targets() const {
    if (kind == Kind::move) return {to};
    return kind == Kind::create || kind == Kind::import_backup ? voters : Hosts();
  }
  bool operator==(const Request&) const = default;
};

// A split that the parent's machine has refused.
struct Refusal {
  Index created;
  Error error;

  bool operator==(const Refusal&) const = default;
};

enum class SplitOutcome : std::uint8_t {
  not_reached,  // this copy of the catalogue has not come to the split yet
  open,
  made,
  refused,
  forgotten,  // the child's id was removed below format level 3, perhaps after another split with that id
};

// What a consumer needs to know of a split or merge.
struct SplitFacts {
  SplitOutcome outcome = SplitOutcome::not_reached;
  Index birth = {};  // the child's log begins after this entry; 0 if the child is gone
};

// Whether a host puts sessions around its state machines.
enum class SessionChoice : std::uint8_t { unknown, without, with };
// From format level 5 on, the option `sessions` only has limits, and the choice is `unknown`.
[[nodiscard]] SessionChoice session_choice(bool has_option, std::uint32_t format_level);
[[nodiscard]] inline SessionChoice session_choice_of(const HostOptions& options, std::uint32_t format_level) {
  return session_choice(options.sessions.has_value(), format_level);
}
// Error: `invalid` if the cluster's choice is known, and is not this host's.
[[nodiscard]] Result<void> check_sessions(SessionChoice of_cluster, const HostOptions& options);

// The last Request::Kind::retire of a host.
struct Retirement {
  Index since;
  bool is_repeated = false;  // an earlier attempt may still remove the host, also after its return
  bool is_removed = false;

  [[nodiscard]] bool has_ended() const { return is_removed && !is_repeated; }
  bool operator==(const Retirement&) const = default;
};

// What the catalogue knows for placement.
struct PlacementState {
  std::map<NodeId, PlacementOptions> hosts;
  std::set<NodeId> leaving;
  bool is_paused = false;

  [[nodiscard]] bool is_used() const { return !hosts.empty() || !leaving.empty() || is_paused; }
  bool operator==(const PlacementState&) const = default;
};

// The versions of the state machines that a host has had since its last start.
struct Program {
  // The other kinds are hashes of the names of classes that `make_machine` has returned.
  static constexpr std::uint64_t any_class = 0;  // HostOptions::machine_version
  static constexpr std::uint64_t ranges = 1;
  static constexpr std::size_t max_kinds = 64;

  std::uint64_t run = 0;  // as in HostHeartbeat; 0 if no version is above 1
  // By kind of machine. A class whose machines differ in their versions has 1.
  std::map<std::uint64_t, std::uint32_t> versions = {};

  [[nodiscard]] std::uint32_t version_of(std::uint64_t kind) const {
    return versions.contains(kind) ? versions.at(kind) : 1;
  }
  [[nodiscard]] bool has_classes() const { return versions.size() > versions.count(ranges); }
  bool operator==(const Program&) const = default;
};

// The state of the catalogue.
struct Listings {
  Index index;                           // of the last request
  std::map<NodeId, std::uint64_t> logs;  // the id of each host's shared log
  std::map<GroupId, Listing> groups;
  std::set<GroupId> removed;
  std::map<GroupId, Refusal> refusals;  // the last few, by child
  // The ranges in `groups` are stored after `placement`, and only if there are any.
  // `refused_on` and `removed_origins` are used from format level 3 on, and stored only if they or a later field have
  // an element.
  std::map<GroupId, Hosts> refused_on = {};       // for an unborn child, the founders that have refused it
  std::map<GroupId, Index> removed_origins = {};  // Origin::created of each group that was removed
  // `declared` and `sessions` are used from format level 3 on, and stored only if they or a later field have an
  // element. The first choice that a majority of the voters has declared is the cluster's, permanently.
  std::map<NodeId, SessionChoice> declared = {};
  SessionChoice sessions = SessionChoice::unknown;
  std::map<NodeId, Retirement> retired = {};  // likewise
  PlacementState placement = {};              // likewise
  // From format level 4 on, for the hosts that have a class of machines, or ranges above version 1. Stored after the ranges,
  // with the groups' `min_election_voters`. Their `second_parent` and `emptiness` follow.
  std::map<NodeId, Program> programs = {};

  bool operator==(const Listings&) const = default;
};

// What a host has time and disk space for. Only `all` includes more leaderships.
enum class Capacity : std::uint8_t { all, only_commands, only_deletions, none };

// What a host tells each other host with every heartbeat interval, and when it has notes.
struct HostHeartbeat {
  struct Sleeper {
    GroupId group;
    LogPosition last;  // of the log, in the leader's term

    bool operator==(const Sleeper&) const = default;
  };

  // For a ClockPoll.
  struct Clock {
    WallTime time{};
    std::uint64_t question = 0;
    std::uint64_t answered = 0;  // the receiver's last question

    bool operator==(const Clock&) const = default;
  };

  // A host that lacks capacity says so in place of `leads`, which for version 0.3 is just a large number.
  static constexpr int capacity_shift = 40;
  [[nodiscard]] static std::uint64_t leads_with(Capacity capacity, std::uint64_t leads) {
    return capacity == Capacity::all ? leads : std::uint64_t{std::to_underlying(capacity)} << capacity_shift;
  }
  [[nodiscard]] Capacity capacity() const { return static_cast<Capacity>((leads >> capacity_shift) % 4); }

  std::uint64_t run = 0;     // a random number, drawn at each start
  std::uint64_t lapses = 0;  // rises when the receiver may have missed that a sleeping group has lost its leader
  std::uint64_t leads = 0;   // the number of groups that the sender leads
  Index followed;            // the sender's replicas agree with the catalogue up to this entry
  bool is_draining = false;
  std::vector<Sleeper> sleep = {};  // groups that the sender leads, and has put to sleep
  std::vector<GroupId> wake = {};   // groups that the receiver leads, and in which the sender is awake
  std::optional<Clock> clock = {};  // from format level 4 on

  bool operator==(const HostHeartbeat&) const = default;
};

// `Record` is Origin, Label, Request, Listings, HostHeartbeat, Program or PlacementOptions.
template <class Record>
[[nodiscard]] std::string encode_record(const Record& record);
// Errors: `corrupt`, `wrong_version`.
template <class Record>
[[nodiscard]] Result<Record> decode_record(ByteView bytes);

[[nodiscard]] inline ByteView bytes_in(std::string_view text) { return std::as_bytes(std::span(text)); }

// The first entry of the group's log. `cluster` is the catalogue's.
[[nodiscard]] Genesis genesis_of_group(const Origin& origin, ClusterId cluster);
// Member::data is Label::since, so a leader can distinguish a lost replica from its replacement on the same host.
[[nodiscard]] Member member_on(NodeId host, Index since);

}  // namespace keel::multi
