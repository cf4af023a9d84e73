#include "node/identity/peer_formats.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace keel {

void PeerFormats::heard(NodeId member, std::uint16_t newest) {
  const Member* const listed = raft.configurations().current()->find(member);
  const Report report{newest, listed == nullptr ? Index() : listed->added};
  if (std::exchange(formats_[member], report) != report) node.steady().end();
}

std::uint16_t PeerFormats::common() const {
  std::uint16_t level = std::min(options.internal.newest_format, newest_format);
  for (const auto& [id, report] : formats_)
    level = std::min(level, report.newest);
  return level;
}

// Whether every member can read this format.
Result<void> PeerFormats::check(std::uint32_t level) const {
  const auto too_old = [&](NodeId id, std::uint32_t newest) {
    return fail(
        ErrorCode::wrong_version,
        fmt::format("node {} reads formats up to {}, not {}: start a newer version there", id.value(), newest, level));
  };
  if (level > options.internal.newest_format) return too_old(options.raft.id, options.internal.newest_format);
  for (const NodeId id : raft.cluster().members()) {
    const auto heard = formats_.find(id);
    if (id == options.raft.id || level == 1) continue;
    if (heard == formats_.end() || heard->second.added != raft.configurations().current()->find(id)->added) {
      return fail(
          ErrorCode::wrong_version,
          fmt::format(
              "node {} has not said yet which formats it reads: start it with this release, replace it, or remove it",
              id.value()));
    }
    if (heard->second.newest < level) return too_old(id, heard->second.newest);
  }
  return {};
}

}  // namespace keel
