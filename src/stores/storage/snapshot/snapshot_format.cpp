#include "stores/storage/snapshot/snapshot_format.hpp"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

#include "stores/storage/fields.hpp"
#include "stores/storage/other_formats.hpp"

namespace keel {
namespace {

constexpr std::uint64_t snapshot_magic = 0x31504e53'4c45454bULL;  // "KEELSNP1"
constexpr std::string_view snapshot_prefix = "snapshot-";
constexpr std::string_view part_prefix = ".part-";

// Reads a number and removes it from the front of `text`.
std::uint64_t take_number(std::string_view& text) {
  std::uint64_t number = 0;
  const char* const end = std::from_chars(text.data(), text.data() + text.size(), number).ptr;
  text.remove_prefix(static_cast<std::size_t>(end - text.data()));
  return number;
}

bool take_snapshot_base(FieldReader& in, LogBase& base) {
  const auto genesis_size = in.take<std::uint32_t>();
  const auto configuration_size = in.take<std::uint32_t>();
  const ByteView genesis = in.bytes(genesis_size);
  const ByteView configuration = in.bytes(configuration_size);
  if (!genesis.empty()) {
    auto decoded = decode_genesis(genesis);
    if (!decoded) return false;
    base.genesis = std::make_shared<const Genesis>(std::move(*decoded));
  }
  if (!configuration.empty()) {
    auto decoded = decode_configuration(configuration);
    if (!decoded) return false;
    base.configuration = std::make_shared<const Configuration>(std::move(*decoded));
  }
  return in.ok();
}

// Another format may keep its checksum elsewhere. The head counts as damaged if only the magic or the format's number
// has changed.
bool has_other_layout(ByteView head) {
  if (claimed_format(head, snapshot_magic) <= snapshot_format) return false;
  std::vector<std::byte> mended;
  FieldWriter out(mended);
  out.put(snapshot_magic);
  out.put(snapshot_format);
  out.bytes(head.subspan(std::min(mended.size(), head.size())));
  return !checks_out(mended, snapshot_magic);
}

}  // namespace

std::size_t SnapshotHead::part_size(std::size_t part) const {
  return static_cast<std::size_t>(std::min<std::uint64_t>(part_bytes, info.bytes - std::uint64_t{part_bytes} * part));
}

std::vector<std::byte> encode(const SnapshotHead& head) {
  const LogBase& base = head.info.base;
  const Payload genesis = base.genesis == nullptr ? Payload{} : encode(*base.genesis);
  const Payload configuration = base.configuration == nullptr ? Payload{} : encode(*base.configuration);
  std::vector<std::byte> bytes;
  FieldWriter out(bytes);
  out.put(snapshot_magic);
  out.put(snapshot_format);
  out.put(head.part_bytes);
  out.put(head.identity.cluster);
  out.put(head.identity.group);
  out.put(head.identity.node);
  out.put(base.position);
  out.put(static_cast<std::uint64_t>(base.time.time_since_epoch().count()));
  out.put(head.info.bytes);
  out.put(head.info.checksum);
  out.put(static_cast<std::uint32_t>(genesis.size()));
  out.put(static_cast<std::uint32_t>(configuration.size()));
  out.bytes(genesis.bytes());
  out.bytes(configuration.bytes());
  for (const std::uint64_t part : head.parts) {
    out.put(part);
  }
  out.checksum(snapshot_magic);
  return bytes;
}

Result<SnapshotHead> decode_snapshot_head(ByteView bytes) {
  if (has_other_layout(bytes)) return other_format(claimed_format(bytes, snapshot_magic));
  if (!checks_out(bytes, snapshot_magic)) return fail(ErrorCode::corrupt, "checksum mismatch");
  FieldReader in(bytes.first(bytes.size() - wire::checksum_size));
  if (in.take<std::uint64_t>() != snapshot_magic) return fail(ErrorCode::corrupt, "wrong magic number");
  if (const auto format = in.take<std::uint32_t>(); format != snapshot_format) return other_format(format);
  SnapshotHead head;
  head.part_bytes = in.take<std::uint32_t>();
  head.identity.cluster = in.id<ClusterId>();
  head.identity.group = in.id<GroupId>();
  head.identity.node = in.id<NodeId>();
  head.info.base.position = in.position();
  head.info.base.time = WallTime(WallTime::duration(static_cast<std::int64_t>(in.take<std::uint64_t>())));
  head.info.bytes = in.take<std::uint64_t>();
  head.info.checksum = in.take<std::uint64_t>();
  const bool valid = take_snapshot_base(in, head.info.base) && head.part_bytes > 0 && head.part_bytes <= max_part_bytes;
  const std::uint64_t parts = valid ? head.info.bytes / head.part_bytes + (head.info.bytes % head.part_bytes > 0) : 0;
  if (!valid || parts > max_snapshot_parts || in.left() != 8 * parts) return unknown_contents();
  for (std::uint64_t part = 0; part < parts; ++part) {
    head.parts.push_back(in.take<std::uint64_t>());
  }
  return head;
}

std::string snapshot_name(std::uint64_t number) { return fmt::format("{}{:08}", snapshot_prefix, number); }
std::string unfinished_snapshot_name(std::uint64_t number) { return snapshot_name(number) + ".new"; }
std::string snapshot_part_name(std::uint64_t number, std::uint64_t part) {
  return fmt::format("{}{}{:06}", snapshot_name(number), part_prefix, part);
}

std::optional<std::uint64_t> snapshot_number(std::string_view name) {
  if (!name.starts_with(snapshot_prefix)) return std::nullopt;
  std::string_view rest = name.substr(snapshot_prefix.size());
  const std::uint64_t number = take_number(rest);
  if (name == snapshot_name(number) || name == unfinished_snapshot_name(number)) return number;
  if (!rest.starts_with(part_prefix)) return std::nullopt;
  rest.remove_prefix(part_prefix.size());
  return name == snapshot_part_name(number, take_number(rest)) ? std::optional(number) : std::nullopt;
}

}  // namespace keel
