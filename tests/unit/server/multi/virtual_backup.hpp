// Backups of groups on virtual time. Only their files are real.
#pragma once

#include "temporary_directory.hpp"
#include "virtual_hosts.hpp"

namespace keel::test {

class VirtualBackup final : public BackupSource {
 public:
  VirtualBackup(VirtualHosts& hosts, std::uint64_t id, std::uint64_t group, const BackupOptions& options)
      : hosts_(hosts), parts_(hosts.host(id).parts()), group_(group), options_(options) {}

  Result<BackupInfo> begin() override {
    return hosts_.wait<BackupInfo>([&](auto done) { parts_.save_for_backup(group_, options_, std::move(done)); });
  }
  Result<std::vector<std::byte>> read(Index index, std::uint64_t offset) override {
    return hosts_.wait<std::vector<std::byte>>(
        [&](auto done) { parts_.read_backup(group_, index, offset, std::move(done)); });
  }

 private:
  VirtualHosts& hosts_;
  multi::HostParts& parts_;
  const GroupId group_;
  const BackupOptions options_;
};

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
