#include "node/state/result_report.hpp"

#include <algorithm>
#include <span>
#include <utility>

#include "core/base/byte_text.hpp"
#include "core/raft/bytes.hpp"
#include "core/wire/arena.hpp"

namespace keel {
namespace {

constexpr unsigned has_replies_bit = 0x80;

}  // namespace

Payload encode(const ResultReport& report) {
  std::vector<std::byte> bytes;
  bytes.reserve(ResultReport::head_bytes + (report.hashes.size() * ResultReport::hash_bytes));
  ByteWriter out(bytes);
  out.put(static_cast<std::uint8_t>(std::to_underlying(report.kind) | (report.replies.empty() ? 0 : has_replies_bit)));
  out.put(report.index);
  out.put(report.method);
  out.put(report.digest);
  if (!report.replies.empty()) out.put(static_cast<std::uint32_t>(report.replies.size()));
  for (const ResultReport::Reply& reply : report.replies) {
    out.put(reply.tag);
    out.put(reply.position);
    out.put(static_cast<std::uint32_t>(reply.bytes.size()));
    out.bytes(as_bytes(reply.bytes));
  }
  std::vector<std::uint32_t> hashes(report.hashes.size());
  std::ranges::transform(report.hashes, hashes.begin(), [](std::uint32_t hash) { return little(hash); });
  out.bytes(std::as_bytes(std::span(hashes)));
  return wire::copy_command(bytes);
}

std::optional<ResultReport> decode_result_report(ByteView bytes) {
  using Kind = ResultReport::Kind;
  ByteReader in(bytes);
  const auto kind = in.take<std::uint8_t>();
  ResultReport report{static_cast<Kind>(kind & ~has_replies_bit), in.id<Index>(), in.take<std::uint32_t>(),
                      in.take<std::uint64_t>()};
  for (std::uint32_t left = (kind & has_replies_bit) == 0 ? 0 : in.take<std::uint32_t>(); left > 0 && in.ok(); --left) {
    const auto tag = in.take<std::uint64_t>();
    const LogPosition position = in.position();
    report.replies.push_back({tag, position, std::string(as_text(in.bytes(in.take<std::uint32_t>())))});
  }
  const std::size_t count = in.left() / ResultReport::hash_bytes;
  if (!in.ok() || report.kind < Kind::results || report.kind > Kind::compares_later) return std::nullopt;
  if (in.left() % ResultReport::hash_bytes != 0 || count > ResultReport::max_hashes || count > report.index.value())
    return std::nullopt;
  report.hashes.resize(count);
  std::ranges::copy(in.bytes(in.left()), std::as_writable_bytes(std::span(report.hashes)).begin());
  for (std::uint32_t& hash : report.hashes)
    hash = little(hash);
  return report;
}

ResultReport report_of(const EraName& name) {
  return {.method = (name.base << 2) | std::to_underlying(name.mark), .digest = name.release};
}

std::optional<EraName> era_name_in(const Entry& entry) {
  using Kind = ResultReport::Kind;
  if (entry.kind != EntryKind::check || entry.payload.size() < ResultReport::head_bytes) return std::nullopt;
  ByteReader in(entry.payload.bytes());
  const auto kind = static_cast<Kind>(in.take<std::uint8_t>());
  (void)in.id<Index>();
  const auto method = in.take<std::uint32_t>();
  const auto mark = std::min(static_cast<EraMark>(method & 3), EraMark::forced);
  const auto release = in.take<std::uint64_t>();
  if (kind == Kind::results) return EraName{release, mark, method >> 2};
  return kind == Kind::comparison ? std::optional(EraName{release, EraMark::running}) : std::nullopt;
}

}  // namespace keel
