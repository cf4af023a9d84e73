#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "keel/base/error.hpp"
#include "keel/base/ids.hpp"
#include "keel/base/seed.hpp"
#include "keel/base/time.hpp"
#include "keel/raft/event.hpp"
#include "keel/raft/settings.hpp"

namespace keel {

// Timeouts and limits of the protocol. `validate` checks them.
struct RaftOptions {
  // This node's id. A Replica sets it.
  NodeId id{};
  // The id of the Raft group, which every message carries. A Host sets it; a single group leaves it at 0.
  GroupId group{};
  // Seeds all randomness in the protocol, mainly the election timeouts. The node id is mixed in, so nodes that are
  // given the same seed by mistake still get different timeouts. Set it to repeat a test exactly.
  Seed seed = Seed::draw();

  // A follower campaigns if it hears no leader for a random time in [election_timeout, 2 × election_timeout).
  Duration election_timeout = std::chrono::milliseconds(1000);
  // How often a leader sends heartbeats: at most a third of the election timeout.
  Duration heartbeat_interval = std::chrono::milliseconds(100);
  // A leader steps down if one of its own writes takes this long, and no node campaigns while its disk hangs like this.
  // 0 disables the check; at most one hour.
  Duration write_stall_timeout = std::chrono::milliseconds(4000);

  // With leases, a leader serves ReadLevel::lease without asking its followers. They promise for this long after a
  // heartbeat not to elect another leader, so a longer lease than the election timeout delays elections. After a
  // restart a node votes for nobody during this time. 0: no leases; at most one minute.
  // All members must know it, so only ClusterSettings can set it; a value given to a node is ignored.
  Duration lease{};

  // Pre-votes (thesis 9.6). Should be used with check_quorum: followers that hear a leader grant no pre-vote, so a
  // leader that can send but not receive would otherwise keep its role and commit nothing. Even if this is off, a node
  // asks for pre-votes once it has been refused for five terms because it lacks entries.
  bool pre_vote = true;
  bool check_quorum = true;  // the leader steps down if it does not hear from a quorum (thesis 6.2)
  bool stickiness = true;    // ignore vote requests while a leader is heard (thesis 4.2.3); needs check_quorum
  // A candidate that sees that nobody can win the election retries before its election timeout.
  bool split_vote_detection = true;
  bool eager_commit = true;  // send the new commit index at once, or within 2 ms from a busy Replica
  // A command that is proposed while the leader writes to its disk must wait for the next write, and on followers with
  // the same disks too. So it may as well be sent later, together with others: when that write ends, 64 KiB have
  // gathered, or the write has taken this long. With many independent clients that saves most messages. It delays
  // commits only where the followers' disks are faster than the leader's. 0: commands are sent at once; at most 100 ms.
  Duration max_append_delay{};

  // The size of the largest command, at most 64 MiB. A larger command fails with `too_large`.
  std::size_t max_entry_bytes = 8u << 20;
  // The maximum size of the entries in one append message. A single entry always fits.
  std::size_t max_append_bytes = 1u << 20;
  // The maximum number of entries in one append message.
  std::size_t max_append_entries = 4096;
  std::size_t max_inflight_messages = 64;  // unacknowledged messages per peer
  // Keep this, plus what a node may forward, below the transport's queue limit per peer: when that queue overflows, the
  // transport drops all of it and the peer must be probed again.
  std::size_t max_inflight_bytes = 32u << 20;
  // Proposed entries that are not yet both committed and durable here; they must stay in memory. Above this limit
  // `propose` fails with `overloaded`.
  std::size_t max_uncommitted_bytes = 128u << 20;
  std::size_t log_cache_bytes = 64u << 20;  // memory for entries that are already committed and durable
  // How many reads may wait for the leader's confirmation. Further ones fail with `overloaded`.
  std::size_t max_pending_reads = 65536;

  // Which events are reported: one bit for each alternative of RaftEvent.
  EventMask events = all_events;

  // A log that ends in an interrupted write (LogEnd::torn) may instead be damaged, and lack acknowledged entries. If an
  // election depends on such a node while other voters are absent, it waits this long for them, from the moment a
  // majority is there. Longer is safer; shorter brings service back sooner after a power cut that some members do not
  // survive.
  // Unset: 15 election timeouts. 0: no waiting; at most one day.
  std::optional<Duration> absent_member_wait = {};
  // Followers may hold back appends for any time, as they do while they fetch data that is kept outside the log. Then
  // their silence alone does not make a leader give way. A Node with an AppendGate sets it.
  bool peers_hold_appends = false;
};

// Fails with `invalid` and names the field, its value and the allowed range.
[[nodiscard]] Result<void> validate(const RaftOptions& options);

// Calls `visit(name, setting, option)` for each setting, with the option that it replaces. The order is part of the
// wire and disk formats: add new ones at the end.
template <class Settings, class Options, class Visitor>
void for_each_setting(Settings& settings, Options& options, Visitor visit) {
  visit("election_timeout", settings.election_timeout, options.election_timeout);
  visit("heartbeat_interval", settings.heartbeat_interval, options.heartbeat_interval);
  visit("write_stall_timeout", settings.write_stall_timeout, options.write_stall_timeout);
  visit("pre_vote", settings.pre_vote, options.pre_vote);
  visit("eager_commit", settings.eager_commit, options.eager_commit);
  visit("max_uncommitted_bytes", settings.max_uncommitted_bytes, options.max_uncommitted_bytes);
  visit("lease", settings.lease, options.lease);
}

// A node's own options with the cluster's settings in their place. A heartbeat interval that does not fit the cluster's
// election timeout is shortened to a third of it.
[[nodiscard]] RaftOptions with_settings(RaftOptions own, const ClusterSettings& settings);

}  // namespace keel
