#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "keelkv/config/settings.hpp"
#include "keelkv/namespace.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keelkv {

class KvServer;

// The names under which Sentinel clients find the cluster. Others are refused, because an application with two masters
// would otherwise get one set of keys for both.
[[nodiscard]] std::vector<std::string_view> master_names(const KvSettings& settings);

// Tells this node's subscribers of +switch-master about a new leader. Jedis, for one, learns of it in no other way.
// Nothing is sent until a Sentinel client has shown itself, so other subscribers of patterns get no unexpected messages.
//
// An ioredis client ends for good if the message arrives while it looks for the master, and after a failure all clients
// look until the new leader serves. So the message waits until they are connected again. By then they have subscribed
// on new connections, which do not get it.
class MasterWatch {
 public:
  explicit MasterWatch(KvServer& server);

  // Call this when a client is told the master's address.
  void named(const HostPort& master);
  // Call this after a client has subscribed to anything.
  void subscribed();

 private:
  struct Switch {
    HostPort from;
    Instant due;
    std::uint64_t last_connection = 0;  // the newest one when this node learned of the switch
  };

  void look();
  void confirm_switch();
  void announce_switch();
  [[nodiscard]] std::optional<HostPort> leader_address() const;

  KvServer& server_;
  std::optional<HostPort> master_;  // as clients know it; none until there is a Sentinel client
  std::optional<Switch> switch_;    // to `master_`; not yet announced
  bool is_confirming_ = false;
  ScopedTimer timer_;
};

}  // namespace keelkv
