#include "runtime/port/thread.hpp"

namespace keel {
namespace {

thread_local int marks_of_this_thread = 0;

}  // namespace

MachineThread::MachineThread() { ++marks_of_this_thread; }
MachineThread::~MachineThread() { --marks_of_this_thread; }
bool MachineThread::is_here() { return marks_of_this_thread > 0; }

}  // namespace keel
