#include "node/consumers/hold_requests.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace keel {
namespace {

// Only the leader is sure of the format level, and it sends only an error code.
Error explain_refused_hold(const Error& why) {
  if (why.code == ErrorCode::wrong_version) {
    return {ErrorCode::wrong_version,
            "named consumers need format level 2: raise it with `keelctl settings format_level=2`"};
  }
  if (why.code != ErrorCode::too_large) return why;
  return {why.code,
          fmt::format("no room for another named consumer: a cluster has at most {}, and their names must fit "
                      "max_entry_bytes; release one",
                      max_consumer_names)};
}

}  // namespace

void HoldRequests::hold(std::string consumer, Index from, Duration timeout, Completion<void> done) {
  if (auto valid = validate_consumer_name(consumer); !valid) return node.refuse(std::move(done), valid.error());
  auto answer = [done = std::move(done), has_time = timeout > Duration()](const Result<Applied>& applied) mutable {
    if (applied) return done({});
    done(std::unexpected(has_time ? explain_refused_hold(applied.error()) : applied.error()));
  };
  submitter.submit_own(
      encode_hold_table({{std::move(consumer), from}}),
      {.kind = EntryKind::hold, .deadline = node.now() + std::min<Duration>(timeout, std::chrono::years(1))},
      std::move(answer));
}

// Appends the table again after a snapshot was sent. From format level 3 on this is not needed, because the snapshot's
// offer carries the table.
bool HoldRequests::is_table_due() const {
  const Index latest = holds.latest_entry();
  if (latest == Index() || latest > snapshot_set.newest_sent() || raft.role() != RoleName::leader) return false;
  return raft.configurations().current()->format_level < format_with_histories;
}

void HoldRequests::run() {
  if (!is_table_due()) return;
  const std::vector<std::byte> no_change = encode_hold_table({});
  if (space.check_command(EntryKind::hold, no_change)) return;
  // If the proposal is refused, a later turn retries.
  (void)proposer.propose(EntryKind::hold, Payload::copy_of(no_change), {}, std::nullopt);
}

}  // namespace keel
