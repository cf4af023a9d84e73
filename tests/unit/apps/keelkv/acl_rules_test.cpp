#include "keelkv/commands/acl_rules.hpp"

#include <algorithm>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/base/words.hpp"
#include "keelkv/commands/command_table.hpp"

namespace keelkv {
namespace {

AclRules rules_from(std::string_view words) {
  AclRules rules;
  while (!words.empty())
    EXPECT_TRUE(rules.apply(take_item(words, ' '))) << words;
  return rules;
}

bool may_run(const AclRules& rules, std::string_view line) {
  std::vector<std::string_view> args;
  while (!line.empty())
    args.push_back(take_item(line, ' '));
  return !rules.denial(*CommandTable::get().find_in(args), args);
}

TEST(AclRules, LaterRulesOverrideEarlierOnes) {
  const AclRules rules = rules_from("allkeys +GET +@write -del +config|get -config +client -client|kill +get -debug");
  EXPECT_EQ(rules.commands_text(), "-@all +@write -del -config +client -client|kill +get -debug");
  for (const char* line : {"get k", "set k v", "client id", "auth x", "reset"})
    EXPECT_TRUE(may_run(rules, line)) << line;
  for (const char* line : {"getrange k 0 1", "del k", "config get x", "client kill x", "ping"})
    EXPECT_FALSE(may_run(rules, line)) << line;
  EXPECT_EQ(AclRules::from_text(rules.text()), rules);
}

TEST(AclRules, EachKeyNeedsAPatternForItsUse) {
  const AclRules rules = rules_from("+@all %R~r* %W~w* ~b*");
  for (const char* line : {"get r", "set w v", "strlen w", "copy r w", "sunionstore w r b", "rename b w", "incr b",
                           "mset w other b other", "sintercard 2 r b limit 1", "keel get r"}) {
    EXPECT_TRUE(may_run(rules, line)) << line;
  }
  for (const char* line :
       {"get w", "set r v", "set w v nx GET", "strlen x", "copy w b", "sunionstore b r w", "rename w b", "incr w",
        "mset w v r v", "sintercard 2 r x", "keel get w", "watch b x", "object encoding x"}) {
    EXPECT_FALSE(may_run(rules, line)) << line;
  }
}

TEST(AclRules, WhatRevealsOrDestroysEverythingIsDangerous) {
  const AclRules careful = rules_from("allkeys +@all -@dangerous");
  for (const char* line : {"keys *", "flushall", "flushdb", "cluster getkeysinslot 1 1", "info"})
    EXPECT_FALSE(may_run(careful, line)) << line;
  const AclRules writer = AclRules::from_text(AclRules::text_for(UserRole::write));
  for (const char* line : {"keel backup", "keel backup-part 1 0", "config get requirepass", "config set a b", "save",
                           "client kill x", "acl setuser x", "acl deluser x", "acl list"}) {
    EXPECT_FALSE(may_run(careful, line) || may_run(writer, line)) << line;
  }
  const AclRules blind = rules_from("allkeys +@all -@read -@admin");
  for (const char* line :
       {"scan 0", "randomkey", "keel get k", "cluster getkeysinslot 1 1", "cluster countkeysinslot 1"})
    EXPECT_FALSE(may_run(blind, line)) << line;
}

TEST(AclRules, TheRoleReadAllowsEveryReadAndNoWrite) {
  const AclRules reader = AclRules::from_text(AclRules::text_for(UserRole::read));
  for (const auto& [command, categories] : categorized_commands()) {
    const bool is_admin = (categories & find_category("admin").value_or(0)) != 0;
    if (command->group == "scripting") continue;
    if (!command->is_read() && !command->is_write() && !is_admin) continue;
    EXPECT_EQ(reader.allows(*command), command->is_read()) << command->name;
  }
  for (const char* line : {"subscribe c", "psubscribe *", "ssubscribe c", "unsubscribe"})
    EXPECT_TRUE(may_run(reader, line)) << line;
}

TEST(AclRules, StoredTextThatIsNotUnderstoodAllowsNothing) {
  EXPECT_TRUE(may_run(AclRules::from_text("~* +@all -later-command"), "get k"));
  EXPECT_EQ(AclRules::from_text("nopass ~* +@all later-rule"), AclRules());
}

TEST(AclRules, BadRulesChangeNothing) {
  AclRules rules = rules_from("allkeys allchannels +get");
  const AclRules before = rules;
  for (const char* rule :
       {"+", "+@", "+nothing", "-@nothing", "+get|x", "+config|", "%~k", "%X~k", "%R", "~k", "&c", "x"})
    EXPECT_FALSE(rules.apply(rule)) << rule;
  EXPECT_EQ(rules, before);
}

}  // namespace
}  // namespace keelkv
