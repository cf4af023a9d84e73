#include "keel-bench/cluster.hpp"

#include <utility>

#include <fmt/format.h>

#include "keel-bench/certificates.hpp"
#include "keel-bench/or_throw.hpp"
#include "keel-bench/server_commands.hpp"

namespace bench {

std::string loopback_address(int port) { return port == 0 ? "" : fmt::format("127.0.0.1:{}", port); }

std::map<std::uint64_t, std::string> Seat::addresses() const {
  std::map<std::uint64_t, std::string> all;
  for (const int port : ports)
    all.emplace(all.size() + 1, loopback_address(port));
  return all;
}

keel::ReplicaOptions Seat::replica_options() const {
  keel::ReplicaOptions options{.cluster = "bench", .id = id, .members = addresses(), .directory = data};
  options.tls.directory = tls_directory;
  options.admin.listen = loopback_address(admin_port);
  options.log_levels = keel::LogLevel::error;  // some machines take no snapshots on purpose, which causes warnings
  return options;
}

Cluster::Cluster(ClusterPlan plan)
    : plan_(std::move(plan)),
      folder_(plan_.folder),
      ports_(value_or_throw(held_.take(3))),
      admin_ports_(value_or_throw(held_.take(3))),
      client_ports_(value_or_throw(held_.take(3))) {
  if (plan_.has_tls) value_or_throw(make_certificates(seat(1).tls_directory, "bench"));
  for (std::uint64_t id = plan_.local + 1; id <= 3; ++id)
    start(id);
}

Seat Cluster::seat(std::uint64_t id) const {
  return {.plan = plan_,
          .id = id,
          .ports = ports_,
          .data = folder_.path() / std::to_string(id),
          .tls_directory = plan_.has_tls ? folder_.path() / "certs" : "",
          .admin_port = plan_.has_admin ? admin_ports_.at(id - 1) : 0,
          .client_port = plan_.server == Server::range_host ? client_ports_.at(id - 1) : 0};
}

std::vector<Seat> Cluster::local_seats() const {
  std::vector<Seat> seats;
  while (seats.size() < plan_.local)
    seats.push_back(seat(seats.size() + 1));
  return seats;
}

void Cluster::start(std::uint64_t id) {
  Process& started = processes_.at(id - 1).emplace(command_for(seat(id)));
  if (plan_.server != Server::member) started.hear("ready", 60);
}

}  // namespace bench
