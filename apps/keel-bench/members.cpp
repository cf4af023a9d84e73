// Starts and controls the processes of the benchmarks that run whole nodes.
#include "keel-bench/members.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <stdexcept>

#include <fmt/format.h>

#include "common/spawn.hpp"
#include "keel-bench/certificates.hpp"
#include "keel-bench/interrupt.hpp"
#include "keel/raft/log.hpp"
#include "keel/raft/options.hpp"

namespace {

void end_if_interrupted() {
  if (auto on = bench::check_interrupt(); !on) throw std::runtime_error(on.error().message);
}

}  // namespace

// A process that runs one member. It is controlled by lines over its stdin and stdout.
class ThreeMembers::Process {
 public:
  explicit Process(const std::vector<std::string>& words) {
    int in[2];
    int out[2];
    if (pipe2(in, O_CLOEXEC) != 0 || pipe2(out, O_CLOEXEC) != 0) throw std::runtime_error("cannot create a pipe");
    pid_ = keel::apps::spawn(words, {.in = in[0], .out = out[1], .has_own_group = true});
    close(in[0]);
    close(out[1]);
    to_ = in[1];
    from_ = out[0];
  }
  ~Process() {
    close(to_);  // the member stops at the end of its input
    close(from_);
    waitpid(pid_, nullptr, 0);
  }
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;

  std::string ask(const std::string& line) {
    say(line);
    return hear(line.substr(0, line.find('\n')));
  }
  void say(const std::string& line) const {
    if (write(to_, line.data(), line.size()) != static_cast<ssize_t>(line.size()))
      throw std::runtime_error("cannot write to a member: the process has ended");
  }
  // Waits for the next line that begins with `word`, and drops the lines before it.
  std::string hear(const std::string& word, int milliseconds = 30000) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(milliseconds);
    for (;;) {
      end_if_interrupted();
      while (heard_.contains('\n')) {
        const std::string line = heard_.substr(0, heard_.find('\n'));
        heard_.erase(0, line.size() + 1);
        if (line.starts_with(word)) return line;
      }
      // A signal that arrives just before poll() does not interrupt it, so poll in short intervals.
      if (!more(100) && std::chrono::steady_clock::now() > deadline)
        throw std::runtime_error("no reply from a member in time");
    }
  }
  [[nodiscard]] bool has_heard(const std::string& word) {
    while (more(0)) {
    }
    return heard_.contains(word);
  }

 private:
  bool more(int milliseconds) {
    pollfd wait{from_, POLLIN, 0};
    char bytes[4096];
    if (poll(&wait, 1, milliseconds) <= 0) return false;
    const ssize_t n = read(from_, bytes, sizeof(bytes));
    if (n <= 0) throw std::runtime_error("a member ended unexpectedly; see its output above");
    heard_.append(bytes, static_cast<std::size_t>(n));
    return true;
  }
  pid_t pid_ = 0;
  int to_ = -1;
  int from_ = -1;
  std::string heard_;
};

namespace {

std::string take_ports(demo::HeldPorts& held) {
  const auto ports = held.take(3);
  if (!ports) throw std::runtime_error(ports.error().message);
  return fmt::format("{},{},{}", (*ports)[0], (*ports)[1], (*ports)[2]);
}

bench::Folder folder_under(const std::string& parent) {
  auto folder = bench::Folder::make(bench::data_folder(parent));
  if (!folder) throw std::runtime_error(folder.error().message);
  return std::move(*folder);
}

}  // namespace

ThreeMembers::ThreeMembers(const std::string& folder, unsigned spin_us, std::string store, std::string program,
                           bool has_tls)
    : folder_(folder_under(folder)),
      ports_(take_ports(held_)),
      spin_us_(spin_us),
      store_(std::move(store)),
      program_(std::move(program)),
      tls_directory_(has_tls ? folder_.path() / "certs" : ""),
      members_(3) {
  if (has_tls) {
    if (const auto made = bench::make_certificates(tls_directory_, "bench"); !made)
      throw std::runtime_error(made.error().message);
  }
  for (int id = 1; id <= 3; ++id)
    start(id);
  find_leader();
}

ThreeMembers::~ThreeMembers() = default;

