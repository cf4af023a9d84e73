// Following the log: the commands that the state machine has executed, for consumers outside it.
// docs/guide/following.md
#pragma once

#include <cstddef>
#include <cstdint>
#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/history.hpp"
#include "keel/base/time.hpp"
#include "keel/port/completion.hpp"
#include "keel/raft/entry.hpp"

namespace keel {

namespace client {
class ConsumerCore;
}  // namespace client

// Options of `Replica::follow` and `Client::follow`. Invalid ones make each call of the consumer fail with `invalid`.
struct FollowOptions {
  // With a name, all members keep the commands that this consumer still needs, also while it is away, up to
  // NodeOptions::max_held_log_bytes. That begins with its first call and ends with `Consumer::release`. At most 64
  // letters, digits and `-_.:/`; a cluster has at most 64 names. A Client needs a role that may write.
  std::string name = {};
  // How long `next` waits for a new command before it returns an empty batch. May be 0.
  Duration wait = std::chrono::seconds(10);
  // How much longer a call may take: to find a server or a leader that records the name, or for a command that seems to
  // hang.
  Duration timeout = std::chrono::seconds(30);
  // Limits a batch and a piece of a snapshot; more than 4 MiB counts as 4 MiB. A larger command comes alone.
  std::size_t max_bytes = 1u << 20;
  // After a batch that was less than half full, the next one waits this long, so that a consumer that keeps up does not
  // cost a wake-up for each command. The first command after a pause comes at once.
  Duration linger = std::chrono::milliseconds(5);
  // The history that the first index belongs to: `Consumer::history`, as you have stored it with the position. Without
  // it, the consumer cannot notice a restore or recovery that happened while it was away.
  HistoryId history = {};
  // The consumer gets the commands of the recipes (keel/recipes.hpp) in place of those of your state machine.
  bool of_recipes = false;
  // For the consumer of a range: a split comes in a batch, as a FollowedCommand, in place of the error `wrong_range`.
  bool delivers_splits = false;
};

// A command that the state machine has executed, or a timer that has fired. Cheap to copy, and valid on any thread for
// as long as you keep it.
struct FollowedCommand {
  Index index;  // rises, but not always by one: the log also has entries that are no commands
  Term term;
  WallTime time;  // Command::time
  EntryKind kind = EntryKind::command;
  ByteView bytes = {};             // the command, or the timer's data
  std::string_view timer_id = {};  // of the timer
  Payload memory = {};             // what `bytes` and `timer_id` refer to; shared with the log and other consumers
  // Of a split: the group that has the keys from `text()` on. Its commands begin at the next index. A split may come
  // twice.
  std::uint64_t child = 0;

  // The bytes as text.
  [[nodiscard]] std::string_view text() const { return {reinterpret_cast<const char*>(bytes.data()), bytes.size()}; }
  [[nodiscard]] bool is_timer() const { return kind == EntryKind::timer; }
  // Only with FollowOptions::delivers_splits.
  [[nodiscard]] bool is_split() const { return kind == EntryKind::split; }
};

// Commands in log order.
using FollowedBatch = std::vector<FollowedCommand>;

// A part of a snapshot, as the state machine has written it (`SimpleMachine::save`), without Keel's sessions, timers
// and recipes.
struct SnapshotPiece {
  Index index;               // the snapshot has the effects of all commands up to this one
  std::uint64_t offset = 0;  // of `bytes`. 0 begins a snapshot: drop the pieces that you got before
  std::string bytes = {};    // may be empty
  bool is_last = false;
};

// Reads what the state machine has executed: in order, each command once, without gaps.
//
//   auto consumer = replica->follow(Index(1));  // or client->follow
//   while (auto batch = consumer.next().get()) {
//     for (const FollowedCommand& command : *batch) export_row(command.index, command.text());
//   }
//
// Nothing is read before you ask for it, so a slow consumer costs nothing and delays nobody. An error changes nothing:
// the next call tries the same again.
//
// Every call is safe from any thread, but only one may be pending; another one fails with `conflict`. Callbacks run on
// the thread of the replica or client, so they must not block; never wait for a future there. A consumer may outlive
// its replica or client. Its calls then fail with `stopping`, and their callbacks run before they return.
class Consumer {
 public:
  // Only for `Replica::follow` and `Client::follow`.
  explicit Consumer(std::shared_ptr<client::ConsumerCore> core);
  Consumer(Consumer&&) noexcept = default;
  Consumer& operator=(Consumer&& other) noexcept;
  // Calls `close`.
  ~Consumer();

  // The next commands; none if FollowOptions::wait has passed without any. With a name, the call also says that you do
  // not need the earlier batches again. Errors:
  // - `compacted`: the log begins later, at Error::first_available. Follow from there, or use `read_snapshot`. With
  //   Error::other_history, the cluster was restored or recovered, and may lack commands that you have got: use
  //   `read_snapshot`.
  // - `wrong_range`: the range was split here, and its upper keys continue in another group. Unlike other errors, this
  //   one moves the position, so the next call goes on with the remaining keys. A KeyConsumer follows all keys.
  // - `wrong_cluster`: the replica has an older history than FollowOptions::history. A Client tries others.
  // - `stopping`: the consumer, its replica or its client is closed.
  // - `failed`: the replica has failed, was removed, or its state differs. A Client tries others.
  // - `wrong_version`: the server is too old.
  // - `denied`, `invalid`: as for Client::read. `too_large`: the cluster has too many names.
  // - `no_leader`, `timed_out`, `overloaded`, `corrupt`, `io`: try again.
  [[nodiscard]] std::future<Result<FollowedBatch>> next();
  void next(Completion<FollowedBatch> done);

  // The next piece of a recent snapshot; one is taken if necessary. After the last piece, `next` goes on with the
  // command that follows the snapshot. If the snapshot is replaced or its server is lost meanwhile, the pieces may
  // begin again at offset 0.
  // Errors: as for `next`; `unsupported` if the state machine has no snapshots.
  [[nodiscard]] std::future<Result<SnapshotPiece>> read_snapshot();
  void read_snapshot(Completion<SnapshotPiece> done);

  // Lets the cluster forget FollowOptions::name, and keep nothing for it any more. A later `next` records the name
  // again. So may a request that another consumer of that name has left unanswered, until its FollowOptions::timeout.
  // Errors: as for `next`; `invalid` without a name.
  [[nodiscard]] std::future<Result<void>> release();
  void release(Completion<void> done);

  // Where the next batch begins. Store it with the effects of the batches so far, and follow from there after a
  // restart.
  [[nodiscard]] Index position() const;
  // The history that `position` belongs to. Store it with the position, for FollowOptions::history. Its number is 0
  // until a server has answered.
  [[nodiscard]] HistoryId history() const;

  // Ends a pending call, and all later ones, with `stopping`. Does not block. A name stays in force.
  void close();

 private:
  std::shared_ptr<client::ConsumerCore> core_;
};

}  // namespace keel
