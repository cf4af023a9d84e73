// A backup is complete or absent.
#include <fstream>

#include "clusters.hpp"
#include "core/wire/checksum.hpp"
#include "server/admin/admin_client.hpp"

namespace keel::test {
namespace {

class Backup : public Clusters {
 protected:
  [[nodiscard]] bool has_left_nothing(const std::string& name) const {
    return !std::filesystem::exists(path(name)) && !std::filesystem::exists(path(name + ".part"));
  }
};

TEST_F(Backup, OfAFollowerHasWhatOthersAcknowledged) {
  std::vector<std::unique_ptr<Program>> members;
  for (const std::uint64_t id : {1, 2, 3})
    members.push_back(started(options("old", id, 3)));
  for (std::size_t i = 0; i < members.size(); ++i) {
    const Index acknowledged = members[(i + 1) % 3]->submit(std::string(1u << 19, 'x')).position.index;
    const auto saved = back_up(*members[i], fmt::format("backup{}", i));
    ASSERT_TRUE(succeeds(saved));
    EXPECT_GE(saved->snapshot.base.position.index, acknowledged);
    EXPECT_EQ(saved->from.node, NodeId(i + 1));
  }

  members.resize(1);
  Replica& alone = *members[0]->replica;
  const auto refused = alone.backup(path("late"), {.timeout = std::chrono::milliseconds(50)}).get();
  EXPECT_FALSE(refused);
  EXPECT_TRUE(has_left_nothing("late"));
  EXPECT_TRUE(succeeds(alone.backup(path("late"), {.local = true}).get()));

  auto waiting = alone.backup(path("never"), {.timeout = unhurried.timeout});
  alone.close();
  EXPECT_TRUE(fails(waiting.get(), ErrorCode::stopping));
  EXPECT_TRUE(fails(alone.backup(path("never")).get(), ErrorCode::stopping));
  members.clear();
  EXPECT_TRUE(has_left_nothing("never"));
}

TEST_F(Backup, NeverReplacesAFile) {
  const auto old = started(options("old"));
  old->submit("a");
  auto [done, future] = make_future<BackupInfo>();
  old->replica->backup(path("monday"), {}, std::move(done));
  const auto first = future.get();
  ASSERT_TRUE(succeeds(first));
  old->submit("b");
  EXPECT_TRUE(fails(back_up(*old, "monday"), ErrorCode::exists));
  EXPECT_EQ(SnapshotFile::open(path("monday"))->info().checksum, first->snapshot.checksum);
  EXPECT_TRUE(fails(back_up(*old, "nowhere/monday"), ErrorCode::not_found));
}

TEST_F(Backup, DoesNotLeaveOutTheFilesOfAGateUnasked) {
  wrapper_ = Wrapper::gate;
  const auto old = started(options("old"));
  EXPECT_TRUE(fails(old->replica->backup(path("monday")).get(), ErrorCode::unsupported, "without_gate_data"));
  EXPECT_TRUE(has_left_nothing("monday"));
}

TEST_F(Backup, ThroughTheAdminPortIsGuardedLikeACommand) {
  const std::string token = "a-token-of-24-characters";
  std::ofstream(path("token")) << token;
  ReplicaOptions guarded = options("old");
  guarded.admin.token_file = path("token");
  const auto old = started(guarded);
  old->submit("secret");
  const std::string admin = old->replica->admin_address();
  const AdminAddress stranger{"127.0.0.1", admin.substr(admin.rfind(':') + 1)};
  const AdminAddress known{stranger.host, stranger.port, token};
  EXPECT_TRUE(fails(back_up_through(stranger, path("monday")), ErrorCode::failed, "requires its token"));
  EXPECT_TRUE(has_left_nothing("monday"));
  const auto saved = back_up_through(known, path("monday"));
  ASSERT_TRUE(succeeds(saved));
  const std::string part = fmt::format(R"({{"index": {}}})", saved->snapshot.base.position.index.value());
  EXPECT_TRUE(ask_admin(known, "/backup/part", part)->body.contains("secret"));
  EXPECT_EQ(ask_admin(stranger, "/backup/part", part)->status, 401u);
  EXPECT_EQ(ask_admin(known, "/backup/part")->status, 405u);
  for (const char* bad : {"{}", R"({"index": 1})", R"({"index": "x"})"})
    EXPECT_EQ(ask_admin(known, "/backup/part", bad)->status, 400u) << bad;
  EXPECT_EQ(ask_admin(known, "/backup", R"({"local": 7})")->status, 400u);
}

// Offers the state "abc", one byte at a time. Its first snapshots are replaced after one byte.
class ReplacedSnapshots final : public BackupSource {
 public:
  ReplacedSnapshots(int replaced, std::string_view sent) : replaced_(replaced), sent_(sent) {}
  Result<BackupInfo> begin() override {
    const std::string_view state = "abc";
    return BackupInfo{
        {.base = {}, .bytes = state.size(), .checksum = wire::checksum_of(std::as_bytes(std::span(state)))}, {}};
  }
  Result<std::vector<std::byte>> read(Index /*index*/, std::uint64_t offset) override {
    if (offset == 1 && replaced_-- > 0) return fail(ErrorCode::not_found, "replaced");
    const ByteView piece = std::as_bytes(std::span(sent_).subspan(offset, offset < sent_.size() ? 1 : 0));
    return std::vector(piece.begin(), piece.end());
  }

 private:
  int replaced_;
  std::string_view sent_;
};

TEST_F(Backup, BeginsAgainButKeepsNoBadCopy) {
  const auto copy = [&](ReplacedSnapshots source) { return write_backup(source, path("monday")); };
  EXPECT_TRUE(fails(copy({5, "abc"}), ErrorCode::not_found));
  EXPECT_TRUE(fails(copy({0, "ab"}), ErrorCode::corrupt));
  EXPECT_TRUE(fails(copy({0, "abx"}), ErrorCode::corrupt));
  EXPECT_TRUE(has_left_nothing("monday"));
  EXPECT_TRUE(succeeds(copy({4, "abc"})));
}

}  // namespace
}  // namespace keel::test
