// Counts what one command costs on three servers together. Timings on a shared machine hide a gain of a tenth, and these
// counts do not. All three servers run in this process.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <condition_variable>
#include <cstdlib>
#include <deque>
#include <fstream>
#include <iterator>
#include <memory>
#include <mutex>
#include <optional>
#include <sstream>
#include <thread>

#include <fmt/format.h>

#include "keel-bench/allocations.hpp"
#include "keel-bench/bench.hpp"
#include "keel-bench/clock.hpp"
#include "keel-bench/group_hosts.hpp"
#include "keel-bench/interrupt.hpp"
#include "keel-bench/kernel_counters.hpp"
#include "keel-bench/range_commands.hpp"
#include "keel-bench/replicas.hpp"
#include "keel-demo/child.hpp"
#include "keel/typed/cereal.hpp"
#include "keel/typed/machine.hpp"
#include "server/admin/admin_client.hpp"

#if __has_include(<valgrind/callgrind.h>)
#include <valgrind/callgrind.h>
#define KEEL_BENCH_HAS_CALLGRIND 1
#else
#define CALLGRIND_START_INSTRUMENTATION
#define CALLGRIND_ZERO_STATS
#define CALLGRIND_DUMP_STATS
#define KEEL_BENCH_HAS_CALLGRIND 0
#endif

namespace bench::groups {
namespace {

using namespace std::chrono_literals;

// Callgrind makes the program about this much slower, before it counts and while it does. The clocks are slowed down alike,
// or heartbeats would become most of the work.
constexpr int slowness_before_counting = 4;
constexpr int slowness_while_counting = 60;

// The smallest typed machine with results, so that recording them has its largest share of the costs.
struct AddText {
  std::string text;
  void serialize(auto& archive) { archive(CEREAL_NVP(text)); }
};
struct TextLength {
  std::uint64_t total = 0;
  std::uint64_t execute(const AddText& add) { return total += add.text.size(); }
  void serialize(auto& archive) { archive(CEREAL_NVP(total)); }
};
using LengthApi = keel::TypedApi<keel::CerealCodec, 1, keel::TypedCommand<"add", AddText, std::uint64_t>>;

class LengthMachine final : public keel::TypedMachine<LengthApi, TextLength> {
 public:
  explicit LengthMachine(bool records_results) : records_results_(records_results) {}

  [[nodiscard]] keel::MachineTraits machine_traits() override {
    keel::MachineTraits traits = TypedMachine::machine_traits();
    traits.records_results = records_results_;
    return traits;
  }

 private:
  bool records_results_;
};

struct Workload {
  std::size_t groups = 0;  // 0: a Replica in place of each host
  std::size_t in_flight = 1;
  std::size_t commands = 0;
  bool are_ranges = false;
  bool is_typed = false;
  bool records_results = true;  // if it is typed

  [[nodiscard]] std::string name() const {
    if (is_typed) return fmt::format("{}, {} in flight", records_results ? "typed" : "unrecorded", in_flight);
    return fmt::format("{}, {} in flight",
                       groups == 0 ? "Replica" : fmt::format("{} {}", groups, are_ranges ? "ranges" : "groups"),
                       in_flight);
  }
};
constexpr std::array usual_workloads{Workload{0, 1, 1'000}, Workload{0, 64, 20'000}, Workload{1'000, 256, 10'000},
                                     Workload{1'000, 256, 10'000, true}};

struct CountOptions {
  Workload own;  // replaces the usual ones if it has commands
  std::string folder;
  std::string profile;
  bool skips_instructions = false;
  bool is_in_callgrind = false;
};

class CountedServers {
 public:
  CountedServers(const Workload& workload, const CountOptions& options)
      : workload_(workload),
        cluster_({.folder = options.folder,
                  .server = workload.are_ranges ? Server::range_host : Server::host,
                  .local = 3,
                  .has_admin = true}) {
    workload.groups == 0 ? open_replicas() : open_hosts();
  }

  // Not a Window, because the counts include this loop and must stay comparable between builds. For example, its
  // callback takes one allocation per command, and that of a Window takes none.
  void run(const GoesOn& goes_on) {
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
    for (std::size_t sent = 0, seen = 0; seen < sent || goes_on(sent);) {
      for (; sent < seen + workload_.in_flight && goes_on(sent); ++sent)
        submit(count);
      std::unique_lock lock(mutex);
      changed.wait(lock, [&] { return answered > seen || answered == sent; });
      seen = answered;
    }
    if (failure) throw std::runtime_error(failure->message);
    value_or_throw(check_interrupt());
  }

