#include "hosts/multi_host.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/timeout.hpp"
#include "core/base/try.hpp"
#include "node/node_internals.hpp"
#include "stores/storage/catalogue_group.hpp"

namespace keel::multi {
namespace {

// A group may always receive this much at a time, however much others have waiting for the disk.
constexpr std::size_t least_append_bytes = 4u << 10;

constexpr const char* torn_end_warning =
    "the log of the groups ended in bytes of an unfinished write, which were removed. That is normal after a power "
    "cut. "
    "If the disk was damaged too, groups without another voter may have lost their last commands";

bool may_have_lost_writes(const shared::SharedLog& log) {
  return std::ranges::any_of(log.groups(), [](const auto& each) {
    return each.second.entries().last != Index() && each.second.summary(each.first).has_doubt;
  });
}

}  // namespace

Result<void> MultiHost::check(const HostOptions& options) {
  if (!options.make_machine && !options.ranges)
    return fail(ErrorCode::invalid,
                "make_machine is empty: a host needs it for each of its groups, unless all are HostOptions::ranges");
  if (options.delete_state && !options.make_machine)
    return fail(ErrorCode::invalid, "delete_state is for the machines of make_machine: Keel deletes ranges itself");
  if (options.max_machine_hang <= Duration())
    return fail(ErrorCode::invalid, "max_machine_hang must be positive: use Duration::max() to wait without limit");
  if (options.machine_version != 0 && !options.make_machine)
    return fail(ErrorCode::invalid, "machine_version is for the machines of make_machine: set ranges.versions instead");
  if (options.ranges) KEEL_TRY(check_ranges(*options.ranges));
  if (options.segment_bytes < 64u << 10 || options.segment_bytes > 1u << 30 || options.segment_bytes % 4096 != 0) {
    return fail(ErrorCode::invalid, fmt::format("segment_bytes is {}; it must be 64 KiB to 1 GiB, a multiple of 4 KiB",
                                                options.segment_bytes));
  }
  if (options.heartbeat_interval < std::chrono::milliseconds(1))
    return fail(ErrorCode::invalid, "heartbeat_interval is too short; it must be 1 ms or more");
  if (options.threads == 0 || options.threads > max_threads)
    return fail(ErrorCode::invalid, fmt::format("threads is {}; it must be 1 to {}", options.threads, max_threads));
  if (options.memory_bytes < MemoryBudget::least_bytes)
    return fail(ErrorCode::invalid,
                fmt::format("memory_bytes is {}; it must be 128 MiB or more", options.memory_bytes));
  if (options.clients.answer)
    return fail(ErrorCode::invalid, "clients.answer cannot tell the groups apart: set HostOptions::answer instead");
  return options.placement ? check_placement(*options.placement) : Result<void>();
}

MultiHost::MultiHost(Platform& platform, HostOptions options, std::vector<Executor*> loops,
                     std::function<void()> stopped)
    : platform_(platform),
      options_(std::move(options)),
      executors_(loops.empty() ? std::vector{&executor_} : std::move(loops)),
      stopped_(std::move(stopped)),
      core_({.platform = platform,
             .open_peers =
                 [this](TcpOptions tcp) {
                   const auto hub = std::make_shared<TcpHub>(platform_.network(), std::move(tcp));
                   hub->attach_others(links_, executors_.front() != &executor_);
                   hub_ = hub.get();
                   return ServerCore::Peers{hub, hub_};
                 },
             .stopped = [this] { on_core_stopped(); },
             .group = catalogue_group,
             .responder = &service_,
             .groups = &routes_,
             .survey_groups = survey_groups}) {}

Result<void> MultiHost::open_catalogue() {
  KEEL_TRY(check(options_));
  KEEL_TRY(check_both_logs(platform_, options_.directory));
  const auto tune = [](ReplicaSettings& settings) {
    // A log always has its next file ready. With this reserve, that is enough to remove and move groups on a disk that
    // is full.
    settings.log.segment_bytes = 1u << 20;
    settings.log.first_segment_bytes = 512u << 10;
    settings.node.min_free_bytes = 64u << 10;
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
                     .heartbeat_interval = heartbeat_interval_of_groups(options_),
                     .admin = options_.admin,
                     .clients = options_.clients,
                     .log = options_.log,
                     .log_levels = options_.log_levels,
                     .observer = this,
                     .tune = tune,
                     .start = options_.start,
                     .tls = options_.tls,
                     .authorize = options_.authorize,
                     .max_machine_stall = options_.max_machine_stall,
                     .own_address = options_.own_address},
                    catalogue_);
}

