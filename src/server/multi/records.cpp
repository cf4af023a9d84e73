#include "server/multi/records.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/raft/bytes.hpp"
#include "core/wire/fields.hpp"

namespace keel::multi {
namespace {

constexpr std::uint8_t record_format = 1;

using wire::Of;

struct RecordFormat {
  using Length = std::uint32_t;

  static auto parts(Of<Error> auto& each) { return std::tie(each.code, each.message); }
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
  static auto parts(Of<Beat::Sleeper> auto& each) { return std::tie(each.group, each.last); }
  static auto parts(Of<Beat> auto& each) {
    return std::tie(each.run, each.lapses, each.leads, each.followed, each.is_draining, each.sleep, each.wake);
  }

  static bool is_valid(Label::State value) { return value <= Label::State::removed; }
  static bool is_valid(Request::Kind value) { return value <= Request::Kind::confirm_removal; }
  static bool is_valid(SessionChoice value) { return value <= SessionChoice::with; }
};

bool has_last_parts(const Listings& state) { return !state.declared.empty() || !state.retired.empty(); }

bool has_later_parts(const Listings& state) {
  return !state.refused_on.empty() || !state.removed_origins.empty() || has_last_parts(state);
}

// Each part is stored only if it or a later one has a value.
void take_later_parts(ByteReader& in, Listings& state) {
  const auto take = [&in](auto&... fields) {
    if (!in.ok() || in.left() == 0) return false;
    (wire::take_field<RecordFormat>(in, fields), ...);
    return true;
  };
  if (!take(state.refused_on, state.removed_origins)) return;
  if (!take(state.declared, state.sessions)) return void(in.require(has_later_parts(state)));
  in.require(take(state.retired) ? !state.retired.empty() : !state.declared.empty());
}

void take_later_parts(ByteReader& in, Label& label) {
  if (!in.ok() || in.left() == 0) return;
  wire::take_field<RecordFormat>(in, label.needs_other_voters);
  in.require(label.needs_other_voters);
}

}  // namespace

template <class Record>
std::string encode_record(const Record& record) {
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  out.put(record_format);
  wire::put_field<RecordFormat>(out, record);
  if constexpr (std::same_as<Record, Listings>) {
    if (has_later_parts(record))
      wire::put_field<RecordFormat>(out, std::pair(record.refused_on, record.removed_origins));
    if (has_last_parts(record)) wire::put_field<RecordFormat>(out, std::pair(record.declared, record.sessions));
    if (!record.retired.empty()) wire::put_field<RecordFormat>(out, record.retired);
  } else if constexpr (std::same_as<Record, Label>) {
    if (record.needs_other_voters) wire::put_field<RecordFormat>(out, true);
  }
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

template <class Record>
Result<Record> decode_record(ByteView bytes) {
  ByteReader in(bytes);
  if (const auto format = in.take<std::uint8_t>(); in.ok() && format != record_format) {
    return fail(ErrorCode::wrong_version,
                fmt::format("a record of a group has format {}, and this release reads {}", format, record_format));
  }
  Record record;
  wire::take_field<RecordFormat>(in, record);
  if constexpr (requires { take_later_parts(in, record); }) take_later_parts(in, record);
  if (!in.ok() || in.left() != 0) return fail(ErrorCode::corrupt, "malformed record of a group");
  return record;
}

template std::string encode_record(const Origin&);
template std::string encode_record(const Label&);
template std::string encode_record(const Request&);
template std::string encode_record(const Listings&);
template std::string encode_record(const Beat&);
template Result<Origin> decode_record(ByteView);
template Result<Label> decode_record(ByteView);
template Result<Request> decode_record(ByteView);
template Result<Listings> decode_record(ByteView);
template Result<Beat> decode_record(ByteView);

Result<void> check_sessions(SessionChoice of_cluster, const HostOptions& options) {
  if (of_cluster == SessionChoice::unknown || of_cluster == session_choice_of(options)) return {};
  return fail(ErrorCode::invalid, options.sessions
                                      ? "the groups of this cluster have no sessions: leave HostOptions::sessions empty"
                                      : "the groups of this cluster have sessions: set HostOptions::sessions");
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
  return make_genesis(fmt::format("{:x}/{}", cluster.value(), origin.group.value()), std::move(members));
}

}  // namespace keel::multi
