#include "hosts/formats/records.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/raft/bytes.hpp"
#include "core/wire/fields.hpp"
#include "hosts/formats/range_format.hpp"
#include "runtime/machine/session_table.hpp"

namespace keel::multi {
namespace {

constexpr std::uint8_t record_format = 1;
constexpr std::uint8_t record_format_with_floor = 2;  // `min_election_voters`, followed by the fields of format 1

using wire::Of;

auto& floor_in(Of<Origin> auto& record) { return record.min_election_voters; }
auto& floor_in(Of<Request> auto& record) { return record.min_election_voters; }
auto& floor_in(Of<Label> auto& record) { return record.origin.min_election_voters; }

struct RecordFormat {
  using Length = std::uint32_t;

  static auto parts(Of<Error> auto& each) { return std::tie(each.code, each.message); }
  static auto parts(Of<KeyRange> auto& each) { return std::tie(each.begin, each.end); }
  static auto parts(Of<Birth> auto& each) { return std::tie(each.position, each.time, each.machine_version); }
  static auto parts(Of<Origin> auto& each) {
    return std::tie(each.group, each.data, each.parent, each.founders, each.created);
  }
  static auto parts(Of<Label> auto& each) { return std::tie(each.state, each.since, each.origin, each.birth); }
  static auto parts(Of<Refusal> auto& each) { return std::tie(each.created, each.error); }
  static auto parts(Of<Retirement> auto& each) { return std::tie(each.since, each.is_repeated, each.is_removed); }
  static auto parts(Of<Listing> auto& each) {
    return std::tie(each.origin, each.voters, each.holders, each.changed_at, each.moved_from, each.moved_to, each.child,
                    each.is_unborn, each.born_on, each.birth);
  }
  static auto parts(Of<Request> auto& each) {
    return std::tie(each.kind, each.group, each.parent, each.from, each.to, each.voters, each.data, each.version,
                    each.number, each.birth);
  }
  static auto parts(Of<Listings> auto& each) {
    return std::tie(each.index, each.logs, each.groups, each.removed, each.refusals);
  }
  static auto parts(Of<PlacementOptions> auto& each) {
    return std::tie(each.zone, each.replicas, each.dead_after, each.max_moves);
  }
  static auto parts(Of<PlacementState> auto& each) { return std::tie(each.hosts, each.leaving, each.is_paused); }
  static auto parts(Of<Program> auto& each) { return std::tie(each.run, each.versions); }
  static auto parts(Of<HostHeartbeat::Clock> auto& each) { return std::tie(each.time, each.question, each.answered); }
  static auto parts(Of<HostHeartbeat::Sleeper> auto& each) { return std::tie(each.group, each.last); }
  static auto parts(Of<HostHeartbeat> auto& each) {
    return std::tie(each.run, each.lapses, each.leads, each.followed, each.is_draining, each.sleep, each.wake);
  }

