#include "hosts/catalogue/host_versions.hpp"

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

// Each start replaces the record, because the program may be an older one now. That of a program without versions is always
// the same, so its starts write nothing.
Program HostVersions::record() const {
  if (has_versions_) return own_;
  const bool has_classes = own_.has_classes() || (needs_.options.make_machine && needs_.reconciler.has_old_replicas());
  return has_classes ? Program{.versions = {{Program::any_class, 1}}} : Program();
}

void HostVersions::announce() {
  if (needs_.executor.now() < next_announcement_) return;
  if (!has_versions_ && !needs_.reconciler.splits().has_caught_up()) return;
  const NodeId self = needs_.links.self();
  const auto& programs = needs_.catalogue.state().programs;
  const Program program = record();
  if (programs.contains(self) ? programs.at(self) == program : program.versions.empty()) return;
  next_announcement_ = Instant::max();
  const Request request{.kind = Request::Kind::announce, .from = self, .data = encode_record(program)};
  needs_.catalogue_calls.submit(encode_record(request), CallOptions().timeout, [this](const Result<Applied>&) {
    next_announcement_ = needs_.executor.now() + needs_.options.heartbeat_interval;
  });
}

VersionTable HostVersions::make_table() const {
  VersionTable table{.is_current = needs_.reconciler.splits().has_caught_up(), .own = own_};
  if (!table.is_current) return table;
  const Listings& state = needs_.catalogue.state();
  for (const auto& [host, peer] : needs_.links.peers()) {
    const Program* const program = state.programs.contains(host) ? &state.programs.at(host) : nullptr;
    if (program != nullptr && (peer.last.run == 0 || peer.last.run == program->run))
      table.others.emplace(host, *program);
    if (peer.is_up) continue;
    if (program == nullptr || !program->has_classes()) table.untried_with_classes.push_back(host);
    if (!state.logs.contains(host)) table.untried_with_ranges.push_back(host);
  }
  for (const GroupId id : needs_.catalogue.changing()) {
    const Listing& listing = *needs_.catalogue.find(id);
    if (listing.origin.founders.size() < listing.voters.size()) table.imports.emplace(id, listing.voters);
  }
  return table;
}

}  // namespace keel::multi
