#pragma once

#include <functional>
#include <memory>
#include <set>

#include "hosts/replicas/hosted_group.hpp"

namespace keel::multi {

// What a host tells its loops about the versions of state machines.
struct VersionTable {
  bool is_current = false;  // the catalogue has been read since this host's start
  Program own = {};
  std::map<NodeId, Program> others = {};
  std::map<GroupId, Hosts> imports = {};  // the voters of imported groups that may lack some of them
  // The hosts that are down, and whose versions were never recorded.
  Hosts untried_with_classes = {};
  Hosts untried_with_ranges = {};

  bool operator==(const VersionTable&) const = default;
};

// Reports the versions of one loop's state machines, and tells its groups those on the other hosts. Lives on that loop.
class LoopVersions {
 public:
  // `report` gets each new pair of a kind and a version, as in Program.
  using Report = std::function<void(std::uint64_t kind, std::uint32_t version)>;
  LoopVersions(const HostedGroups& groups, Report report) : groups_(groups), report_(std::move(report)) {}

  // Call this when the replica has started, before its first turn.
  void add(HostedGroup& group);
  void set_table(std::shared_ptr<const VersionTable> table);

 private:
  void inform(HostedGroup& group) const;

  const HostedGroups& groups_;
  const Report report_;
  std::set<std::pair<std::uint64_t, std::uint32_t>> reported_;
  std::shared_ptr<const VersionTable> table_ = std::make_shared<const VersionTable>();
};

}  // namespace keel::multi
