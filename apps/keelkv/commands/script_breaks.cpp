#include "keelkv/commands/script_breaks.hpp"

#include <exception>
#include <utility>

#include "runtime/port/scoped_timer.hpp"

namespace keelkv {

class ScriptBreaks::GuardedSource final : public SnapshotSource {
 public:
  GuardedSource(std::unique_ptr<SnapshotSource> source, const ScriptBreaks& breaks, Executor& executor)
      : source_(std::move(source)), breaks_(breaks), timer_(executor) {}

  void read(std::size_t max_bytes, Completion<std::vector<std::byte>> done) override {
    if (!breaks_.is_inside_change_) return source_->read(max_bytes, std::move(done));
    timer_.after(std::chrono::milliseconds(1),
                 [this, max_bytes, done = std::move(done)]() mutable { read(max_bytes, std::move(done)); });
  }

 private:
  std::unique_ptr<SnapshotSource> source_;
  const ScriptBreaks& breaks_;
  keel::ScopedTimer timer_;
};

ScriptBreaks::~ScriptBreaks() {
  if (!is_paused()) return;
  is_abandoned_ = true;
  try {
    fiber_->resume();
  } catch (const Abandoned&) {  // NOLINT(bugprone-empty-catch): unwinding the script's stack was the purpose
  }
}

void ScriptBreaks::run(const Executor& clock, Instant break_at, std::function<void()> work) {
  if (!fiber_) fiber_.emplace();
  clock_ = &clock;
  break_at_ = break_at;
  fiber_->run(std::move(work));
}

void ScriptBreaks::resume(Instant break_at) {
  break_at_ = break_at;
  fiber_->resume();
}

void ScriptBreaks::offer() {
  if (!is_running() || std::uncaught_exceptions() > 0 || clock_->now() < break_at_) return;
  ++taken_;
  lender_ == nullptr ? fiber_->pause() : lender_->lend_during([this] { fiber_->pause(); });
  if (is_abandoned_) throw Abandoned();
}

void ScriptBreaks::offer_inside_change() {
  is_inside_change_ = true;
  offer();
  is_inside_change_ = false;
}

std::unique_ptr<SnapshotSource> ScriptBreaks::guard(std::unique_ptr<SnapshotSource> source, Executor& executor) const {
  return std::make_unique<GuardedSource>(std::move(source), *this, executor);
}

}  // namespace keelkv
