#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <unordered_map>
#include <variant>

#include "client/log_source.hpp"
#include "keel/port/executor.hpp"

namespace keel::client {

// Decides whether a new history contains all commands that a consumer has received.
//
// The consumer reads its last command again in the new history. If the history has inherited that entry from its
// source, and index, term, time and bytes are equal, all earlier commands are equal too. If a snapshot has replaced the
// entry, the history's record says up to which index it shares the log of its source.
class ConsumerCheckpoint {
 public:
  void got(const FollowedCommand& last);
  // A snapshot has replaced all that the consumer had got.
  void forget() { last_.reset(); }

  // The command to read again; empty if the consumer has got none since it began or read a snapshot.
  [[nodiscard]] std::optional<Index> last_index() const;
  // Whether the history `next` has all received commands. `read` is the result of reading `next` from `last_index` on;
  // `own` is the consumer's history.
  [[nodiscard]] bool is_in(const HistoryRecord& next, HistoryId own, const Result<LogPart>& read) const;

 private:
  struct Fingerprint {
    LogPosition position;
    WallTime time;
    std::uint64_t checksum = 0;
    bool operator==(const Fingerprint&) const = default;
  };
  [[nodiscard]] static Fingerprint fingerprint_of(const FollowedCommand& command);

  std::optional<Fingerprint> last_;
};

// Tracks the consumers of one replica or client, and gives them access to its executor. The consumers share ownership
// of the hub, and so may outlive the replica or client.
class ConsumerHub : public std::enable_shared_from_this<ConsumerHub> {
 public:
  // Called on the executor, when a consumer first needs its source.
  using MakeSource = std::function<std::unique_ptr<LogSource>()>;
  // A consumer of either kind.
  class Member {
   public:
    virtual ~Member() = default;
    // On the executor. Ends the pending call, and leaves the hub.
    virtual void end() = 0;
  };

  // The hub must be owned by a shared_ptr.
  explicit ConsumerHub(Executor& executor, MakeSource make_source = {})
      : executor_(executor), make_source_(std::move(make_source)) {}

  // From any thread. `make_source` replaces the hub's own. `past`: what the caller has got before `from`.
  [[nodiscard]] Consumer follow(Index from, FollowOptions options = {}, MakeSource make_source = {},
                                const ConsumerCheckpoint& past = {});
  // Likewise, for a program's consumer of one group. That consumer keeps a range from being merged.
  [[nodiscard]] Consumer follow_group(GroupId group, Index from, FollowOptions options, MakeSource make_source = {});
  // From any thread.
  void add(const std::shared_ptr<Member>& consumer);
  // From any thread. False if the hub has stopped; `task` is then left as it is.
  [[nodiscard]] bool post(Task& task);

  // On the executor. Ends the calls of all consumers, and destroys their sources. The owner must call this.
  void stop();

  // For consumers, on the executor and before `stop`.
  [[nodiscard]] Executor& executor() const { return executor_; }
  void remove(const std::shared_ptr<Member>& consumer);

 private:
  using Consumers = std::list<std::shared_ptr<Member>>;

  [[nodiscard]] std::shared_ptr<ConsumerCore> make(Index from, FollowOptions options, MakeSource make_source,
                                                   const ConsumerCheckpoint& past);

  Executor& executor_;
  const MakeSource make_source_;

  std::mutex mutex_;  // guards the members below
  bool is_stopped_ = false;
  Consumers consumers_;  // the oldest first, so that they end in the same order in every run
  std::unordered_map<const Member*, Consumers::iterator> places_;
};

// The error for a consumer at `position` of the history `own`, which cannot go on in the history `next`.
[[nodiscard]] Error other_history_error(const HistoryRecord& next, HistoryId own, Index position);

// Implements Consumer, for replicas and clients alike. Accepts one call at a time from any thread, and runs the call on
// the hub's executor.
class ConsumerCore final : public ConsumerHub::Member, public std::enable_shared_from_this<ConsumerCore> {
 public:
  // A named consumer records its progress in the log at most this often.
  static constexpr Duration hold_interval = std::chrono::seconds(2);
  // The longest wait of one read. A client notices after this time that its server is cut off.
  static constexpr Duration longest_poll = std::chrono::seconds(1);
  static constexpr Duration announce_interval = std::chrono::seconds(15);

  // A call's completion. The alternative identifies the call: `next`, `read_snapshot` or `release`.
  using Call = std::variant<Completion<FollowedBatch>, Completion<SnapshotPiece>, Completion<void>>;

  ConsumerCore(std::shared_ptr<ConsumerHub> hub, Index from, FollowOptions options, ConsumerHub::MakeSource make_source,
               const ConsumerCheckpoint& past);

  // From any thread.
  void call(Call call);
  void close();
  [[nodiscard]] Index position() const { return position_; }
  [[nodiscard]] HistoryId history() const;

  // On the executor. Calls LogSource::announce now, and regularly until the end, whether calls are made or not.
  void keep_announcing();
  void end() override;

 private:
  enum class Wanted : std::uint8_t { batch, piece, release };  // in the order of `Call`

  void open_source();
  void begin(Wanted wanted);
  void step();
  void hold(Index from);
  void read_batch();
  void take_read(Result<LogPart> part);
  void take_batch(LogPart part);
  [[nodiscard]] bool is_in_other_history() const;
  [[nodiscard]] bool refuses_older_history();
  void compare_histories(const Result<LogPart>& found);
  void adopt_history();
  void take_piece(SnapshotBytes piece);
  void failed(const Error& why, bool may_pass);
  void step_at(Instant when);
  template <class T, class Then>
  [[nodiscard]] Completion<T> later(Then then);
  [[nodiscard]] Call finish();
  [[nodiscard]] Duration time_left() const;
  [[nodiscard]] Instant now() const { return hub_->executor().now(); }

  const std::shared_ptr<ConsumerHub> hub_;
  const ConsumerHub::MakeSource make_source_;
  const FollowOptions options_;
  std::atomic<Index> position_;

  mutable std::mutex mutex_;  // guards the next three members
  std::optional<Call> pending_;
  bool is_closed_ = false;
  // The history that `position_` refers to. Only the executor changes this member, and so may read it without the lock.
  HistoryId history_;

  // The members below are used only on the executor.
  bool has_ended_ = false;
  std::unique_ptr<LogSource> source_;
  std::uint64_t calls_finished_ = 0;  // results for earlier calls are dropped
  Wanted wanted_ = Wanted::batch;
  Instant wait_ends_;
  Instant deadline_;
  TimerId pause_;
  TimerId watchdog_;
  TimerId next_announcement_;

  Instant read_at_ = Instant::min();  // the next read waits for this time, so that commands gather
  Index needed_;                      // the index after the last command delivered to the caller
  Index held_;                        // the index that the cluster has recorded for this consumer's name; 0: unknown
  Instant hold_at_;                   // `needed_` is not recorded before this time
  SnapshotPlace snapshot_;
  HistoryRecord answered_in_;  // the history of the source's latest result
  ConsumerCheckpoint past_;
  Index first_available_;  // the highest Error::first_available seen in this history
};

}  // namespace keel::client
