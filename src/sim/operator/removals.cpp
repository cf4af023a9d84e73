// Servers that start again after their removal.
#include <algorithm>

#include "sim/operator/steps.hpp"

namespace keel::sim {
namespace {

void expect_to_stay_out(Operator& admin, Server& removed) {
  admin.switch_on(removed);
  admin.expect_never_ready(removed);
  for (const Server* member : admin.members()) {
    const auto report = admin.console().status(*member);
    if (report && report->leader == report->id &&
        std::ranges::count(report->members, removed.id().value(), &MemberReport::id) > 0)
      admin.site().fail("membership", removed.name() + " was removed, and is a member again");
  }
}

}  // namespace

void restart_removed(Operator& admin, Server& removed) {
  removed.switch_off();
  if (admin.random().chance(0.5)) {
    expect_to_stay_out(admin, removed);
    return admin.site().journal().count("operator: removed servers restarted with their data");
  }
  const std::uint64_t id = removed.id().value();
  ReplicaOptions options{.cluster = admin.cluster(), .id = id, .members = {{id, removed.address()}}, .directory = {}};
  options.join_through = {admin.any_member().address(port_for_admin)};
  Server& emptied = admin.new_server(removed.host(), std::move(options), Purpose::stray);
  expect_to_stay_out(admin, emptied);
  emptied.switch_off();
  admin.site().journal().count("operator: removed servers restarted without their data");
}

}  // namespace keel::sim
