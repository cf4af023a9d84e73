#pragma once

#include <atomic>
#include <cstdint>
#include <future>
#include <optional>

#include "c/lent_thread.hpp"
#include "keel/keel.h"
#include "keel/port/state_machine.hpp"

namespace keel::c {

// Calls keel_machine::version_needed_for. The node needs the answer at once, but a lent thread may first have to wait
// for a lock of its language, and heartbeats must go on meanwhile.
class VersionHook {
 public:
  // `functions` must outlive this object. `thread` may be null.
  VersionHook(const keel_machine& functions, keel_thread* thread);

  // On the machine's thread.
  void note_cluster_version(std::uint32_t version) { cluster_version_.store(version, std::memory_order_relaxed); }
  // On the node's executor. Throws if the program's function fails.
  [[nodiscard]] std::uint32_t needed_for(ByteView command);

 private:
  [[nodiscard]] std::uint32_t ask(std::string_view command) const;
  // Empty if the thread is too slow.
  [[nodiscard]] std::optional<std::uint32_t> ask_on(LentThread& thread, std::string_view command);

  const keel_machine& functions_;
  std::atomic<std::uint32_t> cluster_version_ = 1;  // at the latest command that was executed
  std::future<std::uint32_t> overdue_;
  Instant period_ends_ = Instant::min();
  Duration patience_{};  // what is left in this period
  std::optional<Loan> loan_;
};

}  // namespace keel::c
