#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/group/call_queue.hpp"

namespace keel {

// One record for admitted commands that go to the node together: those of a `submit_all`, or consecutive ones of
// `submit`. The commands of a session stay here, and its SessionLine makes their attempts. For others the batch makes
// only the first attempt: a command that fails leaves it for a CommandCall, which does the rest.
class CallQueue::CommandBatch {
 public:
  // The bytes of gathered commands are kept until the last is answered, so they must be few, and end at about one time.
  static constexpr std::size_t largest_command = 2048;
  static constexpr std::size_t most_gathered = 128;
  static constexpr Duration deadline_spread = std::chrono::milliseconds(100);

  // For `submit`, with room for `count` commands of about `size` bytes. Without `session`, they take the queue's.
  CommandBatch(CallQueue& queue, std::size_t count, std::size_t size, std::optional<Term> expected_term = {},
               std::shared_ptr<Session> session = {});
  // For `submit_all`. The destructor calls `done`.
  CommandBatch(CallQueue& queue, std::vector<std::string> commands, Instant deadline, std::optional<Term> expected_term,
               Completion<Results> done);
  ~CommandBatch();
  CommandBatch(const CommandBatch&) = delete;
  CommandBatch& operator=(const CommandBatch&) = delete;

  [[nodiscard]] bool is_full() const { return slots_.size() == slots_.capacity(); }
  [[nodiscard]] bool suits(Instant deadline) const {
    return std::chrono::abs(deadline - slots_.front().deadline) <= deadline_spread;
  }
  void add(std::string_view command, Instant deadline, Completion<Applied>&& done, Answers* answers, Context&& context);

  // The task that passes the commands to the node.
  [[nodiscard]] static Task starter(std::shared_ptr<CommandBatch> batch);

  // The commands, by their places. Each is valid until it is answered.
  [[nodiscard]] std::size_t size() const { return slots_.size(); }
  [[nodiscard]] std::string_view command(std::size_t place) const;
  [[nodiscard]] Instant deadline(std::size_t place) const { return slots_[place].deadline; }
  [[nodiscard]] const Context& context(std::size_t place) const { return slots_[place].context; }
  [[nodiscard]] const std::optional<Term>& expected_term() const { return expected_term_; }
  void answer(std::size_t place, Result<Applied>&& result);
  // The command goes on alone, without a session. `failure` is what the node has answered; null if it was not asked.
  void detach(const std::shared_ptr<CommandBatch>& self, std::size_t place, Error* failure);

 private:
  struct Slot {
    Instant deadline;
    std::size_t size = 0;
    std::size_t offset = 0;  // in `gathered_`
    Completion<Applied> done = {};
    Answers* answers = nullptr;
    Context context = {};
    bool is_pending = true;  // false once the command is answered, or has left the batch
  };

  void start(const std::shared_ptr<CommandBatch>& self);
  void end(std::size_t place, Result<Applied>&& result);

  CallQueue& queue_;
  std::vector<Slot> slots_;
  std::string gathered_;
  std::optional<Term> expected_term_;
  std::shared_ptr<Session> session_;

  // Only for `submit_all`.
  std::vector<std::string> listed_;
  Results results_;
  Completion<Results> all_done_;
};

}  // namespace keel
