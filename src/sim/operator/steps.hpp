// What an operator does: one function for each StepKind. Each begins and ends with a cluster whose members are all
// voters and ready. A function returns false if the cluster is too small or too large for its step.
//
// Besides the checks of all random runs, a run fails if a backup lacks an answered command, a new cluster reuses
// indexes or terms, a server that is not the member becomes ready, or a mistaken change is accepted. It fails if a
// ready node applies no command, a step does not end, snapshots stop under load, or a hung member keeps serving.
//
// Of a saved schedule, these runs use only nodes, automatic_start, min_latency, machine_latency, sessions, store,
// thread, wrapper, timers, max_apply_entries, max_held_log_bytes, max_machine_stall, the timeouts and intervals, and
// the disk's sizes and latencies.
#pragma once

#include "sim/operator/operator.hpp"

namespace keel::sim {

// Switches the members on, and waits until they are ready.
void start_all(Operator& admin);

// The procedures of docs/guide/membership.md and docs/guide/backup-and-recovery.md.
void found_cluster(Operator& admin);
bool grow(Operator& admin);
bool remove_member(Operator& admin);
// Starts a server after its removal, with or without its data. It must not become a member.
void restart_removed(Operator& admin, Server& removed);
bool replace_member(Operator& admin);
bool move_member(Operator& admin);
bool change_role(Operator& admin);
// Restarts each member as soon as the one before is ready.
bool roll(Operator& admin);
bool cancel_join(Operator& admin);
// Grows or replaces while a member is down, which then returns in a partition with the replaced server.
bool work_without_member(Operator& admin);
// These three begin a new cluster: with only the old name and addresses, from a backup, or from one node. A restore may
// be repeated, and old members, clients, consumers and files may return.
bool found_again(Operator& admin);
bool restore_backup(Operator& admin);
bool recover_survivor(Operator& admin);

// The mistakes that docs/reference/guarantees.md promises to survive. To stay within that promise, some steps first end
// all faults.
// Starts a server that was replaced or removed.
bool start_old_machine(Operator& admin);
// These two start members without their disks: connected, or as a sole founder that is cut off.
bool start_empty_directory(Operator& admin);
bool found_second_cluster(Operator& admin);
// These two start a copy of a directory: in its old place, or elsewhere.
bool put_back_old_copy(Operator& admin);
bool start_clone(Operator& admin);
// These three reuse a running member's id or address, or start two new nodes with one id.
bool join_with_taken_id(Operator& admin);
bool move_to_taken_address(Operator& admin);
bool join_twice(Operator& admin);

// Tests of the state machine and its store. A step also returns false if the machine lacks the part under test.
//
// `saturate` keeps every state machine busy, and asks for a check and a backup.
bool saturate(Operator& admin);
// Lets one member's state machine or database hang. Without a thread, all members block in their saves.
bool hang_machine(Operator& admin);
// Flips bits in a member's snapshots, and restarts it while it recovers.
bool damage_snapshot(Operator& admin);
// Kills a member that has just learned a consumer's name, makes it leader, and names another consumer.
bool name_consumers(Operator& admin);
// Starts a store without its sessions.
bool start_wrong_stack(Operator& admin);
// Crashes a bare majority, damages the end of one log or database, and starts the intact members last.
bool damage_log_end(Operator& admin);

}  // namespace keel::sim
