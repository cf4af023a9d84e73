#include "keelkv/server/sentinel.hpp"

#include <utility>

#include <fmt/format.h>

#include "keelkv/server/kv_server.hpp"

namespace keelkv {
namespace {

constexpr Duration between_looks_at_leader = std::chrono::milliseconds(100);
// ioredis pauses for up to a second between two rounds of lookups.
constexpr Duration time_to_reconnect = std::chrono::milliseconds(1200);

bool is_same_address(const HostPort& one, const HostPort& other) {
  return one.host == other.host && one.port == other.port;
}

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
  if (!old || is_same_address(*old, master) || server_.connections().empty()) return;
  const bool keeps_origin = switch_ && !is_same_address(switch_->from, master);
  switch_ = Switch{.from = keeps_origin ? switch_->from : *old,
                   .due = server_.executor().now() + time_to_reconnect,
                   .last_connection = server_.connections().rbegin()->first};
}

void MasterWatch::subscribed() {
  if (timer_.is_set() || (!master_ && server_.messages().counts().count(switch_channel()) == 0)) return;
  if (!master_) master_ = leader_address();
  timer_.after(between_looks_at_leader, [this] { look(); });
}

void MasterWatch::look() {
  if (server_.messages().empty() || server_.stopping()) return;
  timer_.after(between_looks_at_leader, [this] { look(); });
  if (const auto leader = leader_address()) named(*leader);
  if (switch_ && !is_confirming_ && server_.executor().now() >= switch_->due) confirm_switch();
}

// If the new leader has failed too, clients are looking again, and only a read shows that. But a read would wait for a
// long script.
void MasterWatch::confirm_switch() {
  if (server_.machine().is_inside_script()) return announce_switch();
  is_confirming_ = true;
  const Instant deadline = server_.executor().now() + server_.settings().election_timeout;
  server_.replica().read({.deadline = deadline}, [this](const Result<Index>& confirmed) {
    if (!confirmed && confirmed.error().code == ErrorCode::stopping) return;
    is_confirming_ = false;
    if (!confirmed) switch_->due = server_.executor().now() + time_to_reconnect;
    if (confirmed && !server_.stopping()) announce_switch();
  });
}

// A subscription that an election has delayed must not miss that election's result.
void MasterWatch::announce_switch() {
  const auto leader = leader_address();
  if (!leader) return;
  named(*leader);
  if (server_.executor().now() < switch_->due || server_.messages().has_unconfirmed(switch_channel())) return;
  const Switch done = *std::exchange(switch_, std::nullopt);
  for (const std::string_view name : master_names(server_.settings())) {
    const auto text = fmt::format("{} {} {} {} {}", name, done.from.host, done.from.port, leader->host, leader->port);
    server_.messages().deliver_here({switch_channel(), text}, done.last_connection);
  }
}

std::optional<HostPort> MasterWatch::leader_address() const {
  const auto nodes = roster_of(server_);
  return !nodes.empty() && nodes.front().leads ? nodes.front().client : std::nullopt;
}

}  // namespace keelkv
