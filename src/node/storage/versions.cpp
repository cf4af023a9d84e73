#include "node/storage/versions.hpp"

#include <algorithm>
#include <string>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "node/state/call_machine.hpp"
#include "runtime/machine/recipe_marks.hpp"
#include "runtime/machine/session_table.hpp"

namespace keel {
namespace {

bool is_skipped_in(const Configuration& configuration, Index index) {
  return std::ranges::binary_search(configuration.skipped, index);
}

}  // namespace

Result<void> check_own_version(const Configuration& configuration, std::uint32_t version) {
  if (configuration.used_version() <= version) return {};
  return fail(ErrorCode::wrong_version,
              fmt::format("the cluster uses version {} of the state machine, and this program has version {}: start a "
                          "newer program on this node; its data is unchanged",
                          configuration.used_version(), version));
}

Versions::Versions(const VersionsNeeds& needs, std::uint32_t own)
    : VersionsNeeds(needs),
      own_(own),
      schema_(stack.schema == nullptr
                  ? nullptr
                  : std::make_unique<SchemaKeeper>(SchemaKeeperNeeds{node, applier, reports, state, stack}, own)),
      is_new_(options.start && !has_level_two(raft) && (own > 1 || schema_ != nullptr)) {}

bool Versions::keeps_schema() const {
  return schema_ != nullptr && raft.configurations().current()->format_level >= format_with_schemas;
}

Result<void> Versions::check_program() const {
  KEEL_TRY(check_own_version(*raft.configurations().current(), own_));
  return schema_ == nullptr ? Result<void>() : schema_->verdict();
}

void Versions::run() {
  if (is_new_ && !founding.is_in_progress() && !is_undecided()) is_new_ = false;
  if (held_at_ == Index() || (must_hold(held_at_) && applier.position() < held_at_)) return;
  held_at_ = {};
  applier.data_arrived();
}

const Configuration& Versions::committed_configuration() const {
  return *raft.configurations().at(std::max({raft.commit(), state.reported(), raft.log().base().index, Index(1)}));
}

void Versions::set_hosts(VersionsOfHosts hosts) {
  hosts_ = std::make_unique<const VersionsOfHosts>(std::move(hosts));
  if (raft.role() != RoleName::leader || version_to_record() == 0) return;
  node.steady().end();
  node.wake();
}

// The nodes that must have a version before the cluster rises to it. A minority that has never taken part, and of
// which nothing is known, is not waited for. If such a node comes with an older program, it fails: see `check_own_version`.
std::vector<NodeId> Versions::deciders() const {
  std::vector<NodeId> all = hosts_ == nullptr ? std::vector<NodeId>() : hosts_->expected;
  for (const Member& member : raft.configurations().current()->members)
    if (std::ranges::count(all, member.id) == 0) all.push_back(member.id);
  if (hosts_ == nullptr && keeps_schema()) {
    const Configuration& current = *raft.configurations().current();
    std::erase_if(all, [&](NodeId id) { return is_absent_founder(*current.find(id), current, reports); });
  }
  if (hosts_ == nullptr) return all;
  const auto is_unknown = [this](NodeId id) {
    const Member* const member = raft.configurations().current()->find(id);
    const bool has_taken_part = member != nullptr && member->directory != Incarnation();
    return !has_taken_part && version_of(id) == 0 && std::ranges::count(hosts_->untried, id) > 0;
  };
  if (2 * std::ranges::count_if(all, is_unknown) < std::ssize(all)) std::erase_if(all, is_unknown);
  return all;
}

// 0: not known.
std::uint32_t Versions::version_of(NodeId id) const {
  if (id == options.raft.id) return own_;
  const Member* const member = raft.configurations().current()->find(id);
  if (const MachineFacts* facts = member == nullptr ? nullptr : reports.of(*member)) return facts->version;
  return hosts_ != nullptr && hosts_->recorded.contains(id) ? hosts_->recorded.at(id) : 0;
}

// Members report their versions only once they have the format level, so that takes one more round trip. A founder that
// has died meanwhile is waited for until it counts as silent.
bool Versions::is_undecided() const {
  const Configuration& current = *raft.configurations().current();
  if (current.format_level < format_with_schemas || raft.is_asleep() || (knows_hosts() && schema_ == nullptr))
    return false;
  if (schema_ != nullptr && (schema_->is_first_due() || raft.commit() < raft.configurations().current_index()))
    return true;
  return version_to_record() != 0 || std::ranges::any_of(current.members, [this](const Member& member) {
           return member.directory != Incarnation() && reports.of(member) == nullptr && !reports.is_silent(member.id);
         });
}

// The cluster can rise to the lowest version of all members, once each version is known.
std::uint32_t Versions::version_to_record() const {
  const Configuration& current = *raft.configurations().current();
  const std::uint32_t recorded = schema_ == nullptr ? current.used_version() : current.machine_version;
  if (own_ <= recorded) return 0;
  if (hosts_ != nullptr && hosts_->may_expect_more) return 0;
  std::uint32_t lowest = own_;
  for (const NodeId id : deciders())
    lowest = std::min(lowest, version_of(id));
  return lowest > recorded ? lowest : 0;
}

// A typed machine's new version is only offered, unless the cluster is founded with it. Any other machine cannot say
// what its version adds, so a schema from an earlier release ends there.
void Versions::add_records(Records& due) const {
  const Configuration& current = *raft.configurations().current();
  const std::uint32_t higher = version_to_record();
  if (!keeps_schema() || (is_new_ && higher != 0 && current.schema.empty())) {
    due.machine_version = higher;
    if (higher != 0 && !current.schema.empty()) due.schema = "";
    return;
  }
  const std::uint32_t offered = higher != 0 ? higher : schema_->offered_version();
  if (offered != current.machine_version) due.offered_version = offered;
  due.schema = schema_->first_to_record();
}

std::optional<Error> Versions::check_command(EntryKind kind, ByteView command) {
  if (kind == EntryKind::session) return check_sessions();
  if (kind == EntryKind::hold || kind == EntryKind::split) return std::nullopt;
  if (has_recipe_mark(as_text(command))) return check_recipes();
  const auto needed = call_machine<std::uint32_t>([&] { return machine.version_needed_for(command); });
  if (!needed) return Error{ErrorCode::invalid, "the command was not appended: " + needed.error().message};
  if (*needed > 1) {
    if (auto refused = check_version(*needed)) return refused;
  }
  if (schema_ == nullptr || raft.role() != RoleName::leader) return std::nullopt;
  return schema_->admit(as_text(command), *needed);
}

// The machine has set the timer itself, so it is never refused for good.
Result<void> Versions::check_timer(std::string_view data) {
  if (schema_ == nullptr) return {};
  const std::optional<Error> refused = schema_->admit(data, 1);
  if (refused && refused->code == ErrorCode::no_leader) return std::unexpected(*refused);
  return {};
}

// A leader's own configuration counts at once: a command after it is committed only together with it.
std::optional<Error> Versions::check_version(std::uint32_t needed) const {
  const bool leads = raft.role() == RoleName::leader;
  const std::uint32_t version = (leads ? *raft.configurations().current() : committed_configuration()).used_version();
  if (needed <= version || (keeps_schema() && needed <= schema_->offered_version())) return std::nullopt;
  const auto refuse = [&](ErrorCode code, const std::string& why) {
    return Error{code,
                 fmt::format("the command needs version {} of the state machine, and the cluster has version {}: {}",
                             needed, version, why)};
  };
  const auto wait = [&] { return refuse(ErrorCode::no_leader, "it may be about to rise; try again"); };
  if (needed > own_) {
    const bool knows_it = schema_ != nullptr && needed <= schema_->newest_mark();
    return refuse(ErrorCode::wrong_version,
                  knows_it ? fmt::format("raise the version in TypedApi to {}, which is {} on this node", needed, own_)
                           : fmt::format("upgrade this node, which has version {}", own_));
  }
  if (founding.is_in_progress() || (!leads && !catch_up.is_caught_up())) return wait();
  if (!has_level_two(raft))
    return refuse(ErrorCode::wrong_version, "it can rise after `keelctl settings format_level=2`");
  for (const NodeId id : deciders()) {
    const std::uint32_t known = version_of(id);
    if (known != 0 && known < needed)
      return refuse(ErrorCode::wrong_version,
                    fmt::format("upgrade member {}, which has version {}", id.value(), known));
    if (known == 0 && (reports.is_silent(id) || !raft.cluster().is_member(id))) {
      return refuse(ErrorCode::wrong_version,
                    fmt::format("member {} has not reported its version; start it or remove it", id.value()));
    }
  }
  return wait();
}

// The table is that of the cluster only when this node has applied an entry of the current leader.
SessionSupport Versions::session_support() const {
  if (raft.configurations().current()->format_level >= format_with_default_sessions) return SessionSupport::yes;
  if (stack.sessions == nullptr || stack.sessions->is_in_use()) return SessionSupport::yes;
  const bool may_rise = founding.is_in_progress() || founding.required_level() >= format_with_default_sessions;
  const bool is_current = raft.leader() != nobody && raft.log().has({raft.term(), applier.applied()});
  return is_current && !may_rise ? SessionSupport::no : SessionSupport::not_known_yet;
}

std::optional<Error> Versions::check_sessions() const {
  const SessionSupport support = session_support();
  if (support == SessionSupport::yes) return std::nullopt;
  if (support == SessionSupport::no) return sessions_need_level_error();
  return Error{ErrorCode::no_leader, "this node is still catching up with its cluster; try again"};
}

std::optional<Error> Versions::check_recipes() const {
  if (!stack.has_recipes) return Error{ErrorCode::invalid, missing_recipes_error().message};
  if (raft.configurations().current()->format_level >= format_with_recipes) return std::nullopt;
  if (founding.is_in_progress() || (raft.role() != RoleName::leader && !catch_up.is_caught_up()))
    return Error{ErrorCode::no_leader, "the recipes wait until the cluster's format level is known; try again"};
  return Error{ErrorCode::wrong_version,
               "the recipes need format level 3: upgrade every member, and run `keelctl settings format_level=3`"};
}

// Whether the entry must wait: an operator or a leader wants to skip it, and that is not committed yet.
bool Versions::must_hold(Index index) const {
  const bool is_wanted = index == options.skip_entry || is_skipped_in(*raft.configurations().current(), index);
  return is_wanted && !is_skipped_in(committed_configuration(), index);
}

bool Versions::may_apply(const Entry& entry) {
  if (!fits_cluster()) return false;
  if (!reaches_machine(entry.kind) || !must_hold(entry.index)) return true;
  node.steady().end();
  if (entry.index == applier.position().next()) held_at_ = entry.index;
  return false;
}

bool Versions::lets_all_pass() const {
  const Configuration& current = *raft.configurations().current();
  return fits_cluster() && current.skipped.empty() && options.skip_entry == Index();
}

bool Versions::skips(Index index) const {
  return index == options.skip_entry || is_skipped_in(*raft.configurations().current(), index);
}

// The entry before which a majority of the voters waits; 0: none.
Index Versions::entry_to_skip() const {
  const Configuration& current = *raft.configurations().current();
  const auto held_by = [&](NodeId id) {
    const Member* member = current.find(id);
    const MachineFacts* facts = member == nullptr ? nullptr : reports.of(*member);
    return facts == nullptr ? Index() : facts->held_at;
  };
  for (const Member& member : current.members) {
    const Index index = held_by(member.id);
    if (index == Index() || is_skipped_in(current, index)) continue;
    if (raft.cluster().is_quorum([&](NodeId id) { return held_by(id) == index; })) return index;
  }
  return {};
}

}  // namespace keel
