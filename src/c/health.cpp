// Waiting until a replica is ready, moving the leadership, and comparing the members' states.
#include <vector>

#include <fmt/format.h>

#include "c/attempts.hpp"

namespace keel::c {
namespace {

static_assert(static_cast<int>(CheckOutcome::differ) == KEEL_CHECK_DIFFER &&
              static_cast<int>(CheckVerdict::differs) == KEEL_VERDICT_DIFFERS);

// No event says that a node has become ready, because that also depends on the time.
class ReadyWait final : public Attempts {
 public:
  ReadyWait(ReplicaOwner& owner, Duration timeout, Completion<Value> done)
      : Attempts(owner.replica(), timeout, std::move(done)), counted_(owner.waiting_calls()) {}

 private:
  void attempt() override {
    const NodeStatus status = host().group().node().status();
    if (status.failure) return finish(fail(ErrorCode::failed, "this replica has failed: " + status.failure->message));
    if (status.state != NodeState::running) return finish(fail(ErrorCode::stopping, "this replica is closed"));
    if (!status.not_ready) return finish(Value());
    repeat_or({ErrorCode::timed_out, "this replica is still not ready: " + status.not_ready->message});
  }

  const std::shared_ptr<const void> counted_;
};

void wait_until_ready(keel_replica& handle, const keel_call_options* options, Completion<Value> done) {
  constexpr long most_calls = 1024;
  const Duration timeout = timeout_of(options);
  if (handle.owner->waiting_calls().use_count() > most_calls)
    refuse(ErrorCode::overloaded, fmt::format("{} calls wait until this replica is ready", most_calls));
  std::make_shared<ReadyWait>(*handle.owner, timeout, std::move(done))->start();
}

void transfer_leadership(keel_replica& handle, std::uint64_t target, Completion<Value> done) {
  Replica& replica = handle.owner->replica();
  replica.post([&host = host_of(replica), to = NodeId(target), done = std::move(done)]() mutable {
    Node& node = host.group().node();
    node.transfer_leadership(to, [&node, to, done = std::move(done)](Result<void> moved) mutable {
      // The leader refuses a transfer to itself as `invalid`.
      if (moved || (moved.error().code == ErrorCode::invalid && to != nobody && node.raft().leader() == to))
        return done(Value());
      done(std::unexpected(std::move(moved).error()));
    });
  });
}

// A keel_check with all that it points to, which a move leaves in place.
class Check : public keel_check {
 public:
  explicit Check(const StateCheck& check) : keel_check() {
    for (const MemberCheck& member : check.members)
      members_.push_back({member.id.value(), static_cast<int>(member.verdict), member.is_stopped ? 1 : 0});
    static_cast<keel_check&>(*this) = {check.index.value(), static_cast<std::int64_t>(check.outcome),
                                       point_to(members_, pointers_), members_.size()};
  }
  Check(Check&&) noexcept = default;
  Check& operator=(Check&&) = delete;

  [[nodiscard]] keel_check* lend() noexcept { return this; }
  [[nodiscard]] keel_check* give() { return new Check(std::move(*this)); }

 private:
  std::vector<keel_member_check> members_;
  std::vector<const keel_member_check*> pointers_;
};

void verify_states(keel_replica& handle, const keel_call_options* options, Completion<Check> done) {
  const Duration timeout = timeout_of(options, std::chrono::minutes(1));
  const auto convert = [](const StateCheck& check) { return Check(check); };
  host_of(handle.owner->replica()).group().calls().verify(timeout, converted<StateCheck>(std::move(done), convert));
}

}  // namespace

extern "C" keel_error* keel_replica_wait_until_ready(keel_replica* replica, const keel_call_options* options) {
  return await_call<Value>(replica, no_result, wait_until_ready, options);
}

extern "C" keel_error* keel_replica_wait_until_ready_async(keel_replica* replica, const keel_call_options* options,
                                                           keel_done done, void* user) {
  return begin_call<Value>(replica, done, user, wait_until_ready, options);
}

extern "C" keel_error* keel_replica_transfer_leadership(keel_replica* replica, uint64_t to) {
  return await_call<Value>(replica, no_result, transfer_leadership, to);
}

extern "C" keel_error* keel_replica_transfer_leadership_async(keel_replica* replica, uint64_t to, keel_done done,
                                                              void* user) {
  return begin_call<Value>(replica, done, user, transfer_leadership, to);
}

extern "C" keel_error* keel_replica_verify(keel_replica* replica, const keel_call_options* options,
                                           keel_check** check) {
  return await_output<Check>(replica, check, verify_states, options);
}

extern "C" keel_error* keel_replica_verify_async(keel_replica* replica, const keel_call_options* options,
                                                 keel_check_done done, void* user) {
  return begin_call<Check>(replica, done, user, verify_states, options);
}

extern "C" void keel_check_free(keel_check* check) { delete static_cast<Check*>(check); }

}  // namespace keel::c
