#include "server/group/admission.hpp"

#include <utility>

#include <fmt/format.h>

namespace keel {

// A single command may exceed the byte limit if no other bytes are pending: the node decides whether it is too large.
Result<void> Admission::enter(std::size_t bytes, std::size_t calls) {
  const std::size_t pending = calls_.fetch_add(calls) + calls;
  const std::size_t held = bytes_.fetch_add(bytes) + bytes;
  Result<void> of_whole = whole_ == nullptr ? Result<void>() : whole_->enter(bytes, calls);
  if (of_whole && whole_ != nullptr && pending > calls) of_whole = whole_->check_share(pending, held);
  if (pending <= most_calls_ && (held <= most_bytes_ || (held == bytes && calls == 1))) return of_whole;
  if (calls > max_calls || (calls > 1 && bytes > max_bytes)) {
    return fail(ErrorCode::too_large,
                fmt::format("{} commands with {} bytes are too many for one call (limits: {} commands, {} bytes); "
                            "submit them in parts",
                            calls, bytes, max_calls, max_bytes));
  }
  return fail(
      ErrorCode::overloaded,
      fmt::format("{} calls with {} bytes of commands are pending, which leaves no room for {} more with {} bytes "
                  "(limits: {} calls, {} bytes); try again later",
                  pending - calls, held - bytes, calls, bytes, most_calls_, most_bytes_));
}

// A group that cannot serve keeps its calls until they time out. One such group gets half of the whole, and two get a
// third each.
Result<void> Admission::check_share(std::size_t calls, std::size_t bytes) const {
  if (calls_ + calls <= most_calls_ && bytes_ + bytes <= most_bytes_) return {};
  return fail(ErrorCode::overloaded,
              fmt::format("{} calls with {} bytes of commands are pending for this group, and the rest of the host's "
                          "memory is kept for others; try again later",
                          calls, bytes));
}

bool Admission::is_whole_crowded() const {
  return whole_ != nullptr &&
         (whole_->calls_ > whole_->most_calls_ / 4 * 3 || whole_->bytes_ > whole_->most_bytes_ / 4 * 3);
}

bool Admission::leave(std::size_t bytes, std::size_t calls) {
  if (whole_ != nullptr) (void)whole_->leave(bytes, calls);
  calls_ -= calls;
  bytes_ -= bytes;
  return is_awaited_ && has_room() && is_awaited_.exchange(false);
}

void Admission::wait(Completion<void> done) {
  if (waiting_.size() >= max_calls) return done(fail(ErrorCode::overloaded, "too many callers wait for room"));
  waiting_.push_back(std::move(done));
  is_awaited_ = true;
  if (has_room() && is_awaited_.exchange(false)) wake();
}

// More calls may have been admitted meanwhile, so a woken caller may be refused again.
void Admission::wake() {
  for (Completion<void>& done : std::exchange(waiting_, {}))
    done({});
}

void Admission::end() {
  is_awaited_ = false;
  for (Completion<void>& done : std::exchange(waiting_, {}))
    done(fail(ErrorCode::stopping, "this replica is closed"));
}

}  // namespace keel
