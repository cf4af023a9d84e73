#pragma once

namespace keel {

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
