#include "sim/groups/random/hosts_run.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "sim/groups/random/host_steps.hpp"
#include "sim/runs.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

struct HostFault {
  std::string_view name;
  void (*strike)(HostsScene&, std::uint64_t);
};
constexpr auto host_faults = std::to_array<HostFault>({{"crash", crash_host},
                                                       {"power cut", cut_host_power},
                                                       {"power cuts during recovery", cut_power_during_recovery},
                                                       {"absence", keep_host_away},
                                                       {"partition", cut_host_links},
                                                       {"pause", pause_host},
                                                       {"hung loop", hang_host_loop},
                                                       {"hung machines", hang_host_machines},
                                                       {"machine lost for good", doom_any_machine},
                                                       {"slow disk", slow_host_disk},
                                                       {"failing disk", fail_host_disk},
                                                       {"full disk", fill_host_disk},
                                                       {"hung database", hang_host_database},
                                                       {"failing database", fail_host_database},
                                                       {"wrong clock", change_host_clock},
                                                       {"new priority", change_host_priority}});

struct Incident {
  std::string_view name;
  void (*happen)(HostsScene&);
  std::uint64_t min_hosts = 3;
};
// These happen beside placement, automatic splits and lasting hardships.
constexpr auto open_incidents = std::to_array<Incident>({{"flipped bits", flip_any_bits},
                                                         {"zeroed sector", zero_host_sector},
                                                         {"unreadable sector", spoil_host_sector},
                                                         {"lost files", lose_host_files},
                                                         {"lost disk", replace_host_disk},
                                                         {"replaced machine boots", boot_replaced_host},
                                                         {"old database", put_back_old_database},
                                                         {"new host", add_empty_host},
                                                         {"removed host", remove_any_host, 4},
                                                         {"dead host", lose_host_for_good, 4},
                                                         {"lost replica", lose_any_replica},
                                                         {"last survivor", back_up_last_survivor},
                                                         {"import of a backup", replace_group_by_backup}});
// These count on the voters and keys of a group, and on the speed and size of the disks. The operator pauses placement
// and automatic splits for them.
constexpr auto staged_incidents = std::to_array<Incident>({{"damaged entries on all hosts", damage_entries_everywhere},
                                                           {"lost disk during a rebuild", lose_disk_during_rebuild, 5},
                                                           {"move to a dead host", cancel_move_to_dead_host, 4},
                                                           {"split without a majority", split_without_majority, 5},
                                                           {"machines refuse a split", dispute_split},
                                                           {"removal during a change", remove_during_change},
                                                           {"recovery of a group", recover_lost_group, 5},
                                                           {"state shrinks", shrink_state},
                                                           {"state outgrows the disks", outgrow_disks},
                                                           {"burst onto small disks", burst_onto_small_disks},
                                                           {"move beside a dead rebuild", move_beside_dead_rebuild, 4},
                                                           {"work beside a faulty host", work_beside_faulty_host},
                                                           {"work beside a small disk", work_beside_small_disk},
                                                           {"work beside an unfit replica", work_beside_unfit_replica},
                                                           {"work beside a dead disk", work_beside_dead_disk},
                                                           {"all replicas fail", fail_all_replicas},
                                                           {"empty ranges", merge_empty_ranges}});

bool is_staged(const Incident& incident) {
  return std::ranges::count(staged_incidents, incident.name, &Incident::name) > 0;
}

