#include "node/snapshots/offer_members.hpp"

#include <utility>
#include <vector>

#include "core/base/try.hpp"
#include "core/raft/bytes.hpp"

namespace keel {
namespace {

constexpr std::uint32_t offer_has_names = 1u << 31;

}  // namespace

SnapshotOffer offer_of(const SnapshotInfo& info, const OfferedHolds& names) {
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  if (names.entry != Index()) {
    const std::vector<std::byte> table = encode_hold_table(names.table);
    out.put(names.entry);
    out.put(static_cast<std::uint32_t>(table.size()));
    out.bytes(table);
  }
  const Payload genesis = encode(*info.base.genesis);
  out.bytes(genesis.bytes());
  out.bytes(encode(*info.base.configuration).bytes());
  return {.id = {info.base.position, info.checksum},
          .bytes = info.bytes,
          .time = info.base.time,
          .genesis_bytes = static_cast<std::uint32_t>(genesis.size()) | (names.entry != Index() ? offer_has_names : 0),
          .members = Payload::copy_of(bytes)};
}

Result<OfferedBase> base_of(const SnapshotOffer& offer) {
  ByteReader in(offer.members.bytes());
  OfferedHolds names;
  if ((offer.genesis_bytes & offer_has_names) != 0) {
    names.entry = in.id<Index>();
    auto table = decode_hold_table(in.bytes(in.take<std::uint32_t>()));
    if (!table) return fail(ErrorCode::corrupt, "the table of named consumers is malformed");
    names.table = std::move(*table);
  }
  const ByteView genesis_bytes = in.bytes(offer.genesis_bytes & ~offer_has_names);
  if (!in.ok()) return fail(ErrorCode::corrupt, "the genesis is not complete");
  KEEL_ASSIGN(auto genesis, decode_genesis(genesis_bytes));
  KEEL_ASSIGN(auto configuration, decode_configuration(in.bytes(in.left())));
  return OfferedBase{{.position = offer.id.position,
                      .time = offer.time,
                      .genesis = std::make_shared<const Genesis>(std::move(genesis)),
                      .configuration = std::make_shared<const Configuration>(std::move(configuration))},
                     std::move(names)};
}

}  // namespace keel
