#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "keel/port/executor.hpp"
#include "keel/port/state_machine.hpp"
#include "keelkv/commands/fiber.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// Lets scripts take breaks, in which the event loop sends heartbeats, appends entries and answers probes. A script
// cannot notice a break: nothing changes the store meanwhile, and the script continues on its own stack.
class ScriptBreaks {
 public:
  // Something that all scripts of a process share, and that a script must not keep during its break.
  class Lender {
   public:
    virtual void lend_during(const std::function<void()>& pause) = 0;

   protected:
    ~Lender() = default;
  };

  ScriptBreaks() = default;
  // Ends a script that is paused, by an exception. That reads nothing of its entry, which may be gone, and undoes
  // nothing.
  ~ScriptBreaks();
  ScriptBreaks(const ScriptBreaks&) = delete;
  ScriptBreaks& operator=(const ScriptBreaks&) = delete;

  // Both return when `work` has ended or paused. It pauses at the first offer after `break_at`.
  void run(const Executor& clock, Instant break_at, std::function<void()> work);
  void resume(Instant break_at);
  [[nodiscard]] bool is_running() const { return fiber_ && fiber_->is_running(); }
  [[nodiscard]] bool is_paused() const { return fiber_ && fiber_->is_paused(); }
  [[nodiscard]] std::uint64_t taken() const { return taken_; }

  // For `work`, between two commands. Does nothing outside `run`.
  void offer();
  // The same in the middle of a command or of undoing, where a value may be half changed.
  void offer_inside_change();
  // Null: none.
  void set_lender(Lender* lender) { lender_ = lender; }

  // Makes the reads of a snapshot wait while a value is half changed. This object must outlive the result.
  [[nodiscard]] std::unique_ptr<SnapshotSource> guard(std::unique_ptr<SnapshotSource> source, Executor& executor) const;

 private:
  struct Abandoned {};
  class GuardedSource;

  std::optional<Fiber> fiber_;  // made for the first script
  const Executor* clock_ = nullptr;
  Instant break_at_;
  Lender* lender_ = nullptr;
  std::uint64_t taken_ = 0;
  bool is_inside_change_ = false;
  bool is_abandoned_ = false;
};

}  // namespace keelkv