// A seed has only a few kinds of faults, so that those kinds overlap often.
struct HostsPlan {
  explicit HostsPlan(Random random) {
    shape.hosts = random.pick(std::array<std::uint64_t, 8>{3, 3, 3, 3, 4, 4, 4, 5});
    shape.loops = random.pick(std::array<std::size_t, 5>{1, 1, 1, 2, 3});
    shape.has_sessions = random.chance(0.5);
    shape.has_consumers = random.chance(0.5);
    shape.has_threaded_machines = random.chance(0.3);
    for (std::uint64_t count = random.between(2, 4); count > 0; --count)
      faults.push_back(random.pick(host_faults));
    if (has(hang_host_machines)) shape.has_threaded_machines = true;
    for (int count = random.chance(0.15) ? 2 : 1; count > 0; --count) {
      drawn_incidents.push_back(random.chance(0.5) ? random.pick(open_incidents) : random.pick(staged_incidents));
      shape.hosts = std::max(shape.hosts, drawn_incidents.back().min_hosts);
    }
    shape.is_crowded = random.chance(0.4);
    shape.has_timers = random.chance(0.5) && !has(change_host_clock);  // which could put a timer off for an hour
    shape.has_ranges = random.chance(0.3) || has(hang_host_database) || has(fail_host_database) ||
                       has(put_back_old_database) || has(merge_empty_ranges);
    if (shape.has_ranges) shape.split_bytes = random.pick(std::array<std::uint64_t, 4>{0, 6000, 10'000, 16'000});
    shape.has_placement =
        random.chance(shape.has_ranges ? 0.6 : 0.2) || has(remove_any_host) || has(lose_host_for_good);
    shape.has_new_release = random.fork(1).chance(0.4);
    if (!shape.has_ranges || std::ranges::any_of(drawn_incidents, is_staged)) return;
    shape.is_far_apart = random.chance(0.15);
    if (random.chance(0.4)) {
      shape.disk_bytes = random.between(1'500'000, 2'200'000);
    } else if (random.chance(0.4)) {
      shape.sluggish_host = random.between(1, 4);
    }
  }
  [[nodiscard]] bool has(decltype(Incident::happen) incident) const {
    return std::ranges::count(drawn_incidents, incident, &Incident::happen) > 0;
  }
  [[nodiscard]] bool has(decltype(HostFault::strike) fault) const {
    return std::ranges::count(faults, fault, &HostFault::strike) > 0;
  }

  HostsShape shape;
  std::vector<HostFault> faults;
  std::vector<Incident> drawn_incidents;
};

class HostsRun {
 public:
  HostsRun(std::uint64_t seed, const RunOptions& options)
      : plan_(Random(seed).fork(0)), site_(seed, plan_.shape, options), users_(site_, admin_, options.reads) {}
  ~HostsRun() {
    users_.close();
    site_.switch_off();
  }
  HostsRun(const HostsRun&) = delete;
  HostsRun& operator=(const HostsRun&) = delete;

  void go() {
    found();
    for (const Incident& incident : plan_.drawn_incidents) {
      storm_hosts(scene_);
      restore_hosts(scene_);
      if (is_staged(incident)) admin_.set_automation_paused(true);
      admin_.settle();
      announce(0, "incidents", incident.name);
      incident.happen(scene_);
      site_.heal();  // the next faults strike while the hosts recover
      if (is_staged(incident)) admin_.set_automation_paused(false);
    }
    storm_hosts(scene_);
    finish();
  }
  void report(RunReport& report) { site_.journal().report(report); }

 private:
  void announce(std::uint64_t host, std::string_view kind, std::string_view name) {
    site_.tell(host, name);
    site_.journal().count(fmt::format("{}: {}", kind, name));
  }

  void found() {
    const HostsShape& shape = plan_.shape;
    announce(0, "seeds", fmt::format("with {} hosts", shape.hosts));
    if (shape.loops > 1) announce(0, "seeds", "with several loops");
    if (shape.has_sessions) announce(0, "seeds", "with sessions");
    if (shape.has_consumers) announce(0, "seeds", "with a consumer");
    if (shape.has_threaded_machines) announce(0, "seeds", "with threaded machines");
    if (shape.is_crowded) announce(0, "seeds", "with crowded loops");
    if (shape.has_ranges) announce(0, "seeds", "with ranges");
    if (shape.has_placement) announce(0, "seeds", "with placement");
    if (shape.has_new_release) announce(0, "seeds", "with a new release");
    if (shape.is_far_apart) announce(0, "seeds", "with distant hosts");
    if (shape.disk_bytes > 0) announce(0, "seeds", "with small disks");
    if (shape.sluggish_host != 0) announce(shape.sluggish_host, "seeds", "with a sluggish host");
    site_.require("recovery", "founding the cluster", site_.try_found(shape.hosts));
    for (int count = random_.chance(0.05) ? 10 : 2; count > 0; --count)
      admin_.must_succeed("creating a group", admin_.create());
    site_.heal();  // the hardships begin
    users_.start();
  }

