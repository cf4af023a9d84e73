#include "node/storage/schema_keeper.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace keel {
namespace {

Error unshared_error(std::string_view what, const Member& member) {
  return {ErrorCode::wrong_version,
          fmt::format("the command uses {}, and member {} has not reported this release's schema: run the same release "
                      "on all members",
                      what, member.id.value())};
}

Error unrecorded_error() { return {ErrorCode::no_leader, "the leader is about to record what is new; try again"}; }

}  // namespace

bool is_absent_founder(const Member& member, const Configuration& cluster, const MachineReports& reports) {
  const auto is_absent = [&](const Member& each) {
    return each.added == Index() && each.directory == Incarnation() && reports.of(each) == nullptr;
  };
  return is_absent(member) && 2 * std::ranges::count_if(cluster.members, is_absent) < std::ssize(cluster.members);
}

SchemaKeeper::SchemaKeeper(const SchemaKeeperNeeds& needs, std::uint32_t own) : SchemaKeeperNeeds(needs), own_(own) {
  const SchemaComparison comparison(stack.schema->describe(), "", 1);  // of the release alone, whatever is recorded
  hash_ = comparison.hash(own);
  newest_mark_ = comparison.newest_mark();
  slips_.assign(comparison.warnings().begin(), comparison.warnings().end());
}

void SchemaKeeper::start() {
  for (std::string& slip : std::exchange(slips_, {}))
    node.record(OptionsWarning{std::move(slip)});
}

SchemaComparison SchemaKeeper::compare() const {
  const Configuration& current = *raft.configurations().current();
  return {stack.schema->describe(), current.schema, current.used_version()};
}

void SchemaKeeper::follow() {
  followed_ = raft.configurations().current();
  has_news_ = any_call_records_ = false;
  if (followed_->format_level < format_with_schemas) return;
  const SchemaComparison comparison = compare();
  const std::uint32_t used = followed_->used_version();
  std::string extended = comparison.extended(Scope::any_call, used, Index());
  // A first record without room for the unused versions would lock out this very release.
  if (followed_->schema.empty() && own_ > used &&
      !SchemaComparison(stack.schema->describe(), extended, used).check(own_))
    extended.clear();
  const bool has_unused = followed_->unused_versions != 0;
  verdict_ = comparison.check(own_);
  triggers_ = comparison.triggers();
  if (!has_unused)
    std::erase_if(triggers_, [](const SchemaLine& line) { return !line.is_part() && line.types.empty(); });
  triggers_.shrink_to_fit();
  any_call_records_ = !extended.empty() && extended != followed_->schema;
  has_news_ = any_call_records_ || !triggers_.empty() || (has_unused && stack.extends_schema);
  reads_by_index_ = stack.schema->follow(followed_->schema);
  if (extended.empty() && verdict_)
    node.record(OptionsWarning{"the typed machine's schema has more than 64 KiB, so new releases are not checked"});
}

std::uint32_t SchemaKeeper::offered_version() const {
  const Configuration& current = *raft.configurations().current();
  std::uint32_t lowest = std::min(own_, current.machine_version);
  for (const Member& member : current.members) {
    if (const MachineFacts* facts = reports.of(member)) lowest = std::min(lowest, facts->version);
  }
  return std::max(lowest, current.used_version());
}

// A member that is not known to have this node's schema.
const Member* SchemaKeeper::dissenter() const {
  for (const Member& member : followed_->members) {
    const MachineFacts* const facts = reports.of(member);
    if (facts == nullptr ? !is_absent_founder(member, *followed_, reports) : facts->schema != hash_) return &member;
  }
  return nullptr;
}

// A member that means something else by this node's version. The version vouches for all others, even if they are down.
const Member* SchemaKeeper::dissenter_of_own_version() const {
  for (const Member& member : followed_->members) {
    const MachineFacts* const facts = reports.of(member);
    if (facts != nullptr && facts->version == own_ && facts->schema != 0 && facts->schema != hash_) return &member;
  }
  return nullptr;
}

// A release that cannot replay the log must not record its schema, which would lock out the release that can.
bool SchemaKeeper::may_record_for_any_call() const {
  return any_call_records_ && !state.is_broken() && applier.position() > node.last_index_at_start() &&
         dissenter() == nullptr;
}

std::optional<std::string> SchemaKeeper::first_to_record() {
  if (!is_first_due()) return std::nullopt;
  return compare().extended(Scope::all, followed_->used_version(), Index());
}

std::optional<Error> SchemaKeeper::record_use(std::string_view call, std::uint32_t needed) {
  const std::uint32_t used = followed_->used_version();
  const SchemaUse use = use_by(call, *stack.schema, triggers_);
  const std::uint32_t wanted = std::max(use.version, stack.extends_schema ? own_ : needed);
  const SchemaLine* const part = use.part;
  const bool may_set_new_timer =
      use.may_set_new_timer || (stack.extends_schema && std::ranges::any_of(triggers_, &SchemaLine::is_part));

  if (const std::uint32_t version = wanted > used ? std::min(wanted, offered_version()) : used; version > used) {
    const Member* const other = dissenter_of_own_version();
    if (other == nullptr) {
      // A part without a mark may be of a later release than `version`, so the call is looked at once more.
      if (auto refused = record(version == own_ ? Scope::all : Scope::new_versions, version)) return refused;
      return admit(call, needed);
    }
    if (needed > used) return unshared_error(fmt::format("version {}", needed), *other);
  }
  if (part != nullptr) {
    const Member* const other = dissenter();
    if (other == nullptr) return record(Scope::all, used);
    if (reports.of(*other) == nullptr && !reports.is_silent(other->id)) return unrecorded_error();
    if (part->sign.empty() || !reads_by_index_) return unshared_error(part->name, *other);
  } else if (may_set_new_timer && dissenter() == nullptr) {
    return record(Scope::all, used);  // when the timer fires, the earlier release may be back
  } else if (may_record_for_any_call()) {
    (void)record(Scope::any_call, used);  // if Raft is busy, the next call tries again
  } else if (any_call_records_ && !followed_->schema.empty() && !state.is_broken() && dissenter() == nullptr &&
             raft.log().last().index > node.last_index_at_start()) {
    return unrecorded_error();  // only the end of the replay is missing, and this call may be the last
  }
  return std::nullopt;
}

// The call can follow at once, because it is committed only together with this entry.
std::optional<Error> SchemaKeeper::record(Scope scope, std::uint32_t version) {
  if (followed_->joint || raft.commit() < raft.configurations().current_index()) return unrecorded_error();
  Records due{.machine_version = version};
  if (!followed_->schema.empty() || may_record_for_any_call())
    due.schema = compare().extended(scope, version, raft.log().last().index.next());
  if (due.schema == "")
    return unrecorded_error();  // too large, so this release is refused and must not erase the record
  bool is_recorded = false;
  node.feed([&] { is_recorded = raft.record(due).has_value(); });
  return is_recorded ? std::nullopt : std::optional(unrecorded_error());
}

}  // namespace keel
