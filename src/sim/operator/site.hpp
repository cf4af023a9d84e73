#pragma once

#include <deque>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "sim/operator/server.hpp"

namespace keel::sim {

// All computers of an operator's run, the network between them, and its time.
class Site : private SimCluster {
 public:
  Site(const Schedule& schedule, const RunOptions& options);

  [[nodiscard]] const Schedule& schedule() const { return schedule_; }
  [[nodiscard]] Duration election_timeout() const { return schedule_.world.node.raft.election_timeout; }
  [[nodiscard]] const MachineRecipe& recipe() const { return recipe_; }
  [[nodiscard]] Journal& journal() { return journal_; }
  [[nodiscard]] SimTime now() const { return timeline_.now(); }
  // Each call returns a separate stream of random numbers.
  [[nodiscard]] Random new_random() { return Random(random_.next()); }
  // A number for the mark of a command that does not come from Users, whose numbers count from 1.
  [[nodiscard]] std::uint64_t new_command_number() { return ++last_command_; }

  // Ledgers, servers and computers live as long as the site.
  [[nodiscard]] Ledger& add_ledger(Ledger ledger) { return ledgers_.emplace_back(std::move(ledger)); }
  [[nodiscard]] Server& add_server(Ledger& ledger, std::string host, ReplicaOptions options);
  [[nodiscard]] Computer& add_computer();  // for a user or the operator
  // An address that no server has had.
  [[nodiscard]] std::string new_host();

  [[nodiscard]] std::deque<Server>& servers() { return servers_; }
  [[nodiscard]] const std::vector<std::string>& hosts() const { return hosts_; }
  [[nodiscard]] net::MemoryFabric& fabric() { return fabric_; }

  void later(Duration pause, Task task) { timeline_.post(0, now() + pause, std::move(task)); }
  // The following functions throw Failed once a rule is broken. Do not call them from a task.
  void run_until(const std::function<bool()>& ended);
  void run_for(Duration time, const std::function<bool()>& ends_early = {});
  // Gives `begin` a Completion<T>, and lets time pass until that is called.
  template <class T, class Begin>
  Result<T> await(Begin begin) {
    return wait_for<T>(std::bind_front(&Site::run_until, this), begin);
  }
  [[noreturn]] void fail(std::string_view check, std::string text) { journal_.fail(check, std::move(text)); }

  // Ends all programs, which answers their callers.
  void switch_off();

 private:
  void run(const std::function<bool()>& ended);
  void block(const std::function<bool()>& ended);
  [[nodiscard]] std::string describe() const;

  const Schedule& schedule_;
  const MachineRecipe recipe_;
  Random random_;
  std::uint64_t last_command_ = 1'000'000'000;
  Journal journal_;
  std::vector<std::string> hosts_;
  std::deque<Ledger> ledgers_;
  std::deque<Computer> computers_;
  std::deque<Server> servers_;
};

}  // namespace keel::sim
