#include "core/base/token_file.hpp"

#include <fstream>
#include <string>

#include <gtest/gtest.h>

#include "core/base/secret.hpp"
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

TEST(TokenFile, MayHaveWhatEditorsAdd) {
  const std::string token = "0123456789abcdef";
  std::string utf16 = "\xff\xfe";
  for (const char c : token + "\r\n")
    utf16.append(1, c).append(1, '\0');
  for (const std::string& contents :
       {"\xef\xbb\xbf" + token + "\r\n", token + " \t\r\n \r\n", "\n  " + token, token + "\r", utf16})
    EXPECT_EQ(tokens_in(contents), token + "/" + token);
}

TEST(TokenFile, IsReadOnlyUpToTheLimit) {
  EXPECT_EQ(read_secret("/dev/zero", "password").error().message,
            "cannot read the password from /dev/zero: the file is too large: expected one line within 4096 bytes");
  EXPECT_FALSE(read_token("/dev/zero"));
  EXPECT_EQ(tokens_in("0123456789abcdef\n" + std::string(5000, '\n') + "more"), "-/0123456789abcdef");
  EXPECT_EQ(tokens_in("0123456789\x1b[2Jabcdef"), "-/-");
}

TEST(TokenFile, APasswordIsAlsoKnownWithItsBlanks) {
  const SecretLine line = secret_in(" open sesame \r\nnote").value();
  EXPECT_EQ(line.tidy, "open sesame");
  EXPECT_EQ(line.exact, " open sesame ");
}

}  // namespace
}  // namespace keel
