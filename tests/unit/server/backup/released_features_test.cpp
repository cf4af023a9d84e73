// Timers, consumers' names and users that releases have stored (tests/golden/writers/features.cpp), opened by this build.
#include <sstream>

#include "clusters.hpp"
#include "golden_data.hpp"
#include "released_data.hpp"
#include "server/admin/admin_client.hpp"

namespace keel::test {
namespace {

class ReleasedFeatures : public Clusters,
                         public testing::WithParamInterface<std::tuple<ReleaseWithLevel, ReleasedKind>> {
 protected:
  ReleasedFeatures() {
    const auto& [release, kind] = GetParam();
    level_ = std::max(release.format_level, oldest_served_format);
    store_ = kind.store;
    wrapper_ = kind.wrapper;
    unpack_golden(release.version, "features", path(""));
    const std::filesystem::path from = path(std::string(kind.name));
    std::filesystem::rename(from / "data", options("released").directory);
    for (const auto& each : std::filesystem::directory_iterator(from)) {
      const std::string name = each.path().filename();
      if (name.starts_with("store")) std::filesystem::rename(each.path(), path("released-1-" + name));
    }
    std::filesystem::rename(from / "backup", path("backup"));
    std::istringstream expected(whole_file(from / "expected"));
    std::getline(expected, saved_);
    std::getline(expected, last_);
    for (const char* const name : {"saved", "logged"}) {
      std::uint64_t held = 0;
      expected >> held;
      names_[name] = Index(held);
    }
  }

  static NodeStatus status_of(const Program& program) { return program.replica->status().get().value(); }
  static bool signs_in(const Program& program, const std::string& user, const std::string& password) {
    const std::string address = program.replica->admin_address();
    const AdminAddress port{
        .host = "127.0.0.1", .port = address.substr(address.find(':') + 1), .user = user, .password = password};
    return ask_admin(port, "/status", {}, unhurried.timeout).value().status == 200;
  }
  void expect_whole(Program& program, std::uint32_t level) const {
    EXPECT_EQ(program.state(), last_) << "no timer fires again";
    const NodeStatus status = status_of(program);
    EXPECT_EQ(status.members->format_level, level);
    EXPECT_EQ(status.timers, 2u);
    EXPECT_EQ(status.consumers, names_);
    EXPECT_EQ(status.members->access.users.size(), 2u);
    for (const auto& [name, held] : names_)
      EXPECT_EQ(program.replica->follow(held).next().get().value().at(0).text(), name);
  }

  std::uint16_t level_ = 0;
  std::string saved_;  // the state in the snapshot and the backup
  std::string last_;
  std::map<std::string, Index> names_;
};

TEST_P(ReleasedFeatures, AreWholeAtLevelFourAndAtTheNewest) {
  ASSERT_TRUE(saved_.contains("(fired-saved)") && last_.contains("(fired-logged)"));
  auto opened = started(options("released"));
  expect_whole(*opened, level_);
  if (level_ < newest_format) {
    const ChangeOptions raise{.cluster = {.format_level = newest_format}};
    ASSERT_TRUE(succeeds(opened->replica->change_members({}, raise).get()));
  }
  ASSERT_TRUE(succeeds(back_up(*opened, "raised")));  // for a snapshot of that level

  opened.reset();
  opened = started(options("released"));
  expect_whole(*opened, newest_format);
  EXPECT_TRUE(signs_in(*opened, "logged", password_of("logged")));
  opened->submit("-saved");
  EXPECT_EQ(opened->submit("-logged").reply, last_ + "cancelled cancelled ");
}

TEST_P(ReleasedFeatures, AreRestoredFromTheirBackup) {
  ASSERT_TRUE(succeeds(restore(options("new"), "backup")));
  const auto restored = started(options("new"));
  EXPECT_EQ(restored->submit("-saved").reply, saved_ + "cancelled ");
  EXPECT_EQ(status_of(*restored).members->format_level, level_);
  EXPECT_TRUE(signs_in(*restored, "saved", password_of("saved")));
  EXPECT_FALSE(signs_in(*restored, "logged", password_of("logged")));
}

INSTANTIATE_TEST_SUITE_P(, ReleasedFeatures,
                         testing::Combine(testing::ValuesIn(releases_with_levels),
                                          testing::ValuesIn(kinds_with_features)),
                         [](const auto& info) {
                           std::string name =
                               fmt::format("{}_{}", std::get<1>(info.param).name, std::get<0>(info.param).version);
                           std::ranges::replace(name, '.', '_');
                           return name;
                         });

}  // namespace
}  // namespace keel::test