  [[nodiscard]] double sent_messages() const {
    double sum = 0;
    for (const Seat& seat : cluster_.local_seats()) {
      std::istringstream lines(
          value_or_throw(keel::ask_admin({"127.0.0.1", std::to_string(seat.admin_port)}, "/metrics")).body);
      for (std::string line; std::getline(lines, line);) {
        if (line.starts_with("keel_peer_sent_messages_total")) sum += std::stod(line.substr(line.rfind(' ')));
      }
    }
    return sum;
  }

 private:
  [[nodiscard]] std::unique_ptr<keel::StateMachine> make_machine() const {
    if (workload_.is_typed) return std::make_unique<LengthMachine>(workload_.records_results);
    return std::make_unique<Stateless>();
  }

  void submit(keel::Completion<keel::Applied> done) {
    if (leader_ != nullptr) return leader_->submit(command_, patient, std::move(done));
    const keel::Group& group = groups_[next_++ % groups_.size()];
    if (!workload_.are_ranges) return group.submit(command_, patient, std::move(done));
    group.submit(maker_.write(key_of(group.info().id, maker_.number_below(100'000))), patient, std::move(done));
  }

  void open_replicas() {
    replicas_.emplace(cluster_.local_seats(), [this] { return make_machine(); });
    leader_ = &replicas_->find_leader(command_);
  }

  // Each group gets its commands on the host that leads it.
  void open_hosts() {
    for (const Seat& seat : cluster_.local_seats())
      hosts_.push_back(open_host(seat));
    create_groups(hosts_.front(), 1, workload_.groups, workload_.are_ranges);
    while (!find_leaders()) {
      value_or_throw(check_interrupt());
      std::this_thread::sleep_for(100ms);
    }
  }

  // False until all groups have a leader and sleep.
  bool find_leaders() {
    groups_.clear();
    for (const keel::Host& host : hosts_) {
      if (value_or_throw(host.groups({.limit = 0}).get()).awake > 0) return false;
      std::ranges::move(groups_led_by(host, workload_.groups), std::back_inserter(groups_));
    }
    return groups_.size() == workload_.groups;
  }

  const Workload workload_;
  // Both have 256 bytes.
  const std::string command_ =
      workload_.is_typed ? LengthApi::encode(AddText{std::string(241, 'x')}) : std::string(256, 'x');
  CommandMaker maker_;
  Cluster cluster_;
  std::optional<LocalReplicas> replicas_;
  std::deque<keel::Host> hosts_;
  keel::Replica* leader_ = nullptr;
  std::vector<keel::Group> groups_;
  std::size_t next_ = 0;
};

// Callgrind translates the code anew when it begins to count, so the warm-up follows that.
[[noreturn]] void run_in_callgrind(const CountOptions& options) {
  slow_down_clocks(slowness_before_counting);
  CountedServers servers(options.own, options);
  servers.run(for_seconds(0.5));
  slow_down_clocks(slowness_while_counting);
  CALLGRIND_START_INSTRUMENTATION;
  servers.run(for_commands(options.own.commands / 4));
  CALLGRIND_ZERO_STATS;
  servers.run(for_commands(options.own.commands));
  CALLGRIND_DUMP_STATS;
  std::_Exit(0);  // closing would take long, and the parent removes the directories
}

// Virtual machines seldom have hardware counters, so Callgrind runs this program again.
keel::Result<double> count_instructions(const Workload& workload, const CountOptions& options) {
  if (KEEL_BENCH_HAS_CALLGRIND == 0)
    return keel::fail(keel::ErrorCode::unsupported, "install Valgrind, and build keel-bench again");
  const Folder folder(options.folder);
  const std::string profile = folder.path() / "profile";
  const std::string log = folder.path() / "log";
  demo::Child child;
  value_or_throw(child.launch(
      {"/usr/bin/env", "valgrind", "--tool=callgrind", "--instr-atstart=no", "--fair-sched=yes",
       "--callgrind-out-file=" + profile, built_program("keel-bench"), "counts", "--in-callgrind",
       fmt::format("--groups={}", workload.groups), fmt::format("--in-flight={}", workload.in_flight),
       fmt::format("--commands={}", workload.commands), fmt::format("--ranges={}", workload.are_ranges),
       fmt::format("--typed={}", workload.is_typed), fmt::format("--records-results={}", workload.records_results),
       "--folder=" + folder.path().string()},
      log));
  for (; child.running(); std::this_thread::sleep_for(100ms))
    value_or_throw(check_interrupt());
  std::ifstream dump(profile + ".1");
  for (std::string line; std::getline(dump, line);) {
    if (!line.starts_with("totals:")) continue;
    if (!options.profile.empty())
      std::filesystem::copy_file(profile + ".1", options.profile, std::filesystem::copy_options::overwrite_existing);
    return std::stod(line.substr(line.find(' ')));
  }
  std::ostringstream output;
  output << std::ifstream(log).rdbuf();
  return keel::fail(keel::ErrorCode::io, "Callgrind has written no profile: " + output.str());
}

struct Costs {
  double allocations = 0;
  double clock_readings = 0;
  double messages = 0;
  keel::Result<double> system_calls;
};

Costs count_natively(const Workload& workload, const CountOptions& options) {
  CountedServers servers(workload, options);
  servers.run(for_seconds(1));
  const double messages = servers.sent_messages();
  const auto kernel = KernelCounters::attach({getpid()});
  const std::uint64_t allocated = allocations();
  const std::uint64_t read = clock_readings();
  servers.run(for_commands(workload.commands));
  Costs costs{
      static_cast<double>(allocations() - allocated), static_cast<double>(clock_readings() - read), 0,
      kernel ? keel::Result<double>(static_cast<double>(kernel->read().calls)) : std::unexpected(kernel.error())};
  costs.messages = servers.sent_messages() - messages;
  return costs;
}

// Returns the instructions, if they were counted.
std::optional<double> print_row(const Workload& workload, const CountOptions& options) {
  const auto commands = static_cast<double>(workload.commands);
  const auto cell = [commands](const keel::Result<double>& total, std::string_view what, int digits) {
    if (!total) fmt::print(stderr, "cannot count {}: {}\n", what, total.error().message);
    return total ? fmt::format("{:.{}f}", *total / commands, digits) : std::string("-");
  };
  const Costs costs = count_natively(workload, options);
  std::optional<double> counted;
  std::string instructions = "-";
  if (!options.skips_instructions) {
    const keel::Result<double> total = count_instructions(workload, options);
    instructions = cell(total, "instructions", 0);
    if (total) counted = *total;
  }
  fmt::print("{:<30}{:>13}{:>13.1f}{:>16.1f}{:>10.2f}{:>14}\n", workload.name(), instructions,
             costs.allocations / commands, costs.clock_readings / commands, costs.messages / commands,
             cell(costs.system_calls, "system calls", 2));
  return counted;
}

// A typed machine is counted twice. The run that records comes last, so its profile is the one that is kept.
void print_rows(const Workload& workload, const CountOptions& options) {
  Workload unrecorded = workload;
  unrecorded.records_results = false;
  const auto without = workload.is_typed ? print_row(unrecorded, options) : std::nullopt;
  const auto with = print_row(workload, options);
  if (with && without)
    fmt::print("recording results: {:+.1f} % instructions; aim: at most 5 %\n", 100 * (*with / *without - 1));
}

void count(const CountOptions& options) {
  if (options.own.is_typed && options.own.groups > 0)
    throw std::runtime_error("--typed counts a Replica: leave out --groups");
  if (options.is_in_callgrind) run_in_callgrind(options);
  fmt::print("{:<30}{:>13}{:>13}{:>16}{:>10}{:>14}\n", "per command, on three servers", "instructions", "allocations",
             "clock readings", "messages", "system calls");
  if (options.own.commands > 0) return print_rows(options.own, options);
  for (const Workload& workload : usual_workloads)
    print_rows(workload, options);
}

}  // namespace
}  // namespace bench::groups

void add_counts_bench(CLI::App& app) {
  const auto options = std::make_shared<bench::groups::CountOptions>();
  CLI::App* counts = app.add_subcommand(
      "counts", "Instructions, allocations, clock readings, messages and system calls per command, on three servers");
  CLI::Option* commands =
      counts
          ->add_option("--commands", options->own.commands, "Count this many commands of one load, not the usual ones")
          ->check(CLI::Range(1, 100'000'000));
  CLI::Option* groups = add_setting(counts, "--groups", options->own.groups, "Busy groups of that load; 0: a Replica")
                            ->check(CLI::Range(0, 30'000))
                            ->needs(commands);
  counts->add_flag("--ranges", options->own.are_ranges, "These groups are ranges, and each command writes a key")
      ->needs(groups);
  counts
      ->add_flag("--typed", options->own.is_typed,
                 "Count that load on a small typed machine, without and with records_results")
      ->needs(commands);
  add_setting(counts, "--in-flight", options->own.in_flight, "Commands in flight in that load")
      ->check(CLI::Range(1, 16'384))
      ->needs(commands);
  CLI::Option* skips =
      counts->add_flag("--no-instructions", options->skips_instructions, "Skip the slow run under Callgrind");
  counts->add_option("--profile", options->profile, "Keep Callgrind's profile of that load, for callgrind_annotate")
      ->type_name("FILE")
      ->needs(commands)
      ->excludes(skips);
  add_folder_flag(counts, options->folder);
  CLI::Option* inside = counts->add_flag("--in-callgrind", options->is_in_callgrind)->group("");
  counts->add_flag("--records-results", options->own.records_results)->needs(inside)->group("");
  counts->callback([options] {
    bench::end_on_signals();
    std::setvbuf(stdout, nullptr, _IOLBF, 0);
    bench::groups::count(*options);
  });
}
