#pragma once

#include "job_test.hpp"

namespace keel::test {

// A real Node on the parts of JobTest, for what no job does: the start, the turn, the status and the stop.
class WholeNodeTest : public JobTest {
 protected:
  // Leaves a log, and no running jobs.
  void prepare(const AtStart& at, bool has_notes = true) {
    start(at);
    if (has_notes) jobs().metadata.write();
    node.reset();
    parts.snapshots = at.has_store ? &store : nullptr;
    parts.gate = at.has_gate ? &user_gate : nullptr;
  }
  Result<std::unique_ptr<Node>> open() { return Node::start(options, parts, executor); }
  // Starts a node that has met its peers.
  void begin(const AtStart& at = {.last = 4}) {
    for (std::uint64_t id = 2; id <= at.members; ++id)
      notes.peers[NodeId(id)] = {Incarnation(10 * id), {1, 1}, {}};
    prepare(at);
    whole = open().value();
    work();
  }

  // Runs turns, and completes the log's reads and writes, until nothing is left to do.
  void work() {
    do {
      while (reads_done < log.reads.size())
        log.answer(log.reads[reads_done++]);
      while (!holds_writes && writes_done < log.writes.size())
        log.writes[writes_done++].done({});
    } while (executor.run_one());
  }
  // Node 2 sends this message, in the present term. No turn runs.
  void receive(MessageBody body) {
    whole->receive(from(2, Message{GroupId(), NodeId(2), NodeId(1), whole->raft().term(), std::move(body)}), {});
  }
  void receive_entry() {
    const LogPosition end = whole->raft().log().last();
    receive(AppendRequest{end, {}, {entry(end.index.value() + 1)}});
  }

  Pilot parts{.transport = transport, .log = log, .machine = machine};
  std::size_t reads_done = 0;
  Answers<Index> caller;  // outlives the node, whose stop answers it
  std::unique_ptr<Node> whole;
};

}  // namespace keel::test
