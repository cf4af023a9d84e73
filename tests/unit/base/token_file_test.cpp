#include "base/token_file.hpp"

#include <fstream>
#include <string>

#include <gtest/gtest.h>

#include "keel/base/secret.hpp"
#include "temporary_directory.hpp"

namespace keel {
namespace {

// "required/presented": what a server and keelctl take from a file with these contents; "-" if it is refused.
std::string tokens_in(const std::string& contents) {
  const test::TemporaryDirectory directory;
  const std::string file = directory.path() / "token";
  std::ofstream(file) << contents;
  return read_token(file).value_or("-") + "/" + read_presented_token(file).value_or("-");
}

TEST(TokenFile, GivesBothSidesTheSameToken) {
  for (const std::string end : {"", "\n", "\r\n", "\n\n"})
    EXPECT_EQ(tokens_in("0123456789abcdef" + end), "0123456789abcdef/0123456789abcdef");
  const std::string longest(512, 'x');
  EXPECT_EQ(tokens_in(longest + "\r\n"), longest + "/" + longest);
}

TEST(TokenFile, OnlyAServerRefusesAWeakOrUntidyOne) {
  EXPECT_EQ(tokens_in("short\n"), "-/short");
  EXPECT_EQ(tokens_in("0123456789abcdef\nof the test cluster\n"), "-/0123456789abcdef");
  EXPECT_EQ(tokens_in("\n"), "-/");
  EXPECT_EQ(tokens_in(std::string(513, 'x')), "-/" + std::string(513, 'x'));
}

TEST(TokenFile, MustExistAndNotBeEmpty) {
  EXPECT_EQ(tokens_in(""), "-/-");
  const test::TemporaryDirectory directory;
  EXPECT_FALSE(read_token(directory.path() / "none"));
  EXPECT_FALSE(read_presented_token(directory.path() / "none"));
}

}  // namespace
}  // namespace keel
