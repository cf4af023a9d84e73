// The steps that scripts take in version 3 of the state machine, as release 0.4 charges them. A replica with other prices
// would undo a script that its peers complete, or replay its own log to another state. So if this test fails, keep the old
// price for version 3, and charge the new one from a new version on.
#include <fstream>

#include "script_fixture.hpp"

namespace keelkv {
namespace {

class ScriptPrices : public testing::Test {
 protected:
  struct Price {
    std::string way;
    unsigned steps = 0;
    std::string script;
  };

  static bool is_stopped(const Price& price, const ScriptTerms& limits) {
    KvMachine machine;
    Index last;
    const auto target = std::make_shared<ReplyTarget>(RespVersion::resp3, 1u << 20,
                                                      std::make_shared<ReplyBudget>(ReplyBudget{1u << 20, 0}));
    const auto apply = [&](const Words& args, const ScriptTerms& terms) {
      std::string entry;
      encode_command(args, entry);
      prepend_script_terms(terms, entry);
      Command command{.index = ++last,
                      .term = Term(1),
                      .kind = EntryKind::command,
                      .bytes = std::as_bytes(std::span(entry)),
                      .envelope = {.wall_time = WallTime(WallTime::duration(1'000'000))},
                      .context = target};
      command.version = 3;
      std::string reply;
      machine.apply(std::span(&command, 1), last, [&](Result<Replies> replies) { reply = replies.value().at(0); });
      target->taken(reply.size());
      return reply;
    };
    std::string reply = apply({"script", "load", price.script}, price.way == "load" ? limits : ScriptTerms());
    if (price.way != "load" && reply.starts_with("$40\r\n"))
      reply = apply(
          {"evalsha", reply.substr(5, 40), "2", "a", "b", "token", std::string(1024, 'x'), std::string(1025, 'x')},
          limits);
    if (reply.starts_with(script_stopped)) return true;
    EXPECT_FALSE(reply.starts_with('-')) << reply;
    return false;
  }
  static unsigned steps_today(const Price& price) {
    const auto is_too_few = [&](unsigned steps) { return is_stopped(price, {.max_steps = steps}); };
    if (is_too_few(price.steps - 1) && !is_too_few(price.steps)) return price.steps;  // spares the search
    return *std::ranges::partition_point(std::views::iota(1u, 1'000'000u), is_too_few);
  }
  static void expect_prices(std::string_view way) {
    std::ifstream file(KEEL_SOURCE_DIR "/tests/golden/0.4.0/script-prices");
    for (std::string comment; file.peek() == '#';)
      std::getline(file, comment);
    int found = 0;
    for (Price price; std::getline(file >> price.way >> price.steps >> std::ws, price.script);) {
      if (price.way != way) continue;
      ++found;
      SCOPED_TRACE(price.script);
      std::ranges::replace(price.script, '|', '\n');
      EXPECT_EQ(steps_today(price), price.steps);
      EXPECT_EQ(is_stopped(price, {.max_heap_bytes = 1}), way == "lua") << "only a run in Lua needs a heap";
    }
    EXPECT_TRUE(file.eof() && found > 0) << "the file of prices is missing or malformed";
  }
};

TEST_F(ScriptPrices, OfVersion3StayTheSameWithoutLua) { expect_prices("simple"); }
TEST_F(ScriptPrices, OfVersion3StayTheSameInLua) { expect_prices("lua"); }
TEST_F(ScriptPrices, OfVersion3StayTheSameForLoading) { expect_prices("load"); }

}  // namespace
}  // namespace keelkv
