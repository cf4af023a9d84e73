#include "server/multi/host_versions.hpp"

#include "keel/port/call_options.hpp"

namespace keel::multi {

HostVersions::HostVersions(const Needs& needs) : needs_(needs) {
  if (needs.options.machine_version != 0) note(Program::any_class, needs.options.machine_version);
  if (needs.options.ranges) note(Program::ranges, needs.options.ranges->versions.machine_version);
}

void HostVersions::note(std::uint64_t kind, std::uint32_t version) {
  has_versions_ = has_versions_ || version > 1;
  if (kind != Program::ranges && version < own_.version_of(Program::any_class))
    own_.versions[Program::any_class] = version;  // the option has promised too much
  if (own_.versions.size() < Program::max_kinds) own_.versions.try_emplace(kind, version);
  if (own_.versions.contains(kind) && own_.versions.at(kind) != version) own_.versions[kind] = 1;
}

void HostVersions::run() {
  own_.run = needs_.links.run();
  announce();
  if (!has_versions_) return;
  VersionTable table = make_table();
  if (table_ != nullptr && table == *table_) return;
  table_ = std::make_shared<const VersionTable>(std::move(table));
  needs_.loops.tell_all([shared = table_](GroupLoop& loop) { loop.versions().set_table(shared); });
}

// Each start replaces the record, because the program may be an older one now.
void HostVersions::announce() {
  const NodeId self = needs_.links.self();
  const auto& programs = needs_.catalogue.state().programs;
  const bool is_recorded = programs.contains(self) ? programs.at(self) == own_ : !has_versions_;
  if (is_recorded || needs_.format.level() < format_with_host_facts || needs_.executor.now() < next_announcement_)
    return;
  next_announcement_ = Instant::max();
  const Request request{
      .kind = Request::Kind::announce, .from = self, .data = encode_record(has_versions_ ? own_ : Program())};
  needs_.catalogue_calls.submit(encode_record(request), CallOptions().timeout, [this](const Result<Applied>&) {
    next_announcement_ = needs_.executor.now() + needs_.options.heartbeat_interval;
  });
}

VersionTable HostVersions::make_table() const {
  VersionTable table{.is_current = needs_.reconciler.splits().has_caught_up(), .own = own_};
  if (!table.is_current) return table;
  for (const auto& [host, program] : needs_.catalogue.state().programs) {
    const auto peer = needs_.links.peers().find(host);
    if (peer == needs_.links.peers().end()) continue;
    const bool has_restarted = peer->second.last.run != 0 && peer->second.last.run != program.run;
    if (!has_restarted) table.others.emplace(host, program);
  }
  for (const GroupId id : needs_.catalogue.changing()) {
    const Listing& listing = *needs_.catalogue.find(id);
    if (listing.origin.founders.size() < listing.voters.size()) table.imports.emplace(id, listing.voters);
  }
  return table;
}

}  // namespace keel::multi
