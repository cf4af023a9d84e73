#include "keelkv/server/sentinel.hpp"

#include <utility>

#include <fmt/format.h>

#include "keelkv/server/kv_server.hpp"

namespace keelkv {
namespace {

constexpr Duration between_looks_at_leader = std::chrono::milliseconds(100);

Topic switch_channel() { return {TopicKind::channel, "+switch-master"}; }

}  // namespace

std::vector<std::string_view> master_names(const KvSettings& settings) {
  if (settings.sentinel_name == settings.name) return {settings.name};
  return {settings.sentinel_name, settings.name};
}

MasterWatch::MasterWatch(KvServer& server) : server_(server), timer_(server.executor()) {}

void MasterWatch::named(const HostPort& master) {
  const std::optional<HostPort> old = std::exchange(master_, master);
  if (!timer_.is_set() && !server_.messages().empty()) timer_.after(between_looks_at_leader, [this] { look(); });
  if (!old || (old->host == master.host && old->port == master.port)) return;
  for (const std::string_view name : master_names(server_.settings())) {
    server_.messages().deliver_here(
        {switch_channel(), fmt::format("{} {} {} {} {}", name, old->host, old->port, master.host, master.port)});
  }
}

void MasterWatch::subscribed() {
  if (timer_.is_set() || (!master_ && server_.messages().counts().count(switch_channel()) == 0)) return;
  if (!master_) master_ = leader_address();
  timer_.after(between_looks_at_leader, [this] { look(); });
}

// A subscription that an election has delayed must not miss that election's result.
void MasterWatch::look() {
  if (server_.messages().empty() || server_.stopping()) return;
  timer_.after(between_looks_at_leader, [this] { look(); });
  if (server_.messages().has_unconfirmed(switch_channel())) return;
  if (const auto leader = leader_address()) named(*leader);
}

std::optional<HostPort> MasterWatch::leader_address() const {
  const auto nodes = roster_of(server_);
  return !nodes.empty() && nodes.front().leads ? nodes.front().client : std::nullopt;
}

}  // namespace keelkv
