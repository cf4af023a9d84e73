// Faults that destroy no data.
#include <fmt/format.h>

#include "sim/groups/random/host_steps.hpp"

namespace keel::sim {

using namespace std::chrono_literals;

void crash_host(HostsScene& scene, std::uint64_t id) {
  scene.site.crash(id);
  if (scene.random.chance(0.3)) scene.site.revive(id);
}

void cut_host_power(HostsScene& scene, std::uint64_t id) {
  const std::vector<std::uint64_t> hosts = scene.random.chance(0.2) ? scene.site.running_hosts() : std::vector{id};
  for (const std::uint64_t each : hosts) {
    scene.site.tell(each, "loses power");
    scene.site.cut_power(each);
  }
  for (const std::uint64_t each : hosts) {
    if (scene.random.chance(0.6)) scene.site.revive(each);
  }
}

void cut_link_between(HostSite& site, std::uint64_t id, std::uint64_t other) {
  site.tell(id, other == id ? "is cut off" : fmt::format("cannot reach host {}", other));
  other == id ? site.set_isolated(id, true) : site.set_cut(id, other, true);
}

void cut_host_links(HostsScene& scene, std::uint64_t id) {
  cut_link_between(scene.site, id, scene.random.chance(0.4) ? id : scene.site.any_host());
}

void pause_host(HostsScene& scene, std::uint64_t id) {
  HostFarm::Process& process = *scene.site.server(id).process;
  process.on_each_thread(&SimExecutor::pause);
  scene.site.pass_up_to(3s);
  scene.site.tell(id, "resumes");
  process.on_each_thread(&SimExecutor::resume);
}

SimExecutor& any_thread_of(HostsScene& scene, std::uint64_t id) {
  HostFarm::Process& process = *scene.site.server(id).process;
  const std::size_t thread = scene.random.below(process.loops.size() + 1);
  scene.site.tell(id, fmt::format("the fault is in thread {}", thread));
  return thread == 0 ? process.platform.executor() : process.loops[thread - 1].timers();
}

void hang_host_loop(HostsScene& scene, std::uint64_t id) {
  SimExecutor& hanging = any_thread_of(scene, id);
  hanging.pause();
  scene.admin.begin_any_change();
  scene.site.pass_up_to(3s);
  scene.site.tell(id, "the thread resumes");
  hanging.resume();
}

void hang_host_machines(HostsScene& scene, std::uint64_t id) {
  scene.site.machine_thread(id).hang(true);
  scene.site.pass_up_to(3s);
}

void slow_host_disk(HostsScene& scene, std::uint64_t id) {
  const bool hangs = scene.random.chance(0.4);
  scene.site.tell(id, hangs ? "the disk hangs" : "the disk takes 30 ms");
  hangs ? scene.site.disk(id).hang(true) : scene.site.disk(id).slow_down(30ms);
}

void fail_host_disk(HostsScene& scene, std::uint64_t id) {
  const DiskOp operation = scene.random.chance(0.5) ? DiskOp::sync : DiskOp::write;
  scene.site.expect_failure(id);
  scene.site.disk(id).fail(operation, scene.random.between(1, 9));
}

// Another program takes the space, and the host's reserve with it. So a write may fail.
void fill_host_disk(HostsScene& scene, std::uint64_t id) {
  SimMedia& disk = scene.site.disk(id);
  scene.site.expect_failure(id);
  disk.set_capacity(disk.used_bytes() + scene.random.below(200'000));
}

void restart_on_small_disk(HostSite& site, std::uint64_t id, std::uint64_t free_bytes) {
  site.tell(id, fmt::format("restarts on a disk with {} bytes free", free_bytes));
  site.disk(id).set_capacity(site.disk(id).used_bytes() + free_bytes);
  site.require("recovery", "a start on a small disk", site.try_start(id));
}

void change_host_clock(HostsScene& scene, std::uint64_t id) {
  HostFarm::Server& server = scene.site.server(id);
  server.computer.clock.set_rate(scene.random.between(500'000, 2'000'000));
  server.computer.clock.shift_wall(scene.random.between(Duration(-1h), Duration(1h)));
  server.process->on_each_thread(&SimExecutor::clock_changed);
}

void change_host_priority(HostsScene& scene, std::uint64_t id) {
  const MemberChange change{.id = NodeId(id), .priority = scene.random.chance(0.5) ? 50 : 200};
  scene.site.host(id).core().group().calls().change_members({change}, {}, [](const Result<Index>&) {});
}

}  // namespace keel::sim
