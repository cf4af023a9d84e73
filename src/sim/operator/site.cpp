#include "sim/operator/site.hpp"

#include <fmt/format.h>

namespace keel::sim {

Site::Site(const Schedule& schedule, const RunOptions& options)
    : SimCluster({.delay = schedule.world.link.min_latency}),
      schedule_(schedule),
      recipe_(recipe_of(schedule, options)),
      random_(schedule.seed),
      journal_(timeline_, options, [this] { return describe(); }) {
  environment_.run = std::bind_front(&Site::block, this);
}

Server& Site::add_server(Ledger& ledger, std::string host, ReplicaOptions options) {
  return servers_.emplace_back(Server::Parts{environment_, journal_, ledger, schedule_, recipe_}, std::move(host),
                               new_random(), std::move(options));
}

Computer& Site::add_computer() {
  hosts_.push_back(fmt::format("10.1.0.{}", computers_.size() + 1));
  return computers_.emplace_back(environment_, hosts_.back(), new_random());
}

std::string Site::new_host() {
  const std::size_t number = hosts_.size() - computers_.size();
  return hosts_.emplace_back(fmt::format("10.0.{}.{}", number / 250, number % 250 + 1));
}

// This function is reentrant: a server that blocks during its start calls it again.
void Site::run(const std::function<bool()>& ended) {
  do {
    for (Server& server : servers_)
      server.supervise();
  } while (!journal_.violation() && !ended() && timeline_.step());
}

void Site::block(const std::function<bool()>& ended) {
  const SimTime limit = now() + std::chrono::minutes(10);
  run([&] { return ended() || now() > limit; });
  if (now() > limit)
    journal_.violate("progress", "a start or a tool has blocked for ten minutes: does the state machine reply?");
}

void Site::run_until(const std::function<bool()>& ended) {
  run(ended);
  journal_.throw_if_violated();
}

void Site::run_for(Duration time, const std::function<bool()>& ends_early) {
  const SimTime end = now() + time;
  later(time, [] {});
  run_until([&] { return now() >= end || (ends_early && ends_early()); });
}

std::string Site::describe() const {
  std::string text;
  for (const Server& server : servers_) {
    if (server.is_on()) text += "\n  " + server.describe();
  }
  return text;
}

void Site::switch_off() {
  for (Server& server : servers_)
    server.switch_off();
}

}  // namespace keel::sim
