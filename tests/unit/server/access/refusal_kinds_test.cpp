#include <gtest/gtest.h>

#include "server/admin/admin_call.hpp"

namespace keel {
namespace {

TEST(AdminRefusals, AreAboutTheTokenOnlyIfTheySaySo) {
  EXPECT_TRUE(is_about_token({401, R"({"error":"other words","code":"denied","needs":"token"})"}));
  EXPECT_FALSE(is_about_token({401, R"({"error":"the token is wrong","code":"denied","needs":"user"})"}));
  EXPECT_FALSE(is_about_token({403, R"({"error":"other words"})"}));
}

}  // namespace
}  // namespace keel
