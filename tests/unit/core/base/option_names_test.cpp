#include "core/base/option_names.hpp"

#include <gtest/gtest.h>

namespace keel {
namespace {

constexpr OptionSpelling some_spellings[] = {{"Tls::mode", "`lease`"}, {"Tls::", "tls_"}, {"lease", "--lease"}};

TEST(OptionNames, EachMarkGetsTheFirstSpellingThatFitsAndOnlyOnce) {
  EXPECT_EQ(spell_options("`Tls::mode` needs `Tls::mode_file``lease`.", some_spellings),
            "`lease` needs tls_mode_file--lease.");
  EXPECT_EQ(spell_options("/a`b: set `lease`", some_spellings), "/a`b: set --lease");
}

TEST(OptionNames, OtherTextStays) {
  for (const char* text : {"", "`", "``", "/Tls::mode/lease", "`lease", "`leases`", "`MyTls::mode`", "`Tls::a/b`"})
    EXPECT_EQ(spell_options(text, some_spellings), text);
}

}  // namespace
}  // namespace keel
