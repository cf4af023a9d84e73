#pragma once

#include <pthread.h>

#include <csignal>
#include <thread>
#include <utility>

namespace keel {

// Blocks signals on the calling thread while it exists. A thread that is started meanwhile, also by a library, inherits
// that.
class BlockedSignals {
 public:
  BlockedSignals() {
    sigset_t blocked;
    ::sigfillset(&blocked);
    // A fault must reach the handler of the thread that caused it, and a profiler must be able to sample every thread.
    for (const int kept : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT, SIGPROF})
      ::sigdelset(&blocked, kept);
    ::pthread_sigmask(SIG_BLOCK, &blocked, &before_);
  }
  ~BlockedSignals() { ::pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  BlockedSignals(const BlockedSignals&) = delete;
  BlockedSignals& operator=(const BlockedSignals&) = delete;

 private:
  sigset_t before_{};
};

// The only way in which Keel starts a thread. The kernel gives a process's signal to any thread that does not block it,
// so a program that waits with `sigwait` would be killed through one of ours. Throws std::system_error, as std::thread
// does.
template <class Thread = std::thread, class Function>
[[nodiscard]] Thread start_thread(Function function) {
  const BlockedSignals blocked;
  return Thread(std::move(function));
}

// Marks the calling thread, while this object exists, as one that runs a state machine beside its node. The node waits
// for that thread when it stops, so nothing there may wait for the node to stop.
class MachineThread {
 public:
  MachineThread();
  ~MachineThread();
  MachineThread(const MachineThread&) = delete;
  MachineThread& operator=(const MachineThread&) = delete;

  [[nodiscard]] static bool is_here();
};

}  // namespace keel
