#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "keel/port/completion.hpp"
#include "keel/port/executor.hpp"
#include "keel/raft/entry.hpp"

namespace keel {

// A part of some data that is kept outside the log.
struct DataPiece {
  std::uint64_t size = 0;  // of the whole data
  Payload bytes;
};

// What a node does for its gate: transfers data between the members' gates. Used on the node's executor only.
class GateHost {
 public:
  virtual ~GateHost() = default;
  [[nodiscard]] virtual Executor& loop() = 0;
  // The members to ask for data, in this order. The leader is last: it has the most to send.
  [[nodiscard]] virtual std::vector<NodeId> sources() const = 0;
  // Gets a part of the data with this name from that member's gate (AppendGate::read): from `offset` on, at most
  // `max_bytes` and at most 1 MiB. It travels as snapshots do, so heartbeats and votes never wait for it. `done` is
  // never called from inside the call. Errors: those of the other gate, `timed_out` after an election timeout (it may
  // be slow: ask for less), `stopping`.
  virtual void read_from(NodeId member, std::string_view name, std::uint64_t offset, std::size_t max_bytes,
                         Completion<DataPiece> done) = 0;
};

// Keeps data outside the log, to which commands refer. An entry enters a node's log only when the node has its data, so
// a committed entry has its data on a majority, and a new leader has that of every entry in its log. Votes and
// heartbeats never wait for data. ContentStore is a ready-made gate.
//
//   leader    the command waits until its data is there, and is then appended; without data it ends with `no_data`
//   follower  gets the data, then stores the entry and acknowledges it; the others do not wait for it
//   restart   data that a crash has taken is fetched again before the entry is applied
//   snapshot  a member that lacks the snapshot's entries gets their data, then stores the snapshot and acknowledges it
//
// From format level 5 on the cluster records that it has a gate, and a member without one does not run: see
// `is_in_use`. Until then, a leader without a gate refuses commands with `no_leader`, and hands over, once it has heard
// from a voter with a gate that can lead.
//
// Data must be durable before `has` returns true for it. All calls are made on the node's executor, and only `started`
// may block. An exception fails the node. Only commands and entries of the application's own kinds have data.
class AppendGate {
 public:
  virtual ~AppendGate() = default;

  // The node starts, and `host` can be used until `stopped`. This call may block. With an error the node does not
  // start; `stopped` follows even then.
  virtual Result<void> started(GateHost& host) { return (void)host, Result<void>(); }
  virtual void stopped() {}

  // Whether this node has all data that the entry refers to; true if it refers to none. Asked whenever an entry is
  // about to enter the log or to be applied, and for what the log has at a start. A command that is not in the log yet
  // has the index that it would get. After it has returned true, the data must stay: see `log_starts_at`.
  virtual bool has(const Entry& entry) = 0;
  // Gets the missing data. `from` is a member that probably has it; `nobody`: not known. Calls `done` when `has` is
  // true, or with an error; then the node tries again after an election timeout, as long as it needs the entry. Several
  // entries may be waiting, also with the same data.
  virtual void fetch(const Entry& entry, NodeId from, Completion<void> done) = 0;
  // Reads data for another member, which has asked with `read_from`. Errors: `not_found`, `corrupt`, `io`.
  virtual void read(std::string_view name, std::uint64_t offset, std::size_t max_bytes, Completion<DataPiece> done) {
    (void)name, (void)offset, (void)max_bytes;
    done(fail(ErrorCode::not_found, "this gate sends no data"));
  }
  // This node's log now starts with this entry. It sends older ones to nobody, so data to which only they refer may be
  // removed.
  virtual void log_starts_at(Index first) { (void)first; }
  // This node is receiving a snapshot of the state after entry `snapshot`, and will never see the entries before. Gets
  // the data that `member` has, that this node lacks, and that the state may refer to. Data that the member does not
  // have is no error. Called for the snapshot's sender, again after each error, and then once for each other member.
  // The default gets nothing, which suits a gate whose state machine gets the data when it is restored.
  virtual void fetch_for_snapshot(Index snapshot, NodeId member, Completion<void> done) {
    (void)snapshot, (void)member;
    done({});
  }
  // Whether the gate keeps any data. A gate that is added to a running cluster is recorded when all members have it. If
  // the leader's gate is in use, a majority is enough, and the other members stop.
  [[nodiscard]] virtual bool is_in_use() const { return false; }
};

}  // namespace keel
