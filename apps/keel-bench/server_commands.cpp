#include "keel-bench/server_commands.hpp"

#include <unistd.h>

#include <cstdlib>
#include <memory>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "keel-bench/bench.hpp"
#include "keel-bench/group_hosts.hpp"
#include "keel-bench/libraft_member.hpp"
#include "keel-bench/member.hpp"
#include "keel-bench/replicas.hpp"
#include "keel-bench/sustained_member.hpp"

namespace bench {
namespace {

void serve_as_member(const Seat& seat) {
  if (seat.plan.store.starts_with("limit")) sustained::run_limit_member(seat);
  if (seat.plan.store.ends_with("map") || seat.plan.store == "stateless") sustained::run_replica_member(seat);
  if (seat.plan.store == "libraft") sustained::run_libraft_member(seat);
  std::exit(run_member(seat));
}

void serve_until_killed(const Seat& seat) {
  const auto serve = [](const auto& /*opened*/) {
    tell_parent("ready\n");
    pause();
  };
  if (seat.plan.server == Server::replica) return serve(LocalReplicas({seat}));
  if (seat.plan.server == Server::c_replica) return serve(CReplicas({seat}));
  const keel::Host host = groups::open_host(seat);
  groups::wait_until_healthy(host);
  if (seat.plan.server == Server::range_host) groups::read_each_range(host);
  serve(host);
}

}  // namespace

// --against runs the members of older builds, so their flags must stay as they are.
std::vector<std::string> command_for(const Seat& seat) {
  const ClusterPlan& plan = seat.plan;
  const std::string id = std::to_string(seat.id);
  const std::string ports = fmt::format("{}", fmt::join(seat.ports, ","));
  if (plan.server != Server::member) {
    std::vector<std::string> words{plan.program,
                                   "group-server",
                                   id,
                                   seat.data,
                                   ports,
                                   fmt::format("--threads={}", plan.threads),
                                   fmt::format("--kind={}", static_cast<int>(plan.server)),
                                   fmt::format("--client-port={}", seat.client_port)};
    if (plan.server == Server::range_host && plan.has_admin)
      words.push_back(fmt::format("--admin-port={}", seat.admin_port));
    return words;
  }
  std::vector<std::string> words{plan.program, "member",   "--id",   id,
                                 "--ports",    ports,      "--data", seat.data,
                                 "--store",    plan.store, "--spin", std::to_string(plan.spin_us)};
  if (plan.has_tls) words.insert(words.end(), {"--tls-dir", seat.tls_directory});
  if (plan.round_trip_us > 0) words.push_back(fmt::format("--round-trip={}", plan.round_trip_us));
  return words;
}

}  // namespace bench

void add_server_commands(CLI::App& app) {
  const auto seat = std::make_shared<bench::Seat>();
  CLI::App* member = app.add_subcommand("member")->group("");
  member->add_option("--id", seat->id)->required();
  member->add_option("--ports", seat->ports)->delimiter(',')->required();
  member->add_option("--data", seat->data)->required();
  member->add_option("--spin", seat->plan.spin_us);
  member->add_option("--round-trip", seat->plan.round_trip_us);
  member->add_option("--store", seat->plan.store);
  member->add_option("--tls-dir", seat->tls_directory);
  member->callback([seat] { bench::serve_as_member(*seat); });

  CLI::App* server = app.add_subcommand("group-server")->group("");
  server->add_option("id", seat->id)->required();
  server->add_option("folder", seat->data)->required();
  server->add_option("ports", seat->ports)->delimiter(',')->required();
  server->add_option("--threads", seat->plan.threads);
  server->add_option("--admin-port", seat->admin_port);
  server->add_option("--client-port", seat->client_port);
  server->add_option_function<int>("--kind",
                                   [seat](int kind) { seat->plan.server = static_cast<bench::Server>(kind); });
  server->callback([seat] { bench::serve_until_killed(*seat); });
}
