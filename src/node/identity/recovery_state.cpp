#include "node/identity/recovery_state.hpp"

#include <algorithm>

#include "core/raft/sole_voter.hpp"

namespace keel {
namespace {

constexpr std::uint32_t promise_mask = 0xffff;  // a lease lasts at most a minute
constexpr std::uint32_t has_promise_bit = 1u << 16;
constexpr std::uint32_t alone_bit = 1u << 17;
constexpr std::uint32_t torn_bit = 1u << 18;
constexpr std::uint32_t lost_bit = 1u << 19;
constexpr std::uint32_t distrust_bit = 1u << 20;  // versions 0.2 and 0.3 ignore both distrust bits
constexpr std::uint32_t distrusted_index_bit = 1u << 21;
constexpr std::uint32_t contradicted_bit = 1u << 22;  // from format level 4 on
constexpr std::uint32_t may_differ_bit = 1u << 23;    // likewise
constexpr std::uint32_t has_sessions_bit = 1u << 24;
constexpr std::uint32_t lacks_sessions_bit = 1u << 25;
constexpr std::uint32_t used_timers_bit = 1u << 26;
constexpr std::uint32_t reloading_bit = 1u << 27;

Duration as_recorded(Duration promise) {
  return std::min(std::chrono::ceil<std::chrono::milliseconds>(promise), std::chrono::milliseconds(promise_mask));
}

// The recorded promise grows at once. It shrinks when the longer promises have run out, but not while a longer one is
// being written: the end of that write raises Raft's limit.
std::optional<Duration> promise_to_record(const Raft& raft, std::optional<Duration> recorded) {
  const Duration needed = as_recorded(raft.longest_promise());
  const Duration before = recorded.value_or(Duration());
  const bool may_shrink = needed == as_recorded(raft.options().lease) && raft.promise_limit() >= before;
  return needed > before || (needed < before && may_shrink) ? needed : recorded;
}

}  // namespace

StoredRecoveryState pack(const RecoveryState& recovery_state, std::uint32_t starts, LogPosition& acknowledged) {
  StoredRecoveryState stored{.doubted_term = recovery_state.doubt.term.value(), .starts = starts, .acknowledged = {}};
  if (recovery_state.longest_promise) {
    stored.bits = has_promise_bit | static_cast<std::uint32_t>(as_recorded(*recovery_state.longest_promise) /
                                                               std::chrono::milliseconds(1));
  }
  if (recovery_state.is_alone) stored.bits |= alone_bit;
  if (recovery_state.was_contradicted) stored.bits |= contradicted_bit;
  if (recovery_state.may_differ) stored.bits |= may_differ_bit;
  if (recovery_state.distrusts_machine) stored.bits |= distrust_bit;
  if (recovery_state.distrusted_index != Index()) {
    const bool has_place = recovery_state.doubt.end != LogEnd::lost;
    stored.bits |= has_place ? distrusted_index_bit : distrust_bit;
    if (has_place) stored.acknowledged = recovery_state.distrusted_index;
  }
  if (recovery_state.doubt.end == LogEnd::torn) stored.bits |= torn_bit;
  if (recovery_state.doubt.end == LogEnd::lost) {
    stored.bits |= lost_bit;
    if (acknowledged.term == recovery_state.doubt.term) stored.acknowledged = acknowledged.index;
    acknowledged = std::max(acknowledged, end_of_term(recovery_state.doubt.term));
  }
  return stored;
}

RecoveryState unpack(const StoredRecoveryState& stored, std::uint32_t starts, LogPosition& acknowledged) {
  RecoveryState recovery_state;
  recovery_state.was_contradicted = (stored.bits & contradicted_bit) != 0;
  recovery_state.distrusts_machine = (stored.bits & distrust_bit) != 0;
  if ((stored.bits & distrusted_index_bit) != 0) recovery_state.distrusted_index = stored.acknowledged;
  if (stored.starts == starts) {
    if ((stored.bits & has_promise_bit) != 0) {
      recovery_state.longest_promise = std::chrono::milliseconds(stored.bits & promise_mask);
    }
    recovery_state.is_alone = (stored.bits & alone_bit) != 0;
    if ((stored.bits & torn_bit) != 0) recovery_state.doubt = {LogEnd::torn, Term(stored.doubted_term)};
  }
  if (is_end_of_term(acknowledged)) {
    recovery_state.doubt = {LogEnd::lost, acknowledged.term.previous()};
    const bool knows_more = (stored.bits & lost_bit) != 0 && Term(stored.doubted_term) == recovery_state.doubt.term &&
                            stored.acknowledged != Index();
    acknowledged = knows_more ? LogPosition{recovery_state.doubt.term, stored.acknowledged} : LogPosition{};
  }
  recovery_state.may_differ = (stored.bits & may_differ_bit) != 0;
  return recovery_state;
}

std::uint32_t bits_of(const StackRecord& record) {
  return (record.has_sessions ? has_sessions_bit : 0) | (record.lacks_sessions ? lacks_sessions_bit : 0) |
         (record.has_used_timers ? used_timers_bit : 0) | (record.is_reloading ? reloading_bit : 0);
}

StackRecord stack_record_in(std::uint32_t bits) {
  return {.has_sessions = (bits & has_sessions_bit) != 0,
          .lacks_sessions = (bits & lacks_sessions_bit) != 0,
          .has_used_timers = (bits & used_timers_bit) != 0,
          .is_reloading = (bits & reloading_bit) != 0};
}

bool is_alone(const Raft& raft) { return !raft.lacks_entries() && !raft.doubt() && is_sole_voter(raft); }

RecoveryState recovery_state_of(const Raft& raft, const RecoveryState& recorded, bool has_met_others) {
  return {.doubt = raft.doubt(),
          .longest_promise = promise_to_record(raft, recorded.longest_promise),
          .is_alone = has_met_others && is_alone(raft),
          .distrusts_machine = recorded.distrusts_machine,
          .distrusted_index = recorded.distrusted_index,
          .was_contradicted = recorded.was_contradicted,
          .may_differ = recorded.may_differ};
}

}  // namespace keel