void MultiHost::open(Completion<void> done) {
  if (auto opened = open_catalogue(); !opened) return done(std::move(opened));
  if (options_.ranges) {
    ranges_ = std::make_unique<RangeStore>(platform_, options_, executors_);
    if (auto opened = ranges_->open(); !opened) return done(std::move(opened));
  }
  const ClusterId cluster = core_.group().node().raft().genesis()->cluster_id();
  const WriteAheadLogOptions log{.segment_bytes = options_.segment_bytes,
                                 .salt_seed = platform_.random_number(),
                                 .first_segment_bytes = std::min<std::uint64_t>(options_.segment_bytes, 1u << 20)};
  const auto failed = [this](const Error& why) {
    on_line(LogSubject::log, LogLevel::error,
            "this host has stopped, because the log of its groups has failed: " + why.message);
    stop();
  };
  log_ = std::make_shared<shared::SharedLog>(disk_.emplace(core_.disk(), std::string(prefix_of_shared_log)), executor_,
                                             log, LogIdentity{cluster, GroupId(), NodeId(options_.id)}, failed);
  log_->cache().allow_bytes(budget_.caches);
  mark_ = std::make_unique<LogMarkWriter>(core_.disk(), cluster, *log_, failed);
  opened_ = std::move(done);
  const Node& catalogue = core_.group().node();
  mark_->open_log(
      catalogue.status().directory, catalogue.raft().log().stable() <= Index(1), [this, cluster](Result<void> opened) {
        report_damage();
        if (opened && may_have_lost_writes(*log_)) on_line(LogSubject::log, LogLevel::warn, torn_end_warning);
        opened = opened ? start(cluster) : std::unexpected(of_shared_log(opened.error(), options_.directory));
        if (opened_) std::exchange(opened_, nullptr)(std::move(opened));
      });
}

Result<void> MultiHost::start(ClusterId cluster) {
  log_->ledger().set_planned_log_bytes(options_.log_bytes);
  const Incarnation directory = core_.group().node().status().directory;
  const Acceptance acceptance(options_.accept_results, directory, NodeInternals::starts_of(core_.group().node()));
  if (options_.accept_results != 0) {
    on_line(LogSubject::replication, LogLevel::warn,
            acceptance.is_given() ? "KEEL_ACCEPT_RESULTS lets this release change the past of this host's groups"
                                  : "KEEL_ACCEPT_RESULTS is ignored: its number is for another host or another start");
  }
  // NOLINTNEXTLINE(modernize-make-unique): it cannot pass braces on
  parts_.reset(new HostParts{platform_,
                             {options_, cluster, links_, *this, admission_, log_->ledger(), format_, crowd_,
                              trim_rounds_, ranges_.get(), platform_.worker_kind(), acceptance},
                             executors_,
                             catalogue_,
                             core_.group(),
                             *log_,
                             [this] { follow_soon(); },
                             std::bind_front(&MultiHost::on_line, this, LogSubject::membership)});
  if (auto opened = parts_->reconciler.open(); !opened)
    return std::unexpected(of_shared_log(opened.error(), options_.directory));
  KEEL_TRY(parts_->reconciler.open_ranges(directory));
  links_.start(*hub_, NodeId(options_.id), cluster, directory, platform_.random_number());
  parts_->reporter.set_client_port(core_.client_address(), core_.guard().has_tls());
  service_.serve(parts_.get());
  routes_.serve(parts_.get());
  is_running_ = true;
  next_tick_.at(executor_.now(), [this] { tick(); });
  return {};
}

