#include "runtime/machine/machine_executor.hpp"

#include "runtime/machine/catching.hpp"

namespace keel {

class MachineExecutor::Watch final : public DescriptorWatch {
 public:
  Watch(std::shared_ptr<MachineExecutor> owner, std::unique_ptr<DescriptorWatch> inner)
      : owner_(std::move(owner)), inner_(std::move(inner)) {}

  void when_readable(Task task) override { inner_->when_readable(owner_->guarded(std::move(task))); }

 private:
  const std::shared_ptr<MachineExecutor> owner_;
  const std::unique_ptr<DescriptorWatch> inner_;
};

std::shared_ptr<MachineExecutor> MachineExecutor::from(Executor* executor) {
  auto* const own = dynamic_cast<MachineExecutor*>(executor);
  return own == nullptr ? nullptr : own->shared_from_this();
}

Task MachineExecutor::guarded(Task task) {
  if (!task) return task;
  was_used_.store(true, std::memory_order_relaxed);
  return [self = shared_from_this(), added_in = generation_.load(), task = std::move(task)]() mutable {
    const auto held = self->hold();
    if (added_in % 2 == 0 && added_in == self->generation_) self->guard(std::move(task));
  };
}

void MachineExecutor::guard(Task task) {
  const auto held = hold();
  if (is_closed_) return;
  try {
    std::exchange(task, nullptr)();
  } catch (...) {
    if (is_closed_) throw;  // no machine is left to fail, so the thread's owner gets the exception
    fail_machine(machine_threw().error());
  }
}

void MachineExecutor::fail_machine(const Error& why) {
  if (is_closed_) return;
  generation_ |= 1u;
  failed_(why);
}

void MachineExecutor::resume() {
  if (std::uint64_t now = generation_; now % 2 != 0) generation_.compare_exchange_strong(now, now + 1);
}

bool MachineExecutor::drop_pending() {
  generation_ += 2;
  return was_used_;
}

void MachineExecutor::reopen() {
  if (!is_closed_) return;
  const auto held = hold();
  drop_pending();
  is_closed_ = false;
}

// A host may destroy a machine on another thread. Its timers do nothing by then.
void MachineExecutor::cancel(TimerId timer) {
  if (!is_closed_ || thread_.is_here()) thread_.cancel(timer);
}

std::unique_ptr<DescriptorWatch> MachineExecutor::watch(int descriptor) {
  auto inner = thread_.watch(descriptor);
  if (inner == nullptr) return nullptr;
  return std::make_unique<Watch>(shared_from_this(), std::move(inner));
}

}  // namespace keel
