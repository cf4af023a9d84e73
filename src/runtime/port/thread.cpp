#include "runtime/port/thread.hpp"

namespace keel {
namespace {

int& marks_of_this_thread() {
  thread_local int marks = 0;
  return marks;
}

}  // namespace

MachineThread::MachineThread() { ++marks_of_this_thread(); }
MachineThread::~MachineThread() { --marks_of_this_thread(); }
bool MachineThread::is_here() { return marks_of_this_thread() > 0; }

}  // namespace keel
