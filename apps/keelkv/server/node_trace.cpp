#include "keelkv/server/node_trace.hpp"

#include <fcntl.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <utility>

#include <fmt/format.h>

namespace keelkv {

namespace {

std::string io_error(const std::string& path, int number) {
  return fmt::format("{}: cannot write the trace: {}", path, std::strerror(number));
}

// A killed process may have left an incomplete line, which the next line must not be appended to.
bool ends_within_a_line(const std::string& path) {
  std::error_code error;
  if (!std::filesystem::is_regular_file(path, error)) return false;  // opening a pipe would block until it has a writer
  std::ifstream file(path, std::ios::binary);
  file.seekg(-1, std::ios::end);
  const int last = file.get();
  return file.good() && last != '\n';
}

}  // namespace

Result<std::unique_ptr<TraceFile>> TraceFile::open(const std::string& path, std::string_view first,
                                                   std::function<void(const std::string&)> on_error,
                                                   TraceFileOptions options) {
  const bool broken = ends_within_a_line(path);
  const int descriptor = ::open(path.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0600);
  if (descriptor < 0) return fail(ErrorCode::io, io_error(path, errno));
  std::unique_ptr<TraceFile> trace(new TraceFile(descriptor, path, std::move(on_error), std::move(options)));
  if (broken) trace->writer_.write_always("");
  trace->writer_.write_always(first);
  return trace;
}

TraceFile::TraceFile(int descriptor, std::string path, std::function<void(const std::string&)> on_error,
                     TraceFileOptions options)
    : path_(std::move(path)),
      on_error_(std::move(on_error)),
      max_written_(options.max_written),
      writer_(descriptor,
              {.max_waiting = options.max_waiting,
               .gap =
                   [this](std::uint64_t dropped) {
                     return sim::json_line({.at = at_,
                                            .kind = sim::TraceKind::fault,
                                            .node = node_,
                                            .number = dropped,
                                            .name = "dropped",
                                            .text = "lines dropped here: the disk is too slow for the trace"});
                   },
               .before_write = std::move(options.before_write)}) {}

void TraceFile::give_up(const std::string& why) {
  given_up_ = true;
  on_error_(why);
}

void TraceFile::write(sim::SimTime at, NodeId node, std::string_view line) {
  if (given_up_) return;
  at_ = at;
  node_ = node;
  const std::uint64_t dropped_before = dropped();
  writer_.write(line);
  if (dropped() == dropped_before) written_ += line.size() + 1;
  if (const int error = writer_.error(); error != 0) return give_up(io_error(path_, error));
  if (written_ >= max_written_) {
    give_up(fmt::format("{}: the trace has grown by {} bytes and is not continued", path_, written_));
  }
}

void TraceFile::end(std::string_view line) {
  if (!given_up_) writer_.write_always(line);
}

namespace {

sim::NodeView view_of(const NodeStatus& status) {
  const RaftStatus& raft = status.raft;
  sim::NodeView view;
  view.id = raft.id;
  view.up = true;
  view.failed = status.state == NodeState::failed;
  view.role = raft.role;
  view.pre_vote = raft.pre_vote;
  view.ready = raft.ready;
  view.term = raft.term;
  view.vote = raft.vote;
  view.leader = raft.leader;
  view.commit = raft.commit;
  view.last = raft.last;
  view.stable = raft.stable;
  view.applied = raft.applied;
  return view;
}

}  // namespace

std::string NodeTrace::first_line(NodeId self) {
  return sim::json_begin(fmt::format("node {}", self.value()), std::chrono::system_clock::now().time_since_epoch());
}

NodeTrace::NodeTrace(std::unique_ptr<TraceFile> file, NodeId self, Executor& executor)
    : file_(std::move(file)), self_(self), executor_(executor), begin_(executor.now()) {
  last_state_.id = self;
  life("start");
}

sim::SimTime NodeTrace::now() const { return sim::SimTime(executor_.now() - begin_); }

void NodeTrace::life(std::string_view name, std::string_view text) {
  write({.at = now(), .kind = sim::TraceKind::life, .node = self_, .name = name, .text = text});
}

void NodeTrace::watch(Node& node) {
  node_ = &node;
  look();
  node.add_observer(*this);
}

// Writes the node's state if it has changed since it was last written.
void NodeTrace::look() {
  if (node_ == nullptr) return;
  const sim::NodeView view = view_of(node_->status());
  if (sim::same_view(view, last_state_)) return;
  last_state_ = view;
  write({.at = now(), .kind = sim::TraceKind::state, .node = self_, .state = &last_state_});
}

void NodeTrace::on_event(const Event& event) {
  look();
  write({.at = now(), .kind = sim::TraceKind::event, .node = self_, .event = &event});
}

void NodeTrace::message(sim::TraceKind kind, const PeerMessage& message) {
  if (kind == sim::TraceKind::delivered) silent_.erase(message.from);
  look();  // the message may reflect a state that has just changed
  write({.at = now(), .kind = kind, .node = self_, .message = &message, .id = ++messages_});
}

void NodeTrace::unreachable(NodeId peer) {
  if (!silent_.insert(peer).second) return;
  const std::string text = fmt::format("a message to node {} was dropped on this side", peer.value());
  write({.at = now(), .kind = sim::TraceKind::fault, .node = self_, .name = "unreachable", .text = text});
}

void NodeTrace::connection(std::string_view line) {
  write({.at = now(), .kind = sim::TraceKind::fault, .node = self_, .name = "connection", .text = line});
}

void NodeTrace::end(std::string_view failure) {
  look();
  node_ = nullptr;
  life("stop", failure);
  last_state_ = {};
  last_state_.id = self_;
  write({.at = now(), .kind = sim::TraceKind::state, .node = self_, .state = &last_state_});
  file_->end(sim::json_end(failure));
  ended_ = true;
}

class TracedTransport::Receiver final : public TransportReceiver {
 public:
  Receiver(TransportReceiver& above, NodeTrace& trace) : above_(above), trace_(trace) {}
  void on_message(PeerMessage message) override {
    trace_.message(sim::TraceKind::delivered, message);
    above_.on_message(std::move(message));
  }
  void on_unreachable(NodeId peer) override {
    trace_.unreachable(peer);
    above_.on_unreachable(peer);
  }
  void on_stopped(NodeId peer) override { above_.on_stopped(peer); }

 private:
  TransportReceiver& above_;
  NodeTrace& trace_;
};

void TracedTransport::attach(GroupId group, TransportReceiver& receiver) {
  auto& place = receivers_[group] = std::make_unique<Receiver>(receiver, trace_);
  below_.attach(group, *place);
}

void TracedTransport::detach(GroupId group) {
  below_.detach(group);
  receivers_.erase(group);
}

void TracedTransport::send(PeerMessage message) {
  trace_.message(sim::TraceKind::sent, message);
  below_.send(std::move(message));
}

}  // namespace keelkv
