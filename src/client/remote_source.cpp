#include "client/remote_source.hpp"

#include <algorithm>
#include <utility>

namespace keel::client {
namespace {

std::uint32_t bounded(std::size_t max_bytes) {
  return static_cast<std::uint32_t>(std::min(max_bytes, max_batch_bytes));
}

}  // namespace

template <class T, class Decode>
void RemoteSource::ask(RequestKind kind, const FollowRequest& request, Duration timeout, Decode decode,
                       Completion<T> done) {
  connector_->call({.kind = kind, .body = encode_body(request), .group = group_}, timeout,
                   [decode, done = std::move(done)](Result<Answer> answer) mutable {
                     done(answer ? decode(answer->body) : Result<T>(std::unexpected(std::move(answer).error())));
                   });
}

void RemoteSource::read(Index from, std::size_t max_bytes, Duration wait, Duration timeout, Completion<LogPart> done) {
  const auto decode = [from](std::string_view body) -> Result<LogPart> {
    auto part = decode_log_part(body);
    if (part && (part->next < from || (!part->commands.empty() && part->commands.front().index < from)))
      return fail(ErrorCode::corrupt, "the server has sent earlier commands than it was asked for");
    return part;
  };
  ask(RequestKind::follow, {from, bounded(max_bytes), wait}, timeout, decode, std::move(done));
}

void RemoteSource::hold(const std::string& name, Index from, Duration timeout, Completion<void> done) {
  ask(
      RequestKind::hold, {.from = from, .name = name}, timeout, [](std::string_view) { return Result<void>(); },
      std::move(done));
}

void RemoteSource::read_snapshot(SnapshotPlace place, Index needed, std::size_t max_bytes, Duration timeout,
                                 Completion<SnapshotBytes> done) {
  const auto decode = [place](std::string_view body) -> Result<SnapshotBytes> {
    auto piece = decode_snapshot_bytes(body);
    if (piece && piece->place.offset != 0 && piece->place != place)
      return fail(ErrorCode::corrupt, "the server has sent another piece of a snapshot than it was asked for");
    return piece;
  };
  ask(RequestKind::snapshot, {.from = needed, .max_bytes = bounded(max_bytes), .snapshot = place}, timeout, decode,
      std::move(done));
}

}  // namespace keel::client
