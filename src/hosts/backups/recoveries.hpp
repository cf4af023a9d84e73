#pragma once

#include "hosts/backups/log_backups.hpp"
#include "hosts/catalogue/imports.hpp"
#include "hosts/placement/placer.hpp"
#include "server/admin/group_copies.hpp"

namespace keel::multi {

// Replaces groups that have lost their majority. Lives on the host's executor.
//
//   1. A copy of the surviving replica applies its whole log. The replica does not change.
//   2. The catalogue lists an import that is to replace the group, with the keys that the group has there.
//   3. This host makes the import's state durable.
//   4. One change of the catalogue removes the old group, and gives its keys to the new one.
//
// A crash before the third step ends leaves the old group as it was, and the next attempt takes the place of this one.
// After it, the ChangeDriver finishes the recovery.
//
// Forcing new members on the replica itself would leave two histories under one id if the lost hosts returned.
class Recoveries {
 public:
  struct Needs : HostView {
    Management& management;
    const Placer& placer;
    const HostReporter& reporter;
    Imports& imports;
    LogBackups& log_backups;
    const shared::SharedLog& log;
    std::function<void(LogLevel, const std::string&)> log_line;
  };
  explicit Recoveries(Needs needs) : needs_(std::move(needs)) {}

  // Done after the third step. Errors: `wrong_version`; `not_found`; `exists` (the group has a majority, or the new id
  // is taken); `conflict`; those of BackupOptions::whole_log and Host::import_group.
  void begin(const RecoverRequest& request, Completion<CopyReply> done);

 private:
  [[nodiscard]] Result<const Listing*> find_lost(const RecoverRequest& request) const;
  void copy(const RecoverRequest& request, Completion<CopyReply> done);
  void replace(const Listing& lost, GroupId by, const BackupInfo& copy, std::vector<std::byte> state,
               Completion<CopyReply> done);

  const Needs needs_;
};

}  // namespace keel::multi
