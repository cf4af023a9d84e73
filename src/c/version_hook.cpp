#include "c/version_hook.hpp"

#include <algorithm>
#include <limits>

#include "c/callbacks.hpp"
#include "c/errors.hpp"
#include "core/base/byte_text.hpp"
#include "runtime/machine/cbor_call.hpp"

namespace keel::c {
namespace {

constexpr Duration patience_period = std::chrono::seconds(1);
constexpr Duration patience_per_period = std::chrono::milliseconds(250);
constexpr Duration quick_answer = std::chrono::milliseconds(1);  // uses no patience

}  // namespace

VersionHook::VersionHook(const keel_machine& functions, keel_thread* thread) : functions_(functions) {
  if (functions.version_needed_for == nullptr && (thread != nullptr || functions.max_version_needed != 0))
    refuse(ErrorCode::invalid, "versions_on and max_version_needed need the machine's version_needed_for");
  if (thread != nullptr) loan_.emplace(*thread, "versions_on");
}

// Without an answer, the machine's own version is the safe guess: it keeps the command from every older member.
std::uint32_t VersionHook::needed_for(ByteView command) {
  const std::uint64_t highest = functions_.max_version_needed;
  if (functions_.version_needed_for == nullptr)
    return functions_.schema == nullptr ? 1 : parse_cbor_call(as_text(command)).version;
  if (highest != 0 && cluster_version_ >= highest) return 1;
  if (!loan_) return ask(as_text(command));
  return ask_on(loan_->thread(), as_text(command)).value_or(static_cast<std::uint32_t>(functions_.version));
}

std::uint32_t VersionHook::ask(std::string_view command) const {
  std::uint64_t version = 1;
  bytes_from("version_needed_for", functions_.version_needed_for, functions_.user,
             command.empty() ? "" : command.data(), command.size(), &version);
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(version, std::numeric_limits<std::uint32_t>::max()));
}

std::optional<std::uint32_t> VersionHook::ask_on(LentThread& thread, std::string_view command) {
  const Instant began = thread.now();
  if (began >= period_ends_) {
    period_ends_ = began + patience_period;
    patience_ = patience_per_period;
  }
  if (patience_ <= Duration() || (overdue_.valid() && !arrives(overdue_))) return std::nullopt;
  overdue_ = LentThread::begin_on(thread, [this, copy = std::string(command)] { return ask(copy); });
  const bool has_arrived = arrives(overdue_, patience_);
  if (const Duration taken = thread.now() - began; taken > quick_answer) patience_ -= taken;
  if (!has_arrived) return std::nullopt;
  return overdue_.get();
}

}  // namespace keel::c
