#pragma once

#include <filesystem>
#include <optional>

#include "sim/groups/random/host_site.hpp"

namespace keel::sim {

// A group as some host's catalogue has listed it.
struct ListedGroup {
  GroupInfo info;
  std::vector<std::uint64_t> voters;
  std::vector<std::string> keys;  // ascending; the first is GroupInfo::data
  std::optional<KeyRange> range = {};

  [[nodiscard]] GroupKind kind() const { return kind_of_key(keys.front()); }
};

// Creates, splits, moves and removes the groups of a run. A new range 7 has the keys "r7a" to "r7h", which splits
// pass on.
class GroupOperator {
 public:
  // A change that has begun. Empty until it is answered.
  using Pending = std::shared_ptr<std::optional<Result<void>>>;
  static constexpr Duration patience = std::chrono::seconds(30);

  explicit GroupOperator(HostSite& site) : site_(site) {}

  // Sends no requests to these hosts, until the next call of `avoid`.
  void avoid(std::set<std::uint64_t> hosts) { avoided_ = std::move(hosts); }
  // Names this host as a voter of no further new group.
  void set_leaving(std::uint64_t id) { leaving_ = id; }

  // The groups in the catalogue of some running host, without the unborn children of splits.
  std::vector<ListedGroup> groups();
  std::optional<ListedGroup> any_group();
  // The key must not have been removed.
  ListedGroup group_with(const std::string& key);
  bool can_split(const ListedGroup& group);
  // A group of three voters that can be split; a new one if there is none. The hosts must have settled.
  ListedGroup splittable_group(std::optional<GroupKind> kind = {});
  // A random host that is not a voter of the group, or 0 if every host is a voter.
  std::uint64_t host_outside(const ListedGroup& group);
  [[nodiscard]] std::uint64_t next_id() const { return last_id_ + 1; }

  // Each of the following changes is requested from a running host.
  Pending create(std::optional<GroupKind> kind = {});
  Pending create_on(std::vector<std::uint64_t> voters, std::optional<GroupKind> kind = {});
  Pending import_backup(const NewGroup& group, const std::filesystem::path& file);
  Pending recover(const ListedGroup& group, std::uint64_t survivor);
  Pending split(const ListedGroup& group, Duration timeout = patience);
  // The child of the range gets an id that counts as automatic, so it can be merged.
  Pending split_like_a_host(const ListedGroup& group, const std::string& key);
  Pending move(const ListedGroup& group, GroupMove move, Duration timeout = patience);
  Pending remove(const ListedGroup& group);
  void begin_any_change();
  // While this is false, `begin_any_change` does nothing.
  void allow_any_change(bool is_allowed) { may_change_ = is_allowed; }
  // Begins a check of a group's replicas, or a backup that nobody reads.
  void begin_any_scan();
  [[nodiscard]] bool has_unread_backup(std::uint64_t group) const { return unread_backups_.contains(group); }
  // Pauses or resumes placement and automatic splits, by the end of the next `settle` at the latest.
  void set_automation_paused(bool is_paused);

  Result<void> result_of(const Pending& change);
  void must_succeed(std::string_view what, const Pending& change);
  // Like HostSite::settle, but also waits until every change is answered.
  void settle();

 private:
  using Call = std::function<void(multi::HostParts&, Completion<void>)>;
  Pending begin(std::string_view kind, const std::string& details, std::vector<std::uint64_t> hosts, const Call& call);

  HostSite& site_;
  Random& random_ = site_.random();
  std::set<std::uint64_t> avoided_;
  std::set<std::uint64_t> unread_backups_;
  std::uint64_t leaving_ = 0;
  std::uint64_t last_id_ = 0;
  std::size_t unanswered_ = 0;
  bool is_automation_paused_ = false;
  bool may_change_ = true;
};

}  // namespace keel::sim
