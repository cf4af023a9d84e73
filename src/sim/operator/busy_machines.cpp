// Steps in which the state machine has too much work, or finishes none.
#include <algorithm>
#include <map>
#include <optional>

#include <fmt/format.h>

#include "sim/operator/load.hpp"
#include "sim/operator/steps.hpp"

namespace keel::sim {
namespace {

// Watches the members' logs while a load writes at least twice as much as they may grow.
class LogWatch {
 public:
  LogWatch(Crew& crew, const Load& load) : crew_(crew), load_(load), written_before_(load.acknowledged_bytes()) {
    for (const Server* member : crew.members())
      before_.emplace(member->id(), member->node().status());
  }

  // Lets time pass until the load has written this many times what a log may grow.
  void run_until_written(std::uint64_t times) {
    Site& site = crew_.site();
    const SimTime limit = site.now() + std::chrono::seconds(30);
    while (load_.acknowledged_bytes() - written_before_ < times * check_logs()) {
      if (site.now() > limit) site.fail("progress", "the members apply hardly any commands of a saturating load");
      site.run_for(std::chrono::milliseconds(200));
    }
  }

  void expect_new_snapshots() const {
    for (const Server* member : crew_.members()) {
      if (member->node().status().snapshot <= before_.at(member->id()).raft.last)
        crew_.site().fail("saturation", member->name() + " takes no snapshot under a saturating load");
    }
  }

 private:
  // A log goes back to the older of two snapshots, or as far as consumers hold it. It grows until the third snapshot is due, and
  // while each of them is saved. A write-ahead log frees only whole segments.
  [[nodiscard]] std::uint64_t most_growth(const NodeStatus& status) const {
    constexpr std::uint64_t commands_while_saving = 64;
    const WorldOptions& world = crew_.site().schedule().world;
    const std::uint64_t between_snapshots = std::max(world.node.snapshot_log_bytes, status.snapshot_bytes);
    return 3 * (between_snapshots + commands_while_saving * Load::command_bytes) + world.node.max_held_log_bytes +
           2 * world.segment_bytes;
  }

  // Returns the largest bound.
  [[nodiscard]] std::uint64_t check_logs() const {
    std::uint64_t largest = 0;
    for (const Server* member : crew_.members()) {
      const NodeStatus status = member->node().status();
      const std::uint64_t before = before_.at(member->id()).log.bytes;
      largest = std::max(largest, most_growth(status));
      if (status.log.bytes <= before + most_growth(status)) continue;
      crew_.site().fail("bounded log",
                        fmt::format("under a saturating load, the log of {} has grown from {} to {} bytes, "
                                    "by more than {}; it has entries {} to {}, and its newest snapshot ends at {}",
                                    member->name(), before, status.log.bytes, most_growth(status),
                                    status.log.first.value(), status.log.last.value(), status.snapshot.value()));
    }
    return largest;
  }

  Crew& crew_;
  const Load& load_;
  const std::uint64_t written_before_;
  std::map<NodeId, NodeStatus> before_;
};

// No fault is active, so the first attempts must succeed.
void expect_check_and_backup(Crew& crew) {
  Site& site = crew.site();
  const auto check = crew.console().post(crew.any_member(), "/verify", JsonObject());
  if (!check || !check->contains(R"("equal")"))
    site.fail("saturation", "a check under a saturating load ends with: " + (check ? *check : check.error().message));
  const Server& member = crew.any_member();
  if (const auto backup = crew.console().back_up(member); !backup)
    site.fail("saturation",
              fmt::format("a backup of {} under a saturating load fails: {}", member.name(), backup.error().message));
}

Server& leader_or_any_member(Crew& crew) {
  const std::vector<Server*> members = crew.members();
  const auto leader = std::ranges::find_if(members, &Server::leads);
  return leader != members.end() && crew.random().chance(0.6) ? **leader : crew.any_member();
}

// A consumer that got empty batches would take them for a quiet cluster.
void expect_consumers_to_be_refused(Site& site, const Server& hung) {
  Consumer consumer =
      hung.consumers().follow(hung.node().status().raft.applied.next(), {.wait = std::chrono::seconds(1)});
  const auto batch = wait_for<FollowedBatch>([&site](const std::function<bool()>& ended) { site.run_until(ended); },
                                             [&](Completion<FollowedBatch> done) { consumer.next(std::move(done)); });
  if (batch && batch->empty())
    site.fail("hung machine", hung.name() + " gives a consumer an empty batch although its machine hangs");
}

// A database whose thread hangs writes no log either, so its member counts for no majority.
void expect_others_to_serve(Crew& crew, const Server& hung) {
  std::vector<Server*> others = crew.members();
  std::erase(others, &hung);
  if (others.size() < (crew.site().recipe().make_database ? 2 : 1)) return;
  if (hung.leads()) crew.site().fail("hung machine", hung.name() + " still leads although its machine hangs");
  Server& other = *crew.random().pick(others);
  if (const auto applied = crew.users().submit_at(other, 3 * crew.site().election_timeout()); !applied) {
    crew.site().fail("hung machine", fmt::format("the machine of {} hangs, and a command at {} fails: {}", hung.name(),
                                                 other.name(), applied.error().message));
  }
}

}  // namespace

bool saturate(Crew& crew) {
  Site& site = crew.site();
  const NodeOptions& limits = site.schedule().world.node;
  const bool takes_too_long = std::max(limits.snapshot_log_bytes, limits.max_held_log_bytes) > 1u << 20;
  if (site.recipe().make_users_machine || takes_too_long) return false;
  const bool begins_with_faults = !crew.is_calm() && crew.random().chance(0.25);
  if (!begins_with_faults) crew.calm_down();
  const Load load(site, crew.members(), Load::saturating_callers);
  if (begins_with_faults) site.run_for(crew.random().between(Duration(), std::chrono::seconds(4)));
  crew.calm_down();
  LogWatch watch(crew, load);
  watch.run_until_written(1);
  watch.expect_new_snapshots();
  expect_check_and_backup(crew);
  watch.run_until_written(2);
  return true;
}

bool hang_machine(Crew& crew) {
  Site& site = crew.site();
  const NodeOptions& limits = site.schedule().world.node;
  if (site.recipe().make_users_machine || !site.recipe().has_thread() || limits.max_machine_stall == Duration())
    return false;
  crew.calm_down();
  Server& hung = leader_or_any_member(crew);
  {
    const Load load(site, crew.members(), 1);  // a machine without work cannot hang
    hung.hang_machine(true);
    // A database may hang before the machine gets a command, in the write of its entry.
    const Duration write_stall = site.recipe().make_database ? limits.raft.write_stall_timeout : Duration();
    site.run_for(std::max(limits.max_machine_stall, write_stall) + 4 * site.election_timeout());
  }
  if (crew.console().is_ready(hung))
    site.fail("hung machine", hung.name() + " is still ready although its machine hangs");
  expect_others_to_serve(crew, hung);
  expect_consumers_to_be_refused(site, hung);
  if (crew.random().chance(0.3)) {
    crew.stop(hung);
    crew.switch_on(hung);
  }
  hung.hang_machine(false);
  crew.settle();
  return true;
}

}  // namespace keel::sim
