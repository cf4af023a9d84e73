// Backups of groups on virtual time. Only their files are real.
#pragma once

#include "temporary_directory.hpp"
#include "virtual_hosts.hpp"

namespace keel::test {

using VirtualBackup = sim::GroupBackup;

class BackupTest : public HostsTest {
 protected:
  Result<BackupInfo> back_up(std::uint64_t id, std::uint64_t group, const BackupOptions& options = {}) {
    VirtualBackup source(*this, id, group, options);
    return write_backup(source, file_);
  }
  Result<void> import_on(VirtualHosts& hosts, std::uint64_t id, const NewGroup& group) const {
    return hosts.wait<void>(
        [&](auto done) { hosts.host(id).parts().imports.add(group, file_, {}, 20s, std::move(done)); });
  }
  // Several pieces of a snapshot.
  void grow(std::uint64_t group) {
    for (char key = 'b'; key < 'j'; ++key)
      ASSERT_EQ(add(1, group, std::string(40'000, key)), "1");
  }

  const TemporaryDirectory folder_;
  const std::filesystem::path file_ = folder_.path() / "backup";
};

}  // namespace keel::test
