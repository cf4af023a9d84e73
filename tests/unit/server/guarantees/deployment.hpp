// One replicated count of writes on virtual time: a cluster of Replicas, a group on hosts, or a range.
#pragma once

#include <deque>
#include <memory>
#include <stdexcept>
#include <string>

#include "sim/groups/group_client.hpp"
#include "sim/groups/host_farm.hpp"
#include "sim/groups/random/counter_machine.hpp"
#include "sim/operator/sim_platform.hpp"

namespace keel::test {

// Throws, which ends the test.
template <class T>
T must(Result<T> result) {
  if (!result) throw std::runtime_error(result.error().message);
  if constexpr (!std::is_void_v<T>) return std::move(*result);
}

struct Layout {
  std::uint64_t members = 3;
  bool has_sessions = false;
  bool is_threaded = false;
  std::uint64_t log_bytes = 1u << 20;  // between two snapshots
  std::uint64_t seed = 1;
};

struct SavedState {
  BackupInfo info;
  std::string bytes = {};
};

// What a member keeps on its disk.
struct MemberFiles {
  sim::SimMedia disk;
  sim::SimRanges ranges;
};

// All kinds use a HostFarm for their time, computers and options.
class Deployment {
 public:
  // The parts of a member that runs.
  struct Running {
    Node& node;
    CallQueue& calls;
    const StateMachine& machine;
  };

  explicit Deployment(const Layout& layout);
  virtual ~Deployment() = default;
  Deployment(const Deployment&) = delete;
  Deployment& operator=(const Deployment&) = delete;

  // The three ways to begin. `survivor` is of the same kind, and only its member 1 is left, which is down.
  // `recover` throws if it is told of damage.
  virtual void found() = 0;
  virtual void restore(const SavedState& backup) = 0;
  virtual void recover(Deployment& survivor) = 0;

  virtual Result<void> start(std::uint64_t id) = 0;
  virtual void kill(std::uint64_t id) = 0;
  virtual void cut_power(std::uint64_t id) = 0;
  virtual Result<Running> member(std::uint64_t id) = 0;
  virtual Consumer follow(std::uint64_t id, Index from, FollowOptions options) = 0;
  virtual Result<SavedState> back_up(std::uint64_t id, const BackupOptions& options) = 0;
  // Through a Client, which has a session if the members have any.
  virtual void send(std::string command, Completion<std::string> done) = 0;
  // Of the names of the files that have the commands and votes.
  [[nodiscard]] virtual std::string file_prefix() const = 0;

  // These four are for a sim::CounterMachine, unless they are overridden.
  [[nodiscard]] virtual Result<Reply> decode(Reply reply) const { return reply; }
  // Call this during a query.
  [[nodiscard]] virtual std::uint64_t count_in(const StateMachine& machine, const std::string& key) const;
  [[nodiscard]] virtual std::uint64_t count_in_snapshot(std::string_view state, const std::string& key) const;
  // Needs Layout::is_threaded.
  virtual void hang_machine(std::uint64_t id, bool on) { threads_.at(id - 1).hang(on); }

  // The member must be down.
  [[nodiscard]] MemberFiles copy_files(std::uint64_t id);
  void swap_files(std::uint64_t id, MemberFiles& other);

  sim::HostFarm& farm() { return farm_; }
  [[nodiscard]] const std::string& log() const { return log_; }

 protected:
  using ReadPiece = std::function<void(Index, std::uint64_t, Completion<std::vector<std::byte>>)>;

  void start_all(Start how);
  Result<SavedState> read_backup(const Result<BackupInfo>& saved, const ReadPiece& read);
  [[nodiscard]] std::vector<std::string> client_ports();
  sim::Computer client_computer() { return {farm_.environment(), sim::HostFarm::address_of(200), sim::Random(200)}; }

 private:
  void complete(HostOptions& options, const Layout& layout);

  std::string log_;
  sim::HostFarm farm_;
  sim::Computer threads_computer_{farm_.environment(), sim::HostFarm::address_of(201), sim::Random(201)};
  std::deque<sim::SimThread> threads_;
  sim::SimPlatform threads_platform_{threads_computer_};
};

std::unique_ptr<Deployment> deploy_replicas(const Layout& layout);
// `loops`: HostOptions::threads.
std::unique_ptr<Deployment> deploy_group(const Layout& layout, std::size_t loops);
std::unique_ptr<Deployment> deploy_range(const Layout& layout, std::size_t loops);

}  // namespace keel::test
