#include "node/releases/result_report.hpp"

#include <algorithm>
#include <span>
#include <utility>

#include "core/base/byte_text.hpp"
#include "core/raft/bytes.hpp"
#include "core/wire/arena.hpp"

namespace keel {
namespace {

constexpr std::size_t result_report_head = 1 + 8 + 4 + 8;
constexpr std::size_t result_hash_bytes = sizeof(std::uint32_t);
constexpr unsigned has_replies_bit = 0x80;

}  // namespace

Payload encode(const ResultReport& report) {
  std::vector<std::byte> bytes;
  bytes.reserve(result_report_head + (report.hashes.size() * result_hash_bytes));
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
  const std::size_t count = in.left() / result_hash_bytes;
  if (!in.ok() || report.kind < Kind::results || report.kind > Kind::compares_later) return std::nullopt;
  if (in.left() % result_hash_bytes != 0 || count > OwnResults::max_hashes || count > report.index.value())
    return std::nullopt;
  report.hashes.resize(count);
  std::ranges::copy(in.bytes(in.left()), std::as_writable_bytes(std::span(report.hashes)).begin());
  for (std::uint32_t& hash : report.hashes)
    hash = little(hash);
  return report;
}

std::optional<EraName> era_name_in(const Entry& entry) {
  using Kind = ResultReport::Kind;
  if (entry.kind != EntryKind::check || entry.payload.size() < result_report_head) return std::nullopt;
  ByteReader in(entry.payload.bytes());
  const auto kind = static_cast<Kind>(in.take<std::uint8_t>());
  (void)in.id<Index>();
  const auto method = std::min<std::uint32_t>(in.take<std::uint32_t>(), std::to_underlying(EraMark::forced));
  const auto release = in.take<std::uint64_t>();
  if (kind == Kind::results) return EraName{release, static_cast<EraMark>(method)};
  return kind == Kind::comparison ? std::optional(EraName{release, EraMark::running}) : std::nullopt;
}

void OwnResults::add(Index index, std::uint32_t hash) {
  if (index != last_.next()) hashes_.clear();
  if (hashes_.size() == max_hashes) forget_up_to(Index(last_.value() - (max_hashes / 2)));
  last_ = index;
  if (hash != 0 || !hashes_.empty()) hashes_.push_back(hash);
}

void OwnResults::forget_up_to(Index index) {
  const std::size_t later = std::min<std::size_t>(hashes_.size(), last_ - std::min(index, last_));
  const auto kept = std::find_if(hashes_.end() - static_cast<std::ptrdiff_t>(later), hashes_.end(),
                                 [](std::uint32_t hash) { return hash != 0; });
  hashes_.erase(hashes_.begin(), kept);
}

ResultReport OwnResults::report(std::size_t max_bytes, Index after) const {
  const std::size_t most = (max_bytes - std::min(max_bytes, result_report_head)) / result_hash_bytes;
  const auto newest =
      std::span(hashes_).last(std::min<std::size_t>({hashes_.size(), most, last_ - std::min(after, last_)}));
  return {.index = last_, .hashes = {newest.begin(), newest.end()}};
}

std::optional<OwnResults::Difference> OwnResults::first_difference(const ResultReport& theirs, Index after) const {
  const std::uint64_t before_own = last_.value() - hashes_.size();
  const std::uint64_t before_theirs = theirs.index.value() - theirs.hashes.size();
  const std::uint64_t end = std::min(last_, theirs.index).value();
  for (std::uint64_t before = std::max({before_own, before_theirs, after.value()}); before < end; ++before) {
    const std::uint32_t own = hashes_[before - before_own];
    const std::uint32_t other = theirs.hashes[before - before_theirs];
    if (own != other && own != 0 && other != 0) return Difference{Index(before + 1), own};
  }
  return std::nullopt;
}

}  // namespace keel