  static bool is_valid(const KeyRange& range) { return check_range(range).has_value(); }
  static bool is_valid(Label::State value) { return value <= Label::State::removed; }
  static bool is_valid(Request::Kind value) { return value <= Request::Kind::merge; }
  static bool is_valid(Emptiness value) { return value <= Emptiness::merged; }
  static bool is_valid(SessionChoice value) { return value <= SessionChoice::with; }
};

// For each range, Origin::range and Listing::range.
using ListedRanges = std::map<GroupId, std::pair<KeyRange, KeyRange>>;

ListedRanges ranges_in(const Listings& state) {
  ListedRanges ranges;
  for (const auto& [id, listing] : state.groups) {
    if (listing.range) ranges.emplace_hint(ranges.end(), id, std::pair(listing.origin.range.value(), *listing.range));
  }
  return ranges;
}

using ListedFloors = std::map<GroupId, std::uint32_t>;

ListedFloors floors_in(const Listings& state) {
  ListedFloors floors;
  for (const auto& [id, listing] : state.groups) {
    if (listing.origin.min_election_voters != 0) floors.emplace_hint(floors.end(), id, floor_in(listing.origin));
  }
  return floors;
}

// Origin::second_parent and Listing::emptiness, for each range that has either.
using ListedMerges = std::map<GroupId, std::pair<GroupId, Emptiness>>;

ListedMerges merges_in(const Listings& state) {
  ListedMerges merges;
  for (const auto& [id, listing] : state.groups) {
    if (listing.origin.is_merge() || listing.emptiness != Emptiness::unknown)
      merges.emplace_hint(merges.end(), id, std::pair(listing.origin.second_parent, listing.emptiness));
  }
  return merges;
}

// How many of the optional parts at the end are stored: each only if it or a later one has a value.
int count_later_parts(const Listings& state) {
  if (!merges_in(state).empty()) return 7;
  if (!state.programs.empty() || !floors_in(state).empty()) return 6;
  if (std::ranges::any_of(state.groups, [](const auto& each) { return each.second.range.has_value(); })) return 5;
  if (state.placement.is_used()) return 4;
  if (!state.retired.empty()) return 3;
  if (!state.declared.empty()) return 2;
  return state.refused_on.empty() && state.removed_origins.empty() ? 0 : 1;
}

void put_later_parts(ByteWriter& out, const Listings& state) {
  const int count = count_later_parts(state);
  if (count >= 1) wire::put_field<RecordFormat>(out, std::pair(state.refused_on, state.removed_origins));
  if (count >= 2) wire::put_field<RecordFormat>(out, std::pair(state.declared, state.sessions));
  if (count >= 3) wire::put_field<RecordFormat>(out, state.retired);
  if (count >= 4) wire::put_field<RecordFormat>(out, state.placement);
  if (count >= 5) wire::put_field<RecordFormat>(out, ranges_in(state));
  if (count >= 6) wire::put_field<RecordFormat>(out, std::pair(state.programs, floors_in(state)));
  if (count >= 7) wire::put_field<RecordFormat>(out, merges_in(state));
}

// An optional field at the end of a record is stored only if it is set.
template <class T>
void put_last(ByteWriter& out, const std::optional<T>& field) {
  if (field) wire::put_field<RecordFormat>(out, *field);
}
void put_flag_and_range(ByteWriter& out, bool flag, const std::optional<KeyRange>& range) {
  if (flag || range) wire::put_field<RecordFormat>(out, flag);
  put_last(out, range);
}
void put_second_parent(ByteWriter& out, const Origin& origin) {
  if (origin.range && origin.is_merge()) wire::put_field<RecordFormat>(out, origin.second_parent);
}
void put_later_parts(ByteWriter& out, const HostHeartbeat& heartbeat) { put_last(out, heartbeat.clock); }
void put_later_parts(ByteWriter& out, const Origin& origin) {
  put_last(out, origin.range);
  put_second_parent(out, origin);
}
void put_later_parts(ByteWriter& out, const Label& label) {
  put_flag_and_range(out, label.needs_other_voters, label.origin.range);
  put_second_parent(out, label.origin);
}
void put_later_parts(ByteWriter& out, const Request& request) {
  put_flag_and_range(out, request.is_planned, request.range);
}

void take_later_parts(ByteReader& in, Listings& state) {
  int count = 0;
  const auto take = [&](auto&... fields) {
    if (!in.ok() || in.left() == 0) return;
    (wire::take_field<RecordFormat>(in, fields), ...);
    ++count;
  };
  take(state.refused_on, state.removed_origins);
  take(state.declared, state.sessions);
  take(state.retired);
  take(state.placement);
  ListedRanges ranges;
  take(ranges);
  for (auto& [id, both] : ranges) {
    in.require(state.groups.contains(id));
    if (in.ok()) std::tie(state.groups.at(id).origin.range, state.groups.at(id).range) = std::move(both);
  }
  ListedFloors floors;
  take(state.programs, floors);
  for (const auto& [id, floor] : floors) {
    in.require(state.groups.contains(id));
    if (in.ok()) state.groups.at(id).origin.min_election_voters = floor;
  }
  ListedMerges merges;
  take(merges);
  for (const auto& [id, both] : merges) {
    in.require(ranges.contains(id));
    if (in.ok()) std::tie(state.groups.at(id).origin.second_parent, state.groups.at(id).emptiness) = both;
  }
  in.require(count == count_later_parts(state));
}

template <class T>
void take_last(ByteReader& in, std::optional<T>& field) {
  if (in.ok() && in.left() > 0) wire::take_field<RecordFormat>(in, field.emplace(T()));
}
void take_flag_and_range(ByteReader& in, bool& flag, std::optional<KeyRange>& range) {
  if (!in.ok() || in.left() == 0) return;
  wire::take_field<RecordFormat>(in, flag);
  take_last(in, range);
  in.require(flag || range);
}
void take_second_parent(ByteReader& in, Origin& origin) {
  if (!in.ok() || in.left() == 0) return;
  wire::take_field<RecordFormat>(in, origin.second_parent);
  in.require(origin.is_merge());
}
void take_later_parts(ByteReader& in, HostHeartbeat& heartbeat) { take_last(in, heartbeat.clock); }
void take_later_parts(ByteReader& in, Origin& origin) {
  take_last(in, origin.range);
  take_second_parent(in, origin);
}
void take_later_parts(ByteReader& in, Label& label) {
  take_flag_and_range(in, label.needs_other_voters, label.origin.range);
  take_second_parent(in, label.origin);
}
void take_later_parts(ByteReader& in, Request& request) { take_flag_and_range(in, request.is_planned, request.range); }

}  // namespace

template <class Record>
std::string encode_record(const Record& record) {
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  std::uint32_t floor = 0;
  if constexpr (requires { floor_in(record); }) floor = floor_in(record);
  out.put(floor == 0 ? record_format : record_format_with_floor);
  if (floor != 0) out.put(floor);
  wire::put_field<RecordFormat>(out, record);
  if constexpr (requires { put_later_parts(out, record); }) put_later_parts(out, record);
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

template <class Record>
Result<Record> decode_record(ByteView bytes) {
  ByteReader in(bytes);
  Record record;
  auto format = in.take<std::uint8_t>();
  if constexpr (requires { floor_in(record); }) {
    if (format == record_format_with_floor) {
      floor_in(record) = in.take<std::uint32_t>();
      in.require(floor_in(record) != 0);
      format = record_format;
    }
  }
  if (in.ok() && format != record_format) {
    return fail(ErrorCode::wrong_version,
                fmt::format("a record of a group has format {}, which this release cannot read", format));
  }
  wire::take_field<RecordFormat>(in, record);
  if constexpr (requires { take_later_parts(in, record); }) take_later_parts(in, record);
  if (!in.ok() || in.left() != 0) return fail(ErrorCode::corrupt, "malformed record of a group");
  return record;
}

template std::string encode_record(const Origin&);
template std::string encode_record(const Label&);
template std::string encode_record(const Request&);
template std::string encode_record(const Listings&);
template std::string encode_record(const HostHeartbeat&);
template std::string encode_record(const PlacementOptions&);
template std::string encode_record(const Program&);
template Result<Program> decode_record(ByteView);
template Result<Origin> decode_record(ByteView);
template Result<Label> decode_record(ByteView);
template Result<Request> decode_record(ByteView);
template Result<Listings> decode_record(ByteView);
template Result<HostHeartbeat> decode_record(ByteView);
template Result<PlacementOptions> decode_record(ByteView);

SessionChoice session_choice(bool has_option, std::uint32_t format_level) {
  if (format_level >= format_with_default_sessions) return SessionChoice::unknown;
  return has_option ? SessionChoice::with : SessionChoice::without;
}

Result<void> check_sessions(SessionChoice of_cluster, const HostOptions& options) {
  if (of_cluster == SessionChoice::unknown || (of_cluster == SessionChoice::with) == options.sessions.has_value())
    return {};
  return fail(
      ErrorCode::invalid,
      options.sessions
          ? "the groups of this cluster have no sessions: leave HostOptions::sessions empty until it has format level 5"
          : "the groups of this cluster have sessions: set HostOptions::sessions until it has format level 5");
}

// Only the hosts have real addresses. The addresses of a group's members just have to differ.
Member member_on(NodeId host, Index since) {
  return {.id = host, .address = std::to_string(host.value()), .data = std::to_string(since.value())};
}

Genesis genesis_of_group(const Origin& origin, ClusterId cluster) {
  std::vector<Member> members;
  members.reserve(origin.founders.size());
  for (const NodeId host : origin.founders)
    members.push_back(member_on(host, origin.created));
  Genesis genesis = make_genesis(fmt::format("{:x}/{}", cluster.value(), origin.group.value()), std::move(members));
  // An imported group begins with one founder, so the ChangeDriver keeps its floor.
  if (origin.min_election_voters != 0)
    genesis.min_election_voters =
        std::min(origin.min_election_voters, static_cast<std::uint32_t>(origin.founders.size()));
  return genesis;
}

}  // namespace keel::multi
