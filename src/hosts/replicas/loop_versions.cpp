#include "hosts/replicas/loop_versions.hpp"

#include <algorithm>
#include <typeinfo>

#include "core/wire/checksum.hpp"

namespace keel::multi {
namespace {

// A program may have several classes of machines, each with versions of its own.
std::uint64_t kind_of_machine(const HostedGroup& group) {
  if (group.is_range()) return Program::ranges;
  const StateMachine& machine = group.machine().own();
  return std::max(wire::checksum_of(bytes_in(typeid(machine).name())), Program::ranges + 1);
}

bool may_be_imported(const Label& label) {
  return label.origin.founders.size() == 1 && (label.needs_other_voters || !label.is_founder());
}

}  // namespace

void LoopVersions::add(HostedGroup& group) {
  const std::uint64_t kind = kind_of_machine(group);
  const std::uint32_t version = group.shared_node()->machine_version();
  if (reported_.size() > Program::max_kinds) reported_.clear();
  if (reported_.emplace(kind, version).second) report_(kind, version);
  inform(group);
}

void LoopVersions::set_table(std::shared_ptr<const VersionTable> table) {
  table_ = std::move(table);
  for (const auto& [id, group] : groups_)
    inform(*group);
}

void LoopVersions::inform(HostedGroup& group) const {
  const Raft* const raft = group.raft();
  if (raft == nullptr) return;
  const std::uint32_t own = group.shared_node()->machine_version();
  if (own <= raft->configurations().at(std::max(raft->commit(), Index(1)))->used_version()) return;
  VersionsOfHosts hosts{.may_expect_more = !table_->is_current && may_be_imported(group.label())};
  if (table_->imports.contains(group.id())) hosts.expected = table_->imports.at(group.id());
  const std::uint64_t kind = kind_of_machine(group);
  const bool follows_kind = table_->own.version_of(kind) == own;
  for (const auto& [host, program] : table_->others) {
    const std::uint32_t version = std::max(follows_kind ? program.version_of(kind) : 1,
                                           group.is_range() ? 1 : program.version_of(Program::any_class));
    if (version > 1) hosts.recorded[host] = version;
  }
  hosts.untried = group.is_range() ? table_->untried_with_ranges : table_->untried_with_classes;
  group.shared_node()->set_versions_of_hosts(std::move(hosts));
}

}  // namespace keel::multi