  void strike() {
    const std::uint64_t id = site_.any_host();
    if (!site_.runs(id)) return site_.revive(id);
    const HostFault fault = random_.pick(plan_.faults);
    announce(id, "faults", fault.name);
    fault.strike(scene_, id);
  }

  void finish() {
    users_.stop();
    site_.heal();
    site_.await("answers", [this] { return users_.are_answered() ? "" : "a call has no answer"; });
    admin_.settle();
    check_background_work_ends(scene_);
    admin_.set_automation_paused(true);  // the end of a host's probation could still begin a move
    admin_.settle();
    if (KeyFollower* const follower = users_.first_key_follower()) check_copy(scene_, *follower);
    check_disk_use(site_);
    check_group_states(scene_);
    // The groups must fall asleep even on slow disks, or with one full disk.
    const bool fills_disk = plan_.has(fill_host_disk) && !plan_.has(slow_host_disk);
    if (plan_.has(slow_host_disk)) {
      announce(0, "seeds", "that end on slow disks");
      for (const std::uint64_t id : site_.all_hosts())
        site_.disk(id).slow_down(30ms);
    } else if (fills_disk) {
      const std::uint64_t id = site_.any_host();
      announce(id, "seeds", "that end with a full disk");
      fill_host_disk(scene_, id);
    }
    check_hosts_rest(site_, fills_disk);
  }

  const HostsPlan plan_;
  HostSite site_;
  Random& random_ = site_.random();
  GroupOperator admin_{site_};
  GroupUsers users_;
  HostsScene scene_{site_, admin_, users_, [this] { strike(); }};
};

}  // namespace

void storm_hosts(HostsScene& scene) {
  for (std::uint64_t rounds = scene.random.between(1, 3); rounds > 0; --rounds) {
    do {
      if (scene.random.chance(0.1)) scene.admin.begin_any_scan();
      scene.admin.begin_any_change();
      scene.site.pass_up_to(scene.random.chance(0.6) ? 5ms : 400ms);
    } while (scene.random.chance(0.25));
    scene.strike();
    scene.site.pass_up_to(1500ms);
    if (scene.random.chance(0.2)) scene.site.heal();
  }
}

RunReport run_hosts(std::uint64_t seed, const RunOptions& options) {
  RunReport report = judge<HostsRun>(seed, options);
  report.seed = seed;
  return report;
}

std::vector<std::string> hosts_must_reach(std::uint64_t seeds) {
  if (seeds < 100) return {};
  std::vector<std::string> names{"commands: acknowledged",
                                 "commands: acknowledged in a session",
                                 "reads: answered",
                                 "consumers: batches",
                                 "consumers: snapshots",
                                 "changes: move done",
                                 "changes: split done",
                                 "changes: remove done",
                                 "changes: automatic split done",
                                 "commands: acknowledged with a timer"};
  for (const HostFault& fault : host_faults)
    names.push_back(fmt::format("faults: {}", fault.name));
  if (seeds < 2000) return names;
  for (const Incident& incident : open_incidents)
    names.push_back(fmt::format("incidents: {}", incident.name));
  for (const Incident& incident : staged_incidents)
    names.push_back(fmt::format("incidents: {}", incident.name));
  names.insert(names.end(), {"abandoned: moves to a dead host", "abandoned: splits without a majority",
                             "abandoned: splits that most machines refuse", "abandoned: changes of removed groups",
                             "abandoned: splits that cannot be decided", "lost files: put back",
                             "lost files: the host joins again", "hosts: old machines started",
                             "hosts: writes refused on full disks", "hosts: replicas that lose another machine",
                             "changes: import done", "changes: merge done", "consumers: copies compared"});
  return names;
}

}  // namespace keel::sim
