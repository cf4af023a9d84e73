#include "hosts/replicas/state_deleter.hpp"

#include <fmt/format.h>

#include "runtime/machine/catching.hpp"

namespace keel::multi {
namespace {

constexpr Duration pause_after_failed_deletion = std::chrono::seconds(10);

}  // namespace

void StateDeleter::add(const Label& removed) {
  const GroupId id = removed.origin.group;
  const bool is_range = removed.origin.range.has_value();
  if (is_range ? !needs_.options.ranges : !needs_origin(removed)) return;
  if (!is_range) jobs_[id] = {removed.origin.info(), removed.since};
  needs_.log.when_durable([this, id, since = removed.since, is_range](const Result<void>& written) {
    if (!written || is_stopped_) return;
    if (is_range) return needs_.loops.tell(id, [id, since](GroupLoop& loop) { loop.erase_range(id, since); });
    needs_.loops.after(id, [this, id] { call(id); }, &RetiredMachines::when_destroyed);
  });
}

// The tasks of a range run in order, so its successor needs no waiting here. Only the caller of a removal does.
void StateDeleter::await_machine(const Label& removed, Task then) {
  if (removed.origin.range && gives_up_machines(needs_.options)) return;
  const GroupId id = removed.origin.group;
  is_asking_ = true;
  needs_.loops.after(id, [this, place = awaited_.insert(id), then = std::move(then)]() mutable {
    awaited_.erase(place);
    if (!is_asking_ && !is_stopped_) then();
  });
  is_asking_ = false;
}

void StateDeleter::call(GroupId group) {
  if (is_stopped_) return;
  Job& job = jobs_.at(group);
  job.retry_at = Instant::max();
  const auto work = [&options = needs_.options, info = job.info] {
    return catching([&] { options.delete_state(info); });
  };
  job.call = worker_->compute("deletions", work, [this, group](const Result<void>& deleted) {
    if (is_stopped_) return;
    if (deleted) return needs_.deleted(group, jobs_.extract(group).mapped().since);
    jobs_.at(group).retry_at = needs_.log.executor().now() + pause_after_failed_deletion;
    needs_.warn(fmt::format("group {}: delete_state has failed, and is called again later: {}", group.value(),
                            deleted.error().message));
  });
}

void StateDeleter::run() {
  for (const auto& [group, job] : jobs_) {
    if (needs_.log.executor().now() >= job.retry_at) call(group);
  }
}

void StateDeleter::release() {
  jobs_.clear();
  worker_.reset();
}

}  // namespace keel::multi
