#include "c/calls.hpp"

namespace keel::c {
namespace {

constinit thread_local int exceptions_at_start = -1;  // -1: no call is being started

}  // namespace

Value::Value(std::string bytes, LogPosition position) : keel_result(), bytes_(std::move(bytes)) {
  index = position.index.value();
  term = position.term.value();
}

keel_result* Value::lend() noexcept {
  data = bytes_.c_str();
  size = bytes_.size();
  return this;
}

CallOptions call_options(std::int64_t timeout_ms, std::uint64_t expected_term) {
  return {.timeout = duration_of(timeout_ms, CallOptions().timeout, "timeout_ms"),
          .expected_term = expected_term == 0 ? std::nullopt : std::optional(Term(expected_term))};
}

CallOptions call_options_of(const keel_call_options* options) {
  const keel_call_options given = sized(options, "keel_call_options");
  return call_options(given.timeout_ms, given.expected_term);
}

Duration timeout_of(const keel_call_options* options, Duration otherwise) {
  return duration_of(sized(options, "keel_call_options").timeout_ms, otherwise, "timeout_ms");
}

ReadOptions read_options_of(const keel_call_options* options) {
  static_assert(static_cast<int>(ReadLevel::local) == KEEL_READ_LOCAL);
  const keel_call_options given = sized(options, "keel_call_options");
  return {.level = enum_of(given.read_level, ReadLevel::local, "read_level"),
          .max_age = duration_of(given.max_age_ms, ReadOptions().max_age, "max_age_ms"),
          .timeout = timeout_of(options)};
}

Starting::Starting() noexcept : before_(std::exchange(exceptions_at_start, std::uncaught_exceptions())) {}
Starting::~Starting() { exceptions_at_start = before_; }
bool Starting::is_failing() noexcept {
  return exceptions_at_start >= 0 && std::uncaught_exceptions() > exceptions_at_start;
}

extern "C" void keel_result_free(keel_result* result) { delete static_cast<Value*>(result); }

}  // namespace keel::c