void ThreeMembers::start(int id) {
  std::vector<std::string> words{program_,  "member",
                                 "--id",    std::to_string(id),
                                 "--ports", ports_,
                                 "--data",  folder_.path() / std::to_string(id),
                                 "--spin",  std::to_string(spin_us_),
                                 "--store", store_};
  if (!tls_directory_.empty()) words.insert(words.end(), {"--tls-dir", tls_directory_});
  members_[static_cast<std::size_t>(id) - 1] = std::make_unique<Process>(words);
}

void ThreeMembers::find_leader() {
  for (int tries = 0; tries < 3000; ++tries) {
    poll(nullptr, 0, 10);
    end_if_interrupted();
    for (int id = 1; id <= 3; ++id) {
      if (member(id).has_heard("leader\n")) {
        leader_ = id;
        return;
      }
    }
  }
  throw std::runtime_error("no leader within 30 s");
}

void ThreeMembers::stop(int id) { members_[static_cast<std::size_t>(id) - 1].reset(); }

bool ThreeMembers::warm_up(std::size_t payload, double seconds) {
  const std::uint64_t cached = keel::RaftOptions{.seed = 0}.log_cache_bytes / (payload + keel::Log::entry_overhead);
  constexpr double step = 0.25;
  for (int steps = 0; applied(leader_) <= cached && steps * step < seconds; ++steps)
    run(64, step, payload);
  return applied(leader_) > cached;
}

Figures ThreeMembers::run(std::size_t in_flight, double seconds, std::size_t payload, bench::Way way) {
  const double cpu = cpu_of_all();
  const int id = way == bench::Way::follower ? leader_ % 3 + 1 : leader_;
  member(id).say(fmt::format("run {} {} {} {}\n", in_flight, seconds, payload, static_cast<int>(way)));
  return hear_figures(id, cpu, static_cast<int>(seconds * 1000) + 60000);
}

Figures ThreeMembers::run_during(std::size_t in_flight, std::size_t payload, const std::function<void()>& meanwhile) {
  constexpr int no_limit = 3600;  // seconds
  const double cpu = cpu_of_all();
  member(leader_).say(fmt::format("run {} {} {}\n", in_flight, no_limit, payload));
  meanwhile();
  member(leader_).say("end\n");
  return hear_figures(leader_, cpu, 60000);
}

Figures ThreeMembers::hear_figures(int id, double cpu_before, int milliseconds) {
  const std::string line = member(id).hear("figures", milliseconds);
  Figures f;
  double seconds = 0;
  if (std::sscanf(line.c_str(), "figures %lf %lf %lf %lf %lf %lf %llu", &seconds, &f.per_second, &f.median_us,
                  &f.p99_us, &f.syncs, &f.bytes, &f.failures) != 7) {
    throw std::runtime_error("malformed reply from a member: " + line);
  }
  const double commands = std::max(1.0, f.per_second * seconds);
  f.cpu_us = (cpu_of_all() - cpu_before) * 1e6 / commands;
  f.syncs /= commands;
  f.bytes /= commands;
  return f;
}

void ThreeMembers::grow(std::uint64_t mebibytes) {
  for (std::uint64_t i = 0; i < mebibytes; ++i) {
    if (member(leader_).ask("grow\n") != "grow 1") throw std::runtime_error("a command has failed");
  }
}

void ThreeMembers::verify() {
  member(leader_).say("verify\n");
  if (member(leader_).hear("verify", 660'000) != "verify 1")
    throw std::runtime_error("the members were not found equal");
}

std::string ThreeMembers::ask(int id, const std::string& line, double seconds) {
  member(id).say(line);
  return member(id).hear(line.substr(0, line.find_first_of(" \n")), static_cast<int>(seconds * 1000));
}

double ThreeMembers::restart(int id) {
  stop(id);
  const auto begun = std::chrono::steady_clock::now();
  start(id);
  (void)applied(id);
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - begun).count();
}

std::uint64_t ThreeMembers::applied(int id) { return std::stoull(member(id).ask("applied\n").substr(7)); }
std::uint64_t ThreeMembers::peak_memory(int id) { return std::stoull(member(id).ask("memory\n").substr(6)); }

double ThreeMembers::cpu_of_all() {
  double total = 0;
  for (int id = 1; id <= 3; ++id) {
    if (members_[static_cast<std::size_t>(id) - 1] != nullptr) total += std::stod(member(id).ask("cpu\n").substr(3));
  }
  return total;
}
