#include "keel/raft/configuration.hpp"

#include <algorithm>
#include <cctype>
#include <span>
#include <string_view>
#include <vector>

#include "core/base/assert.hpp"
#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "core/raft/access_list.hpp"
#include "core/raft/bytes.hpp"
#include "core/raft/holds.hpp"
#include "core/raft/settings_bytes.hpp"
#include "core/raft/tagged_fields.hpp"
#include "keel/raft/options.hpp"

namespace keel {

namespace {

// A text is a u8 length and its bytes. A genesis always has version 4, and is never joint.
//
//   genesis    u8 version, text name, u32 minimum number of voters, and the rest of a configuration
//   version 4  u8 version, u32 format level, flag joint, u8 number of members
//              for each by rising id: u64 id, u8 role, u8 old role, text address, text data, u64 added, u8 priority
//              for each setting, in the order of `for_each_setting`: a flag, and if it is 1 the value
//   version 5  u64 changed_at; for each member u64 directory, u8 wanted role and flag replaced
//              u32 machine version, u8 number of skipped entries, the u64 index of each
//   history    five u64: number, rank, parent, shared until, taken until
//   schema     u32 unused versions, u32 size of the text, the text
//   pending    u8 128, u64 term, u64 index, flag chosen, and a configuration of any version
constexpr std::uint8_t pending_start_mark = 128;
constexpr std::uint8_t codec_version = 4;
constexpr std::uint8_t codec_version_with_directories = 5;  // version 4, followed by the fields of format level 2
constexpr std::uint8_t codec_version_with_access = 6;       // version 5, followed by a non-empty access list
// Version 5, the history, a flag, and the access list if the flag is set.
constexpr std::uint8_t codec_version_with_history = 7;
constexpr std::uint8_t codec_version_with_schema = 8;  // version 7, the unused versions, and the schema
constexpr std::uint8_t codec_version_with_tags = 9;    // version 8, and the fields of tagged_fields.cpp

bool is_typed(const Configuration& configuration) {
  return configuration.unused_versions != 0 || !configuration.schema.empty();
}
bool has_access(const Configuration& configuration) { return configuration.access != AccessList(); }
bool has_history(const Configuration& configuration) { return configuration.history != HistoryRecord(); }

bool needs_level_two(const Configuration& configuration) {
  if (configuration.machine_version != 1 || !configuration.skipped.empty() || has_access(configuration)) return true;
  return configuration.changed_at != Index() || std::ranges::any_of(configuration.members, [](const Member& member) {
           return member.directory != Incarnation() || member.wanted_role != MemberRole::none || member.replaced;
         });
}

bool has_vote(MemberRole role) { return role == MemberRole::voter || role == MemberRole::witness; }

// At most 255 bytes.
void put_text(ByteWriter& out, std::string_view text) {
  out.put(static_cast<std::uint8_t>(text.size()));
  out.bytes(std::as_bytes(std::span(text)));
}
std::string take_text(ByteReader& in) {
  const ByteView text = in.bytes(in.take<std::uint8_t>());
  return {reinterpret_cast<const char*>(text.data()), text.size()};
}

void write(ByteWriter& out, const Configuration& configuration) {
  out.put(configuration.format_level);
  out.put(static_cast<std::uint8_t>(configuration.joint));
  out.put(static_cast<std::uint8_t>(configuration.members.size()));
  for (const Member& member : configuration.members) {
    out.put(member.id);
    out.put(static_cast<std::uint8_t>(member.role));
    out.put(static_cast<std::uint8_t>(member.old_role));
    put_text(out, member.address);
    put_text(out, member.data);
    out.put(member.added);
    out.put(member.priority);
  }
  write(out, configuration.settings);
}

// Accepts any bytes. The caller must check the reader's state and `validate` the result.
Configuration read_configuration(ByteReader& in) {
  Configuration configuration;
  configuration.format_level = in.take<std::uint32_t>();
  configuration.joint = in.flag();
  const auto count = in.take<std::uint8_t>();
  configuration.members.reserve(count);
  for (std::size_t i = 0; i < count && in.ok(); ++i) {
    Member member;
    member.id = in.id<NodeId>();
    member.role = static_cast<MemberRole>(in.take<std::uint8_t>());
    member.old_role = static_cast<MemberRole>(in.take<std::uint8_t>());
    member.address = take_text(in);
    member.data = take_text(in);
    member.added = in.id<Index>();
    member.priority = in.take<std::uint8_t>();
    configuration.members.push_back(std::move(member));
  }
  configuration.members.shrink_to_fit();
  configuration.settings = read_settings(in);
  return configuration;
}

void write_level_two(ByteWriter& out, const Configuration& configuration) {
  out.put(configuration.changed_at);
  for (const Member& member : configuration.members) {
    out.put(member.directory);
    out.put(static_cast<std::uint8_t>(member.wanted_role));
    out.put(static_cast<std::uint8_t>(member.replaced));
  }
  out.put(configuration.machine_version);
  out.put(static_cast<std::uint8_t>(configuration.skipped.size()));
  for (const Index index : configuration.skipped)
    out.put(index);
}

void read_level_two(ByteReader& in, Configuration& configuration) {
  configuration.changed_at = in.id<Index>();
  for (Member& member : configuration.members) {
    member.directory = in.id<Incarnation>();
    member.wanted_role = static_cast<MemberRole>(in.take<std::uint8_t>());
    member.replaced = in.flag();
  }
  configuration.machine_version = in.take<std::uint32_t>();
  for (auto left = in.take<std::uint8_t>(); left > 0 && in.ok(); --left)
    configuration.skipped.push_back(in.id<Index>());
}

void write_history(ByteWriter& out, const HistoryRecord& history) {
  out.put(history.id.number);
  out.put(history.id.rank);
  out.put(history.parent);
  out.put(history.shared_until);
  out.put(history.taken_until);
}

HistoryRecord read_history(ByteReader& in) {
  HistoryRecord history;
  history.id.number = in.take<std::uint64_t>();
  history.id.rank = in.take<std::uint64_t>();
  history.parent = in.take<std::uint64_t>();
  history.shared_until = in.id<Index>();
  history.taken_until = in.id<Index>();
  return history;
}

std::uint8_t version_for(const Configuration& configuration) {
  // Levels from 3 on use their codec versions even while the new fields are empty, so that the release before refuses
  // such a log before it writes anything.
  if (configuration.format_level >= format_with_tagged_fields) return codec_version_with_tags;
  if (configuration.format_level >= format_with_schemas) return codec_version_with_schema;
  if (configuration.format_level >= format_with_histories) return codec_version_with_history;
  if (has_access(configuration)) return codec_version_with_access;
  return needs_level_two(configuration) ? codec_version_with_directories : codec_version;
}

Result<void> check_read(const ByteReader& in, std::string_view what) {
  if (in.ok() && in.left() == 0) return {};
  return fail(ErrorCode::corrupt,
              std::string(what) + " entry: truncated, followed by extra bytes, or with an invalid flag");
}

Result<std::uint8_t> read_version(ByteReader& in, std::string_view what, std::uint8_t newest) {
  const auto version = in.take<std::uint8_t>();
  if (version >= codec_version && version <= newest) return version;
  const std::string range = newest == codec_version ? "" : " to " + std::to_string(newest);
  return fail(ErrorCode::wrong_version, std::string(what) + " entry: version " + std::to_string(version) +
                                            ", this build reads " + std::to_string(codec_version) + range);
}

std::unexpected<Error> bad(const std::string& message) { return fail(ErrorCode::invalid, "configuration: " + message); }

Result<void> validate(const Member& member) {
  const std::string who = "member " + std::to_string(member.id.value());
  if (member.id == nobody) return bad("a member has id 0; ids start at 1");
  if (member.role > MemberRole::witness || member.old_role > MemberRole::witness)
    return bad(who + " has an unknown role");
  if (member.address.size() > max_name_bytes) return bad(who + " has an address longer than 255 bytes");
  if (member.data.size() > max_name_bytes) return bad(who + " has more than 255 bytes of data");
  if (member.wanted_role != MemberRole::none && (!has_vote(member.wanted_role) || member.role != MemberRole::learner))
    return bad(who + " waits for a role, but only a learner can, and only for one with a vote");
  if (member.replaced && (member.role != MemberRole::learner || member.old_role == MemberRole::none))
    return bad(who + " replaces another directory, but is no learner in a joint configuration");
  return {};
}

// Gives the member the change's directory, and makes it a learner. `index` is the entry of the joint configuration.
void join(Member& member, const MemberChange& change, Index index) {
  if (member.directory == *change.directory) return;
  const MemberRole before = member.wanted_role == MemberRole::none ? member.role : member.wanted_role;
  const MemberRole wanted = change.role.value_or(before);
  member.role = MemberRole::learner;
  member.wanted_role = has_vote(wanted) ? wanted : MemberRole::none;
  member.directory = *change.directory;
  member.replaced = member.old_role != MemberRole::none;
  member.added = index;
}

Result<void> apply(Configuration& next, const MemberChange& change, Index index) {
  if (changes_only_hold(change)) return {};
  const std::string who = "member " + std::to_string(change.id.value());
  if (change.directory && next.format_level < format_with_directories) {
    return fail(ErrorCode::wrong_version, who +
                                              " cannot join with its directory before the format level is raised to " +
                                              std::to_string(format_with_directories));
  }
  if (change.directory && (change.directory == Incarnation() || change.role == MemberRole::none))
    return bad(who + " needs a directory other than 0 and a role to join");
  auto member = std::ranges::lower_bound(next.members, change.id, {}, &Member::id);
  if (member == next.members.end() || member->id != change.id) {
    if (!change.directory && change.role.value_or(MemberRole::none) == MemberRole::none)
      return bad(who + " does not exist");
    if (is_held_out(next, change.id)) return fail(ErrorCode::denied, why_held_out(change.id));
    member = next.members.insert(member, {.id = change.id, .added = index});
  }
  if (change.directory) {
    join(*member, change, index);
  } else if (change.role) {
    member->role = *change.role;
    member->wanted_role = MemberRole::none;
  }
  if (change.address) member->address = *change.address;
  if (change.data) member->data = *change.data;
  if (change.priority) member->priority = *change.priority;
  return {};
}

// One machine that counts as two members makes the cluster look safer than it is. A pair that shares an address already
// may still lose a vote or leave.
Result<void> check_address(const Configuration& next, const MemberChange& change) {
  if (changes_only_hold(change)) return {};
  const Member& member = *next.find(change.id);
  const bool gains_vote = has_vote(member.role) && !has_vote(member.old_role);
  if (member.role == MemberRole::none || member.address.empty() || !(change.address || gains_vote)) return {};
  const auto lower = [](char c) { return std::tolower(static_cast<unsigned char>(c)); };
  for (const Member& other : next.members) {
    if (other.id == member.id || other.role == MemberRole::none) continue;
    if (!std::ranges::equal(other.address, member.address, {}, lower, lower)) continue;
    return bad("member " + std::to_string(other.id.value()) + " has the address " + member.address +
               " already: remove that member first, or let the new node take its id");
  }
  return {};
}

std::uint64_t mix(std::uint64_t hash, std::uint64_t value) {
  hash = (hash ^ value) * 0x9e3779b97f4a7c15ULL;
  return hash ^ (hash >> 29);
}
std::uint64_t mix(std::uint64_t hash, std::string_view text) {
  hash = mix(hash, text.size());
  for (const char c : text)
    hash = mix(hash, static_cast<std::uint8_t>(c));
  return hash;
}

}  // namespace

const Member* Configuration::find(NodeId id) const {
  const auto found = std::ranges::find(members, id, &Member::id);
  return found == members.end() ? nullptr : &*found;
}

// Hashes every field, because nodes whose logs start with different entries must refuse each other.
ClusterId Genesis::cluster_id() const {
  std::uint64_t hash = mix(0x6b65656cULL, cluster_name);
  hash = mix(hash, min_election_voters);
  hash = mix(mix(hash, configuration.format_level), configuration.members.size());
  for (const Member& member : configuration.members) {
    hash = mix(mix(hash, static_cast<std::uint64_t>(member.role)), member.id.value());
    hash = mix(mix(hash, member.address), member.data);
    if (member.priority != default_priority) hash = mix(hash, member.priority);
  }
  for_each_setting(configuration.settings, no_options, [&](std::string_view name, const auto& field, const auto&) {
    if (field) hash = mix(mix(hash, name), number_of(*field));
  });
  return ClusterId(hash == 0 ? 1 : hash);
}

Genesis make_genesis(std::string cluster_name, std::vector<Member> members) {
  std::ranges::sort(members, {}, &Member::id);
  const auto voters = std::ranges::count(members, MemberRole::voter, &Member::role);
  return {.cluster_name = std::move(cluster_name),
          .configuration = {.members = std::move(members)},
          .min_election_voters = static_cast<std::uint32_t>(voters / 2 + 1)};
}

Result<void> validate(const Configuration& configuration) {
  const auto& members = configuration.members;
  if (members.size() > max_members) return bad("more than 64 members");
  if (configuration.format_level == 0) return bad("format_level is 0; it must be 1 or more");
  if (configuration.format_level < format_with_directories && needs_level_two(configuration))
    return bad(
        "directories, joins, machine versions, skipped entries and users are recorded only from format level 2 on");
  if (configuration.format_level < format_with_histories && has_history(configuration))
    return bad("the history is recorded only from format level 3 on");
  if (configuration.machine_version == 0) return bad("machine_version is 0; it must be 1 or more");
  if (configuration.format_level < format_with_schemas && is_typed(configuration))
    return bad("schemas and unused versions are recorded only from format level 4 on");
  if (const auto field = first_tagged_field(configuration);
      field && configuration.format_level < format_with_tagged_fields)
    return bad(std::string(*field) + " is recorded only from format level 5 on");
  if (configuration.unused_versions >= configuration.machine_version)
    return bad("unused_versions must be less than machine_version");
  if (configuration.schema.size() > max_schema_bytes) return bad("the schema has more than 64 KiB");
  const auto& skipped = configuration.skipped;
  if (skipped.size() > max_skipped_entries ||
      std::ranges::adjacent_find(skipped, std::greater_equal()) != skipped.end())
    return bad("skipped entries must be ascending, and at most 32");
  for (const Member& member : members) {
    KEEL_TRY(validate(member));
    if (member.replaced && !configuration.joint) return bad("only a joint configuration replaces a directory");
    if (member.role == MemberRole::none && (!configuration.joint || member.old_role == MemberRole::none))
      return bad("member " + std::to_string(member.id.value()) + " has no role");
  }
  const auto not_ascending = std::ranges::adjacent_find(members, std::ranges::greater_equal{}, &Member::id);
  if (not_ascending != members.end()) {
    return bad("member ids must be ascending and unique; see member " + std::to_string(not_ascending->id.value()));
  }
  if (std::ranges::count(members, MemberRole::voter, &Member::role) == 0) return bad("no voter");
  if (configuration.joint && std::ranges::count(members, MemberRole::voter, &Member::old_role) == 0) {
    return bad("joint, but the old half has no voter");
  }
  KEEL_TRY(validate(configuration.access));
  return validate(configuration.settings);
}

Result<Configuration> joint_configuration(const Configuration& current, std::span<const MemberChange> changes,
                                          Index index, const ClusterChange& cluster) {
  KEEL_ASSERT(!current.joint, "one change at a time");
  Configuration next = current;
  next.settings = cluster.settings.value_or(current.settings);
  if (cluster.access) next.access = *cluster.access;
  next.format_level = cluster.format_level.value_or(current.format_level);
  if (next.format_level < current.format_level) {
    return bad("the format level is " + std::to_string(current.format_level) + " and can only rise");
  }
  KEEL_TRY(change_holds(next, changes));
  next.joint = true;
  for (Member& member : next.members)
    member.old_role = member.role;
  for (const MemberChange& change : changes) {
    if (std::ranges::count(changes, change.id, &MemberChange::id) > 1)
      return bad("member " + std::to_string(change.id.value()) + " is changed twice");
    KEEL_TRY(apply(next, change, index));
  }
  keep_newcomers_revoked(next, current);
  KEEL_TRY(validate(next));
  for (const MemberChange& change : changes) {
    KEEL_TRY(check_address(next, change));
  }
  if (new_half(next) == current) return bad("the change changes nothing");
  return next;
}

Configuration new_half(const Configuration& joint) {
  Configuration next = joint;
  next.joint = false;
  std::erase_if(next.members, [](const Member& member) { return member.role == MemberRole::none; });
  for (Member& member : next.members) {
    member.old_role = MemberRole::none;
    member.replaced = false;
  }
  return next;
}

Configuration with_records(Configuration configuration, const Records& records) {
  configuration.format_level = std::max(configuration.format_level, records.format_level);
  if (records.pending_start) configuration.pending_start = records.pending_start;
  if (configuration.format_level < format_with_directories) return configuration;
  for (const auto& [id, directory] : records.directories) {
    const auto member = std::ranges::find(configuration.members, id, &Member::id);
    if (member != configuration.members.end()) member->directory = directory;
  }
  const std::uint32_t used = std::max(configuration.used_version(), records.machine_version);
  if (configuration.format_level >= format_with_schemas) {
    if (records.offered_version != 0) configuration.machine_version = records.offered_version;
    if (records.schema) configuration.schema = *records.schema;
  }
  configuration.machine_version = std::max(configuration.machine_version, used);
  configuration.unused_versions = configuration.machine_version - used;
  configuration.access.requires_tls = configuration.access.requires_tls || records.requires_tls;
  if (configuration.format_level >= format_with_histories && records.history.number != 0)
    configuration.history.id = records.history;
  if (configuration.format_level >= format_with_tagged_fields && records.has_gate) configuration.has_gate = true;
  std::vector<Index>& skipped = configuration.skipped;
  if (records.skipped != Index() && !std::ranges::binary_search(skipped, records.skipped)) {
    if (skipped.size() == max_skipped_entries) skipped.erase(skipped.begin());
    skipped.insert(std::ranges::upper_bound(skipped, records.skipped), records.skipped);
  }
  return configuration;
}

Result<void> validate(const Genesis& genesis) {
  if (genesis.cluster_name.empty() || genesis.cluster_name.size() > max_name_bytes) {
    return bad("the cluster name must have 1 to 255 bytes");
  }
  if (genesis.configuration.joint) return bad("the first configuration cannot be joint");
  if (needs_level_two(genesis.configuration)) return bad("the first configuration cannot name directories");
  if (has_history(genesis.configuration)) return bad("the first configuration cannot name a history");
  if (genesis.configuration.pending_start) return bad("the first configuration cannot have a pending start");
  if (is_typed(genesis.configuration)) return bad("the first configuration cannot have a schema");
  if (const auto field = first_tagged_field(genesis.configuration))
    return bad("the first configuration cannot record " + std::string(*field));
  KEEL_TRY(validate(genesis.configuration));
  const auto voters =
      static_cast<std::uint32_t>(std::ranges::count(genesis.configuration.members, MemberRole::voter, &Member::role));
  if (genesis.min_election_voters == 0 || genesis.min_election_voters > voters) {
    return bad("min_election_voters is " + std::to_string(genesis.min_election_voters) + "; it must be from 1 to " +
               std::to_string(voters) + ", the number of voters");
  }
  return {};
}

Payload encode(const Configuration& configuration) {
  KEEL_ASSERT(validate(configuration), "only a valid configuration is encoded");
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  if (const auto& pending = configuration.pending_start) {
    out.put(pending_start_mark);
    out.put(pending->term);
    out.put(pending->index);
    out.put(static_cast<std::uint8_t>(pending->is_chosen));
  }
  const std::uint8_t version = version_for(configuration);
  out.put(version);
  write(out, configuration);
  if (version >= codec_version_with_directories) write_level_two(out, configuration);
  if (version >= codec_version_with_history) {
    write_history(out, configuration.history);
    out.put(static_cast<std::uint8_t>(has_access(configuration)));
  }
  if (has_access(configuration)) write(out, configuration.access);
  if (version >= codec_version_with_schema) {
    out.put(configuration.unused_versions);
    out.put(static_cast<std::uint32_t>(configuration.schema.size()));
    out.bytes(std::as_bytes(std::span(configuration.schema)));
  }
  if (version >= codec_version_with_tags) write_tagged_fields(out, configuration);
  return Payload::copy_of(bytes);
}

Payload encode(const Genesis& genesis) {
  KEEL_ASSERT(validate(genesis), "only a valid genesis is encoded");
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  out.put(codec_version);
  put_text(out, genesis.cluster_name);
  out.put(genesis.min_election_voters);
  write(out, genesis.configuration);
  return Payload::copy_of(bytes);
}

Result<Configuration> decode_configuration(ByteView bytes) {
  ByteReader in(bytes);
  std::optional<PendingStart> pending;
  if (!bytes.empty() && bytes.front() == std::byte{pending_start_mark}) {
    (void)in.take<std::uint8_t>();
    pending = PendingStart{.term = in.id<Term>(), .index = in.id<Index>(), .is_chosen = in.flag()};
  }
  KEEL_ASSIGN(const auto version, read_version(in, "configuration", codec_version_with_tags));
  Configuration configuration = read_configuration(in);
  if (version >= codec_version_with_directories) read_level_two(in, configuration);
  if (version >= codec_version_with_history) configuration.history = read_history(in);
  const bool lists_access = version >= codec_version_with_history ? in.flag() : version == codec_version_with_access;
  if (lists_access) configuration.access = read_access(in);
  if (version >= codec_version_with_schema) {
    configuration.unused_versions = in.take<std::uint32_t>();
    configuration.schema = as_text(in.bytes(in.take<std::uint32_t>()));
  }
  configuration.pending_start = pending;
  if (version >= codec_version_with_tags) KEEL_TRY(read_tagged_fields(in, configuration));
  // Each configuration has one encoding.
  in.require(version == version_for(configuration) && lists_access == has_access(configuration));
  KEEL_TRY(check_read(in, "configuration"));
  if (auto good = validate(configuration); !good) return fail(ErrorCode::corrupt, good.error().message);
  return configuration;
}

Result<Genesis> decode_genesis(ByteView bytes) {
  ByteReader in(bytes);
  KEEL_TRY(read_version(in, "genesis", codec_version));
  Genesis genesis;
  genesis.cluster_name = take_text(in);
  genesis.min_election_voters = in.take<std::uint32_t>();
  genesis.configuration = read_configuration(in);
  KEEL_TRY(check_read(in, "genesis"));
  if (auto good = validate(genesis); !good) return fail(ErrorCode::corrupt, good.error().message);
  return genesis;
}

}  // namespace keel
