#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "keel/port/state_machine.hpp"
#include "keel/replica/metrics.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel {

// Adds AdminOptions::metrics to Keel's own, on the thread that may read the program's state.
class ProgramMetrics {
 public:
  using Function = std::function<void(MetricsText&)>;
  // `threaded` is null without ReplicaOptions::machine_thread.
  ProgramMetrics(const Function& function, StateMachine* threaded, Executor& executor)
      : function_(function ? std::make_shared<Function>(function) : nullptr),
        threaded_(threaded),
        patience_(executor) {}

  // `done` gets the whole text, perhaps at once. Error: `failed`, if the function throws.
  void add_to(MetricsText text, Completion<std::string> done);
  // No `done` is called after this.
  void stop() {
    patience_.cancel();
    waiting_.clear();
  }

 private:
  void answer_all(const Result<std::string>& text);

  const std::shared_ptr<Function> function_;
  StateMachine* const threaded_;
  ScopedTimer patience_;
  std::vector<Completion<std::string>> waiting_;
  std::shared_ptr<bool> call_;  // set while the machine's thread has a call, which holds it weakly
};

}  // namespace keel
