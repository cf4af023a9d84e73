// For the layer `port` and those above it that need no Boost.
#include <fmt/format.h>

#include "keel/port/disk.hpp"
#include "keel/port/event_log.hpp"
#include "keel/port/executor.hpp"
#include "keel/port/log_store.hpp"
#include "keel/port/snapshot_store.hpp"
#include "keel/port/state_machine.hpp"
#include "keel/port/transport.hpp"
#include "std.hpp"
