// What happens to the hosts in a random run.
#pragma once

#include "sim/groups/random/group_users.hpp"

namespace keel::sim {

// What a step works with.
struct HostsScene {
  HostSite& site;
  GroupOperator& admin;
  GroupUsers& users;
  Random& random = site.random();
  std::set<std::pair<std::uint64_t, std::string>> beyond_parity = {};  // hosts and files that got two damaged blocks
};

void join_with_empty_disk(HostSite& site, std::uint64_t id);
void restart_on_small_disk(HostSite& site, std::uint64_t id, std::uint64_t free_bytes);
// Cuts the link from host `id` to `other`, or all links of the host if `other` equals `id`.
void cut_link_between(HostSite& site, std::uint64_t id, std::uint64_t other);
// The executor of a running host, or one of its loops.
SimExecutor& any_thread_of(HostsScene& scene, std::uint64_t id);

// Faults that hit a running host at any moment, and may overlap. Most last until HostSite::heal.
void crash_host(HostsScene& scene, std::uint64_t id);
void cut_host_power(HostsScene& scene, std::uint64_t id);
void cut_host_links(HostsScene& scene, std::uint64_t id);
void pause_host(HostsScene& scene, std::uint64_t id);
void hang_host_loop(HostsScene& scene, std::uint64_t id);
void hang_host_machines(HostsScene& scene, std::uint64_t id);
void doom_any_machine(HostsScene& scene, std::uint64_t id);
void slow_host_disk(HostsScene& scene, std::uint64_t id);
void fail_host_disk(HostsScene& scene, std::uint64_t id);
void fill_host_disk(HostsScene& scene, std::uint64_t id);
void change_host_clock(HostsScene& scene, std::uint64_t id);
void change_host_priority(HostsScene& scene, std::uint64_t id);

// Losses of data. They begin when the hosts have settled, because Keel survives a loss only while the other copies are
// intact.
void flip_any_bits(HostsScene& scene);
void damage_entries_everywhere(HostsScene& scene);
void zero_host_sector(HostsScene& scene);
void lose_host_files(HostsScene& scene);
void replace_host_disk(HostsScene& scene);
void lose_disk_during_rebuild(HostsScene& scene);
void boot_replaced_host(HostsScene& scene);

// Incidents that require certain changes to succeed, and therefore begin when the hosts have settled.
void cancel_move_to_dead_host(HostsScene& scene);
void split_without_majority(HostsScene& scene);
void dispute_split(HostsScene& scene);
void remove_during_change(HostsScene& scene);
void shrink_state(HostsScene& scene);
void outgrow_disks(HostsScene& scene);
void burst_onto_small_disks(HostsScene& scene);
void move_beside_dead_rebuild(HostsScene& scene);
void work_beside_faulty_host(HostsScene& scene);
void work_beside_small_disk(HostsScene& scene);
void work_beside_unfit_replica(HostsScene& scene);
void work_beside_dead_disk(HostsScene& scene);
void fail_all_replicas(HostsScene& scene);

// The checks at the end, when the hosts have settled and nobody calls.
void check_group_states(HostsScene& scene);
void check_disk_use(HostSite& site);
void check_hosts_rest(HostSite& site, bool may_fill_disk = false);

}  // namespace keel::sim
