#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "server/admin/admin_call.hpp"
#include "server/start/standing.hpp"

namespace keel {

struct PortAnswer {
  AdminTarget port;  // with a numeric host, unless its name has no address
  std::string name;  // for messages
  Result<Standing> standing;
};

// Asks all addresses of some ports at once. Destroying it ends the calls.
class PortSurvey {
 public:
  // `changed` runs after each answer, never from the constructor. It must not destroy this object.
  PortSurvey(net::Network& network, std::vector<AdminTarget> ports, const StartQuestion& question, Duration timeout,
             std::function<void()> changed);

  [[nodiscard]] bool has_ended() const { return pending_ == 0; }
  // One for each address. Those that are still awaited are errors.
  [[nodiscard]] std::vector<PortAnswer> answers() const;

 private:
  void look_up();
  void ask(std::size_t port, const Result<net::Addresses>& found);
  [[nodiscard]] bool has_answered(std::size_t port, bool over_ipv6) const;

  net::Network& network_;
  const std::vector<AdminTarget> ports_;
  const std::string target_;
  const Duration timeout_;
  const Instant began_ = network_.executor().now();
  const std::function<void()> changed_;
  std::vector<PortAnswer> answers_;
  std::vector<std::vector<std::size_t>> answers_of_port_;  // indexes in `answers_`; empty during the lookup
  std::size_t pending_ = ports_.size();                    // lookups and calls
  std::deque<AdminCall> calls_;
  ScopedTimer timer_{network_.executor()};
};

}  // namespace keel
