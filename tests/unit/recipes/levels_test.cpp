// The recipes in a cluster that may still have members of an earlier release.
#include <gmock/gmock.h>

#include "core/base/byte_text.hpp"
#include "keel/recipes.hpp"
#include "keel/replica.hpp"
#include "key_counters.hpp"
#include "recipes/format.hpp"
#include "reserved_port.hpp"
#include "runtime/machine/recipe_report.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

TEST(RecipesAtLevelTwo, AreRefusedUntilTheLevelIsRaised) {
  constexpr CallOptions patient{std::chrono::minutes(2)};
  const ReservedPort port;
  const TemporaryDirectory folder;
  ReplicaOptions options{.cluster = "shop",
                         .id = 1,
                         .members = {{1, "127.0.0.1:" + std::to_string(port.number())}},
                         .directory = folder.path() / "shop"};
  options.start = Start::new_cluster;
  options.log = [](const LogLine&) {};
  options.tune = [](ReplicaSettings& settings) { settings.node.internal.max_automatic_format = 2; };
  RecipeMachine machine;
  Replica replica = Replica::open(options, machine).value();
  const Recipes recipes(replica, machine);

  const Error refusal = recipes.counter("n").add(1, patient).get().error();
  EXPECT_EQ(refusal.code, ErrorCode::wrong_version);
  EXPECT_THAT(refusal.message, testing::HasSubstr("format_level=3"));
  ASSERT_TRUE(replica.change_members({}, {.cluster = {.format_level = 3}}).get());
  EXPECT_EQ(recipes.counter("n").add(1, patient).get(), 1);

  // Only the rules of level 4 store the process of a holder.
  const auto before = recipes.lock("a").acquire({.lease = std::chrono::hours(1)}).get();
  ASSERT_TRUE(replica.change_members({}, {.cluster = {.format_level = 4}}).get());
  const auto after = recipes.lock("b").acquire({.lease = std::chrono::hours(1)}).get();
  const RecipeReport report = machine.machine_traits().parts.recipes->report(2);
  EXPECT_EQ(report.longest_lines.at(0).process, "");
  EXPECT_THAT(report.longest_lines.at(1).process, testing::HasSubstr("@"));
}

TEST(RecipesAtLevelTwo, LeaveACommandWithTheirMarkToTheProgram) {
  struct Echo final : SimpleMachine {
    Reply execute(const Command& command) override { return std::string(command.text()); }
    [[nodiscard]] std::optional<std::string> save() const override { return ""; }
  } own;
  RecipeMachine machine(own);
  const std::string bytes = encode(recipes::Request{recipes::Operation::add_count, "n"});
  Command command{Index(5), Term(1), EntryKind::command, as_bytes(bytes), {}, {}};
  command.format_level = 2;
  Replies replies;
  machine.apply({&command, 1}, command.index, [&](Result<Replies> given) { replies = std::move(given).value(); });
  EXPECT_THAT(replies, testing::ElementsAre(bytes));
}

}  // namespace
}  // namespace keel::test
