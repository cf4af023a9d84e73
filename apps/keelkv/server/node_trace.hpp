#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "keel/base/error.hpp"
#include "keel/node/node.hpp"
#include "keel/port/transport.hpp"
#include "keel/sim/trace.hpp"
#include "keelkv/namespace.hpp"
#include "runtime/events/line_writer.hpp"

namespace keelkv {

struct TraceFileOptions {
  std::size_t max_waiting = 16u << 20;      // bytes of unwritten lines; beyond this, lines are dropped
  std::uint64_t max_written = 1ull << 30;   // bytes; then the trace ends
  std::function<void()> before_write = {};  // called on the writing thread; for tests
};

// Appends a trace's lines to a file. The caller never waits for the disk (see LineWriter).
//
// Not thread-safe: call it from one thread.
class TraceFile {
 public:
  // `first` is the first line of this run. `on_error` is called once, from `write`, with the reason when nothing more
  // will be written. Error: `io`, with the file's name.
  static Result<std::unique_ptr<TraceFile>> open(const std::string& path, std::string_view first,
                                                 std::function<void(const std::string&)> on_error,
                                                 TraceFileOptions options = {});
  TraceFile(const TraceFile&) = delete;
  TraceFile& operator=(const TraceFile&) = delete;

  // The line of an event that `node` has seen at time `at`.
  void write(sim::SimTime at, NodeId node, std::string_view line);
  // The last line, which is never dropped.
  void end(std::string_view line);
  [[nodiscard]] std::uint64_t dropped() const { return writer_.dropped(); }  // total

 private:
  TraceFile(int descriptor, std::string path, std::function<void(const std::string&)> on_error,
            TraceFileOptions options);
  void give_up(const std::string& why);

  std::string path_;
  std::function<void(const std::string&)> on_error_;
  std::uint64_t max_written_;
  std::uint64_t written_ = 0;
  bool given_up_ = false;
  sim::SimTime at_{};  // the time of the line being written
  NodeId node_{};
  LineWriter writer_;
};

// Writes a running node's trace: its events, its state, and the messages it sends and receives. The format is the
// simulator's (docs/internals/formats-trace.md).
class NodeTrace final : public Observer {
 public:
  // The first line of a run: when it began, in wall-clock time.
  [[nodiscard]] static std::string first_line(NodeId self);

  NodeTrace(std::unique_ptr<TraceFile> file, NodeId self, Executor& executor);
  // Call this when the node starts. The node must live until `end` is called.
  void watch(Node& node);
  void on_event(const Event& event) override;
  void message(sim::TraceKind kind, const PeerMessage& message);
  // A message to a peer was dropped on this side. Written once, until the peer is heard from again.
  void unreachable(NodeId peer);
  // A log line of the transport.
  void connection(std::string_view line);
  // Ends the trace. `failure`: why the node stopped, unless it was asked to.
  void end(std::string_view failure);

 private:
  [[nodiscard]] sim::SimTime now() const;
  void write(const sim::TraceEvent& event) {
    if (!ended_) file_->write(event.at, self_, sim::json_line(event));
  }
  void life(std::string_view name, std::string_view text = {});
  void look();

  std::unique_ptr<TraceFile> file_;
  NodeId self_;
  Executor& executor_;
  Instant begin_;
  Node* node_ = nullptr;
  sim::NodeView last_state_;
  std::uint64_t messages_ = 0;
  std::set<NodeId> silent_;  // peers already reported as unreachable
  bool ended_ = false;
};

// Forwards to another transport, and writes each message to the trace.
class TracedTransport final : public Transport {
 public:
  TracedTransport(Transport& below, NodeTrace& trace) : below_(below), trace_(trace) {}

  void attach(GroupId group, TransportReceiver& receiver) override;
  void detach(GroupId group) override;
  void send(PeerMessage message) override;
  void flush() override { below_.flush(); }
  void members(GroupId group, std::span<const Member> members) override { below_.members(group, members); }

 private:
  class Receiver;
  Transport& below_;
  NodeTrace& trace_;
  std::map<GroupId, std::unique_ptr<TransportReceiver>> receivers_;
};

}  // namespace keelkv
