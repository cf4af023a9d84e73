#include "runtime/machine/stack.hpp"

#include <utility>

#include "keel/port/threaded_machine.hpp"
#include "runtime/machine/session_table.hpp"
#include "runtime/machine/timer_table.hpp"

namespace keel {
namespace {

StackSurvey*& current_survey() {
  thread_local StackSurvey* survey = nullptr;
  return survey;
}

// Reaches the protected `inner` of a ThreadedMachine.
struct ThreadedInside : detail::ForwardedHooks<DurableMachine> {
  static StateMachine& of(ThreadedMachine& machine) { return (machine.*&ThreadedInside::inner)(); }
};

}  // namespace

StackSurvey::StackSurvey() : outer_(std::exchange(current_survey(), this)) {}

StackSurvey::~StackSurvey() { current_survey() = outer_; }

void StackSurvey::report_sessions() {
  if (StackSurvey* const survey = current_survey()) survey->found_sessions_ = true;
}

// The outer surveys get this report too, so that whoever starts a node can learn it.
void StackSurvey::report_recipes() {
  for (StackSurvey* survey = current_survey(); survey != nullptr; survey = survey->outer_)
    survey->found_recipes_ = true;
}

void StackSurvey::report_late_version() {
  for (StackSurvey* survey = current_survey(); survey != nullptr; survey = survey->outer_)
    survey->found_late_version_ = true;
}

void StackSurvey::report_need_for_order() {
  for (StackSurvey* survey = current_survey(); survey != nullptr; survey = survey->outer_)
    survey->found_need_for_order_ = true;
}

void StackSurvey::report_database(DurableMachine& database) {
  if (StackSurvey* const survey = current_survey()) survey->database_ = &database;
}

void StackSurvey::report_thread(OutdatedFlag flag) {
  if (StackSurvey* const survey = current_survey()) survey->threads_.push_back(std::move(flag));
}

void StackSurvey::report_worker(std::weak_ptr<MachineWorkers::TryHalt> part) {
  if (StackSurvey* const survey = current_survey()) survey->workers_.add(std::move(part));
}

DurableMachine* StackSurvey::database() { return current_survey() == nullptr ? nullptr : current_survey()->database_; }

// A ThreadedMachine derives from DurableMachine whatever it wraps.
bool stores_values(StateMachine& machine) {
  StateMachine* part = &machine;
  while (auto* const threaded = dynamic_cast<ThreadedMachine*>(part))
    part = &ThreadedInside::of(*threaded);
  return dynamic_cast<DurableMachine*>(part) != nullptr;
}

Error missing_sessions_error() {
  return {ErrorCode::invalid,
          "this replica's state was built with sessions, and its state machine has none, so repeated commands would be "
          "applied twice: put a SessionMachine around it, or set `sessions` on every replica (C, Python, HostOptions)"};
}

Error added_sessions_error() {
  return {ErrorCode::invalid,
          "this replica's snapshot was saved without a SessionMachine (`sessions`), and its state machine now has one: "
          "start it without; sessions must be used from a cluster's beginning, or never"};
}

Error missing_timers_error() {
  return {ErrorCode::invalid,
          "this replica's state was built with timers, and its state machine cannot have any: derive each wrapper from "
          "ForwardingMachine, so that it hides neither a DurableMachine nor `state_is_in_memory`, and use no "
          "SpeculativeMachine"};
}

Error hidden_store_error() {
  return {
      ErrorCode::invalid,
      "a wrapper is between the SessionMachine and the DurableMachine, so the table of sessions would not be stored "
      "and this replica could not restart: put the SessionMachine directly around the store, and the wrapper around "
      "the SessionMachine"};
}

Result<void> check_unclaimed(const DurableMachine::Values& values, bool has_sessions) {
  for (const auto& [name, value] : values) {
    if (!has_sessions && SessionTable::is_head(name)) return std::unexpected(missing_sessions_error());
    if (TimerTable::is_own_value(name)) return std::unexpected(missing_timers_error());
  }
  return {};
}

}  // namespace keel
