#include <array>

#include <fmt/format.h>

#include "sim/operator/steps.hpp"
#include "sim/operator/users.hpp"
#include "sim/runs.hpp"

namespace keel::sim {
namespace {

// In the order of StepKind.
constexpr std::array<bool (*)(Operator&), step_kinds> step_functions = {grow,
                                                                        remove_member,
                                                                        replace_member,
                                                                        move_member,
                                                                        change_role,
                                                                        roll,
                                                                        cancel_join,
                                                                        work_without_member,
                                                                        found_again,
                                                                        restore_backup,
                                                                        recover_survivor,
                                                                        start_old_machine,
                                                                        start_empty_directory,
                                                                        found_second_cluster,
                                                                        put_back_old_copy,
                                                                        start_clone,
                                                                        join_with_taken_id,
                                                                        move_to_taken_address,
                                                                        join_twice,
                                                                        saturate,
                                                                        hang_machine,
                                                                        damage_snapshot,
                                                                        name_consumers,
                                                                        start_wrong_stack,
                                                                        damage_log_end};

class OperatorRun {
 public:
  OperatorRun(const Schedule& schedule, const RunOptions& options) : options_(options), site_(schedule, options) {}
  ~OperatorRun() { site_.switch_off(); }
  OperatorRun(const OperatorRun&) = delete;
  OperatorRun& operator=(const OperatorRun&) = delete;

  void go() {
    if (options_.make_log || options_.make_gate || options_.check) {
      site_.fail("options",
                 "an operator's run has no World, so it takes none of `make_log`, `make_gate` and `check`; use "
                 "`check_machine` for a rule of your own");
    }
    site_.journal().note(TraceKind::fault, nobody, {}, summary(site_.schedule()));
    count_parts();
    found_cluster(admin_);
    for (const PlannedStep& step : site_.schedule().steps)
      take(step);
    finish();
  }

  void report(RunReport& report) { site_.journal().report(report); }

 private:
  // Called once per run, so its counters count seeds.
  void count_parts() {
    const MachineRecipe& recipe = site_.recipe();
    Journal& journal = site_.journal();
    if (!recipe.make_users_machine) journal.count(fmt::format("stores: {}", to_string(recipe.parts.store)));
    journal.count(fmt::format("stacks: thread {}", to_string(recipe.parts.thread)));
    if (recipe.sessions) journal.count("stacks: with sessions");
    if (recipe.parts.wrapper) journal.count("stacks: with a wrapper");
    if (recipe.parts.timers) journal.count("stacks: with timers");
  }

  void take(const PlannedStep& step) {
    admin_.begin_step(step.choice, step.calm);
    site_.journal().note(TraceKind::fault, nobody, "operator", describe(step));
    if (step_functions.at(static_cast<std::size_t>(step.kind))(admin_))
      site_.journal().count(fmt::format("operator: {}", to_string(step.kind)));
  }

  // Strays that were left switched on keep running during the final checks.
  void finish() {
    admin_.calm_down();
    users_.stop();
    admin_.until("every call is answered", [&] { return users_.are_answered(); });
    const auto last = users_.submit_at(admin_.any_member(), recovery_bound);
    if (!last) site_.fail("recovery", "a command fails after all faults have ended: " + last.error().message);
    // Different states are reported as an event.
    (void)admin_.console().post(admin_.any_member(), "/verify", JsonObject());
    for (const Server* member : admin_.members()) {
      admin_.until(member->name() + " has applied everything",
                   [&] { return member->reached() >= last->position.index; });
      const std::string wrong = options_.check_machine ? options_.check_machine(member->machine()) : "";
      if (!wrong.empty()) site_.fail("own check", member->name() + ": " + wrong);
    }
  }

  const RunOptions& options_;
  Site site_;
  FaultInjector injector_{site_};
  Users users_{site_, options_};
  Operator admin_{site_, injector_, users_};
  Subscribers subscribers_{site_, users_};
};

}  // namespace

RunReport run_operator(const Schedule& schedule, const RunOptions& options) {
  return judge<OperatorRun>(schedule, options);
}

}  // namespace keel::sim
