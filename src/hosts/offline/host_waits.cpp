#include "hosts/offline/host_waits.hpp"

namespace keel::waits {

Limits limits_for(Purpose purpose, Request request, Substitute substitute, Attempt attempt) {
  using std::chrono::seconds;
  if (purpose == Purpose::change || request == Request::other) return {};
  if (substitute == Substitute::none || attempt == Attempt::last) return {};
  const bool is_first = attempt == Attempt::first;
  const Limits while_alive{.silence = purpose == Purpose::group_backup ? seconds(30) : seconds(2)};
  if (request == Request::question) return is_first && purpose == Purpose::backup ? while_alive : Limits();
  if (substitute == Substitute::dropped) return is_first && request == Request::range_state ? while_alive : Limits();
  return request == Request::range_log ? while_alive : Limits{seconds(30), while_alive.silence};
}

std::optional<Attempt> attempt_after(Attempt failed, const Failure& failure) {
  if (failed == Attempt::last) return std::nullopt;
  if (failure.may_pass || (failed == Attempt::first && failure.has_dropped)) return Attempt::repeated;
  return failure.was_cut_short ? std::optional(Attempt::last) : std::nullopt;
}

}  // namespace keel::waits
