#pragma once

#include <atomic>
#include <cstdint>
#include <set>

#include "hosts/formats/records.hpp"
#include "hosts/ranges/range_index.hpp"
#include "keel/port/simple_machine.hpp"
#include "keel/raft/raft.hpp"

namespace keel::multi {

// The state machine that all hosts replicate: which groups there are, where each should be, and what is unfinished. It
// only says what should be. Each host makes its own replicas agree (ReplicaReconciler), and each leader its group
// (ChangeDriver).
class Catalogue final : public SimpleMachine {
 public:
  static constexpr std::size_t max_data_bytes = 1u << 10;
  static constexpr std::size_t max_ids = 1'000'000;  // limit on group ids, including those of removed groups
  static constexpr std::size_t max_refusals = 64;

  // `changed` is called from `execute` and `load`.
  explicit Catalogue(std::function<void()> changed = {}) : changed_(std::move(changed)) {}

  Reply execute(const Command& command) override;
  [[nodiscard]] std::optional<std::string> save() const override { return encode_record(state_); }
  bool load(std::string_view state) override;
  [[nodiscard]] bool frees_space(ByteView command) const override;

  // Decodes a reply of `execute`.
  [[nodiscard]] static Result<void> result_in(const Reply& reply);

  // Returns the request that aborts the split or the import that has created this group.
  [[nodiscard]] static Request refusal(const Origin& origin, const Error& why);

  [[nodiscard]] const Listings& state() const { return state_; }
  [[nodiscard]] const Listing* find(GroupId group) const;
  // The group that this unborn import is to replace; null if there is none.
  [[nodiscard]] const Listing* replaced_by(const Listing& imported) const;
  // A neighbour that could be merged with this range now; null if there is none.
  [[nodiscard]] const Listing* empty_neighbour_of(const Listing& range) const;
  // How many groups there are, without those that were merged.
  [[nodiscard]] std::size_t count_in_use() const { return state_.groups.size() - merged_; }
  [[nodiscard]] const RangeIndex& ranges() const { return ranges_; }
  [[nodiscard]] SplitOutcome outcome_of(GroupId child, Index created) const;
  [[nodiscard]] bool has_refused(NodeId host, GroupId child) const;
  // Error: `conflict` if a group needs one of these hosts.
  [[nodiscard]] Result<void> check_removal(const Hosts& hosts) const;
  // Error: `conflict` if the request would give a replica to a host that is being removed.
  [[nodiscard]] Result<void> check_not_retired(const Request& request) const;
  [[nodiscard]] Error why_missing(GroupId group) const;
  [[nodiscard]] const std::set<GroupId>& changing() const { return changing_; }
  // The groups whose holders may have changed since the last call.
  [[nodiscard]] std::set<GroupId> take_touched() { return std::exchange(touched_, {}); }

 private:
  Result<void> carry_out(const Request& request);
  void enrol(NodeId host, std::uint64_t log);
  Result<void> retire(const Hosts& hosts);
  void confirm_removal(const Request& request);
  void declare(const Request& request);
  Result<void> announce(const Request& request);
  Result<void> change_placement(const Request& request);
  [[nodiscard]] Result<void> check_planned(const Request& request) const;
  Result<void> create(const Request& request, Hosts founders);
  Result<void> import_backup(const Request& request);
  Result<void> begin_replacing(Request request);
  Result<void> split(const Request& request);
  Result<void> move(Listing& listing, NodeId from, NodeId to);
  Result<void> remove(const Listing& listing);
  void born(Listing& child, const Request& request);
  void finish_birth(Listing& child);
  void refuse(const Listing& child, const Request& request);
  Result<void> begin_merge(const Request& request);
  void count_empty_replica(Listing& child, const Request& request);
  void finish_merge(Listing& child);
  void end_merge(const Origin& child, Emptiness of_parents);
  void record_removal(GroupId id);
  void erase(GroupId id);
  void end_split(GroupId parent);
  void touch(const Listing& listing);

  const std::function<void()> changed_;
  Listings state_;
  RangeIndex ranges_;
  std::size_t merged_ = 0;   // listings with Emptiness::merged
  std::uint32_t level_ = 0;  // the format level of the command that is being executed
  // Replaces Listings::removed_origins below format level 3, whose snapshots have no such field.
  std::map<GroupId, Index> unsaved_origins_;
  std::set<GroupId> changing_;
  std::set<GroupId> touched_;
};

// Errors: `invalid`, or `wrong_version` at this format level, for the request's `min_election_voters`.
[[nodiscard]] Result<void> check_floor(const Request& request, std::uint32_t level);

// The format level of a cluster of hosts, which is that of its catalogue, and at least 4. No group gets a higher one:
// the members of a group do not know all hosts that it may move to, nor whether the operator still wants a way back to
// an older version.
class HostsFormat {
 public:
  // Call on the host's executor. Only a committed level counts, because an uncommitted one may still be rolled back.
  void follow(const Raft& catalogue) {
    const Configurations& known = catalogue.configurations();
    if (catalogue.commit() >= known.current_index() && known.current()->format_level > level_)
      level_ = static_cast<std::uint16_t>(known.current()->format_level);
  }
  // Any thread may read the level. After a start it may lag behind the catalogue's.
  [[nodiscard]] std::uint16_t level() const { return level_; }

 private:
  std::atomic<std::uint16_t> level_ = oldest_served_format;  // to which every leader raises the catalogue
};

}  // namespace keel::multi
