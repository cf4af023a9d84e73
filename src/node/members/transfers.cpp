#include "node/members/transfers.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace keel {
namespace {

Error not_transferred(const TransferEnded& event) {
  const std::string target = fmt::format("leadership was not transferred to node {}: ", event.target.value());
  switch (event.end) {
    case TransferEnd::done: break;
    case TransferEnd::timed_out:
      return {ErrorCode::timed_out, target + "it did not take over within an election timeout"};
    case TransferEnd::replaced: return {ErrorCode::invalid, target + "a newer transfer replaced this one"};
    case TransferEnd::target_gone: return {ErrorCode::not_found, target + "it left the cluster"};
    case TransferEnd::lost_leadership:
      return {ErrorCode::leadership_lost, target + "this node lost its leadership first"};
  }
  return {};
}

}  // namespace

void Transfers::add(NodeId target, Completion<void> done) { waiting_.push_back({target, std::move(done)}); }

// Transfers replace one another and end in order, so the event is about the oldest ones, up to the first with another
// target.
void Transfers::ended(const TransferEnded& event, Instant now, CompletionQueue& completions) {
  const auto end = std::ranges::find_if(waiting_, [&](const Waiting& one) { return one.target != event.target; });
  if (event.end == TransferEnd::done) {
    std::for_each(waiting_.begin(), end, [&](Waiting& transfer) { transfer.deadline = now + patience_; });
    return;
  }
  const Error why = not_transferred(event);
  std::for_each(waiting_.begin(), end,
                [&](Waiting& transfer) { completions.add<void>(std::move(transfer.done), std::unexpected(why)); });
  waiting_.erase(waiting_.begin(), end);
}

// A higher term alone proves nothing, because another node may have started an election at the same time.
void Transfers::leader_changed(NodeId leader, CompletionQueue& completions) {
  if (leader == nobody) return;
  std::erase_if(waiting_, [&](Waiting& transfer) {
    if (!transfer.deadline) return false;
    Result<void> result;
    if (leader != transfer.target) {
      result = fail(ErrorCode::leadership_lost, fmt::format("leadership was not transferred to node {}: node {} leads",
                                                            transfer.target.value(), leader.value()));
    }
    completions.add<void>(std::move(transfer.done), std::move(result));
    return true;
  });
}

void Transfers::expire(Instant now, CompletionQueue& completions) {
  std::erase_if(waiting_, [&](Waiting& transfer) {
    if (!transfer.deadline || now < *transfer.deadline) return false;
    completions.add<void>(std::move(transfer.done),
                          fail(ErrorCode::timed_out,
                               fmt::format("node {} was asked to take over, but no leader has been heard from since",
                                           transfer.target.value())));
    return true;
  });
}

std::optional<Instant> Transfers::next_deadline() const {
  std::optional<Instant> next;
  for (const Waiting& transfer : waiting_) {
    if (transfer.deadline) next = next ? std::min(*next, *transfer.deadline) : transfer.deadline;
  }
  return next;
}

void Transfers::end_all(const Error& why, CompletionQueue& completions) {
  for (Waiting& transfer : waiting_)
    completions.add<void>(std::move(transfer.done), std::unexpected(why));
  waiting_.clear();
}

}  // namespace keel
