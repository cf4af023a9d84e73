#include "server/upgrade/v01/formats.hpp"

#include "core/base/byte_text.hpp"
#include "keel/wire/frame.hpp"
#include "stores/storage/fields.hpp"
#include "stores/storage/other_formats.hpp"

namespace keel::v01 {
namespace {

constexpr std::uint64_t peers_magic = 0x31524550'4c45454bULL;  // "KEELPER1"
constexpr std::uint8_t entry_version = 1;

constexpr std::uint32_t with_hard_state = 1;
constexpr std::uint32_t with_base = 2;
constexpr std::uint32_t with_reset = 4;
constexpr std::uint32_t with_truncation = 8;
constexpr std::uint32_t known_flags = 15;
constexpr std::uint32_t configuration_bit = 1u << 31;
constexpr std::uint32_t longest_head = 64u << 20;  // of a batch with 16 million entries
constexpr std::uint64_t highest_index = std::uint64_t{1} << 62;
constexpr std::size_t shortest_frame = wire::frame_header_min + wire::frame_checksum_size;
constexpr std::size_t longest_frame = wire::frame_header_max + wire::max_payload_bytes + wire::frame_checksum_size;

std::string take_text(FieldReader& in) { return std::string(as_text(in.bytes(in.take<std::uint8_t>()))); }

// 0.1 had one format level, whatever the field says, and allowed members without a role.
Configuration take_members(FieldReader& in) {
  Configuration configuration;
  in.require(in.take<std::uint32_t>() != 0);
  configuration.joint = in.flag();
  for (auto left = in.take<std::uint8_t>(); left > 0 && in.ok(); --left) {
    Member member;
    member.id = in.id<NodeId>();
    member.role = static_cast<MemberRole>(in.take<std::uint8_t>());
    member.old_role = static_cast<MemberRole>(in.take<std::uint8_t>());
    member.address = take_text(in);
    member.data = take_text(in);
    if (member.role != MemberRole::none || (configuration.joint && member.old_role != MemberRole::none))
      configuration.members.push_back(std::move(member));
  }
  return configuration;
}

StoredBase take_base(FieldReader& in) {
  StoredBase stored;
  stored.base.position = in.position();
  stored.first_segment = in.take<std::uint64_t>();
  const auto genesis_size = in.take<std::uint32_t>();
  const auto configuration_size = in.take<std::uint32_t>();
  const auto genesis = decode_genesis_entry(in.bytes(genesis_size));
  const auto configuration = decode_configuration_entry(in.bytes(configuration_size));
  in.bytes((8 - (std::uint64_t{genesis_size} + configuration_size) % 8) % 8);
  in.require((genesis || genesis_size == 0) && (configuration || configuration_size == 0));
  in.require(stored.base.position.index.value() < highest_index);
  if (genesis) stored.base.genesis = std::make_shared<const Genesis>(*genesis);
  if (configuration) stored.base.configuration = std::make_shared<const Configuration>(*configuration);
  return stored;
}

void take_entries(FieldReader& in, std::uint32_t runs, std::uint32_t entries, RecordHead& head) {
  in.require((runs == 0) == (entries == 0));
  for (std::uint32_t i = 0; i < runs && in.ok(); ++i) {
    const auto first = in.id<Index>();
    in.require(first < head.first + entries && (i == 0 ? first == head.first : first > head.terms.back().first));
    head.terms.push_back({first, in.id<Term>()});
  }
  std::uint64_t sum = 0;
  for (std::uint32_t i = 0; i < entries && in.ok(); ++i) {
    const auto field = in.take<std::uint32_t>();
    const std::uint32_t size = field & ~configuration_bit;
    in.require(size >= shortest_frame && size <= longest_frame);
    head.frames.push_back({size, (field & configuration_bit) != 0});
    sum += size;
  }
  in.require(sum == head.frames_size);
}

}  // namespace

std::optional<DirectoryIdentity> decode_identity(ByteView file) {
  if (!is_identity_of_0_1(file)) return std::nullopt;
  FieldReader in(file.subspan(12));
  const auto name_size = in.take<std::uint32_t>();
  DirectoryIdentity identity;
  identity.cluster = in.id<ClusterId>();
  identity.group = in.id<GroupId>();
  identity.node = in.id<NodeId>();
  identity.incarnation = in.id<Incarnation>();
  identity.cluster_name = as_text(in.bytes(name_size));
  return name_size <= max_name_bytes ? std::optional(identity) : std::nullopt;
}

std::optional<KnownPeers> decode_peers(ByteView file) {
  if (claimed_format(file, peers_magic) != 1 || !checks_out(file, peers_magic)) return std::nullopt;
  FieldReader in(file.subspan(12));
  KnownPeers peers;
  for (auto left = in.take<std::uint32_t>(); left > 0 && in.ok(); --left) {
    const auto peer = in.id<NodeId>();
    peers[peer] = in.id<Incarnation>();
  }
  return in.ok() && in.left() == wire::checksum_size ? std::optional(peers) : std::nullopt;
}

std::optional<Genesis> decode_genesis_entry(ByteView payload) {
  FieldReader in(payload);
  in.require(in.take<std::uint8_t>() == entry_version);
  Genesis genesis;
  genesis.cluster_name = take_text(in);
  genesis.min_election_voters = in.take<std::uint32_t>();
  in.bytes(8);  // the longest promise of a lease, which no node of 0.1 asked for
  genesis.configuration = take_members(in);
  return in.ok() && in.left() == 0 && validate(genesis) ? std::optional(genesis) : std::nullopt;
}

std::optional<Configuration> decode_configuration_entry(ByteView payload) {
  FieldReader in(payload);
  in.require(in.take<std::uint8_t>() == entry_version);
  const Configuration configuration = take_members(in);
  return in.ok() && in.left() == 0 && validate(configuration) ? std::optional(configuration) : std::nullopt;
}

std::optional<std::uint32_t> head_size(ByteView bytes, std::uint64_t salt) {
  FieldReader in(bytes);
  in.require(in.take<std::uint64_t>() == salt);
  in.bytes(8);
  const auto size = in.take<std::uint32_t>();
  return in.ok() && size > head_fixed && size <= longest_head && size % 8 == 0 ? std::optional(size) : std::nullopt;
}

std::optional<RecordHead> decode_head(ByteView bytes, std::uint64_t salt) {
  if (head_size(bytes, salt) != bytes.size() || !checks_out(bytes, salt)) return std::nullopt;
  FieldReader in(bytes.first(bytes.size() - wire::checksum_size));
  RecordHead head;
  head.checksum = wire::load<std::uint64_t>(bytes.last(wire::checksum_size).data());
  head.salt = in.take<std::uint64_t>();
  head.chain = in.take<std::uint64_t>();
  head.head_size = in.take<std::uint32_t>();
  head.frames_size = in.take<std::uint32_t>();
  head.first = in.id<Index>();
  const auto entries = in.take<std::uint32_t>();
  head.synced = in.take<std::uint32_t>();
  const auto flags = in.take<std::uint32_t>();
  const auto runs = in.take<std::uint32_t>();
  if ((flags & ~known_flags) != 0 || head.first == Index() || head.first.value() >= highest_index) return std::nullopt;
  if ((flags & with_hard_state) != 0) {
    const auto term = in.id<Term>();
    head.hard_state = HardState{term, in.id<NodeId>()};
  }
  if ((flags & with_base) != 0) head.base = take_base(in);
  head.resets = (flags & with_reset) != 0;
  if ((flags & with_truncation) != 0) head.truncate_from = in.id<Index>();
  in.require((head.base || !head.resets) && head.truncate_from != Index());
  take_entries(in, runs, entries, head);
  return in.ok() ? std::optional(std::move(head)) : std::nullopt;
}

std::optional<Footer> decode_segment_footer(ByteView bytes) {
  if (bytes.size() < footer_trailer || !is_intact_footer(bytes)) return std::nullopt;
  FieldReader in(bytes.first(bytes.size() - footer_trailer));
  Footer footer;
  footer.header.identity.cluster = in.id<ClusterId>();
  footer.header.identity.group = in.id<GroupId>();
  footer.header.identity.node = in.id<NodeId>();
  footer.header.sequence = in.take<std::uint64_t>();
  footer.header.size = in.take<std::uint64_t>();
  footer.header.salt = wire::load<std::uint64_t>(bytes.last(footer_trailer).data());
  footer.chain_before = in.take<std::uint64_t>();
  footer.chain_after = in.take<std::uint64_t>();
  footer.records_end = in.take<std::uint32_t>();
  footer.has_base = (in.take<std::uint32_t>() & with_base) != 0;
  return in.ok() ? std::optional(footer) : std::nullopt;
}

}  // namespace keel::v01
