#include "runtime/machine/stack_survey.hpp"

#include <algorithm>
#include <utility>

namespace keel {
namespace {

thread_local const StackSurvey* innermost_survey = nullptr;

}  // namespace

StackSurvey::StackSurvey(MachineTraits& traits, bool is_of_node)
    : found_(traits.parts), outer_(std::exchange(innermost_survey, this)), is_of_node_(is_of_node) {}

StackSurvey::~StackSurvey() { innermost_survey = outer_; }

void StackSurvey::report(const detail::MachineParts& part) {
  for (const StackSurvey* survey = innermost_survey; survey != nullptr; survey = survey->outer_) {
    detail::MachineParts& found = survey->found_;
    if (part.recipes != nullptr) found.recipes = part.recipes;
    if (part.database != nullptr) found.database = part.database;
    for (const auto& worker : part.workers) {
      const auto is_same = [&](const auto& known) { return known.lock() == worker.lock(); };
      if (std::ranges::none_of(found.workers, is_same)) found.workers.push_back(worker);
    }
    if (survey->is_of_node_) return;
  }
}

}  // namespace keel
