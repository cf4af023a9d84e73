#include "node/state/stack_record.hpp"

namespace keel {
namespace {

constexpr std::uint32_t has_sessions_bit = 1u << 24;
constexpr std::uint32_t lacks_sessions_bit = 1u << 25;
constexpr std::uint32_t used_timers_bit = 1u << 26;
constexpr std::uint32_t reloading_bit = 1u << 27;

}  // namespace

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

}  // namespace keel
