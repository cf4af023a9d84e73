#include "node/storage/progress_watch.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "node/state/call_machine.hpp"

namespace keel {
namespace {

constexpr int looks_per_bound = 16;

}  // namespace

void ProgressWatch::run() {
  if (bound_ == Duration() || state.is_broken()) {
    stalled_for_ = {};
    look_at_ = probe_at_ = std::nullopt;
    return;
  }
  const Instant now = node.now();
  if (probe_at_ && now >= *probe_at_) probe();
  if (!node.runs()) return;  // the machine may stop the node from inside any call
  if (digester.is_busy() || snapshot_set.is_saving() || stalled_for_ >= interval()) query_may_follow();
  const bool was_hung = is_hung();
  measure(now);
  if (was_hung || !is_hung()) return;
  node.record(OptionsWarning{
      .what = fmt::format(
          "the state machine has made no progress for {} ms, after entry {}; this node does not serve until it "
          "does. If the machine is only slow, raise max_machine_stall (docs/guide/background-work.md)",
          std::chrono::duration_cast<std::chrono::milliseconds>(bound_).count(), applier.position().value()),
      .machine_hung = true});
}

// A time in which the node itself did not run counts for little: the whole process may have been suspended.
void ProgressWatch::measure(Instant now) {
  // The position alone proves nothing: Raft's own entries move it without the machine.
  const bool has_ended_batch = batch_after_ && *batch_after_ != applier.position();
  batch_after_ = applier.is_applying() ? std::optional(applier.position()) : std::nullopt;
  if (!applier.is_applying() && !restorer.is_installing() && !is_probing_) {
    stalled_for_ = {};
    look_at_.reset();
    return;
  }
  const Mark current = mark();
  const bool is_stalled = std::exchange(seen_, current) == current && !has_ended_batch && look_at_;
  stalled_for_ = is_stalled ? stalled_for_ + std::min(now - looked_at_, 2 * interval()) : Duration();
  looked_at_ = now;
  look_at_ = now + interval();
  if (stalled_for_ >= bound_ / 2) faltering_until_ = now + bound_ / 2;
}

void ProgressWatch::query_may_follow() {
  if (bound_ == Duration() || answers_at_once_ || probe_at_) return;
  probe_at_ = node.now() + interval();
  node.steady().end();
}

// A probe that is pending says nothing about the queries after it, so the next probe waits for it.
void ProgressWatch::probe() {
  if (is_probing_) {
    probe_at_ = node.now() + interval();
    return;
  }
  probe_at_.reset();
  is_probing_ = is_asking_ = true;
  auto answered = node.while_running([this] {
    is_probing_ = false;
    answers_at_once_ = is_asking_;
    if (is_asking_) return;
    ++late_probes_;
    node.wake();
  });
  const auto asked = catching(
      [&] { machine.run_read_query({applier.applied(), state.log_time()}, [](ReadPoint) {}, std::move(answered)); });
  is_asking_ = false;
  if (!asked) is_probing_ = false;
}

// Probes do not count as progress during a batch, because queries may continue while the batch hangs.
ProgressWatch::Mark ProgressWatch::mark() const {
  const auto steps = call_machine<std::uint64_t>([this] { return machine.steps_finished(); });
  return {steps.value_or(0), restorer.pieces_read(), applier.is_applying() ? 0 : late_probes_};
}

Duration ProgressWatch::interval() const {
  return std::clamp<Duration>(bound_ / looks_per_bound, std::chrono::milliseconds(1), std::chrono::minutes(1));
}

}  // namespace keel
