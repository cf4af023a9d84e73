#include "hosts/replicas/retired_machines.hpp"

#include <algorithm>
#include <system_error>
#include <utility>

#include <fmt/format.h>

#include "node/state/call_machine.hpp"
#include "runtime/port/thread.hpp"

namespace keel::multi {

bool gives_up_machines(const HostOptions& options) { return options.max_machine_hang != Duration::max(); }

void RetiredMachines::add(Retiree retiree) {
  const SplitMachine* const machine = retiree.machine.get();
  if (machine == nullptr) return retiree.release();
  OfGroup& group = groups_[retiree.group];
  ++group.machines;
  ++group.holding;
  const auto entry = busy_.insert(busy_.end(), Entry{std::move(retiree), loop_.now()});
  if (is_closing_ || !gives_up_) entry->awaited_for = entry->retiree.was_hung ? max_hang_ : Duration::max();
  entry->is_range = machine->range() != nullptr;
  entry->may_overlap =
      gives_up_ && call_machine<bool>([machine] { return machine->own().state_is_in_memory(); }).value_or(false);
  look_at_busy(entry);
  if (std::exchange(pause_, std::chrono::milliseconds(1)) > std::chrono::milliseconds(1)) next_look_.cancel();
  proceed();
}

void RetiredMachines::when_replaceable(GroupId group, Task then) {
  groups_[group].await_replacement.push_back(std::move(then));
  answer_waiters(group);
}

void RetiredMachines::when_destroyed(GroupId group, Task then) {
  groups_[group].await_destruction.push_back(std::move(then));
  answer_waiters(group);
}

void RetiredMachines::close(std::function<void(Remains)> report) {
  report_ = std::move(report);
  proceed();
}

void RetiredMachines::look() {
  for (auto each = busy_.begin(); each != busy_.end();)
    look_at_busy(each++);
  for (Entry& entry : destroying_)
    note_delay(entry);
  pause_ = std::min(2 * pause_, patience / 4);
  proceed();
}

void RetiredMachines::look_at_busy(Entries::iterator entry) {
  SplitMachine& machine = *entry->retiree.machine;
  if (machine.try_detach()) {
    const bool may_block = !entry->is_range && (machine.has_threads() || entry->retiree.has_open_batch);
    if (!may_block || !gives_up_ || kind_ == net::Worker::Kind::at_once) return finish(busy_, entry);
    return queued_.splice(queued_.end(), busy_, entry);
  }
  const auto steps = call_machine<std::uint64_t>([&machine] { return machine.steps_finished(); }).value_or(0);
  if (std::exchange(entry->steps, steps) != steps) entry->moved_at = loop_.now();
  note_delay(*entry);
}

// The application's log may be gone once its host has closed.
void RetiredMachines::note_delay(Entry& entry) {
  const Instant now = loop_.now();
  const GroupId group = entry.retiree.group;
  const bool is_hung = max_stall_ > Duration() && now - entry.moved_at >= max_stall_;
  if (!std::exchange(entry.is_hung, is_hung) && is_hung && reported_ == Remains::working_machines) {
    log_.write(LogSubject::replication, LogLevel::warn,
               fmt::format("group {}: the state machine of a stopped replica hangs, and keeps its thread and memory "
                           "until it returns or this process ends (docs/guide/background-work.md)",
                           group.value()));
  }
  if (!entry.may_overlap || now - entry.retired_at < patience || !std::exchange(entry.holds_group, false)) return;
  --groups_.at(group).holding;
  answer_waiters(group);
}

void RetiredMachines::start_destructor() {
  const auto entry = queued_.begin();
  destroying_.splice(destroying_.end(), queued_, entry);
  entry->moved_at = loop_.now();
  entry->is_hung = false;
  try {
    entry->destroyer = start_thread<std::jthread>([this, entry, &machine = entry->retiree.machine] {
      const MachineThread mark;
      machine.reset();
      loop_.post([this, entry] {
        finish(destroying_, entry);
        proceed();
      });
    });
  } catch (const std::system_error&) {
    finish(destroying_, entry);  // freeing a thread must not need another one
  }
}

void RetiredMachines::finish(Entries& list, Entries::iterator entry) {
  const GroupId id = entry->retiree.group;
  entry->retiree.release();
  OfGroup& group = groups_.at(id);
  --group.machines;
  if (entry->holds_group) --group.holding;
  list.erase(entry);
  answer_waiters(id);
}

void RetiredMachines::answer_waiters(GroupId group) {
  OfGroup& left = groups_.at(group);
  std::vector<Task> due;
  if (left.holding == 0 && left.machines < max_per_group) due.swap(left.await_replacement);
  if (left.machines == 0) {
    std::ranges::move(left.await_destruction, std::back_inserter(due));
    groups_.erase(group);
  }
  for (Task& then : due)
    then();
}

void RetiredMachines::proceed() {
  while (!queued_.empty() && (destroying_.empty() || loop_.now() - destroying_.back().moved_at >= patience))
    start_destructor();
  if (busy_.empty() && destroying_.empty()) {
    next_look_.cancel();
  } else if (!next_look_.is_set()) {
    next_look_.after(pause_, [this] { look(); });
  }
  if (!report_) return;
  if (const Remains left = remains(); left < reported_) report_(reported_ = left);
}

Remains RetiredMachines::remains() const {
  if (busy_.empty() && destroying_.empty()) return Remains::nothing;
  const auto is_given_up = [this](const Entry& each) {
    return each.is_hung && loop_.now() - each.moved_at >= std::max(each.awaited_for, max_stall_);
  };
  const bool all_hang = std::ranges::all_of(busy_, is_given_up) && std::ranges::all_of(destroying_, is_given_up);
  if (!all_hang || !queued_.empty()) return Remains::working_machines;
  return std::ranges::any_of(busy_, &Entry::is_range) ? Remains::hung_range : Remains::hung_machines;
}

}  // namespace keel::multi
