#pragma once

#include <optional>

#include "sim/groups/random/host_site.hpp"

namespace keel::sim {

// A group as some host's catalogue has listed it.
struct ListedGroup {
  GroupInfo info;
  std::vector<std::uint64_t> voters;
  std::vector<std::string> keys;  // ascending; the first is GroupInfo::data
};

// Creates, splits, moves and removes the groups of a run. A new group 7 has the keys "7a" to "7h", which splits pass
// on.
class GroupOperator {
 public:
  // A change that has begun. Empty until it is answered.
  using Pending = std::shared_ptr<std::optional<Result<void>>>;
  static constexpr Duration patience = std::chrono::seconds(30);

  explicit GroupOperator(HostSite& site) : site_(site) {}

  // Sends no requests to these hosts, until the next call of `avoid`.
  void avoid(std::set<std::uint64_t> hosts) { avoided_ = std::move(hosts); }

  // The groups in the catalogue of some running host, without the unborn children of splits.
  std::vector<ListedGroup> groups();
  std::optional<ListedGroup> any_group();
  bool can_split(const ListedGroup& group);
  // A group of three voters that can be split; a new one if there is none. The hosts must have settled.
  ListedGroup splittable_group();
  // A random host that is not a voter of the group, or 0 if every host is a voter.
  std::uint64_t host_outside(const ListedGroup& group);
  [[nodiscard]] std::uint64_t next_id() const { return last_id_ + 1; }

  // Each of the following changes is requested from a running host.
  Pending create();
  Pending create_on(std::vector<std::uint64_t> voters);
  Pending split(const ListedGroup& group, Duration timeout = patience);
  Pending move(const ListedGroup& group, GroupMove move, Duration timeout = patience);
  Pending remove(const ListedGroup& group);
  void begin_any_change();

  Result<void> result_of(const Pending& change);
  void must_succeed(std::string_view what, const Pending& change);
  // Like HostSite::settle, but also waits until every change is answered.
  void settle();

 private:
  using Call = std::function<void(multi::Management&, Completion<void>)>;
  Pending begin(std::string_view kind, const std::string& details, std::vector<std::uint64_t> hosts, const Call& call);

  HostSite& site_;
  Random& random_ = site_.random();
  std::set<std::uint64_t> avoided_;
  std::uint64_t last_id_ = 0;
  std::size_t unanswered_ = 0;
};

}  // namespace keel::sim
