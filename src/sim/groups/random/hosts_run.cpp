#include "sim/hosts_run.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "sim/groups/random/host_steps.hpp"
#include "sim/judged.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

struct HostFault {
  std::string_view name;
  void (*strike)(HostsScene&, std::uint64_t);
};
constexpr auto host_faults = std::to_array<HostFault>({{"crash", crash_host},
                                                       {"power cut", cut_host_power},
                                                       {"partition", cut_host_links},
                                                       {"pause", pause_host},
                                                       {"hung loop", hang_host_loop},
                                                       {"hung machines", hang_host_machines},
                                                       {"machine lost for good", doom_any_machine},
                                                       {"slow disk", slow_host_disk},
                                                       {"failing disk", fail_host_disk},
                                                       {"full disk", fill_host_disk},
                                                       {"wrong clock", change_host_clock},
                                                       {"new priority", change_host_priority}});

struct Incident {
  std::string_view name;
  void (*happen)(HostsScene&);
  std::uint64_t min_hosts = 3;
};
constexpr auto incidents = std::to_array<Incident>({{"flipped bits", flip_any_bits},
                                                    {"damaged entries on all hosts", damage_entries_everywhere},
                                                    {"zeroed sector", zero_host_sector},
                                                    {"lost files", lose_host_files},
                                                    {"lost disk", replace_host_disk},
                                                    {"lost disk during a rebuild", lose_disk_during_rebuild, 5},
                                                    {"replaced machine boots", boot_replaced_host},
                                                    {"move to a dead host", cancel_move_to_dead_host, 4},
                                                    {"split without a majority", split_without_majority, 5},
                                                    {"machines refuse a split", dispute_split},
                                                    {"removal during a change", remove_during_change},
                                                    {"state shrinks", shrink_state},
                                                    {"state outgrows the disks", outgrow_disks},
                                                    {"burst onto small disks", burst_onto_small_disks},
                                                    {"move beside a dead rebuild", move_beside_dead_rebuild, 4},
                                                    {"work beside a faulty host", work_beside_faulty_host},
                                                    {"work beside a small disk", work_beside_small_disk},
                                                    {"work beside an unfit replica", work_beside_unfit_replica},
                                                    {"work beside a dead disk", work_beside_dead_disk},
                                                    {"all replicas fail", fail_all_replicas}});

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
      drawn_incidents.push_back(random.pick(incidents));
      shape.hosts = std::max(shape.hosts, drawn_incidents.back().min_hosts);
    }
    shape.is_crowded = random.chance(0.4);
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
      storm();
      admin_.settle();
      announce(0, "incidents", incident.name);
      incident.happen(scene_);
      site_.heal();  // the next faults strike while the hosts recover
    }
    storm();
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
    site_.require("recovery", "founding the cluster", site_.try_found(shape.hosts));
    for (int count = random_.chance(0.05) ? 10 : 2; count > 0; --count)
      admin_.must_succeed("creating a group", admin_.create());
    users_.start();
  }

  // Each fault follows the beginning of a change closely.
  void storm() {
    for (std::uint64_t rounds = random_.between(1, 3); rounds > 0; --rounds) {
      admin_.begin_any_change();
      site_.pass_up_to(random_.chance(0.6) ? 5ms : 400ms);
      if (const std::uint64_t id = site_.any_host(); site_.runs(id)) {
        const HostFault fault = random_.pick(plan_.faults);
        announce(id, "faults", fault.name);
        fault.strike(scene_, id);
      } else {
        site_.revive(id);
      }
      site_.pass_up_to(1500ms);
      if (random_.chance(0.2)) site_.heal();
    }
  }

  void finish() {
    users_.stop();
    site_.heal();
    site_.await("answers", [this] { return users_.are_answered() ? "" : "a call has no answer"; });
    admin_.settle();
    check_group_states(scene_);
    check_disk_use(site_);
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
  HostsScene scene_{site_, admin_, users_};
};

}  // namespace

RunReport run_hosts(std::uint64_t seed, const RunOptions& options) {
  RunReport report;
  report.seed = seed;
  HostsRun run(seed, options);
  judge(report, [&] { run.go(); });
  run.report(report);
  return report;
}

std::vector<std::string> hosts_must_reach(std::uint64_t seeds) {
  if (seeds < 100) return {};
  std::vector<std::string> names{"commands: acknowledged", "commands: acknowledged in a session",
                                 "reads: answered",        "consumers: batches",
                                 "consumers: snapshots",   "changes: move done",
                                 "changes: split done",    "changes: remove done"};
  for (const HostFault& fault : host_faults)
    names.push_back(fmt::format("faults: {}", fault.name));
  if (seeds < 2000) return names;
  for (const Incident& incident : incidents)
    names.push_back(fmt::format("incidents: {}", incident.name));
  names.insert(names.end(), {"abandoned: moves to a dead host", "abandoned: splits without a majority",
                             "abandoned: splits that most machines refuse", "abandoned: changes of removed groups",
                             "abandoned: splits that cannot be decided", "lost files: put back",
                             "lost files: the host joins again", "hosts: old machines started",
                             "hosts: writes refused on full disks", "hosts: replicas that lose another machine"});
  return names;
}

}  // namespace keel::sim