void MultiHost::tick() {
  if (const auto failure = ranges_ == nullptr ? std::nullopt : ranges_->tick()) {
    on_line(LogSubject::log, LogLevel::error,
            "this host has stopped, because the database of its ranges has failed: " + failure->message);
    return stop();
  }
  next_tick_.after(options_.heartbeat_interval, [this] { tick(); });
  const bool was_link_slow = links_.slow_links().hears_any_slowly();
  links_.tick(core_.group().node().raft().configurations().current()->members, options_.election_timeout);
  if (!was_link_slow && links_.slow_links().hears_any_slowly()) {
    on_line(LogSubject::transport, LogLevel::warn,
            "the link to this host is too slow for its traffic: handing over all leaderships; check its network");
  }
  if (ranges_ != nullptr) {
    log_->set_needs_of_ranges(ranges_->flush_space(), ranges_->working_space());
    if (ranges_->take_growth()) log_->look_at_disk();  // small commands may write much
    log_->ledger().note_other_files();                 // also before the first range arrives
  }
  log_->update_space();
  log_->ledger().check_invariants();
  watch_space();
  report_damage();
  links_.clock().tick(core_.group().node().raft(), links_.run());
  mark_->tick(parts_->reconciler.log_id());
  parts_->loops.set_early_elections(!parts_->removals.awaits_answers());
  parts_->disk_watch.tick();
  const bool is_stalled = parts_->disk_watch.is_stalled();
  if (!std::exchange(was_disk_stalled_, is_stalled) && is_stalled)
    on_line(LogSubject::log, LogLevel::warn, "the disk is not responding: handing over all leaderships");
  watch_catalogue();
  parts_->loops.tick(parts_->management.is_draining() || is_stalled || misses_catalogue(), is_stalled);
  if (parts_->management.is_draining() || is_stalled) hand_over_catalogue();
  const GroupLoop::Totals totals = parts_->loops.totals();
  links_.set_troubles({is_stalled || core_.group().node().raft().is_stalled() || parts_->loops.stalled() > 0,
                       totals.has_given_up, totals.has_last_copy});
  parts_->names.tick();
  parts_->reporter.tick();
  parts_->merger.tick();
  heartbeat();
  follow_soon();
  parts_->placer.tick(!is_draining() && reported_capacity_ <= Capacity::only_commands, parts_->loops.unfit_peers());
}

// Only a group's leader carries out its moves and splits, so a host that does not hear of them must not lead.
bool MultiHost::misses_catalogue() const {
  return lagging_ticks_ * options_.heartbeat_interval > 3 * options_.election_timeout;
}

void MultiHost::watch_catalogue() {
  const Index index = catalogue_.state().index;
  const auto is_ahead = [index](const auto& peer) { return peer.second.is_up && peer.second.last.followed > index; };
  const Raft& raft = core_.group().node().raft();
  const bool lacks_leader = raft.leader() == nobody && !catalogue_.changing().empty() &&
                            raft.cluster().is_quorum([this](NodeId id) { return links_.is_up(id); });
  const bool is_stuck =
      std::exchange(watched_index_, index) == index && (lacks_leader || std::ranges::any_of(links_.peers(), is_ahead));
  const bool has_missed = misses_catalogue();
  lagging_ticks_ = is_stuck ? lagging_ticks_ + 1 : 0;
  if (!has_missed && misses_catalogue()) {
    on_line(LogSubject::membership, LogLevel::warn,
            "this host cannot follow the catalogue: handing over all leaderships; check its network and its disk");
  }
}

// Votes and Raft's own entries are never refused, and a write that finds no space stops the host. So its groups are cut
// off before that, as by a partition, in which they write nothing. The catalogue goes on, and can take groups away.
void MultiHost::watch_space() {
  const SpaceLedger& ledger = log_->ledger();
  const bool is_exhausted = ledger.room_for(SpaceUse::vote) == 0;
  if (is_exhausted && !links_.is_cut_off())
    on_line(LogSubject::log, LogLevel::error, HostParts::no_space_error().message);
  links_.set_cut_off(is_exhausted);
  is_nearly_full_ = !ledger.fits(SpaceUse::leadership, 2 * budget_.incoming);
}

void MultiHost::report_damage() {
  for (const std::string& line : log_->take_restored())
    on_line(LogSubject::log, LogLevel::warn, fmt::format("{}{}; check the disk", prefix_of_shared_log, line));
  if (!is_running_) return;
  if (ranges_ != nullptr) {
    for (const std::string& line : ranges_->table()->database().take_restored())
      on_line(LogSubject::log, LogLevel::warn, line + "; check the disk");
  }
  for (const shared::SharedLog::Loss& loss : log_->take_losses()) {
    parts_->loops.tell(loss.group, [loss](GroupLoop& loop) {
      if (HostedGroup* const group = loop.find_started(loss.group)) group->repair(loss);
    });
  }
}

// Hosts with a lower priority are skipped, because they would hand the leadership back.
void MultiHost::hand_over_catalogue() {
  const auto stays = [this](NodeId id) {
    const auto host = links_.peers().find(id);
    return host != links_.peers().end() && host->second.is_up && !host->second.last.is_draining &&
           host->second.rank >= 0;
  };
  if (!is_closing_) NodeInternals::hand_over(core_.group().node(), TransferReason::drain, {.accepts = stays});
}

