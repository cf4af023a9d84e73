#pragma once

#include <map>
#include <memory>
#include <set>

#include "keel/node/node.hpp"
#include "keel/port/transport.hpp"
#include "keelkv/namespace.hpp"
#include "keelkv/server/trace_file.hpp"

namespace keelkv {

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
