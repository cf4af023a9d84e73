// Three durable replicas of the C interface, and a load for them.
#pragma once

#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <condition_variable>
#include <csignal>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "keel-bench/interrupt.hpp"
#include "keel-bench/servers.hpp"
#include "keel-demo/held_ports.hpp"
#include "keel/keel.h"

namespace bench::c_interface {

template <class T>
T value_of(keel::Result<T> result) {
  if (!result) throw std::runtime_error(result.error().message);
  return std::move(result).value();
}

inline void check(keel_error* error) {
  const std::unique_ptr<keel_error, void (*)(keel_error*)> owned(error, keel_error_free);
  if (owned) throw std::runtime_error(owned->message);
}

// The addresses and directories of one cluster.
class Site {
 public:
  explicit Site(const std::string& parent) : folder_(value_of(Folder::make(data_folder(parent)))) {
    for (const auto port : value_of(held_.take(3)))
      members_.emplace(members_.size() + 1, fmt::format("127.0.0.1:{}", port));
  }
  [[nodiscard]] const std::map<std::uint64_t, std::string>& members() const { return members_; }
  [[nodiscard]] std::string directory(std::uint64_t id) const { return folder_.path() / std::to_string(id); }

 private:
  Folder folder_;
  demo::HeldPorts held_;
  std::map<std::uint64_t, std::string> members_;
};

// Counts the answers that the submitting thread has not seen yet.
class Answers {
 public:
  void add(bool has_succeeded) {
    {
      const std::scoped_lock lock(mutex_);
      ++unseen_;
      has_failure_ = has_failure_ || !has_succeeded;
    }
    changed_.notify_one();
  }
  std::size_t wait() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return unseen_ > 0; });
    if (has_failure_) throw std::runtime_error("a command has failed");
    return std::exchange(unseen_, 0);
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::size_t unseen_ = 0;
  bool has_failure_ = false;
};

using OpenReplica = std::unique_ptr<keel_replica, void (*)(keel_replica*)>;

// Its machine has no state, and snapshots so that the log stays short.
inline OpenReplica open_member(const Site& site, std::uint64_t id) {
  keel_machine machine{};
  machine.struct_size = sizeof machine;
  machine.execute = [](void*, const keel_command*, keel_buffer*) { return 0; };
  machine.save = [](void*, keel_buffer*) { return 0; };
  machine.load = [](void*, const char*, std::size_t, keel_buffer*) { return 0; };
  std::vector<keel_member> members;
  for (const auto& [each, address] : site.members())
    members.push_back({each, address.c_str()});
  const std::string directory = site.directory(id);
  keel_replica_options options{};
  options.struct_size = sizeof options;
  options.cluster = "bench";
  options.id = id;
  options.members = members.data();
  options.member_count = members.size();
  options.directory = directory.c_str();
  options.start = KEEL_START_NEW_CLUSTER;
  options.log_levels = "error";
  keel_replica* replica = nullptr;
  check(keel_replica_open(&options, &machine, &replica));
  return {replica, keel_replica_free};
}

// A member in a process of its own. Create it while this process has no other threads.
class ForkedMember {
 public:
  ForkedMember(const Site& site, std::uint64_t id) : process_(::fork()) {
    if (process_ < 0) throw std::runtime_error("cannot start a process for a member");
    if (process_ > 0) return;
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    try {
      const OpenReplica replica = open_member(site, id);
      ::pause();
    } catch (const std::exception& error) {
      fmt::print(stderr, "keel-bench: member {}: {}\n", id, error.what());
    }
    ::_exit(1);
  }
  ~ForkedMember() {
    ::kill(process_, SIGKILL);
    ::waitpid(process_, nullptr, 0);
  }
  ForkedMember(const ForkedMember&) = delete;
  ForkedMember& operator=(const ForkedMember&) = delete;

 private:
  const pid_t process_;
};

// Whether all members are in this process, or only the leader.
enum class Processes : std::uint8_t { one, three };

class CCluster {
 public:
  explicit CCluster(const std::string& folder, Processes processes = Processes::one) : site_(folder) {
    for (std::uint64_t id = 2; id <= 3 && processes == Processes::three; ++id)
      others_.emplace_back(site_, id);
    for (std::uint64_t id = 1; id <= 3 - others_.size(); ++id)
      replicas_.push_back(open_member(site_, id));
  }
  void find_leader() {
    submit_and_wait("");
    if (!others_.empty()) return check(keel_replica_transfer_leadership(replicas_.front().get(), 1));
    keel_status* status = nullptr;
    check(keel_replica_status(replicas_.at(leader_).get(), &status));
    leader_ = status->leader - 1;
    keel_status_free(status);
  }
  void submit(std::string_view command) {
    const auto done = [](void* answers, const keel_error* error, const keel_result*) {
      static_cast<Answers*>(answers)->add(error == nullptr);
    };
    check(keel_replica_submit_async(replicas_.at(leader_).get(), command.data(), command.size(), nullptr, done,
                                    &answers_));
  }
  std::size_t wait() { return answers_.wait(); }
  void submit_and_wait(std::string_view command) {
    check(keel_replica_submit(replicas_.at(leader_).get(), command.data(), command.size(), nullptr, nullptr));
  }

 private:
  Site site_;
  Answers answers_;
  std::list<ForkedMember> others_;
  std::vector<OpenReplica> replicas_;
  std::size_t leader_ = 0;
};

// Commands per second.
template <class Cluster>
double rate_of(Cluster& cluster, std::size_t in_flight, double seconds, std::string_view command) {
  value_of(check_interrupt());
  cluster.find_leader();
  const auto began = std::chrono::steady_clock::now();
  const auto elapsed = [&] { return std::chrono::duration<double>(std::chrono::steady_clock::now() - began).count(); };
  std::size_t sent = 0;
  std::size_t answered = 0;
  do {
    for (; sent < answered + in_flight; ++sent)
      cluster.submit(command);
    answered += cluster.wait();
  } while (elapsed() < seconds);
  while (answered < sent)
    answered += cluster.wait();
  return static_cast<double>(answered) / elapsed();
}

}  // namespace bench::c_interface
