// The steps of an upgrade: read the whole old log, write the new one beside it, read that back, exchange the files.
#include "server/upgrade/upgrade.hpp"

#include <algorithm>
#include <tuple>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "keel/raft/random.hpp"
#include "server/group/genesis.hpp"
#include "server/upgrade/log_copy.hpp"
#include "server/upgrade/staged_log.hpp"
#include "stores/storage/log_base.hpp"
#include "stores/storage/other_formats.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel {
namespace {

MemberAddresses addresses_of(const Genesis& genesis) {
  MemberAddresses addresses;
  for (const Member& member : genesis.configuration.members)
    addresses[member.id.value()] = member.address;
  return addresses;
}

Result<void> readdress(OldLog& log, const MemberAddresses& addresses) {
  if (addresses.empty() || !log.genesis) return {};
  std::vector<Member>& members = log.genesis->configuration.members;
  if (!std::ranges::equal(members, members_of(addresses), {}, &Member::id, &Member::id)) {
    return fail(ErrorCode::invalid,
                fmt::format("the first members must have the ids of {}: only addresses can change", list_of(members)));
  }
  for (Member& member : members)
    member.address = addresses.at(member.id.value());
  return validate(*log.genesis);
}

class DirectoryUpgrade {
 public:
  DirectoryUpgrade(Disk& disk, Executor& executor, const RunUntil& run, const UpgradeOptions& options,
                   std::uint64_t seed)
      : disk_(disk), executor_(executor), run_(run), options_(options), random_(seed) {}

  Result<UpgradeReport> run() {
    KEEL_TRY(disk_.lock());
    KEEL_TRY(resume());
    KEEL_ASSIGN(auto log, open_log_of_0_1(disk_, options_, random_.next()));
    KEEL_TRY(log ? convert(std::move(*log)) : check_current());
    return report_;
  }

 private:
  // Somebody may have removed the staged files meanwhile. The old ones may then be the last copy.
  Result<void> resume() {
    KEEL_ASSIGN(const auto exchange, find_exchange(disk_));
    if (!exchange) return {};
    if (exchange->has_log && exchange->step == FileExchange::Step::remove) {
      StagedDisk staged(disk_);
      KEEL_ASSIGN(const auto log, StoppedLog(staged, executor_, run_, exchange->owner).open());
      if (log.last == Index() && log.hard_state == HardState())
        return fail(ErrorCode::corrupt,
                    "the files 'upgrade-*' of an interrupted conversion are missing: put them back");
    }
    return finish(*exchange);
  }

  Result<void> convert(OldLog log) {
    KEEL_TRY(readdress(log, options_.first_members));
    KEEL_TRY(discard_staged(disk_, run_));
    const auto exchange = stage(std::move(log));
    if (exchange) return finish(*exchange);
    std::ignore = discard_staged(disk_, run_);  // if this fails, the next upgrade discards the files
    return std::unexpected(exchange.error());
  }

  // The old log's files are closed afterwards.
  Result<FileExchange> stage(OldLog&& opened) {
    const OldLog log = std::move(opened);
    if (log.is_empty()) return FileExchange();
    LogCopy copy({disk_, executor_, run_, options_, random_.next()}, log);
    KEEL_TRY(copy.check());
    KEEL_TRY(copy.write());
    return FileExchange{.owner = copy.owner(), .has_identity = log.has_identity, .has_log = true};
  }

  Result<void> finish(const FileExchange& exchange) {
    KEEL_TRY(exchange_files(disk_, run_, exchange));
    report_.converted = true;
    return exchange.has_log ? describe(exchange.owner) : Result<void>();
  }

  // Fills the report from the files, because an earlier call may have written them.
  Result<void> describe(const DirectoryIdentity& owner) {
    KEEL_ASSIGN(const auto found, StoppedLog(disk_, executor_, run_, owner).open());
    report_.node = owner.node;
    report_.term = found.hard_state.term;
    report_.last = found.last;
    LogBase base = found.base;
    if (!found.configurations.empty()) KEEL_TRY(take_configuration(base, found.configurations.front()));
    if (base.genesis == nullptr) return {};
    report_.cluster = base.genesis->cluster_name;
    report_.first_members = addresses_of(*base.genesis);
    return {};
  }

  Result<void> check_current() {
    ReadOnlyDisk unchanged(disk_);
    const auto owner = read_data_directory(unchanged);
    if (!owner && owner.error().code != ErrorCode::not_found) return std::unexpected(owner.error());
    KEEL_TRY(check_log_format(unchanged));
    KEEL_ASSIGN(const auto names, disk_.list());
    if (!owner && !names.empty() && std::ranges::count(names, notes_file_name) == 0)
      return std::unexpected(owner.error());
    KEEL_TRY(discard_staged(disk_, run_));
    return owner && !options_.first_members.empty() ? change_first_members(*owner) : Result<void>();
  }

  Result<void> change_first_members(const DirectoryIdentity& owner) {
    if (make_genesis(owner.cluster_name, members_of(options_.first_members)).cluster_id() == owner.cluster) return {};
    KEEL_ASSIGN(auto log, reopen_converted_log(disk_, executor_, run_, owner));
    if (log.genesis && addresses_of(*log.genesis) == options_.first_members) return {};
    return convert(std::move(log));
  }

  Disk& disk_;
  Executor& executor_;
  const RunUntil& run_;
  const UpgradeOptions& options_;
  Random random_;
  UpgradeReport report_;
};

}  // namespace

Result<UpgradeReport> upgrade_disk(Disk& disk, Executor& executor, const RunUntil& run, const UpgradeOptions& options,
                                   std::uint64_t seed) {
  return DirectoryUpgrade(disk, executor, run, options, seed).run();
}

}  // namespace keel
