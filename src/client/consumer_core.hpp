#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <variant>

#include "client/consumer_hub.hpp"
#include "client/consumer_past.hpp"

namespace keel::client {

// Implements Consumer, for replicas and clients alike. Accepts one call at a time from any thread, and runs the call on
// the hub's executor.
class ConsumerCore : public std::enable_shared_from_this<ConsumerCore> {
 public:
  // A named consumer records its progress in the log at most this often.
  static constexpr Duration hold_interval = std::chrono::seconds(2);
  // The longest wait of one read. A client notices after this time that its server is cut off.
  static constexpr Duration longest_poll = std::chrono::seconds(1);

  // A call's completion. The alternative identifies the call: `next`, `read_snapshot` or `release`.
  using Call = std::variant<Completion<FollowedBatch>, Completion<SnapshotPiece>, Completion<void>>;

  ConsumerCore(std::shared_ptr<ConsumerHub> hub, Index from, FollowOptions options,
               ConsumerHub::MakeSource make_source);

  // From any thread.
  void call(Call call);
  void close();
  [[nodiscard]] Index position() const { return position_; }
  [[nodiscard]] HistoryId history() const;

  // On the executor. Ends the pending call, and leaves the hub.
  void end();

 private:
  enum class Wanted : std::uint8_t { batch, piece, release };  // in the order of `Call`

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

  Instant read_at_ = Instant::min();  // the next read waits for this time, so that commands gather
  Index needed_;                      // the index after the last command delivered to the caller
  Index held_;                        // the index that the cluster has recorded for this consumer's name; 0: unknown
  Instant hold_at_;                   // `needed_` is not recorded before this time
  SnapshotPlace snapshot_;
  HistoryRecord answered_in_;  // the history of the source's latest result
  ConsumerPast past_;
  Index first_available_;  // the highest Error::first_available seen in this history
};

}  // namespace keel::client
