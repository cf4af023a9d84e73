#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "hosts/catalogue/management.hpp"
#include "hosts/ranges/name_keeper.hpp"

namespace keel::multi {

// Has empty ranges merged, so that ascending keys with retention do not leave ever more of them. Lives on the host's
// executor.
//
// Two empty neighbours are replaced by a new group, which begins empty. So no range ever gains keys, no key is copied,
// and the new range shares no key space with the garbage of the old ones. The steps are those of a split:
//
//   1. The leader of an empty range reports that. When two neighbours are reported, the catalogue lists their child.
//   2. Each parent's leader appends a split entry. There each replica pauses, and says whether it is still empty.
//   3. With a majority of both parents, the merge is made: the parents refuse all keys, and each founder creates the
//      child. A single key or timer, or a timeout, refuses the merge, and the parents go on as they were.
//   4. The parents stay for a while, to answer repeated commands and to send consumers on. Then they are removed.
//
// The leader of a range that somebody follows by its id takes no part in steps 1 and 2: see FollowMark.
class RangeMerger {
 public:
  static constexpr std::size_t looks_per_tick = 64;
  // With more merged groups, no consumer keeps them: a name that nobody releases would keep ever more.
  static constexpr std::size_t most_kept_for_consumers = 256;

  struct Needs : HostView {
    Management& management;
    const NameKeeper& names;
    std::function<void(LogLevel, const std::string&)> log;
  };
  explicit RangeMerger(Needs needs) : needs_(std::move(needs)) {}

  // Call once per heartbeat interval.
  void tick();
  // Removes the merged groups that would have no majority without these hosts, which are down and about to be removed.
  // Such a group cannot move, and has no keys to recover.
  void remove_stranded(const Hosts& hosts, Duration timeout, Completion<void> done);

 private:
  // What the leader's loop has last found out about a range.
  struct Usage {
    std::uint64_t written = 0;            // RangeProgress::bytes
    Instant written_at = Instant::min();  // when that was first seen. A range that never had a key need not wait
    Index probed = {};                    // RangeProgress::applied at the last search for a key
    Instant probed_at = Instant::min();
    bool is_empty = false;  // as of `probed`
    Index on_all = {};      // the last entry that every replica is known to have
  };
  struct Watch {
    Usage usage = {};
    Instant next_look = Instant::min();
    bool was_merged = false;
    bool has_warned = false;
  };

  static void probe(HostedGroup& leader, Usage usage, Duration patience, Completion<Usage> done);
  void look(const HostedGroup& replica);
  void report_if_empty(GroupId id, const Usage& usage);
  [[nodiscard]] bool is_safe_to_merge(const Listing& range, Index on_all) const;
  void remove_if_unused(const Listing& merged, Watch& watch);
  [[nodiscard]] Duration patience() const;

  const Needs needs_;
  std::map<GroupId, Watch> watches_;
  GroupId looked_at_;  // 0 between two passes over the replicas
  Instant next_pass_ = Instant::min();
};

}  // namespace keel::multi
