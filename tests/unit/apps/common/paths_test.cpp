#include "common/paths.hpp"

#include <pwd.h>

#include <cstdlib>
#include <filesystem>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "temporary_directory.hpp"

namespace keel::apps {
namespace {

using testing::HasSubstr;

class Paths : public testing::Test {
 protected:
  Paths() {
    std::filesystem::current_path(folder_.path());
    ::setenv("HOME", "/home/ada", 1);
  }
  ~Paths() override { std::filesystem::current_path(before_); }

 private:
  const std::filesystem::path before_ = std::filesystem::current_path();
  test::TemporaryDirectory folder_;
};

TEST_F(Paths, ATildeIsAHomeDirectory) {
  EXPECT_EQ(parse_path("~/kv").value(), "/home/ada/kv");
  EXPECT_EQ(parse_path("~").value(), "/home/ada");
  EXPECT_EQ(parse_path("~root/kv").value(), std::string(::getpwnam("root")->pw_dir) + "/kv");
  EXPECT_THAT(parse_path("~no-such-user/kv").error().message, HasSubstr("unknown home directory ~no-such-user"));
}

TEST_F(Paths, OthersStayAsTheyAre) {
  for (const std::string path : {"", "kv", "./~/kv", "/a/~/b", "kv~", "~notes.txt", " a b ", "a$b"})
    EXPECT_EQ(parse_path(path).value(), path);
}

// Otherwise a node that version 0.2 ran with --data '~/kv' would start empty.
TEST_F(Paths, DataInAFolderNamedTildeIsNotLeftBehind) {
  std::filesystem::create_directories("~/kv");
  EXPECT_EQ(parse_path("~/kv").error().message,
            "./~/kv exists, so this is ambiguous: write ./~/kv for that, or /home/ada/kv");
  EXPECT_EQ(parse_path("~/other").value(), "/home/ada/other");
}

TEST_F(Paths, NoFolderIsNamedAfterAVariable) {
  EXPECT_THAT(parse_path("$HOME/kv").error().message, HasSubstr("variables are not expanded"));
  std::filesystem::create_directories("$HOME/kv");
  EXPECT_EQ(parse_path("$HOME/kv").value(), "$HOME/kv") << "it is in use";
}

TEST_F(Paths, AreBounded) {
  EXPECT_TRUE(parse_path(std::string(4096, 'x')));
  EXPECT_FALSE(parse_path(std::string(4097, 'x')));
  EXPECT_FALSE(parse_path(std::string("a\0b", 3)));
}

}  // namespace
}  // namespace keel::apps
