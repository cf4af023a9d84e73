#include "sim/operator/fault_injector.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace keel::sim {

FaultInjector::FaultInjector(Site& site) : site_(site), random_(site.new_random()) {
  for (const PlannedFault& fault : site.schedule().faults) {
    site.later(fault.at, [this, &fault] {
      if (!is_held_) inject(fault);
    });
  }
}

void FaultInjector::hold() {
  is_held_ = true;
  for (auto& [number, undo] : std::exchange(undo_, {}))
    undo();
  for (Server& server : site_.servers()) {
    server.computer().media.heal();
    server.computer().media.crash_at(0);
    server.start_soon();
  }
}

void FaultInjector::trip(Server& server) {
  if (!is_held_ && random_.chance(0.25)) server.computer().media.crash_at(random_.between(1, 40));
}

void FaultInjector::inject(const PlannedFault& fault) {
  std::vector<Server*> running;
  for (Server& server : site_.servers()) {
    if (server.runs()) running.push_back(&server);
  }
  if (running.empty()) return;
  const auto leader = std::ranges::find_if(running, &Server::leads);
  Server& server = fault.leader && leader != running.end() ? **leader : *running[fault.place % running.size()];
  const Server& other = *running[fault.place / running.size() % running.size()];
  site_.journal().note(TraceKind::fault, server.id(), to_string(fault.kind), server.host() + ": " + describe(fault));
  site_.journal().count(fmt::format("faults: {}", to_string(fault.kind)));
  SimMedia& media = server.computer().media;
  switch (fault.kind) {
    case FaultKind::crash: return crash(server, fault);
    case FaultKind::crash_all:
      for (Server* each : running)
        each->crash(true, random_.between(Duration(), fault.lasts));
      return;
    case FaultKind::pause: return pause(server, fault);
    case FaultKind::isolate: return isolate(server, fault.lasts);
    case FaultKind::cut_pair: cut(other.host(), server.host(), fault.lasts); [[fallthrough]];
    case FaultKind::one_way: return cut(server.host(), other.host(), fault.lasts);
    case FaultKind::slow_disk:
      media.slow_down(fault.by);
      return undo_after(fault.lasts, [&media] { media.slow_down({}); });
    case FaultKind::hang_disk: media.hang(true); return undo_after(fault.lasts, [&media] { media.hang(false); });
    default: site_.journal().violate("schedule", "an operator's run has no fault " + describe(fault));
  }
}

// A process that is killed closes its connections. A computer without power sends nothing, so its links are cut.
void FaultInjector::crash(Server& server, const PlannedFault& fault) {
  if (fault.mid_write) return server.computer().media.crash_at(fault.nth);
  if (fault.power_cut) {
    for (const std::string& host : site_.hosts())
      cut(server.host(), host, fault.lasts);
  }
  server.crash(fault.power_cut, fault.lasts);
}

void FaultInjector::pause(Server& server, const PlannedFault& fault) {
  const auto set = fault.machine_only ? &Server::hang_machine : &Server::pause;
  (server.*set)(true);
  undo_after(fault.lasts, [&server, set] { (server.*set)(false); });
}

void FaultInjector::split(const std::vector<std::string>& side, Duration lasts) {
  for (const Server& other : site_.servers()) {
    if (std::ranges::count(side, other.host()) > 0) continue;
    for (const std::string& host : side) {
      cut(host, other.host(), lasts);
      cut(other.host(), host, lasts);
    }
  }
}

void FaultInjector::cut(const std::string& from, const std::string& to, Duration lasts) {
  if (cuts_[{from, to}]++ == 0) site_.fabric().cut(from, to);
  undo_after(lasts, [this, from, to] {
    if (--cuts_[{from, to}] == 0) site_.fabric().heal(from, to);
  });
}

void FaultInjector::undo_after(Duration lasts, Task undo) {
  undo_.emplace(++begun_, std::move(undo));
  site_.later(lasts, [this, number = begun_] {
    if (auto due = undo_.extract(number)) due.mapped()();
  });
}

}  // namespace keel::sim
