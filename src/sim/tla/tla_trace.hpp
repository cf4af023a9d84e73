#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "keel/sim/world.hpp"

namespace keel::sim {

// Writes traces that the TLA+ specification published by etcd/raft can validate; see docs/internals/testing.md. One
// line of JSON per event, for all nodes, in causal order (docs/internals/formats-trace.md).
//
// In that specification a node persists and sends in one step, handles one input at a time, has neither PreVote nor
// leader stickiness, and keeps its commit index over a crash. TlaWorld creates these conditions around unmodified
// nodes: the log also stores the commit index, and messages wait outside the node until everything it has done is
// durable. A message that promises something not yet durable is not delayed, so that the specification can reject it.
class TlaWorld final : private TraceSink {
 public:
  // Overrides those `options` that the specification determines. Every write takes `write_time`.
  explicit TlaWorld(WorldOptions options, Duration write_time = std::chrono::milliseconds(1));
  ~TlaWorld() override;

  [[nodiscard]] World& world() { return *world_; }
  // Gives a node an input other than messages and timers, such as a command or a transfer, as soon as it is idle. Lost
  // if the node is down or crashes first.
  void tell(NodeArg node, std::function<void(Node&)> input);
  void submit(NodeArg node, std::string command);

  [[nodiscard]] std::size_t size() const;
  [[nodiscard]] std::vector<std::string> lines() const;

 private:
  struct Parts;
  void on_trace(const TraceEvent& event) override;

  std::unique_ptr<Parts> parts_;
  std::unique_ptr<World> world_;
};

inline constexpr std::size_t default_tla_lines = 600;

// The trace of a run, and whether the run broke a rule.
struct TlaReport {
  bool failed = false;
  std::string check;  // the rule that was broken
  std::string text;   // how it was broken, and the state of all nodes
  std::vector<std::string> lines;
  Counters counters;
};

// A random run with commands, crashes, partitions, bad links, elections and transfers, until the trace has this many
// lines. The same seed gives the same trace.
[[nodiscard]] TlaReport run_tla(std::uint64_t seed, std::size_t lines = default_tla_lines);

}  // namespace keel::sim
