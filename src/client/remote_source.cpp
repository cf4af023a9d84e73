#include "client/remote_source.hpp"

#include <algorithm>
#include <utility>

#include "client/groups/span_protocol.hpp"

namespace keel::client {
namespace {

std::uint32_t bounded(std::size_t max_bytes) {
  return static_cast<std::uint32_t>(std::min(max_bytes, max_batch_bytes));
}

}  // namespace

template <class T, class Decode>
void RemoteSource::ask(RequestKind kind, const FollowRequest& request, Duration timeout, Decode decode,
                       Completion<T> done) {
  const bool wants_splits = kind == RequestKind::follow && group_ != GroupId();
  connector_->call({.kind = kind, .sequence = wants_splits ? 1u : 0u, .body = encode_body(request), .group = group_},
                   timeout, [decode, done = std::move(done)](Result<Answer> answer) mutable {
                     done(answer ? decode(*answer) : Result<T>(std::unexpected(std::move(answer).error())));
                   });
}

void RemoteSource::read(Index from, std::size_t max_bytes, Duration wait, Duration timeout, Completion<LogPart> done) {
  const auto decode = [from](const Answer& answer) { return decode_log_part_from(from, answer.body); };
  ask(RequestKind::follow, {from, bounded(max_bytes), wait}, timeout, decode, std::move(done));
}

// The hosts take a request that does not ask for splits as the sign.
void RemoteSource::announce() {
  connector_->call(
      {.kind = RequestKind::follow, .body = encode_body(FollowRequest{after_every_log, 1}), .group = group_},
      std::chrono::seconds(10), [](const Result<Answer>&) {});
}

void RemoteSource::hold(const std::string& name, Index from, Duration timeout, Completion<void> done) {
  ask(
      RequestKind::hold, {.from = from, .name = name}, timeout, [](const Answer&) { return Result<void>(); },
      std::move(done));
}

void RemoteSource::read_snapshot(SnapshotPlace place, Index needed, std::size_t max_bytes, Duration timeout,
                                 Completion<SnapshotBytes> done) {
  const auto decode = [place](const Answer& answer) -> Result<SnapshotBytes> {
    auto piece = decode_snapshot_bytes(answer.body);
    if (piece && piece->place.offset != 0 && piece->place != place)
      return fail(ErrorCode::corrupt, "the server has sent another piece of a snapshot than it was asked for");
    return piece;
  };
  ask(RequestKind::snapshot, {.from = needed, .max_bytes = bounded(max_bytes), .snapshot = place}, timeout, decode,
      std::move(done));
}

}  // namespace keel::client
