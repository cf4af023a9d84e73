#include "node/follow/hold_requests.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace keel {

void HoldRequests::hold(std::string consumer, Index from, Duration timeout, Completion<void> done) {
  if (auto valid = validate_consumer_name(consumer); !valid) return node.refuse(std::move(done), valid.error());
  if (node.runs() && !has_level_two(raft)) {
    // A node that is not ready may not have heard of the cluster's level yet.
    const Error old{ErrorCode::wrong_version,
                    "named consumers need format level 2: raise it with `keelctl settings format_level=2`"};
    return node.refuse(std::move(done), health.why_not_ready().value_or(old));
  }
  auto answer = [done = std::move(done)](Result<Applied> applied) mutable {
    if (applied) return done({});
    if (applied.error().code == ErrorCode::too_large) {
      applied.error().message = fmt::format(
          "no room for another named consumer: a cluster has at most {}, and their names must fit max_entry_bytes; "
          "release one",
          max_consumer_names);
    }
    done(std::unexpected(std::move(applied).error()));
  };
  submitter.submit_own(
      encode_hold_table({{std::move(consumer), from}}),
      {.kind = EntryKind::hold, .deadline = node.now() + std::min<Duration>(timeout, std::chrono::years(1))},
      std::move(answer));
}

void HoldRequests::run() {
  const Index latest = holds.latest_entry();
  if (latest == Index() || latest > shelf.newest_sent() || raft.role() != RoleName::leader) return;
  const std::vector<std::byte> no_change = encode_hold_table({});
  if (space.check_command(EntryKind::hold, no_change)) return;
  (void)proposer.propose(EntryKind::hold, Payload::copy_of(no_change), {}, std::nullopt);  // or in a later turn
}

}  // namespace keel
