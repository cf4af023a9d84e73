#include "server/access/list_confirmer.hpp"

#include <algorithm>
#include <utility>

namespace keel {
namespace {

constexpr Duration between_confirmations = std::chrono::milliseconds(20);

}  // namespace

void ListConfirmer::confirm(Duration timeout, Completion<void> done) {
  const auto call = std::make_shared<Call>(Call{executor_.now() + timeout, std::move(done)});
  calls_.push_back(call);
  call->timer = executor_.at(executor_.now(), [this, call] { attempt(call); });
}

void ListConfirmer::attempt(const std::shared_ptr<Call>& call) {
  if (still_leads(*call)) return finish(call, {});
  if (executor_.now() >= call->deadline)
    return finish(call, fail(ErrorCode::no_leader, "cannot confirm the list of users: " + call->why_not));
  call->timer = executor_.at(executor_.now() + between_confirmations, [this, call] { attempt(call); });
  if (std::exchange(call->is_reading, true)) return;
  group_.node().read({.deadline = call->deadline}, [this, weak = std::weak_ptr(call)](const Result<Index>& read) {
    const auto waiting = weak.lock();
    if (waiting == nullptr || !waiting->done) return;
    if (read) return finish(waiting, {});
    waiting->is_reading = false;
    waiting->why_not = read.error().message;
    const bool is_hopeless = read.error().code == ErrorCode::failed && waiting->led_term == Term();
    if (is_hopeless) waiting->deadline = executor_.now();
  });
}

bool ListConfirmer::still_leads(Call& call) const {
  const Raft& raft = group_.node().raft();
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  if (leader == nullptr) return false;
  if (std::exchange(call.led_term, raft.term()) != raft.term()) call.round = leader->round;
  const std::uint64_t answered = raft.cluster().quorum_value([&](NodeId id) -> std::uint64_t {
    if (id == raft.options().id) return call.round + 1;
    const auto peer = std::ranges::find(leader->peers, id, &Progress::id);
    return peer == leader->peers.end() ? 0 : peer->round;
  });
  return answered > call.round && raft.commit() >= leader->term_start;
}

void ListConfirmer::finish(const std::shared_ptr<Call>& call, Result<void> result) {
  Completion<void> done = std::exchange(call->done, nullptr);
  calls_.remove(call);
  executor_.cancel(call->timer);
  done(std::move(result));
}

void ListConfirmer::stop() {
  for (const auto& call : std::exchange(calls_, {})) {
    executor_.cancel(call->timer);
    call->done = nullptr;
  }
}

}  // namespace keel
