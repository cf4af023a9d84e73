#pragma once

#include <deque>
#include <set>

#include "sim/groups/host_farm.hpp"
#include "sim/groups/random/key_ledger.hpp"
#include "sim/groups/random/stored_counters.hpp"
#include "sim/operator/sim_platform.hpp"

namespace keel::sim {

// What a seed draws for all of its hosts.
struct HostsShape {
  std::uint64_t hosts = 3;
  std::size_t loops = 1;
  bool has_sessions = false;
  bool has_consumers = false;
  bool has_threaded_machines = false;
  bool is_crowded = false;  // one busy group counts as many
  bool has_timers = false;
  bool has_ranges = false;  // and machines on disk
  std::uint64_t split_bytes = 0;
  bool has_placement = false;
  bool has_new_release = false;  // a harmless one, which each restart may bring or take back
  // The remaining hardships outlast HostSite::heal.
  bool is_far_apart = false;
  std::uint64_t disk_bytes = 0;     // for all but the catalogue; 0: ample
  std::uint64_t sluggish_host = 0;  // has a slow disk
};

// The hosts of one random run, with its journal and ledger. Functions that let time pass throw Failed once a rule is
// broken, so callbacks must not call them.
class HostSite : public HostFarm {
 public:
  // Says what is still wrong, or returns an empty string.
  using Complaint = std::function<std::string()>;

  HostSite(std::uint64_t seed, const HostsShape& shape, const RunOptions& options);
  ~HostSite() { switch_off(); }
  HostSite(const HostSite&) = delete;
  HostSite& operator=(const HostSite&) = delete;
  // Ends all processes, which answers their calls.
  void switch_off();

  [[nodiscard]] const HostsShape& shape() const { return shape_; }
  Random& random() { return random_; }
  Journal& journal() { return journal_; }
  KeyLedger& ledger() { return ledger_; }
  // Adds a line to the trace. `host` may be 0.
  void tell(std::uint64_t host, std::string_view text) { journal_.note(TraceKind::fault, NodeId(host), {}, text); }
  [[noreturn]] void fail(std::string_view check, std::string text) { journal_.fail(check, std::move(text)); }
  void require(std::string_view check, std::string_view what, const Result<void>& result);

  void pass(Duration time);
  void pass_up_to(Duration longest) { pass(random_.between(Duration(), longest)); }
  // Waits three times as long under placement or a hardship.
  void await(std::string_view check, const Complaint& complaint, Duration longest = std::chrono::minutes(1));
  // Lets a host write a few times, so that the next fault strikes in the middle of its work.
  void await_some_writes(std::uint64_t id);

  // Without those that were given up.
  [[nodiscard]] std::vector<std::uint64_t> all_hosts() const { return hosts_; }
  // Nothing heals or starts this host again.
  void give_up(std::uint64_t id) { std::erase(hosts_, id); }
  std::vector<std::uint64_t> running_hosts();
  std::uint64_t any_host() { return random_.pick(hosts_); }
  // Starts one if none runs.
  std::uint64_t any_running_host();
  SimMedia& disk(std::uint64_t id) { return server(id).computer.media; }
  // The host must be running.
  const multi::Listings& catalogue(std::uint64_t id) { return host(id).parts().catalogue.state(); }
  std::vector<std::shared_ptr<multi::HostedGroup>> replicas_on(std::uint64_t id);
  // The thread that all threaded machines of this host share.
  SimThread& machine_thread(std::uint64_t id) { return machine_threads_.at(id - 1); }
  // The threads of the host's database of ranges.
  std::vector<SimThread*> range_threads(std::uint64_t id);
  // The files of the host's machines on disk, by group.
  using Files = std::map<std::uint64_t, MachineFiles>;
  Files& machine_files(std::uint64_t id) { return *files_.at(id); }
  // Gives the host empty ones. Copies of its options keep the old ones.
  void replace_machine_files(std::uint64_t id);
  // The machines that this host makes for this group from now on fail. Replaces the earlier choice.
  void break_machines(std::uint64_t host, std::uint64_t group) { broken_ = {host, group}; }
  // The next machine of this replica that gets a batch before `heal` meets this fate, and only a rebuild ends that.
  void doom_machine(std::uint64_t host, std::uint64_t group, CounterMachine::Fate fate) {
    fates_[{host, group}] = fate;
  }
  // Whether some replica of this group awaits such a fate, or has met it and is not rebuilt yet.
  [[nodiscard]] bool is_doomed(std::uint64_t group);
  // The machines on `hosts` refuse the split that creates group `child`. Replaces the earlier refusal.
  void refuse_split(std::uint64_t child, std::set<std::uint64_t> hosts) { refusal_ = {child, std::move(hosts)}; }

  void crash(std::uint64_t id);
  // Heals the host's disk, and starts the host unless it runs. A host that has not joined yet stays down while it
  // reaches no other host.
  void revive(std::uint64_t id);
  // Until its next start, this host may stop by itself.
  void expect_failure(std::uint64_t id) { may_stop_.try_emplace(id, disk(id).troubles()); }
  // Starts a computer that is not one of the hosts. It runs until the end, if it can.
  void start_stray(Server stray);
  // Ends all faults.
  void heal();
  // Ends all faults, then waits until no change is in progress, and every replica serves and is where the catalogue
  // says.
  void settle();
  std::string why_unsettled(std::uint64_t id);

 private:
  void complete(HostOptions& options);
  [[nodiscard]] bool is_threaded(const GroupInfo& group) const;
  CounterMachine::Hooks hooks_for(std::uint64_t id, const GroupInfo& group);
  std::unique_ptr<StateMachine> make_machine(std::uint64_t id, Files& files, const GroupInfo& group);
  void heal_disk(std::uint64_t id);
  void relieve_sluggish_host();
  void on_line(std::uint64_t id, const LogLine& line);
  std::string describe(std::uint64_t id);
  std::string describe_all();

  const HostsShape shape_;
  Random random_;
  Journal journal_;
  KeyLedger ledger_{journal_};
  // Runs the tasks of `machine_threads_`.
  SimExecutor executor_{timeline_, wires_clock_, ++environment_.last_owner};
  std::deque<SimThread> machine_threads_;
  std::vector<std::uint64_t> hosts_;
  std::map<std::uint64_t, std::shared_ptr<Files>> files_;
  std::map<std::uint64_t, SimTime> started_at_;
  std::uint64_t sluggish_host_ = shape_.sluggish_host;
  std::pair<std::uint64_t, std::set<std::uint64_t>> refusal_;
  std::pair<std::uint64_t, std::uint64_t> broken_;
  std::map<std::pair<std::uint64_t, std::uint64_t>, CounterMachine::Fate> fates_;  // by host and group
  std::map<std::pair<std::uint64_t, std::uint64_t>, int> fates_met_;               // likewise
  // The hosts that may stop by themselves, each with its disk's fault counters at the call of `expect_failure`.
  std::map<std::uint64_t, SimMedia::Troubles> may_stop_;
  std::deque<Server> strays_;
};

}  // namespace keel::sim
