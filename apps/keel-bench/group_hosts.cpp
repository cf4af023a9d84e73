#include "keel-bench/group_hosts.hpp"

#include <unistd.h>

#include <condition_variable>
#include <fstream>
#include <iterator>
#include <mutex>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "keel-bench/bench.hpp"
#include "keel-bench/interrupt.hpp"

namespace bench::groups {
namespace {

std::map<std::uint64_t, std::string> addresses_at(const std::vector<int>& ports) {
  std::map<std::uint64_t, std::string> addresses;
  for (const int port : ports)
    addresses.emplace(addresses.size() + 1, fmt::format("127.0.0.1:{}", port));
  return addresses;
}

keel::AdminOptions admin_at(int port) { return {.listen = port == 0 ? "" : fmt::format("127.0.0.1:{}", port)}; }

void wait_until_healthy(const keel::Host& host) {
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
    const keel::GroupList list = value_or_throw(host.groups({.only = keel::GroupFilter::unhealthy, .limit = 1}).get());
    if (list.in_cluster >= list.here && list.groups.empty()) return;
  }
}

long entries_in(const std::filesystem::path& directory) {
  return std::distance(std::filesystem::directory_iterator(directory), {});
}

}  // namespace

std::size_t keep_in_flight(const Submit& submit, std::size_t in_flight,
                           const std::function<bool(std::size_t sent)>& goes_on) {
  std::mutex mutex;
  std::condition_variable changed;
  std::size_t answered = 0;
  std::optional<keel::Error> failure;
  const auto count = [&](const keel::Result<keel::Applied>& result) {
    const std::scoped_lock lock(mutex);
    ++answered;
    if (!result) failure = result.error();
    changed.notify_one();
  };
  std::size_t sent = 0;
  for (std::size_t seen = 0; seen < sent || goes_on(sent);) {
    for (; sent < seen + in_flight && goes_on(sent); ++sent)
      submit(count);
    std::unique_lock lock(mutex);
    changed.wait(lock, [&] { return answered > seen || answered == sent; });
    seen = answered;
  }
  if (failure) throw std::runtime_error(failure->message);
  value_or_throw(check_interrupt());
  return sent;
}

keel::Host Seat::open_host() const {
  keel::HostOptions options{.cluster = "bench",
                            .id = id,
                            .hosts = addresses_at(ports),
                            .directory = fmt::format("{}/{}", folder, id),
                            .make_machine = [](const keel::GroupInfo&) { return std::make_unique<Stateless>(); },
                            .start = keel::Start::new_cluster,
                            .threads = threads};
  options.admin = admin_at(admin_port);
  return value_or_throw(keel::Host::open(std::move(options)));
}

keel::Replica Seat::open_replica(Stateless& machine) const {
  keel::ReplicaOptions options{.cluster = "bench",
                               .id = id,
                               .members = addresses_at(ports),
                               .directory = fmt::format("{}/{}", folder, id),
                               .start = keel::Start::new_cluster};
  options.admin = admin_at(admin_port);
  return value_or_throw(keel::Replica::open(std::move(options), machine));
}

OtherServers::OtherServers(const std::string& parent, bool are_replicas, std::size_t threads)
    : folder_(value_or_throw(Folder::make(data_folder(parent)))),
      seat_{1, value_or_throw(held_.take(3)), folder_.path(), threads},
      are_replicas_(are_replicas) {
  start(2);
  start(3);
}

void OtherServers::start(std::uint64_t id) {
  std::vector<std::string> command{built_program("keel-bench"), "group-server", std::to_string(id), seat_.folder};
  for (const int port : seat_.ports)
    command.push_back(std::to_string(port));
  command.push_back(fmt::format("--threads={}", seat_.threads));
  if (are_replicas_) command.emplace_back("--replica");
  value_or_throw(
      children_.at(id - 2).start(command, fmt::format("{}/{}.log", seat_.folder, id), std::chrono::minutes(1)));
}

Usage OtherServers::usage_of(std::uint64_t id) const {
  const std::filesystem::path process = fmt::format("/proc/{}", children_.at(id - 2).pid());
  Usage usage{.threads = entries_in(process / "task"), .descriptors = entries_in(process / "fd")};
  for (const auto& thread : std::filesystem::directory_iterator(process / "task")) {
    double nanoseconds = 0;
    std::ifstream(thread.path() / "schedstat") >> nanoseconds;
    usage.cpu_seconds += nanoseconds / 1e9;
  }
  double pages = 0;
  std::ifstream(process / "statm") >> pages >> pages;
  usage.resident_bytes = pages * static_cast<double>(sysconf(_SC_PAGESIZE));
  std::string name;
  std::ifstream(process / "io") >> name >> usage.read_bytes;
  return usage;
}

}  // namespace bench::groups

void add_group_server(CLI::App& app) {
  const auto seat = std::make_shared<bench::groups::Seat>();
  CLI::App* server = app.add_subcommand("group-server")->group("");
  server->add_option("id", seat->id)->required();
  server->add_option("folder", seat->folder)->required();
  server->add_option("ports", seat->ports)->required();
  server->add_option("--threads", seat->threads);
  const CLI::Option* is_replica = server->add_flag("--replica");
  server->callback([seat, is_replica] {
    const auto serve = [](const auto& /*opened*/) {
      fmt::print("ready\n");
      std::fflush(stdout);
      pause();
    };
    bench::groups::Stateless machine;
    if (*is_replica) return serve(seat->open_replica(machine));
    const keel::Host host = seat->open_host();
    bench::groups::wait_until_healthy(host);
    serve(host);
  });
}
