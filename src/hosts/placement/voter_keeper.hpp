#pragma once

#include <functional>
#include <string>

#include "hosts/catalogue/management.hpp"
#include "hosts/placement/catalogue_voters.hpp"

namespace keel::multi {

// Keeps the catalogue's voters spread over the zones. Every host makes the plan, and warns. Only the catalogue's leader
// carries the plan out. Lives on the host's executor.
class VoterKeeper {
 public:
  using Log = std::function<void(LogLevel, const std::string&)>;
  VoterKeeper(const HostView& host, Log log) : host_(host), log_(std::move(log)) {}

  // Call regularly. `sites` are the catalogue's members now, or empty while placement is off.
  void run(const Sites& sites);
  // Empty unless the loss of one zone would stop the catalogue, and that has lasted.
  [[nodiscard]] const std::string& warning() const { return warning_; }

 private:
  void change_roles();

  const HostView host_;
  const Log log_;
  VoterPlan plan_;
  std::string warning_;
  Instant planned_since_;  // the plan has been the same since then
  Instant next_look_ = Instant::min();
  bool is_changing_ = false;
};

}  // namespace keel::multi
