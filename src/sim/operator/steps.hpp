// What an operator does: one function for each StepKind. Each begins and ends with a cluster whose members are all voters and
// ready. It returns false if the cluster does not allow it, being too small or too large.
#pragma once

#include "sim/operator/crew.hpp"

namespace keel::sim {

// Switches the members on, and waits until they are ready.
void start_all(Crew& crew);

// The procedures of docs/guide/membership.md and docs/guide/backup-and-recovery.md.
void found_cluster(Crew& crew);
bool grow(Crew& crew);
bool remove_member(Crew& crew);
bool replace_member(Crew& crew);
bool move_member(Crew& crew);
bool change_role(Crew& crew);
bool roll(Crew& crew);
bool cancel_join(Crew& crew);
bool work_without_member(Crew& crew);
bool found_again(Crew& crew);
bool restore_backup(Crew& crew);
bool recover_survivor(Crew& crew);

// Mistakes. They are those that docs/reference/guarantees.md promises to survive, so some first wait for the faults to
// end.
bool start_old_machine(Crew& crew);
bool start_empty_directory(Crew& crew);
bool found_second_cluster(Crew& crew);
bool put_back_old_copy(Crew& crew);
bool start_clone(Crew& crew);
bool join_with_taken_id(Crew& crew);
bool move_to_taken_address(Crew& crew);
bool join_twice(Crew& crew);

// Trials of the state machine and its store. They also return false for a machine that lacks the part which they try.
bool saturate(Crew& crew);
bool hang_machine(Crew& crew);
bool damage_snapshot(Crew& crew);
bool name_consumers(Crew& crew);
bool start_wrong_stack(Crew& crew);

}  // namespace keel::sim
