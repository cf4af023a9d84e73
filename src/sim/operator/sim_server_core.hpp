#pragma once

#include <memory>
#include <utility>

#include "server/process/server_core.hpp"
#include "sim/operator/sim_platform.hpp"

namespace keel::sim {

// The ServerCore of a simulated process, which ends with this object. Declare it after the platform and the state
// machine.
class SimServerCore final : public ServerCore {
 public:
  explicit SimServerCore(SimPlatform& platform)
      : ServerCore(
            {.platform = platform, .open_peers = [this](TcpOptions options) { return open_hub(std::move(options)); }}),
        process_(platform) {}
  ~SimServerCore() { kill(); }
  SimServerCore(const SimServerCore&) = delete;
  SimServerCore& operator=(const SimServerCore&) = delete;

  // Stops, and drops the tasks of the process. Call it early if those refer to something that is destroyed first.
  void kill() {
    stop();
    process_.executor().drop();
    process_.executor().drop();  // the destructors of dropped tasks may have posted others
  }
  // Available only after `open`.
  [[nodiscard]] TcpHub& hub() const { return *hub_; }

 private:
  Peers open_hub(TcpOptions options) {
    const auto made = std::make_shared<TcpHub>(process_.network(), std::move(options));
    hub_ = made.get();
    return {made, hub_};
  }

  SimPlatform& process_;
  TcpHub* hub_ = nullptr;
};

}  // namespace keel::sim
