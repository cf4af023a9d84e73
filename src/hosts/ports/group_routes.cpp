#include "hosts/ports/group_routes.hpp"

#include <array>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "core/base/text.hpp"
#include "core/base/words.hpp"
#include "hosts/backups/inventory.hpp"
#include "hosts/ports/storage_view.hpp"
#include "node/identity/newcomer.hpp"
#include "node/node_internals.hpp"
#include "server/admin/group_change.hpp"
#include "server/admin/key_text.hpp"
#include "server/ports/recipe_view.hpp"

namespace keel::multi {
namespace {

// The names are in the order of GroupFilter. The last, "worst", has no enumerator and is not paged.
constexpr std::array<std::string_view, 5> filter_names{"all", "here", "led-here", "unhealthy", "worst"};
// In the order of MoveReason.
constexpr std::array<std::string_view, 5> reason_names{"host_has_failed", "host_is_leaving", "same_zone", "uneven",
                                                       "disk_is_full"};
constexpr std::size_t usual_page = 20;

std::unexpected<Error> not_running() { return fail(ErrorCode::stopping, "this host is starting or closing"); }

// Ids are strings, because JSON readers round large numbers.
JsonObject json_of(const GroupStatus& group) {
  JsonObject json;
  json.add("id", std::to_string(group.info.id)).add("data", group.info.data);
  if (group.info.parent != 0) json.add("parent", std::to_string(group.info.parent));
  if (group.range) json.add("begin", key_text(group.range->begin)).add("end", key_text(group.range->end));
  json.add("voters", group.voters).add("changing", group.is_changing).add("here", group.is_here);
  json.add("bytes", group.bytes);
  if (group.is_here) {
    json.add("leader", group.leader).add("asleep", group.is_asleep);
    json.add("last_term", group.last.term.value()).add("last_index", group.last.index.value());
  }
  if (group.problem) json.add("problem", group.problem->message).add("code", to_string(group.problem->code));
  return json;
}

JsonObject json_of(const PlacementStatus& placement) {
  std::vector<JsonObject> next;
  for (const PlannedMove& each : placement.next) {
    JsonObject& move = next.emplace_back();
    move.add("id", std::to_string(each.group)).add("from", each.move.from).add("to", each.move.to);
    move.add("reason", reason_names.at(std::to_underlying(each.reason))).add("why", to_string(each.reason));
  }
  JsonObject json;
  json.add("on", placement.is_on).add("paused", placement.is_paused).add("moving", placement.moving).add("next", next);
  json.add("dead", placement.dead).add("leaving", placement.leaving);
  if (!placement.warning.empty()) json.add("warning", placement.warning);
  if (placement.problem)
    json.add("problem", placement.problem->message).add("code", to_string(placement.problem->code));
  return json;
}

}  // namespace

void GroupRoutes::survey(bool for_metrics, Task then) {
  if (host_ == nullptr) return then();
  if (for_metrics) host_->loops.collect_recipes();
  host_->loops.survey(true, std::move(then));
}

Result<std::string> GroupRoutes::list(const AdminRequest& request) const {
  if (host_ == nullptr) return not_running();
  const std::string_view only = request.parameter("only");
  const auto filter = typed::find_name(only.empty() ? filter_names.back() : only, filter_names);
  if (!filter) {
    return fail(ErrorCode::invalid,
                fmt::format("invalid filter {}: expected all, here, led-here, unhealthy or worst", excerpt(only)));
  }
  const bool wants_worst = *filter + 1 == filter_names.size();
  const std::size_t limit = request.parameter("limit").empty() ? usual_page : request.number("limit");
  const GroupStatusView::Troubles troubles = host_->status_view.troubles(wants_worst ? limit : 0);
  const GroupList list =
      host_->list(wants_worst ? GroupQuery{.limit = 0}
                              : GroupQuery{static_cast<GroupFilter>(*filter), limit, request.number("after")});
  std::vector<JsonObject> groups;
  for (const GroupStatus& group : wants_worst ? troubles.worst : list.groups)
    groups.push_back(json_of(group));
  JsonObject json;
  json.add("host", host_->options.id).add("in_cluster", list.in_cluster).add("here", list.here);
  json.add("led_here", list.led_here).add("awake", list.awake);
  json.add("unavailable", troubles.unavailable).add("degraded", troubles.degraded);
  json.add("changing", host_->catalogue.changing().size()).add("draining", host_->management.is_draining());
  json.add("log_bytes", list.log_bytes).add("log_free_bytes", host_->log.stats().free_bytes);
  add_storage(json, *host_);
  if (list.catalogue_problem) json.add("catalogue_problem", list.catalogue_problem->message);
  if (list.placement.is_on || list.placement.problem) json.add("placement", json_of(list.placement));
  if (host_->options.placement) json.add("zone", host_->options.placement->zone);
  if (host_->options.ranges) json.add("splits_paused", list.placement.is_paused);
  if (const auto gap = host_->catalogue.ranges().first_gap())
    json.add("gap_begin", key_text(gap->begin)).add("gap_end", key_text(gap->end));
  return json.add("groups", groups).text();
}

// Only the samples of the recipes name a group, because there are too many groups.
void GroupRoutes::add_metrics(MetricsText& out) const {
  if (host_ == nullptr) return;
  const GroupList list = host_->list({.limit = 0});
  const GroupStatusView::Troubles troubles = host_->status_view.troubles(0);
  const LogStats log = host_->log.stats();
  const auto number = [](std::uint64_t value) { return static_cast<double>(value); };
  out.gauge("keel_groups", "Groups in the cluster.", number(list.in_cluster));
  out.gauge("keel_groups_changing", "Groups that are being moved, split, imported or rebuilt.",
            number(host_->catalogue.changing().size()));
  for (const auto& [state, count] : {std::pair("all", list.here),
                                     {"leader", list.led_here},
                                     {"awake", list.awake},
                                     {"unavailable", troubles.unavailable},
                                     {"degraded", troubles.degraded}})
    out.gauge("keel_group_replicas", "Replicas on this host.", number(count), {{"state", state}});
  out.gauge("keel_groups_placement_problem", "1 while placement cannot do its work.", list.placement.problem ? 1 : 0);
  out.gauge("keel_groups_log_bytes", "Size of the log that the groups share.", number(log.bytes));
  out.gauge("keel_groups_log_free_bytes", "Bytes that the shared log can still take.", number(log.free_bytes));
  out.histogram("keel_groups_sync_seconds", "Time for a write of the shared log to become durable.", log.sync_times);
  out.gauge("keel_groups_stalled_threads", "Threads of groups that do not respond.", number(host_->loops.stalled()));
  out.counter("keel_groups_sent_messages_total", "Messages of groups, and heartbeats of hosts.",
              host_->links.sent_messages());
  out.counter("keel_groups_dropped_queues_total", "Times that a group's messages for one host were dropped.",
              host_->links.dropped_queues());
  add_storage(out, *host_);
  host_->loops.recipes().add_to(out);
}

void GroupRoutes::add_to(NodeReport& report) const {
  report.groups = host_ == nullptr ? 0 : host_->catalogue.state().groups.size();
  report.space.clear();
  if (host_ == nullptr) return;
  const SpaceLedger& ledger = host_->log.ledger();
  for (std::size_t row = 0; row < space_uses; ++row) {
    const auto use = static_cast<SpaceUse>(row);
    report.space.push_back({std::string(to_string(use)), ledger.floor(use), ledger.room_for(use)});
  }
}

void GroupRoutes::limit(Redundancy& redundancy) const {
  if (host_ == nullptr) {
    redundancy = {};
  } else {
    host_->status_view.limit(redundancy);
  }
}

Result<void> GroupRoutes::check_disk_is_spare(NodeId host) const {
  if (host_ == nullptr) return not_running();
  const GroupId group = host_->status_view.group_that_needs(host);
  if (group == GroupId()) return {};
  host_->management.note_other_disk(host);
  return fail(ErrorCode::denied,
              fmt::format("group {} has no majority without the data of host {}: mount its disk. If that disk is lost, "
                          "run 'keelctl groups recover'",
                          group.value(), host.value()));
}

std::string GroupRoutes::why_not_ready() const {
  if (host_ == nullptr) return not_running().error().message;
  if (const auto stall = host_->stall()) return stall->message;
  if (host_->is_full()) return "this host's disk is full";
  if (host_->status_view.awaits_lost_replicas()) return "this host's replicas are being rebuilt: see keelctl groups";
  if (const ReleaseFindings found = host_->loops.totals().release; found.is_in_doubt) {
    return found.refuses_callers ? "this host's release changes past results of its groups (docs/guide/releases.md)"
                                 : "some groups have yet to compare their states, or to hand over to this host's "
                                   "release: see keelctl groups";
  }
  return host_->management.is_draining() ? "this host is drained" : "";
}

// A host that still has replicas is refused: removing two such hosts could cost a group its majority.
void GroupRoutes::prepare_removal(std::vector<NodeId> hosts, Duration timeout, Completion<std::vector<NodeId>> done) {
  if (host_ == nullptr) return done(not_running());
  auto retire = [this, hosts, done = std::move(done)](const Result<void>& emptied) mutable {
    if (!emptied) return done(std::unexpected(emptied.error()));
    host_ == nullptr ? done(not_running()) : host_->management.prepare_removal(std::move(hosts), std::move(done));
  };
  host_->merger.remove_stranded(
      hosts, timeout, [this, hosts, timeout, retire = std::move(retire)](const Result<void>& removed) mutable {
        if (!removed || host_ == nullptr) return retire(removed);
        host_->placer.empty(hosts, timeout, std::move(retire));
      });
}

void GroupRoutes::change(const AdminRequest& request, Completion<void> done) {
  if (host_ == nullptr) return done(not_running());
  auto change = parse_group_change(request.path(), request.body);
  if (!change) return done(std::unexpected(std::move(change).error()));
  Management& management = host_->management;
  const GroupId id(change->group.id);
  switch (change->kind) {
    case GroupChange::Kind::create: return host_->placer.create(change->group, change->timeout, std::move(done));
    case GroupChange::Kind::move: return management.move(id, change->move, change->timeout, std::move(done));
    case GroupChange::Kind::remove: return management.remove(id, change->timeout, std::move(done));
    case GroupChange::Kind::drain: return management.drain(change->timeout, std::move(done));
    case GroupChange::Kind::pause: return host_->placer.set_paused(true, change->timeout, std::move(done));
    case GroupChange::Kind::resume: return host_->placer.set_paused(false, change->timeout, std::move(done));
    case GroupChange::Kind::keep: return host_->placer.keep(NodeId(change->host), change->timeout, std::move(done));
    case GroupChange::Kind::import_backup:
      return host_->imports.add(change->group, change->file, change->fencing, change->timeout, std::move(done));
  }
}

void GroupRoutes::copy(const AdminRequest& request, Completion<std::string> done) {
  if (host_ == nullptr) return done(not_running());
  if (request.path() == inventory_path) {
    auto query = parse_inventory_query(request.body);
    return query ? send_inventory(std::move(*query), std::move(done)) : done(std::unexpected(query.error()));
  }
  auto reply = [done = std::move(done)](const Result<CopyReply>& made) mutable {
    done(made ? Result<std::string>(to_json(*made)) : std::unexpected(made.error()));
  };
  if (request.path() == restore_part_path) {
    const auto part = parse_restore_part(request);
    return part ? host_->uploads.add_part(*part, std::move(reply)) : reply(std::unexpected(part.error()));
  }
  if (request.path() == restore_path) {
    auto restore = parse_restore_request(request.body);
    return restore ? host_->uploads.begin(std::move(*restore), std::move(reply))
                   : reply(std::unexpected(restore.error()));
  }
  const auto recover = parse_recover_request(request.body);
  recover ? host_->recoveries.begin(*recover, std::move(reply)) : reply(std::unexpected(recover.error()));
}

// A host that waits to join counts as lost, so the groups that it waits for can be recovered while it runs.
void GroupRoutes::send_inventory(InventoryQuery query, Completion<std::string> done) {
  if (NodeInternals::newcomer_of(host_->catalogue_replica.node()).stage() == StartStage::joiner)
    return done(fail(ErrorCode::no_leader, "this host has no data, and has not joined its cluster yet"));
  const bool is_local = query.local;
  auto send = [this, query = std::move(query), done = std::move(done)](const Result<ReadPoint>& fresh) mutable {
    if (!fresh)
      return done(fail(fresh.error().code, "the catalogue needs a majority of its voters: " + fresh.error().message));
    survey(false, [this, query = std::move(query), done = std::move(done)]() mutable {
      if (host_ == nullptr) return done(not_running());
      Inventory inventory = take_inventory(host_->view, host_->log, query);
      inventory.history = hex_number(NodeInternals::founding_of(host_->catalogue_replica.node()));
      done(to_json(inventory));
    });
  };
  is_local ? send(ReadPoint()) : host_->catalogue_calls.read({}, std::move(send));
}

std::string GroupRoutes::release_difference() const {
  const ReleaseFindings found = host_ == nullptr ? ReleaseFindings() : host_->loops.totals().release;
  if (found.differing <= 1) return found.first_difference;
  return fmt::format("{} groups differ, such as {}", found.differing, found.first_difference);
}

bool GroupRoutes::accept_release() {
  if (host_ == nullptr || !host_->loops.totals().release.is_held) return false;
  host_->loops.tell_all([](GroupLoop& loop) { loop.accept_release(); });
  return true;
}

void GroupRoutes::verify(GroupId group, Duration timeout, Completion<StateCheck> done) {
  if (host_ == nullptr) return done(not_running());
  host_->loops.ask<StateCheck>(
      group,
      [timeout](HostedGroup& replica, Completion<StateCheck> checked) {
        replica.node()->verify(timeout, std::move(checked));
      },
      std::move(done));
}

void GroupRoutes::list_recipes(GroupId group, Completion<std::string> done) {
  if (host_ == nullptr) return done(not_running());
  host_->loops.ask<std::string>(
      group, [](HostedGroup& replica, Completion<std::string> listed) { listed(recipes_json(*replica.node())); },
      std::move(done));
}

void GroupRoutes::save_for_backup(const BackupOptions& options, Completion<BackupInfo> done) {
  if (host_ == nullptr) return done(not_running());
  host_->save_for_backup(GroupId(options.group), options, std::move(done));
}

void GroupRoutes::read_backup(GroupId group, Index index, std::uint64_t offset,
                              Completion<std::vector<std::byte>> done) {
  if (host_ == nullptr) return done(not_running());
  host_->read_backup(group, index, offset, std::move(done));
}

}  // namespace keel::multi