Capacity MultiHost::capacity() const {
  const SpaceLedger& ledger = log_->ledger();
  if (!ledger.fits(SpaceUse::command))
    return ledger.fits(SpaceUse::deletion) ? Capacity::only_deletions : Capacity::none;
  const bool has_slow_link = links_.slow_links().sends_slowly() || links_.slow_links().hears_any_slowly();
  return has_slow_link || parts_->loops.totals().is_busy ? Capacity::only_commands : Capacity::all;
}

void MultiHost::heartbeat() {
  reported_capacity_ = capacity();
  reported_followed_ = parts_->reconciler.followed();
  links_.heartbeat({.leads = HostHeartbeat::leads_with(reported_capacity_, parts_->loops.leads()),
                    .followed = reported_followed_,
                    .is_draining = is_draining()},
                   log_->ledger().reported_bytes());
}

// The work is posted, because the caller may be a callback of a node that the reconciler destroys.
void MultiHost::follow_soon() {
  if (!is_running_ || std::exchange(is_posted_, true)) return;
  executor_.post([this] {
    is_posted_ = false;
    if (is_running_) stop_if_catalogue_differs();
    if (is_running_) format_.follow(core_.group().node().raft());
    if (is_running_) parts_->versions.run();
    if (is_running_) parts_->reconciler.run();
    if (is_running_) parts_->removals.run();
    if (is_running_) parts_->driver.run();
    if (is_running_ && parts_->reconciler.followed() != reported_followed_) heartbeat();
    if (is_running_) parts_->imports.run();
    if (is_running_) parts_->management.run();
  });
}

// The catalogue is replayed through levels at which the choice still counted.
Result<void> MultiHost::follow_session_choice() {
  if (!parts_->reconciler.splits().has_caught_up()) return {};
  const std::uint32_t level = core_.group().node().raft().configurations().current()->format_level;
  const bool counts = session_choice_of(options_, level) != SessionChoice::unknown;
  const SessionChoice choice = counts ? catalogue_.state().sessions : SessionChoice::unknown;
  KEEL_TRY(check_sessions(choice, options_));
  parts_->reconciler.record_sessions(choice);
  return {};
}

void MultiHost::stop_if_catalogue_differs() {
  const Result<void> same = parts_->reconciler.is_log_replaced()
                                ? std::unexpected(of_shared_log(from_another_directory(), options_.directory))
                                : follow_session_choice();
  if (same) return;
  on_line(LogSubject::membership, LogLevel::error, "this host has stopped, because " + same.error().message);
  stop();
}

void MultiHost::watch_last_space() {
  watch_space();
  if (capacity() > reported_capacity_) heartbeat();
}

// Large appends are dropped while too much waits for the disk. The leader treats them as lost in the network.
bool MultiHost::drops_if_large(const PeerMessage& message) const {
  return log_->waiting_bytes() > budget_.incoming && std::holds_alternative<Message>(message.body);
}

void MultiHost::on_group_message(PeerMessage&& message) {
  if (is_nearly_full_) watch_last_space();
  if (!drops_if_large(message) || weight_of(message) <= least_append_bytes) parts_->loops.deliver(std::move(message));
}

void MultiHost::on_undecoded_message(const UndecodedMessage& message) {
  if (is_nearly_full_) watch_last_space();
  if (!drops_if_large(message.head) || message.bytes.size <= least_append_bytes) parts_->loops.deliver(message);
}

void MultiHost::on_notes(NodeId host, const HostHeartbeat& heartbeat) {
  parts_->loops.deliver_notes(host, heartbeat);
  if (const Capacity now = heartbeat.capacity(); now != links_.peers().at(host).last.capacity())
    parts_->loops.tell_all([host, now](GroupLoop& loop) { loop.on_capacity(host, now); });
  if (links_.peers().at(host).last.followed != heartbeat.followed) follow_soon();
}

void MultiHost::on_dropped_queue(NodeId host, GroupId group) {
  parts_->loops.tell(group, [host, group](GroupLoop& loop) { loop.on_dropped_queue(host, group); });
}

void MultiHost::on_host_back(NodeId host) {
  tell_loops(&GroupLoop::on_host_back, host);
  follow_soon();
}

void MultiHost::tell_loops(void (GroupLoop::*news)(NodeId), NodeId host) {
  parts_->loops.tell_all([news, host](GroupLoop& loop) { (loop.*news)(host); });
}

void MultiHost::before_split(const Origin& child, Completion<SplitOutcome> done) {
  if (is_running_) parts_->reconciler.ask_to_split(child, std::move(done));
}

