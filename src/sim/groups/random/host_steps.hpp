// What happens to the hosts in a random run.
#pragma once

#include "sim/groups/random/group_users.hpp"

namespace keel::sim {

// What a step works with.
struct HostsScene {
  HostSite& site;
  GroupOperator& admin;
  GroupUsers& users;
  std::function<void()> strike;  // with one of the seed's faults
  Random& random = site.random();
  std::set<std::pair<std::uint64_t, std::string>> beyond_parity = {};  // hosts and files that may be damaged
  std::uint64_t dead_member = 0;  // a host that was given up, and has not been removed
};

// A few rounds of changes, each of which a fault follows closely.
void storm_hosts(HostsScene& scene);
// Repeats a write through a client until it is acknowledged.
void insist_on_write(HostsScene& scene, const KeyWrite& write);
// Removes the dead member, and adds hosts until there are as many as at first.
void restore_hosts(HostsScene& scene);
void join_with_empty_disk(HostSite& site, std::uint64_t id);
void restart_on_small_disk(HostSite& site, std::uint64_t id, std::uint64_t free_bytes);
// Cuts the link from host `id` to `other`, or all links of the host if `other` equals `id`.
void cut_link_between(HostSite& site, std::uint64_t id, std::uint64_t other);
// The executor of a running host, or one of its loops.
SimExecutor& any_thread_of(HostsScene& scene, std::uint64_t id);

// Faults that hit a running host at any moment, and may overlap. Most last until HostSite::heal.
void crash_host(HostsScene& scene, std::uint64_t id);
void cut_host_power(HostsScene& scene, std::uint64_t id);
void cut_power_during_recovery(HostsScene& scene, std::uint64_t id);
void keep_host_away(HostsScene& scene, std::uint64_t id);
void cut_host_links(HostsScene& scene, std::uint64_t id);
void pause_host(HostsScene& scene, std::uint64_t id);
void hang_host_loop(HostsScene& scene, std::uint64_t id);
void hang_host_machines(HostsScene& scene, std::uint64_t id);
void doom_any_machine(HostsScene& scene, std::uint64_t id);
void slow_host_disk(HostsScene& scene, std::uint64_t id);
void fail_host_disk(HostsScene& scene, std::uint64_t id);
void fill_host_disk(HostsScene& scene, std::uint64_t id);
void hang_host_database(HostsScene& scene, std::uint64_t id);
void fail_host_database(HostsScene& scene, std::uint64_t id);
void change_host_clock(HostsScene& scene, std::uint64_t id);
void change_host_priority(HostsScene& scene, std::uint64_t id);

// Losses of data. They begin when the hosts have settled, because Keel survives a loss only while the other copies are
// intact.
void flip_any_bits(HostsScene& scene);
void damage_entries_everywhere(HostsScene& scene);
void zero_host_sector(HostsScene& scene);
void spoil_host_sector(HostsScene& scene);
void lose_host_files(HostsScene& scene);
void replace_host_disk(HostsScene& scene);
void lose_disk_during_rebuild(HostsScene& scene);
void boot_replaced_host(HostsScene& scene);
void put_back_old_database(HostsScene& scene);

// Hosts and replicas that come and go while placement acts, and backups. They begin when the hosts have settled.
void add_empty_host(HostsScene& scene);
void remove_any_host(HostsScene& scene);
void lose_host_for_good(HostsScene& scene);
void lose_any_replica(HostsScene& scene);
void back_up_last_survivor(HostsScene& scene);
void replace_group_by_backup(HostsScene& scene);

// Incidents that require certain changes to succeed, and therefore begin when the hosts have settled.
void cancel_move_to_dead_host(HostsScene& scene);
void split_without_majority(HostsScene& scene);
void dispute_split(HostsScene& scene);
void recover_lost_group(HostsScene& scene);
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
void merge_empty_ranges(HostsScene& scene);

// Lets the consumer catch up, which must make its copy equal to the ranges, and then stops it.
void check_copy(HostsScene& scene, KeyFollower& follower);

// The checks at the end, when the hosts have settled and nobody calls.
void check_background_work_ends(HostsScene& scene);
void check_group_states(HostsScene& scene);
void check_disk_use(HostSite& site);
void check_hosts_rest(HostSite& site, bool may_fill_disk = false);

}  // namespace keel::sim
