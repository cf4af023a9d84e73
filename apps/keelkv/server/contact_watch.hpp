#pragma once

#include <functional>
#include <optional>

#include "keel/base/error.hpp"
#include "keelkv/namespace.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keelkv {

class KvServer;

// Notices that this node gets no more entries, which waiters and subscribers could not tell from a quiet cluster. While
// there are such clients, it makes a linearizable read each second. That writes nothing to the log.
class ContactWatch {
 public:
  // `on_lost` is called when reads have been failing for command-timeout.
  ContactWatch(KvServer& server, std::function<bool()> is_needed, std::function<void()> on_lost);

  // Call this when `is_needed` may have become true.
  void start();

 private:
  void probe();
  void probed(Instant began, bool has_succeeded);

  KvServer& server_;
  std::function<bool()> is_needed_;
  std::function<void()> on_lost_;
  bool is_running_ = false;
  std::optional<Instant> failing_since_;
  ScopedTimer timer_;
};

}  // namespace keelkv
