#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "client/consumer_core.hpp"
#include "keel/replica/options.hpp"
#include "sim/operator/ledger.hpp"
#include "sim/operator/machine_stack.hpp"
#include "sim/operator/sim_platform.hpp"

namespace keel::sim {

inline constexpr std::uint16_t peer_port = 7101;
inline constexpr std::uint16_t port_for_clients = 7201;
inline constexpr std::uint16_t port_for_admin = 9101;

// What a server is to its operator. The purpose decides which failures of the server count as bugs in Keel.
enum class Purpose : std::uint8_t {
  member,   // must never fail
  joiner,   // the cluster may be unreachable, or still count on the joiner's predecessor
  stray,    // a replaced or removed server, or one started by mistake; the cluster may refuse it
  damaged,  // a member whose database may no longer open, or may be empty
};

// A computer with a data directory and a program that opens a replica there: the code of keel::Replica, without its
// thread. While it is switched on, a supervisor starts the program again whenever it has ended. Several servers may
// have one address, as disks that are put into one machine; only one of them may be on.
class Server final : private Observer {
 public:
  struct Parts {
    SimEnvironment& environment;
    Journal& journal;
    Ledger& ledger;
    const Schedule& schedule;
    const MachineRecipe& recipe;
  };
  // `options` need only name the cluster and its members.
  Server(Parts parts, std::string host, Random random, ReplicaOptions options);
  ~Server() override;
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  [[nodiscard]] NodeId id() const { return NodeId(options_.id); }
  [[nodiscard]] const std::string& host() const { return computer_.host; }
  [[nodiscard]] std::string address(std::uint16_t port = peer_port) const;
  [[nodiscard]] std::string name() const;  // "node 3 at 10.0.0.4"
  [[nodiscard]] Ledger& ledger() const { return parts_.ledger; }
  [[nodiscard]] Computer& computer() { return computer_; }
  // What the state machine keeps beside the data directory, which is `computer().media`.
  [[nodiscard]] MachineFiles& machine_files() { return files_; }
  // The options for the next start and for offline tools. Their `make_log` opens this server's database, if it has one.
  [[nodiscard]] ReplicaOptions& options() { return options_; }
  [[nodiscard]] Purpose purpose() const { return purpose_; }
  void set_purpose(Purpose purpose) { purpose_ = purpose; }

  // The operator's actions. Do not call them from a task.
  void switch_on();
  void switch_off();  // cuts the power
  void close();       // the program hands over and ends; see `is_on`
  void move_to(std::string host);
  // Replaces the data directory and the machine's files. `other` may be running.
  void copy_disks_of(Server& other, std::uint64_t seed);
  // While `on`, the program starts without sessions, and may be refused.
  void leave_out_sessions(bool on) { lacks_sessions_ = on; }

  // Faults. After a crash, the supervisor restarts the program when the time `down` has passed.
  void crash(bool loses_power, Duration down);
  void pause(bool on);
  // Until the next start, the threads of the state machine finish nothing.
  void hang_machine(bool on);
  // From now on each command takes this long on the thread that executes it.
  void slow_down_machine(Duration per_command) { command_time_ = per_command; }
  // From now on each snapshot blocks the event loop for this long.
  void slow_down_saves(Duration time) { save_time_ = time; }
  // From now on the node may report damaged snapshots.
  void expect_damage() { is_damaged_ = true; }
  void start_soon() { start_at_ = parts_.environment.timeline.now(); }

  // Starts or ends the program as needed. Call this between two tasks. May block.
  void supervise() {
    if (is_on_ && !is_starting_) supervise_program();
  }

  [[nodiscard]] bool is_on() const { return is_on_; }
  [[nodiscard]] bool runs() const { return process_ != nullptr && !is_starting_; }
  [[nodiscard]] const std::optional<Error>& last_failure() const { return last_failure_; }
  [[nodiscard]] std::string describe() const;

  // The following functions require that the program runs.
  [[nodiscard]] bool leads() const;
  [[nodiscard]] bool has_sessions() const;
  [[nodiscard]] Node& node() const;
  [[nodiscard]] StateMachine& machine() const;              // the innermost machine of the stack
  [[nodiscard]] Index reached() const { return reached_; }  // the last command or snapshot of the state machine
  [[nodiscard]] client::ConsumerHub& consumers() const;
  // The program's own calls, as through keel::Replica. A read returns `reached`.
  void submit(std::string command, bool in_session, Duration timeout, Completion<Applied> done);
  void read(ReadLevel level, Duration timeout, Completion<Index> done);

 private:
  struct Process;

  void supervise_program();
  void start();
  [[nodiscard]] ReplicaOptions all_options();
  [[nodiscard]] std::unique_ptr<Process> make_process();
  void starts_at(Index index);
  void executed(const Command& command);
  void check_state(Index index, StateMachine& machine);
  void failed(const Error& why);
  void end(std::string_view how, Duration down);
  void trace_state();

  [[nodiscard]] EventMask wants() const override;
  void on_event(const Event& event) override;

  const Parts parts_;
  Computer computer_;
  MachineFiles files_;
  std::unique_ptr<DatabaseStore> offline_store_;  // for tools, which only use its log
  UnansweredBatch unanswered_;
  ReplicaOptions options_;
  Purpose purpose_ = Purpose::member;
  std::unique_ptr<Process> process_;  // null: the program does not run
  std::string name_;                  // of the process
  std::uint64_t commands_ = 0;        // every fourth command without a session goes through submit_all
  Index reached_;
  SimTime start_at_{};
  std::optional<Error> last_failure_;
  Duration command_time_{};
  Duration save_time_{};
  bool lacks_sessions_ = false;
  bool is_damaged_ = false;
  bool is_on_ = false;
  bool is_starting_ = false;
};

}  // namespace keel::sim
