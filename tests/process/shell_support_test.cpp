// What the programs print for shells and for man, used by real shells and by groff.
#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keelkv_cluster.hpp"

namespace keel::test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::IsSupersetOf;
using testing::Not;
using testing::UnorderedElementsAre;

class ShellSupport : public testing::Test {
 protected:
  static std::string generated(const std::string& program, const std::string& what) {
    const Ended ended = run({program, "--generate", what});
    EXPECT_EQ(ended.status, std::optional(0)) << ended.err;
    return ended.out;
  }
  // What bash offers for the last of these words, with the files of `folder_`.
  std::vector<std::string> offered(const std::string& program, std::vector<std::string> words) {
    const std::string name = std::filesystem::path(program).filename();
    const std::string script = "cd '" + folder_.path().string() + "' && . <('" + program + "' --generate bash) && " +
                               "COMP_WORDS=(\"$@\") COMP_CWORD=$(($# - 1)) && _" + name +
                               "; printf '%s\\n' \"${COMPREPLY[@]}\"";
    std::vector<std::string> command = {"bash", "--norc", "-c", script, "bash", name};
    command.insert(command.end(), words.begin(), words.end());
    const Ended ended = run(command);
    EXPECT_EQ(ended.status, std::optional(0)) << ended.err;
    EXPECT_THAT(ended.err, IsEmpty());
    std::vector<std::string> lines;
    std::istringstream out(ended.out);
    for (std::string line; std::getline(out, line);) {
      if (!line.empty()) lines.push_back(line);
    }
    return lines;
  }

  TemporaryDirectory folder_;
};

TEST_F(ShellSupport, BashCompletesCommandsFlagsAndValues) {
  const std::string keelctl = KEEL_APP_KEELCTL;
  EXPECT_THAT(offered(keelctl, {"re"}), UnorderedElementsAre("recover", "remove", "restore"));
  EXPECT_THAT(offered(keelctl, {"log", ""}), UnorderedElementsAre("dump", "verify", "groups", "salvage"));
  EXPECT_THAT(offered(keelctl, {"log", "dump", "--f"}), UnorderedElementsAre("--from", "--full"));
  EXPECT_THAT(offered(keelctl, {"status", "--admin", "h:1", ""}), IsSupersetOf({"--watch", "--token-file"}));

  std::filesystem::create_directory(folder_.path() / "data 1");
  std::ofstream(folder_.path() / "data.token") << "secret";
  EXPECT_THAT(offered(keelctl, {"recover", "da"}), UnorderedElementsAre("data 1"));
  EXPECT_THAT(offered(keelctl, {"status", "--token-file", "da"}), UnorderedElementsAre("data 1", "data.token"));
  EXPECT_THAT(offered(keelctl, {"status", "--token-file", "=", "data."}), UnorderedElementsAre("data.token"));
  EXPECT_THAT(offered(keelctl, {"status", "--admin", ""}), IsEmpty()) << "nobody can guess an address";

  EXPECT_THAT(offered(KEEL_APP_KEELKV, {"--joi"}), UnorderedElementsAre("--join"));
  EXPECT_THAT(offered(KEEL_APP_KEELKV, {"--let-time-go-back", ""}), UnorderedElementsAre("yes", "no"));
  EXPECT_THAT(offered(KEEL_APP_KEELKV, {"--id", "1", "--data", ""}), UnorderedElementsAre("data 1"));
}

TEST_F(ShellSupport, BashOffersFilesWhereverACommandTakesOne) {
  std::filesystem::create_directory(folder_.path() / "old");
  std::ofstream(folder_.path() / "old.backup") << "bytes";
  using Commands = std::vector<std::vector<std::string>>;
  const auto after = [&](std::vector<std::string> words) {
    words.emplace_back("ol");
    return offered(KEEL_APP_KEELCTL, std::move(words));
  };
  for (const auto& words :
       Commands{{"snapshot", "verify"}, {"backup"}, {"restore"}, {"cert", "revoke"}, {"groups", "import", "7"}})
    EXPECT_THAT(after(words), UnorderedElementsAre("old", "old.backup")) << testing::PrintToString(words);
  for (const auto& words : Commands{{"snapshot", "list"},
                                    {"log", "dump"},
                                    {"log", "verify"},
                                    {"log", "groups"},
                                    {"log", "salvage", "old"},
                                    {"recover", "old"},
                                    {"upgrade"},
                                    {"cert", "init"},
                                    {"cert", "node"},
                                    {"cert", "user"},
                                    {"cert", "check"},
                                    {"cert", "add-authority"},
                                    {"cert", "drop-authority"}})
    EXPECT_THAT(after(words), UnorderedElementsAre("old")) << testing::PrintToString(words);
}

// A terminal with a real zsh, where somebody presses the tab key.
TEST_F(ShellSupport, ZshCompletesCommandsAndFlags) {
  const auto pressed_tab = [&](const std::string& program, const std::string& line, const std::string& expected) {
    const std::string name = std::filesystem::path(program).filename();
    std::ofstream(folder_.path() / ("_" + name)) << generated(program, "zsh");
    const std::string script = R"(
      zmodload zsh/zpty
      zpty shell 'TERM=dumb PS1= zsh -f -i'
      zpty -w shell "unsetopt zle_bracketed_paste; fpath=($1 \$fpath); autoload -Uz compinit; compinit -u -D; echo rea''dy"
      zpty -r shell said '*ready*'
      zpty -w -n shell "$2"$'\t'
      zpty -r shell said "*$3*" && print -r -- "$said")";
    return run({"zsh", "-f", "-c", script, "zsh", folder_.path(), line, expected}).out;
  };
  EXPECT_THAT(pressed_tab(KEEL_APP_KEELCTL, "keelctl reco", "keelctl recover"), HasSubstr("keelctl recover"));
  EXPECT_THAT(pressed_tab(KEEL_APP_KEELCTL, "keelctl log du", "log dump"), HasSubstr("log dump"));
  EXPECT_THAT(pressed_tab(KEEL_APP_KEELCTL, "keelctl log dump --fu", "dump --full"), HasSubstr("dump --full"));
  const std::string backup = folder_.path() / "old.backup";
  std::ofstream(backup) << "bytes";
  for (const std::string command : {"keelctl snapshot verify ", "keelctl groups import 7 "}) {
    EXPECT_THAT(pressed_tab(KEEL_APP_KEELCTL, command + backup.substr(0, backup.size() - 4), "ckup"),
                HasSubstr("ckup"));
  }
  EXPECT_THAT(pressed_tab(KEEL_APP_KEELKV, "keelkv --first", "--first-cluster"), HasSubstr("--first-cluster"));
}

// groff complains about unknown requests and lines that do not fit.
TEST_F(ShellSupport, ManualPagesAreWellFormed) {
  for (const std::string program : {KEEL_APP_KEELCTL, KEEL_APP_KEELKV}) {
    const std::string page = folder_.path() / "page.1";
    std::ofstream(page) << generated(program, "man");
    const Ended shown = run({"groff", "-man", "-Tutf8", "-ww", "-P-cbou", page});
    EXPECT_EQ(shown.status, std::optional(0));
    EXPECT_THAT(shown.err, IsEmpty());
    EXPECT_THAT(shown.out, AllOf(HasSubstr("SYNOPSIS"), HasSubstr("--generate"), HasSubstr("--version")));
    EXPECT_THAT(shown.out, Not(HasSubstr("\\f")));
  }
}

}  // namespace
}  // namespace keel::test
