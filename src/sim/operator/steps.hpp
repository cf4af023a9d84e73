// What an operator does: one function for each StepKind. Each begins and ends with a cluster whose members are all
// voters and ready. A function returns false if the cluster is too small or too large for its step.
#pragma once

#include "sim/operator/operator.hpp"

namespace keel::sim {

// Switches the members on, and waits until they are ready.
void start_all(Operator& admin);

// The procedures of docs/guide/membership.md and docs/guide/backup-and-recovery.md.
void found_cluster(Operator& admin);
bool grow(Operator& admin);
bool remove_member(Operator& admin);
bool replace_member(Operator& admin);
bool move_member(Operator& admin);
bool change_role(Operator& admin);
bool roll(Operator& admin);
bool cancel_join(Operator& admin);
bool work_without_member(Operator& admin);
bool found_again(Operator& admin);
bool restore_backup(Operator& admin);
bool recover_survivor(Operator& admin);

// The mistakes that docs/reference/guarantees.md promises to survive. To stay within that promise, some steps first end
// all faults.
bool start_old_machine(Operator& admin);
bool start_empty_directory(Operator& admin);
bool found_second_cluster(Operator& admin);
bool put_back_old_copy(Operator& admin);
bool start_clone(Operator& admin);
bool join_with_taken_id(Operator& admin);
bool move_to_taken_address(Operator& admin);
bool join_twice(Operator& admin);

// Tests of the state machine and its store. A step also returns false if the machine lacks the part under test.
bool saturate(Operator& admin);
bool hang_machine(Operator& admin);
bool damage_snapshot(Operator& admin);
bool name_consumers(Operator& admin);
bool start_wrong_stack(Operator& admin);
bool damage_log_end(Operator& admin);

}  // namespace keel::sim
