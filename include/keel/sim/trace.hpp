#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "keel/port/observer.hpp"
#include "keel/sim/messages.hpp"
#include "keel/sim/timeline.hpp"

namespace keel::sim {

// What a line of a trace is about.
enum class TraceKind : std::uint8_t {
  sent,
  held,
  delivered,
  lost,
  event,   // reported by a node: role, term, commit, error, …
  writes,  // a batch was handed to a node's log store
  durable,
  applied,
  life,    // start, crash, pause, clock
  fault,   // injected into disks and networks
  client,  // commands and reads: submitted, answered
  state,   // a node's NodeView has changed
};
[[nodiscard]] std::string_view to_string(TraceKind kind);

// A node's state, as tables and diagrams show it.
struct NodeView {
  NodeId id;
  bool up = false;
  bool paused = false;
  bool failed = false;  // stopped working after an error
  RoleName role = RoleName::follower;
  bool pre_vote = false;  // a pre-candidate
  bool ready = false;     // a leader that has applied its term-start entry
  Term term;
  NodeId vote{};
  NodeId leader{};
  Index commit;
  Index last;
  // If only these two change, there is no `state` event: `durable` and `applied` events show it.
  Index stable;  // the last durable entry
  Index applied;
};
// "down", "failed", or the role, which may be "pre_candidate".
[[nodiscard]] std::string_view role_word(const NodeView& state);
// Whether both are equal, apart from `stable` and `applied`.
[[nodiscard]] bool same_view(const NodeView& a, const NodeView& b);

// One event. Its pointers and texts are valid only during the call of `on_trace`.
struct TraceEvent {
  SimTime at;
  TraceKind kind;
  NodeId node;  // where it happened; `nobody`: not on a node
  const PeerMessage* message = nullptr;
  std::uint64_t id = 0;  // the message's number, the same in all its events and for duplicates
  const keel::Event* event = nullptr;
  const NodeView* state = nullptr;
  NodeId other{};              // cuts: the node that `node` cannot reach
  std::uint64_t number = 0;    // a log index, or a command's number
  std::string_view name = {};  // life, fault, client: the type of the event
  std::string_view text = {};  // details for people
};

// The event as one line of text, without a line break.
[[nodiscard]] std::string text_line(const TraceEvent& event);
// The event as one JSON object: docs/internals/formats-trace.md.
[[nodiscard]] std::string json_line(const TraceEvent& event);

// The first and the last line of a JSON trace. `wall` is the wall time, since the Unix epoch, at which the events' time
// is 0; simulated runs have none. `failure` is empty if the run succeeded.
[[nodiscard]] std::string json_begin(std::string_view title, std::optional<std::chrono::nanoseconds> wall = {});
[[nodiscard]] std::string json_end(std::string_view failure);

// Receives all trace events, in order.
class TraceSink {
 public:
  virtual ~TraceSink() = default;
  virtual void on_trace(const TraceEvent& event) = 0;
  // Whether to receive TraceKind::state too, which costs a comparison of the node's state after each step.
  [[nodiscard]] virtual bool wants_states() const { return false; }
};

// Keeps the last lines of text, and a digest of all lines.
class TailTrace final : public TraceSink {
 public:
  explicit TailTrace(std::size_t lines) : limit_(lines) {}
  void on_trace(const TraceEvent& event) override;
  [[nodiscard]] const std::deque<std::string>& lines() const { return lines_; }
  [[nodiscard]] std::uint64_t digest() const { return digest_; }

 private:
  std::size_t limit_;
  std::deque<std::string> lines_;
  std::uint64_t digest_ = 0;
};

}  // namespace keel::sim
