#include "keelctl/tls_state.hpp"

#include <map>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "runtime/tls/context.hpp"

namespace keelctl {

std::optional<std::string> why_not_all_tls(const keel::NodeReport& node) {
  if (!node.tls) return fmt::format("node {} has no TLS: restart it with --tls-dir and --tls-mode optional", node.id);
  for (const keel::MemberReport& member : node.members) {
    if (member.id == node.id || member.encrypted.value_or(false)) continue;
    return fmt::format("node {} {} node {}: start that one with its certificates, or remove it", node.id,
                       member.connected.value_or(false) ? "speaks plain text with" : "is not connected to", member.id);
  }
  return std::nullopt;
}

std::string tls_summary(const std::vector<keel::Result<keel::NodeReport>>& nodes) {
  std::map<std::string, std::vector<std::uint64_t>> by_mode;
  const keel::NodeReport* first = nullptr;
  for (const auto& node : nodes) {
    if (!node) continue;
    by_mode[node->tls.value_or("off")].push_back(node->id);
    if (node->certificate_expires_ms &&
        (first == nullptr || node->certificate_expires_ms < first->certificate_expires_ms))
      first = &*node;
  }
  if (first == nullptr) return {};
  std::string text = "TLS: ";
  for (const auto& [mode, ids] : by_mode)
    text += by_mode.size() == 1 ? mode + "; " : fmt::format("{} on {}; ", mode, fmt::join(ids, ", "));
  return text +
         fmt::format("the first certificate to expire is that of node {}, at {}", first->id, expiry_text(*first));
}

void warn_of_bad_files(const AdminNodes& admin, const std::vector<keel::Result<keel::NodeReport>>& nodes) {
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (!nodes[i] || !nodes[i]->tls) continue;
    const auto metrics = keel::ask_admin(admin.address(i), "/metrics", {}, std::chrono::seconds(2));
    if (!metrics || !metrics->body.contains("\nkeel_credentials_stale 1")) continue;
    if (metrics->body.contains("\nkeel_tls_fallback_peers ") &&
        !metrics->body.contains("\nkeel_tls_fallback_peers 0")) {
      fmt::print(stderr,
                 "keelctl: warning: node {} shows an older certificate to peers that have not accepted its new one: "
                 "see its log before you restart it\n",
                 nodes[i]->id);
      continue;
    }
    fmt::print(
        stderr,
        "keelctl: warning: node {} cannot use its new certificates or tokens, and may not start again: see its log\n",
        nodes[i]->id);
  }
}

std::string expiry_text(const keel::NodeReport& node) {
  if (!node.certificate_expires_ms) return "-";
  return keel::tls::time_text(keel::WallTime(keel::WallTime::duration(*node.certificate_expires_ms)));
}

}  // namespace keelctl
