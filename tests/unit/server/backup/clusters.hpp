#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "keel/replica/recover.hpp"
#include "keel/replica/restore.hpp"
#include "node/identity/first_position.hpp"
#include "programs.hpp"
#include "temporary_directory.hpp"

namespace keel::test {

// Makes the members of clusters with different names. Each store is outside the data directory, unless `is_inside_`.
class Clusters : public testing::Test {
 protected:
  [[nodiscard]] std::filesystem::path path(const std::string& name) const { return folder_.path() / name; }
  [[nodiscard]] std::string address(std::uint64_t id) const {
    return fmt::format("127.0.0.1:{}", ports_[id - 1].number());
  }

  [[nodiscard]] ReplicaOptions options(const std::string& cluster, std::uint64_t id = 1, std::uint64_t size = 1) const {
    ReplicaOptions made;
    made.cluster = cluster;
    made.id = id;
    for (std::uint64_t each = 1; each <= size; ++each)
      made.members[each] = address(each);
    made.directory = path(fmt::format("{}-{}", cluster, id));
    made.election_timeout = std::chrono::milliseconds(size == 1 ? 100 : 500);
    made.heartbeat_interval = std::chrono::milliseconds(30);
    made.admin.listen = "127.0.0.1:0";
    made.tune = [](ReplicaSettings& settings) { settings.log.segment_bytes = 1u << 20; };
    made.start = Start::new_cluster;
    return made;
  }
  [[nodiscard]] std::unique_ptr<Program> program(const ReplicaOptions& given) const {
    const std::filesystem::path& directory = given.directory;
    return std::make_unique<Program>(store_, wrapper_, given,
                                     is_inside_ ? directory / "store" : path(directory.filename().string() + "-store"));
  }
  [[nodiscard]] std::unique_ptr<Program> started(const ReplicaOptions& given) const {
    auto made = program(given);
    if (const auto opened = made->open(); !opened) throw std::runtime_error(opened.error().message);
    return made;
  }

  [[nodiscard]] Result<BackupInfo> back_up(Program& from, const std::string& name) const {
    const BackupOptions backup{.without_gate_data = wrapper_ == Wrapper::gate, .timeout = unhurried.timeout};
    return from.replica->backup(path(name), backup).get();
  }
  [[nodiscard]] Result<void> restore(const ReplicaOptions& given, const std::string& name,
                                     const FencingOptions& fencing = {}) const {
    const auto file = SnapshotFile::open(path(name));
    if (!file) return std::unexpected(file.error());
    return restore_replica(given, *file, {}, fencing);
  }
  [[nodiscard]] Result<void> recover(const ReplicaOptions& old, const ReplicaOptions& given,
                                     const RecoveryOptions& recovery = {}) const {
    const auto stopped = program(old);
    const auto survivor = Survivor::open_replica(stopped->options);
    if (!survivor) return std::unexpected(survivor.error());
    return recover_replica(program(given)->options, *survivor, {}, recovery);
  }
  // The cluster "old", which has stopped. It has the command "a" in the backup "monday", and then "b".
  Applied run_old_cluster() {
    const auto old = started(options("old"));
    old->submit("a");
    EXPECT_TRUE(succeeds(back_up(*old, "monday")));
    return old->submit("b");
  }

  Store store_ = Store::wal;
  Wrapper wrapper_ = Wrapper::none;
  bool is_inside_ = false;

 private:
  TemporaryDirectory folder_;
  std::vector<ReservedPort> ports_ = std::vector<ReservedPort>(3);
};

inline testing::AssertionResult is_above(LogPosition fresh, LogPosition old) {
  if (fresh.index > old.index + fencing_index_step / 2 && fresh.term > old.term + fencing_term_step / 2)
    return testing::AssertionSuccess();
  return testing::AssertionFailure() << fmt::format("entry {} of term {} is not far above entry {} of term {}",
                                                    fresh.index.value(), fresh.term.value(), old.index.value(),
                                                    old.term.value());
}

}  // namespace keel::test
