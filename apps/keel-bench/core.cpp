// Measures only the protocol: three Raft instances in one thread, messages passed by function call, writes durable
// immediately. Counts proposals that are committed and handed out to be applied on all three.
#include <algorithm>
#include <cstdlib>
#include <memory>
#include <vector>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "keel-bench/allocations.hpp"
#include "keel-bench/bench.hpp"
#include "keel-bench/machine.hpp"
#include "keel-bench/stats.hpp"
#include "keel/raft/raft.hpp"

namespace {

using namespace keel;

struct CoreOptions {
  std::uint64_t proposals = 1'000'000;
  std::size_t payload = 256;
  int runs = 5;
  bool json = false;
};

class ThreeRafts {
 public:
  ThreeRafts() {
    const Genesis genesis = make_genesis("bench", {{.id = NodeId(1)}, {.id = NodeId(2)}, {.id = NodeId(3)}});
    for (std::uint64_t id = 1; id <= 3; ++id) {
      RaftOptions options{.id = NodeId(id), .seed = id, .log_cache_bytes = 4u << 20, .events = 0};
      Recovered empty;
      empty.hard_state.term = Term(1);
      empty.terms = {{Index(1), Term(1)}};
      empty.configurations = {{Index(1), Term(1), EntryKind::genesis, encode(genesis)}};
      empty.last = Index(1);
      rafts_.push_back(Raft::make(options, empty, Instant()).value());
    }
    rafts_[0].expire(Timer::election);
    settle();
  }

  Raft& leader() { return rafts_[0]; }

  // Delivers messages until there is no more output.
  void settle() {
    bool moved = true;
    while (moved) {
      moved = false;
      for (Raft& raft : rafts_) {
        if (!raft.has_output()) continue;
        moved = true;
        raft.take_output(output_);
        for (Message& message : output_.send)
          pass(message);
        if (output_.write) raft.written(output_.write->id);
        for (HeldMessage& held : output_.send_after_write)
          pass(held.message);
        if (!output_.apply.empty()) raft.applied(output_.apply.last);
      }
    }
  }

  [[nodiscard]] bool all_applied(Index index) const {
    return std::ranges::all_of(rafts_, [&](const Raft& raft) { return raft.status().applied >= index; });
  }

 private:
  void pass(Message& message) { rafts_[message.to.value() - 1].receive(std::move(message)); }

  std::vector<Raft> rafts_;
  Output output_;
};

struct CoreFigures {
  double per_second;
  double allocated;  // allocations per proposal, without that of the payload
};

CoreFigures run_once(const CoreOptions& options, std::uint64_t batch) {
  ThreeRafts group;
  const std::vector<std::byte> bytes(options.payload, std::byte{'x'});
  const std::uint64_t rounds = options.proposals / batch;
  const std::uint64_t allocated = allocations();
  const double start = bench::cpu_seconds();
  for (std::uint64_t round = 0; round < rounds; ++round) {
    for (std::uint64_t i = 0; i < batch; ++i) {
      if (!group.leader().propose(EntryKind::command, Payload::copy_of(bytes))) std::abort();
    }
    group.settle();
  }
  const double seconds = bench::cpu_seconds() - start;
  const auto done = static_cast<double>(rounds * batch);
  if (!group.all_applied(group.leader().log().last().index)) std::abort();
  return {done / seconds, static_cast<double>(allocations() - allocated) / done - 1};
}

void measure(const CoreOptions& options, std::uint64_t batch) {
  const auto figures = bench::sorted_runs(options.runs, [&] { return run_once(options, batch); });
  const CoreFigures& median = figures[figures.size() / 2];
  if (options.json) {
    fmt::print("{}\n", keel::JsonObject()
                           .add("bench", "core")
                           .add("batch", batch)
                           .add("payload", options.payload)
                           .add("runs", options.runs)
                           .add("median_per_second", median.per_second)
                           .add("min", figures.front().per_second)
                           .add("max", figures.back().per_second)
                           .add("extra_allocations", median.allocated)
                           .text());
  } else {
    fmt::print(
        "core, {:>3} at a time: {:>9.0f} proposals per second of CPU time (min {:.0f}, max {:.0f}, {} runs), "
        "{:.3f} allocations per proposal besides the payload\n",
        batch, median.per_second, figures.front().per_second, figures.back().per_second, options.runs,
        median.allocated);
  }
}

}  // namespace

void add_core_bench(CLI::App& app) {
  auto options = std::make_shared<CoreOptions>();
  CLI::App* core = app.add_subcommand("core", "Three Raft instances in one thread, messages passed by function call");
  add_setting(core, "--proposals", options->proposals, "Proposals per run")->check(CLI::PositiveNumber);
  add_setting(core, "--payload", options->payload, "Bytes per proposal");
  add_runs_flag(core, options->runs);
  core->add_flag("--json", options->json, "Print one JSON object per line");
  core->callback([options] {
    measure(*options, 1);
    measure(*options, 64);
  });
}
