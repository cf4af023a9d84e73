// The replicas of a Cluster that run in this process, through either interface. Functions throw std::runtime_error on
// failure.
#pragma once

#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "keel-bench/cluster.hpp"
#include "keel-bench/load.hpp"
#include "keel/keel.h"
#include "keel/replica.hpp"

namespace bench {

class LocalReplicas {
 public:
  using MakeMachine = std::function<std::unique_ptr<keel::StateMachine>()>;
  explicit LocalReplicas(const std::vector<Seat>& seats, const MakeMachine& make_machine = make_stateless);

  // Waits until `command` is applied. If another process leads then, the first replica takes over.
  [[nodiscard]] keel::Replica& find_leader(std::string_view command);

 private:
  static std::unique_ptr<keel::StateMachine> make_stateless() { return std::make_unique<Stateless>(); }

  std::vector<std::unique_ptr<keel::StateMachine>> machines_;
  std::vector<keel::Replica> replicas_;
};

// Their machine is like Stateless.
class CReplicas {
 public:
  explicit CReplicas(const std::vector<Seat>& seats);

  // Submits to the present leader. If another process leads, the first replica takes over. `command` is not copied.
  [[nodiscard]] Submit to_leader(std::string_view command);
  // The same with a call that blocks.
  [[nodiscard]] std::function<void()> blocking_to_leader(std::string_view command);

 private:
  keel_replica* find_leader();

  std::vector<std::unique_ptr<keel_replica, void (*)(keel_replica*)>> replicas_;
};

}  // namespace bench
