#include "recipes/calls/exchange.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/timeout.hpp"
#include "runtime/machine/recipe_marks.hpp"

namespace keel::recipes {
namespace {

// An attempt that went to a dead leader should not use up the call's time. Each further one may take twice as long.
constexpr Duration first_patience = std::chrono::seconds(2);
constexpr Duration longest_patience = std::chrono::minutes(1);
constexpr Duration pause_between_attempts = std::chrono::milliseconds(50);

std::optional<Error> error_in(Status status, Operation operation) {
  switch (status) {
    case Status::done:
    case Status::declined:
    case Status::waiting: return std::nullopt;
    case Status::full:
      if (kind_of(operation) == Kind::lock) {
        return Error{ErrorCode::overloaded,
                     fmt::format("the lock has {} waiters, or all locks take their {} MiB: try again later",
                                 RecipeBounds::waiters_per_lock, RecipeBounds::lock_bytes >> 20)};
      }
      return Error{
          ErrorCode::overloaded,
          fmt::format("no space is left for this map, queue or counter within {} MiB: erase items, or acknowledge jobs",
                      RecipeBounds::state_bytes >> 20)};
    case Status::overflow: return Error{ErrorCode::too_large, "the counter's new value would not fit into 64 bits"};
    case Status::compacted:
      return Error{ErrorCode::compacted,
                   "the changes after this revision are no longer kept, or are from before a restore: list the items, "
                   "and watch from the revision of that list"};
    case Status::forgotten:
      return Error{ErrorCode::overloaded, "too many other calls of the recipes have overtaken this one"};
    case Status::malformed:
      return Error{ErrorCode::wrong_version, "the cluster's release does not know this call of the recipes"};
    case Status::no_timers:
      return Error{ErrorCode::overloaded, "the recipes need a timer, and there is no space: cancel some of your own"};
  }
  return std::nullopt;
}

}  // namespace

Instant Sender::after(Duration duration) const {
  return duration >= longest_timeout ? Instant::max() : now() + bounded_timeout(duration);
}

std::optional<Index> Sender::recent_index() const {
  return seen_at_ && now() < *seen_at_ + std::chrono::seconds(1) ? std::optional(seen_) : std::nullopt;
}

// Only a consumer at the end of the log is told of a removal.
std::optional<Error> Sender::look_for_removal() {
  constexpr Index after_all_entries(std::uint64_t{1} << 62);
  if (!channel_.is_replica() || probe_ != nullptr) return removal_;
  probe_ = std::make_shared<Consumer>(channel_.follow(after_all_entries, {.wait = {}}));
  probe_->next(mailbox_.back_to<FollowedBatch>(probe_, [this](const Result<FollowedBatch>& batch) {
    probe_.reset();
    removal_ = !batch && batch.error().code == ErrorCode::failed ? std::optional(batch.error()) : std::nullopt;
  }));
  return removal_;
}

void Exchange::send(Request request, Instant deadline, Completion<Answer> done) {
  request_ = std::move(request);
  if (!is_query(request_.operation) && request_.id == CommandId()) request_.id = sender_.next_id();
  deadline_ = deadline;
  done_ = std::move(done);
  patience_ = first_patience;
  has_index_ = may_have_effect_ = was_answered_ = false;
  attempt();
}

void Exchange::attempt() {
  if (order_ == Order::at_once || !sender_.barriers().hold_back(request_)) return transmit();
  place_ = sender_.barriers().wait([this] {
    pause_.cancel();
    transmit();
  });
  if (deadline_ == Instant::max()) return;
  pause_.at(deadline_, [this] {
    sender_.barriers().leave(place_);
    refused({ErrorCode::no_leader, "the call has waited for an earlier change, which was cancelled or has timed out"});
  });
}

void Exchange::transmit() {
  const bool is_command = !is_query(request_.operation);
  if (const auto index = sender_.recent_index(); is_command && !has_index_ && index) {
    request_.sent_after = *index;
    has_index_ = true;
  }
  const bool is_for_index = is_command && !has_index_;
  const Duration timeout = std::clamp(deadline_ - sender_.now(), Duration(1), patience_);
  auto done = sender_.mailbox().back_to<std::string>(
      alive_, [this, is_for_index](Result<std::string> reply) { received(std::move(reply), is_for_index); });
  is_submitted_ = is_command && has_index_;
  if (is_submitted_) return sender_.channel().submit(encode(request_), timeout, std::move(done));
  sender_.channel().read(is_for_index ? encode(Request()) : encode(request_), timeout, std::move(done));
}

void Exchange::received(Result<std::string> reply, bool is_for_index) {
  const bool was_submitted = std::exchange(is_submitted_, false);
  if (!reply) {
    Error& why = reply.error();
    if (why.code == ErrorCode::timed_out) patience_ = std::min(2 * patience_, longest_patience);
    // A client reports an expired session only if one of its own attempts may have been applied.
    const bool is_unknown = outcome_of(why.code) == keel::Outcome::unknown || why.code == ErrorCode::session_expired;
    may_have_effect_ = may_have_effect_ || (was_submitted && is_unknown);
    // Without recipes, a replica passes the query on to the program, which may refuse it in any way.
    const bool is_refusal =
        why.code == ErrorCode::invalid || why.code == ErrorCode::failed || why.code == ErrorCode::unsupported;
    if (is_refusal && !sender_.was_answered() && !sender_.channel().is_replica())
      why.message += "; the recipes need a RecipeMachine and its `answerer` on every replica, or `recipes` (C, Python)";
    if (may_pass(why.code) && why.code != ErrorCode::overloaded) why = sender_.look_for_removal().value_or(why);
    return refused(std::move(why));
  }
  std::optional<Answer> answer = decode_answer(*reply);
  if (!answer) return refused({ErrorCode::invalid, missing_recipes_error().message});
  sender_.saw(answer->index);
  if (is_for_index) return attempt();
  const Status status = answer->outcome.status;
  const std::optional<Error> why = error_in(status, request_.operation);
  was_answered_ = status != Status::forgotten;
  if (was_answered_) return finish(why ? std::unexpected(*why) : Result<Answer>(std::move(*answer)));
  if (may_have_effect_) return finish(fail(ErrorCode::timed_out, "the change may have been made: " + why->message));
  has_index_ = false;
  refused(*why);
}

void Exchange::refused(Error why) {
  const bool is_passing = may_pass(why.code);
  if (is_passing && sender_.now() + pause_between_attempts < deadline_)
    return pause_.after(pause_between_attempts, [this] { attempt(); });
  if (may_have_effect_) {
    why = {is_passing ? ErrorCode::timed_out : ErrorCode::failed, "the change may still be made: " + why.message};
  } else if (is_passing && why.code != ErrorCode::overloaded) {
    why = {ErrorCode::no_leader, "the cluster has not answered in time, and nothing has changed: " + why.message};
  }
  finish(std::unexpected(std::move(why)));
}

void Exchange::finish(Result<Answer> result) { std::exchange(done_, nullptr)(std::move(result)); }

}  // namespace keel::recipes
