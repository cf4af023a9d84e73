#include "server/group/command_batch.hpp"

#include <exception>
#include <utility>

#include "core/base/byte_text.hpp"
#include "server/group/session_line.hpp"

namespace keel {

CallQueue::CommandBatch::CommandBatch(CallQueue& queue, std::size_t count, std::size_t size,
                                      std::optional<Term> expected_term, std::shared_ptr<Session> session)
    : queue_(queue), expected_term_(expected_term), session_(std::move(session)) {
  slots_.reserve(count);
  gathered_.reserve(count * size);
}

CallQueue::CommandBatch::CommandBatch(CallQueue& queue, std::vector<std::string> commands, Instant deadline,
                                      std::optional<Term> expected_term, Completion<Results> done)
    : queue_(queue),
      expected_term_(expected_term),
      listed_(std::move(commands)),
      results_(listed_.size()),
      all_done_(std::move(done)) {
  slots_.reserve(listed_.size());
  for (const std::string& each : listed_)
    slots_.emplace_back(deadline, each.size());
}

// A command that is still pending never reached the node.
CallQueue::CommandBatch::~CommandBatch() {
  for (std::size_t place = 0; place < slots_.size(); ++place) {
    if (slots_[place].is_pending) end(place, fail(ErrorCode::stopping, "this replica is closed"));
  }
  if (all_done_) all_done_(std::move(results_));
}

void CallQueue::CommandBatch::add(std::string_view command, Instant deadline, Completion<Applied>&& done,
                                  Answers* answers, Context&& context) {
  const std::size_t offset = gathered_.size();
  gathered_ += command;
  slots_.emplace_back(deadline, command.size(), offset, std::move(done), answers, std::move(context));
}

Task CallQueue::CommandBatch::starter(std::shared_ptr<CommandBatch> batch) {
  return [batch = std::move(batch)] { batch->start(batch); };
}

std::string_view CallQueue::CommandBatch::command(std::size_t place) const {
  if (all_done_) return listed_[place];
  return {gathered_.data() + slots_[place].offset, slots_[place].size};
}

void CallQueue::CommandBatch::start(const std::shared_ptr<CommandBatch>& self) {
  if (session_ == nullptr) session_ = queue_.shared_session();
  if (session_ != nullptr) return session_->line().add(self);
  const Instant now = queue_.executor_.now();
  for (std::size_t place = 0; place < slots_.size(); ++place) {
    const Slot& slot = slots_[place];
    if (queue_.is_stopped_ || now >= slot.deadline) {
      try {
        detach(self, place, nullptr);
      } catch (...) {  // an exception of the caller's callback goes to the loop, and must not end the other commands
        queue_.executor_.post([thrown = std::current_exception()] { std::rethrow_exception(thrown); });
      }
      continue;
    }
    // Captured by name, `self` would be const, and each move of the completion would copy it.
    queue_.node_->submit(as_bytes(command(place)),
                         {.context = slot.context, .expected_term = expected_term_, .deadline = slot.deadline},
                         [batch = self, place](Result<Applied>&& result) {
                           if (!result) return batch->detach(batch, place, &result.error());
                           batch->answer(place, std::move(result));
                         });
  }
}

void CallQueue::CommandBatch::answer(std::size_t place, Result<Applied>&& result) {
  queue_.batcher_->answered();
  end(place, std::move(result));
}

void CallQueue::CommandBatch::end(std::size_t place, Result<Applied>&& result) {
  Slot& slot = slots_[place];
  slot.is_pending = false;
  slot.context = nullptr;
  queue_.leave(slot.size);
  if (!all_done_) return deliver(slot.done, slot.answers, std::move(result));
  std::string().swap(listed_[place]);
  results_[place] = std::move(result);
}

void CallQueue::CommandBatch::detach(const std::shared_ptr<CommandBatch>& self, std::size_t place, Error* failure) {
  Slot& slot = slots_[place];
  slot.is_pending = false;
  if (all_done_)
    slot.done = [batch = self, place](Result<Applied>&& result) { batch->results_[place] = std::move(result); };
  queue_.continue_alone(command(place), slot.deadline, std::move(slot.done), slot.answers, std::move(slot.context),
                        expected_term_, failure);
  if (all_done_) std::string().swap(listed_[place]);
}

}  // namespace keel