SplitFacts MultiHost::facts_of_split(GroupId child, Index created) const {
  if (!is_running_) return {};
  const Listing* const listing = catalogue_.find(child);
  return {catalogue_.outcome_of(child, created), listing == nullptr ? Index() : listing->birth.position.index};
}

void MultiHost::on_split(AppliedSplit split, Completion<SplitOutcome> done) {
  if (is_running_) parts_->reconciler.deliver(std::move(split), std::move(done));
}

void MultiHost::on_large_range(GroupId group, std::string key, Completion<void> done) {
  if (!is_running_) return;
  parts_->management.split_large_range(
      group, std::move(key), [this, group, done = std::move(done)](const Result<GroupId>& child) mutable {
        if (!child) return done(std::unexpected(child.error()));
        on_line(LogSubject::membership, LogLevel::info,
                fmt::format("group {} has outgrown ranges.split_bytes, and group {} has taken its upper keys",
                            group.value(), child->value()));
        done({});
      });
}

void MultiHost::on_machine(std::uint64_t kind, std::uint32_t version) {
  if (is_running_) parts_->versions.note(kind, version);
  if (version > 1) follow_soon();
}

// The work is posted, because the loop may be in the middle of its tick.
void MultiHost::on_unfit_replica(GroupId group, Index since) {
  executor_.post([this, group, since] {
    if (is_running_) parts_->reconciler.restart(group, since);
  });
}

void MultiHost::on_line(LogSubject subject, LogLevel level, const std::string& line) {
  core_.log().write(subject, level, line);
}

Result<std::shared_ptr<HostedGroup>> MultiHost::group(GroupId id) const {
  if (!is_running_) return fail(ErrorCode::stopping, "this host is closed, or has failed: see its log");
  if (auto found = parts_->reconciler.find(id)) return found;
  return fail(ErrorCode::not_found, fmt::format("host {} has no replica of group {}: it was not created, was removed, "
                                                "is on other hosts, or waits for disk space here",
                                                options_.id, id.value()));
}

void MultiHost::on_event(const Event& event) {
  const auto* failed = std::get_if<NodeFailed>(&event.what);
  if (failed == nullptr) return follow_soon();
  if (opened_) std::exchange(opened_, nullptr)(std::unexpected(failed->error));
  stop();
}

// The drain is skipped if no other host could take over the leaderships.
void MultiHost::close() {
  if (std::exchange(is_closing_, true)) return;
  const auto takes_over = [](const auto& peer) { return peer.second.is_up && !peer.second.last.is_draining; };
  if (!is_running_ || std::ranges::none_of(links_.peers(), takes_over)) return save_and_close();
  parts_->management.drain(2 * options_.election_timeout, [this](const Result<void>&) { save_and_close(); });
  if (is_running_) tick();
}

void MultiHost::save_and_close() {
  const Instant deadline =
      executor_.now() + bounded_timeout(options_.closing_snapshot_time.value_or(NodeInternals::usual_closing_time));
  const auto close = [this] { core_.close({}); };
  if (!is_running_ || !parts_->loops.save_for_closing(deadline, close)) return close();
  service_.serve(nullptr);
  routes_.serve(nullptr);
  if (is_running_) saved_by_.at(deadline, close);
}

void MultiHost::stop() {
  is_running_ = false;
  next_tick_.cancel();
  saved_by_.cancel();
  service_.serve(nullptr);
  routes_.serve(nullptr);
  if (parts_ != nullptr) {
    parts_->uploads.stop();
    parts_->imports.stop();
    parts_->log_backups.stop();
    parts_->reconciler.stop();
    parts_->placer.stop();
    parts_->management.stop();
    parts_->loops.stop();
  }
  links_.stop();
  if (log_ != nullptr) log_->close();
  core_.stop();
}

void MultiHost::on_core_stopped() {
  stop();
  if (stopped_) stopped_();
}

void MultiHost::release(Task then, const std::function<void()>& abandoned) {
  const auto close = [this, then = std::make_shared<Task>(std::move(then)), abandoned](Remains left) {
    if (left == Remains::working_machines) return;
    if (ranges_ != nullptr && left != Remains::hung_range) ranges_->close();
    if (left != Remains::nothing && abandoned) abandoned();
    if (left == Remains::nothing && *then) (*then)();
  };
  if (parts_ == nullptr) return close(Remains::nothing);
  parts_->reconciler.release();
  parts_->loops.release(close);
}

}  // namespace keel::multi
