#include "multi/multi_host.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "group/genesis.hpp"
#include "storage/catalogue_group.hpp"

namespace keel::multi {
namespace {

constexpr std::string_view prefix_of_shared_log = "groups.";

Result<void> check_host_options(const HostOptions& options) {
  if (!options.make_machine)
    return fail(ErrorCode::invalid, "make_machine is empty: a host needs it for each of its groups");
  if (options.segment_bytes < 64u << 10 || options.segment_bytes > 1u << 30 || options.segment_bytes % 4096 != 0) {
    return fail(ErrorCode::invalid, fmt::format("segment_bytes is {}; it must be 64 KiB to 1 GiB, a multiple of 4 KiB",
                                                options.segment_bytes));
  }
  return {};
}

}  // namespace

MultiHost::MultiHost(Platform& platform, HostOptions options, std::function<void()> stopped)
    : platform_(platform),
      options_(std::move(options)),
      stopped_(std::move(stopped)),
      core_({.platform = platform,
             .open_peers =
                 [this](TcpOptions tcp) {
                   const auto hub = std::make_shared<TcpHub>(platform_.network(), std::move(tcp));
                   hub->attach_others(links_);
                   hub_ = hub.get();
                   return HostCore::Peers{hub, hub_};
                 },
             .stopped = [this] { on_core_stopped(); },
             .group = catalogue_group}) {}

Result<void> MultiHost::open_catalogue() {
  if (auto valid = check_host_options(options_); !valid) return valid;
  const auto tune = [](ReplicaSettings& settings) {
    settings.log.segment_bytes = 4u << 20;
    settings.node.snapshot_log_bytes = 4u << 20;
    settings.node.raft.log_cache_bytes = 1u << 20;
    settings.snapshots.reserve_bytes = 8u << 20;
    settings.tcp.max_queued_messages = 1u << 20;
  };
  return core_.open({.cluster = options_.cluster,
                     .id = options_.id,
                     .members = options_.hosts,
                     .directory = options_.directory,
                     .join_through = options_.join_through,
                     .listen = options_.listen,
                     .election_timeout = options_.election_timeout,
                     .heartbeat_interval = options_.heartbeat_interval,
                     .admin = options_.admin,
                     .log = options_.log,
                     .log_levels = options_.log_levels,
                     .observer = &watch_,
                     .tune = tune,
                     .start = options_.start,
                     .tls = options_.tls},
                    catalogue_);
}

void MultiHost::open(Completion<void> done) {
  if (auto opened = open_catalogue(); !opened) return done(std::move(opened));
  shared_.cluster = core_.group().node().raft().genesis()->cluster_id();
  const WriteAheadLogOptions log{.segment_bytes = options_.segment_bytes,
                                 .salt_seed = random_.next(),
                                 .first_segment_bytes = std::min<std::uint64_t>(options_.segment_bytes, 1u << 20)};
  shared_.log = std::make_shared<shared::SharedLog>(
      disk_.emplace(core_.disk(), std::string(prefix_of_shared_log)), executor_, log,
      LogIdentity{shared_.cluster, GroupId(), NodeId(options_.id)}, [this](const Error& why) {
        core_.log().write(LogSubject::log, LogLevel::error,
                          "this host has stopped, because the log of its groups has failed: " + why.message);
        stop();
      });
  opened_ = std::move(done);
  shared_.log->open([this](Result<void> opened) {
    if (opened) opened = start();
    if (!opened) {
      Error& why = opened.error();
      why.message = fmt::format("{}*: {}", (options_.directory / prefix_of_shared_log).string(), why.message);
      if (why.code == ErrorCode::io) why.code = ErrorCode::storage_failed;
    }
    if (opened_) std::exchange(opened_, nullptr)(std::move(opened));
  });
}

Result<void> MultiHost::start() {
  if (auto opened = steward_.open(); !opened) return opened;
  GroupCore& catalogue = core_.group();
  driver_.emplace(Driver::Needs{executor_, options_, catalogue_, catalogue.calls(), steward_, links_});
  management_.emplace(Management::Needs{executor_, options_, catalogue_, catalogue.calls(), catalogue.node().raft(),
                                        steward_, links_, balancer_});
  links_.start(*hub_, NodeId(options_.id), random_.next());
  is_running_ = true;
  next_tick_ = executor_.at(executor_.now(), [this] { tick(); });
  return {};
}

void MultiHost::tick() {
  next_tick_ = executor_.at(executor_.now() + options_.heartbeat_interval, [this] { tick(); });
  if (const std::size_t lines = std::exchange(lines_, 0); lines > max_lines_per_tick)
    warn(fmt::format("{} more problems of groups are not shown", lines - max_lines_per_tick));
  links_.tick(core_.group().node().raft().configurations().current()->members, options_.election_timeout);
  sleepers_.tick();
  balancer_.tick();
  beat();
  follow_soon();
}

void MultiHost::beat() {
  beaten_followed_ = steward_.followed();
  links_.beat({.leads = balancer_.leads(), .followed = beaten_followed_, .is_draining = balancer_.is_draining()});
}

// Not from inside a callback of a node, which the steward may destroy.
void MultiHost::follow_soon() {
  if (!is_running_ || std::exchange(is_posted_, true)) return;
  executor_.post([this] {
    is_posted_ = false;
    if (is_running_) steward_.run();
    if (is_running_) driver_->run();
    if (is_running_ && steward_.followed() != beaten_followed_) beat();
    if (is_running_) management_->run();
  });
}

void MultiHost::on_group_message(PeerMessage message) {
  HostedGroup* const group = find_in(steward_.groups(), message.group);
  if (group == nullptr) return;
  group->start();
  if (group->node() == nullptr) return;
  sleepers_.before_message(*group, message);
  group->node()->receive(std::move(message));
}

void MultiHost::on_notes(NodeId host, const Beat& beat) {
  sleepers_.on_notes(host, beat);
  if (links_.peers().at(host).last.followed != beat.followed) follow_soon();
}

void MultiHost::on_event(HostedGroup& group, const NodeEvent& event) {
  balancer_.set_leading(group.id(), group.leads());
  if (std::holds_alternative<NodeFailed>(event)) links_.lapse();
  if (is_error(event) && ++lines_ <= max_lines_per_tick)
    warn(fmt::format("group {}: {}", group.id().value(), describe_what(event)));
}

void MultiHost::warn(const std::string& line) { core_.log().write(LogSubject::replication, LogLevel::warn, line); }

// A group gets less of the connections and of a turn than a Replica has, so that a busy one leaves room for the others.
NodeOptions MultiHost::node_options() {
  NodeOptions node{.raft = {.id = NodeId(options_.id),
                            .seed = random_.next(),
                            .election_timeout = options_.election_timeout,
                            .heartbeat_interval = options_.heartbeat_interval}};
  node.raft.max_append_bytes = 256u << 10;
  node.raft.max_inflight_bytes = 2u << 20;
  node.raft.log_cache_bytes = 1u << 20;
  node.max_forwarded_bytes = 8u << 20;
  node.max_apply_bytes = 256u << 10;
  node.max_apply_entries = 512;
  node.min_free_bytes = options_.segment_bytes / 8;
  return node;
}

std::uint64_t MultiHost::share_of_log() const {
  return std::min<std::uint64_t>(options_.log_bytes / std::max<std::size_t>(steward_.groups().size(), 1), 64u << 20);
}

Result<std::shared_ptr<HostedGroup>> MultiHost::group(GroupId id) const {
  if (!is_running_) return fail(ErrorCode::stopping, "this host is closed, or has failed: see its log");
  if (auto found = steward_.find(id)) return found;
  return fail(ErrorCode::not_found,
              fmt::format("host {} has no replica of group {}: it was not created, was removed, or "
                          "is on other hosts",
                          options_.id, id.value()));
}

GroupList MultiHost::list(const GroupQuery& query) const {
  const LogStats log = shared_.log->stats();
  return {.groups = management_->list(query),
          .in_cluster = catalogue_.state().groups.size(),
          .here = steward_.groups().size(),
          .led_here = balancer_.leads(),
          .awake = sleepers_.awake(),
          .log_bytes = log.bytes,
          .syncs = log.syncs};
}

void MultiHost::CatalogueWatch::on_event(const Event& event) {
  const auto* failed = std::get_if<NodeFailed>(&event.what);
  if (failed == nullptr) return;
  if (host_.opened_) std::exchange(host_.opened_, nullptr)(std::unexpected(failed->error));
  host_.stop();
}

// With no other host up, nobody could take over.
void MultiHost::close() {
  if (std::exchange(is_closing_, true)) return;
  const auto takes_over = [](const auto& peer) { return peer.second.is_up && !peer.second.last.is_draining; };
  if (!is_running_ || balancer_.is_drained() || std::ranges::none_of(links_.peers(), takes_over))
    return core_.close({});
  management_->drain(2 * options_.election_timeout, [this](const Result<void>&) { core_.close({}); });
  balancer_.tick();
}

void MultiHost::stop() {
  is_running_ = false;
  executor_.cancel(std::exchange(next_tick_, TimerId()));
  steward_.stop();
  if (management_) management_->stop();
  links_.stop();
  if (shared_.log != nullptr) shared_.log->close();
  core_.stop();
}

void MultiHost::on_core_stopped() {
  stop();
  if (stopped_) stopped_();
}

void MultiHost::release() { steward_.release(); }

}  // namespace keel::multi
