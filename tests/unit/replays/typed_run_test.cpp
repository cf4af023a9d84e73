// One run names the cause of each usual slip in a typed machine, and lets correct machines pass.
#include <ctime>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <unordered_set>

#include <gmock/gmock.h>

#include "keel/port/simple_machine.hpp"
#include "keel/sim/typed.hpp"
#include "keel/typed/cereal.hpp"
#include "keel/typed/machine.hpp"
#include "sim/machine/users_machine.hpp"

namespace keel::sim {
namespace {

using testing::AllOf;
using testing::ContainsRegex;
using testing::HasSubstr;
using testing::StartsWith;

struct Sell {
  std::uint64_t item = 0;
  std::string note = {};
  void serialize(auto& archive) { archive(item, since(2, note)); }
};
struct Expire {
  std::uint64_t item = 0;
  void serialize(auto& archive) { archive(item); }
};
struct Count {
  std::uint64_t item = 0;
  void serialize(auto& archive) { archive(item); }
};
struct Report {
  void serialize(auto& /*archive*/) {}
};
using ShopApi = TypedApi<CerealCodec, 2, TypedCommand<"sell", Sell, std::uint64_t>, TypedCommand<"expire", Expire>,
                         TypedQuery<"count", Count, std::uint64_t>, TypedQuery<"report", Report, std::uint64_t>>;

// What a test varies. Only `saved` is in snapshots.
struct Correct {
  mutable std::uint64_t saved = 0;
  mutable std::uint64_t unsaved = 0;
  std::uint64_t sell(const Sell& /*sell*/, const Command& /*command*/) { return ++saved; }
  [[nodiscard]] std::uint64_t report() const { return saved; }
  void loaded() {}
};

// A slip is a class with one of those functions, and the machine takes the others from Correct.
template <class Slip>
class Shop {
 public:
  std::uint64_t execute(const Sell& sell, const Command& command) {
    ++sold_[sell.item];
    if (!sell.note.empty()) note_ = sell.note;
    const auto when = command.time() + std::chrono::seconds(1);
    EXPECT_TRUE(ShopApi::schedule(command, std::to_string(sell.item), when, Expire{sell.item}));
    return slip_.sell(sell, command);
  }
  void execute(const Expire& expire) { sold_.erase(expire.item); }
  [[nodiscard]] std::uint64_t answer(const Count& count) const { return sold_.at(count.item); }  // may throw
  [[nodiscard]] std::uint64_t answer(const Report& /*report*/) const { return slip_.report(); }

  template <class Archive>
  void serialize(Archive& archive) {
    archive(sold_, slip_.saved, since(2, note_));
    if (Archive::is_loading::value) slip_.loaded();
  }

 private:
  std::map<std::uint64_t, std::uint64_t> sold_;
  std::string note_;
  Slip slip_;
};

// NOLINTBEGIN(bugprone-derived-method-shadowing-base-method)
struct ShownByQuery : Correct {
  std::uint64_t sell(const Sell& /*sell*/, const Command& /*command*/) { return ++unsaved, 0; }
  [[nodiscard]] std::uint64_t report() const { return unsaved; }
};
struct LateBonus : Correct {
  std::uint64_t sell(const Sell& /*sell*/, const Command& /*command*/) { return ++unsaved == 1000 ? 1 : 0; }
};
struct RareNote : Correct {
  std::uint64_t sell(const Sell& /*sell*/, const Command& /*command*/) { return unsaved += ++saved == 700 ? 1 : 0, 0; }
  [[nodiscard]] std::uint64_t report() const { return unsaved; }
};
struct HashOrder : Correct {
  std::unordered_set<std::uint64_t> index;  // of the numbers up to `saved`
  std::uint64_t sell(const Sell& /*sell*/, const Command& /*command*/) {
    if (saved < 20) index.insert(++saved);
    return *index.begin();
  }
  void loaded() {
    index = {};
    for (std::uint64_t number = saved; number > 0; --number)
      index.insert(number);
  }
};
struct StaleCache : Correct {
  std::uint64_t sell(const Sell& /*sell*/, const Command& /*command*/) { return unsaved = 0, ++saved; }
  [[nodiscard]] std::uint64_t report() const { return unsaved != 0 ? unsaved : unsaved = 2 * saved; }
};
struct Cached : StaleCache {
  void loaded() { unsaved = 0; }
};
struct WholeSeconds : Correct {
  std::uint64_t sell(const Sell& /*sell*/, const Command& /*command*/) {
    return static_cast<std::uint64_t>(std::time(nullptr));
  }
};
struct Dice : Correct {
  std::uint64_t sell(const Sell& /*sell*/, const Command& /*command*/) { return saved = std::random_device()(), 0; }
  [[nodiscard]] static std::uint64_t report() { return 0; }
};
struct StaticCounter : Correct {
  static std::uint64_t sell(const Sell& /*sell*/, const Command& /*command*/) {
    static std::uint64_t next = 0;
    return ++next;
  }
};
struct PointerOrder : Correct {
  static std::uint64_t sell(const Sell& /*sell*/, const Command& /*command*/) {
    std::set<std::unique_ptr<std::uint64_t>> bidders;
    for (std::uint64_t bidder = 0; bidder < 3; ++bidder)
      bidders.insert(std::make_unique<std::uint64_t>(bidder));
    return **bidders.begin();
  }
};
struct ReportChangesSaved : Correct {
  [[nodiscard]] std::uint64_t report() const { return ++saved, 0; }
};
struct CountsReports : Correct {
  [[nodiscard]] std::uint64_t report() const { return ++unsaved; }
};
struct Throws : Correct {
  static std::uint64_t sell(const Sell& /*sell*/, const Command& /*command*/) { throw std::runtime_error("sold out"); }
};
// NOLINTEND(bugprone-derived-method-shadowing-base-method)

template <class Slip>
using ShopMachine = TypedMachine<ShopApi, Shop<Slip>>;

template <class Slip>
RunOptions options_for() {
  return typed_options<ShopMachine<Slip>>([](Random& random) { return Sell{random.between(1, 9)}; }, Sell{1, "note"},
                                          [](Random& random) { return Count{random.between(1, 9)}; }, Report{});
}

template <class Slip>
std::string verdict_on() {
  return run_seed(1, default_profile, options_for<Slip>()).text;
}

TEST(TypedRun, NamesAFieldThatIsNotSaved) {
  EXPECT_THAT(verdict_on<ShownByQuery>(), AllOf(StartsWith("saved state: a field is not saved"),
                                                ContainsRegex("the query 'report' in step [0-9]+ is 0 instead of")));
  EXPECT_THAT(verdict_on<LateBonus>(), AllOf(StartsWith("saved state: a field is not saved"),
                                             HasSubstr("the command 'sell' in step 1000 is 0 instead of 1")));
  EXPECT_THAT(verdict_on<RareNote>(), AllOf(StartsWith("saved state: a field is not saved"), HasSubstr("'report'")));
  EXPECT_THAT(verdict_on<HashOrder>(), AllOf(HasSubstr("the command 'sell'"), HasSubstr("a hash table")));
  EXPECT_THAT(verdict_on<StaleCache>(), StartsWith("saved state: loading a snapshot keeps a part of the old state"));
}

struct Shelf {
  std::uint64_t last_item = 0;
  std::uint64_t sales = 0;
  void serialize(auto& archive) { archive(last_item); }
};
struct ShopWithShelves {
  std::map<std::uint64_t, Shelf> shelves;

  std::uint64_t execute(const Sell& sell) { return ++shelves[sell.item].sales; }
  void execute(const Expire& expire) { shelves.erase(expire.item); }
  [[nodiscard]] std::uint64_t answer(const Count& count) const { return shelves.count(count.item); }
  [[nodiscard]] std::uint64_t answer(const Report& /*report*/) const { return shelves.size(); }
};

TEST(TypedRun, NamesTheNestedStructThatLeavesOutAField) {
  const RunOptions options = typed_options<TypedMachine<ShopApi, ShopWithShelves>>(Sell{1});
  EXPECT_THAT(run_seed(1, "calm", options).text,
              AllOf(StartsWith("saved state: a field is not saved"), HasSubstr("Shelf leaves out a member")));
}

struct Discount {
  std::uint64_t item = 0;
  std::uint64_t percent = 0;
  void serialize(auto& archive) { archive(item); }
};
struct Discounts {
  std::uint64_t sum = 0;
  void execute(const Discount& discount) { sum += discount.percent; }
};

TEST(TypedRun, NamesACommandThatLeavesOutAField) {
  using Machine = TypedMachine<TypedApi<CerealCodec, 1, TypedCommand<"discount", Discount>>, Discounts>;
  EXPECT_THAT(run_seed(1, "calm", typed_options<Machine>(Discount{1, 7})).text,
              AllOf(StartsWith("commands: a field of a command"), HasSubstr("Discount leaves out a member")));
}

TEST(TypedRun, NamesWhatDependsOnTheNode) {
  const auto names_reply = AllOf(StartsWith("determinism: "), HasSubstr("the reply to the command 'sell'"));
  EXPECT_THAT(verdict_on<WholeSeconds>(), names_reply);
  EXPECT_THAT(verdict_on<StaticCounter>(), names_reply);
  EXPECT_THAT(verdict_on<Dice>(), AllOf(StartsWith("determinism: "), HasSubstr("the saved state after the command")));
#ifndef KEEL_SANITIZED  // a sanitizer's allocator does not reuse blocks soon
  EXPECT_THAT(verdict_on<PointerOrder>(), names_reply);
#endif
}

TEST(TypedRun, NamesAQueryThatChangesTheState) {
  EXPECT_THAT(verdict_on<ReportChangesSaved>(), StartsWith("queries: the query 'report' changes the state"));
  EXPECT_THAT(verdict_on<CountsReports>(), StartsWith("queries: the query 'report' changes the state"));
}

TEST(TypedRun, NamesACommandThatThrows) {
  EXPECT_THAT(verdict_on<Throws>(), AllOf(HasSubstr("the command 'sell'"), HasSubstr("sold out")));
}

TEST(TypedRun, PassesAMachineWithACacheTimersAndTwoVersions) {
  RunOptions options = options_for<Cached>();
  int checked = 0;
  options.check_machine = [&checked](StateMachine& machine) {
    ++checked;
    return dynamic_cast<ShopMachine<Cached>*>(&machine) != nullptr ? "" : "this is not the user's machine";
  };
  for (const char* profile : {"storm", "crash", "operator"}) {
    const RunReport report = run_seed(1, profile, options);
    EXPECT_FALSE(report.failed) << profile << ": " << report.text;
    EXPECT_GT(report.counters.of("sessions: commands acknowledged"), 0u) << profile;
    EXPECT_GT(report.counters.of("reads: answered"), 0u) << profile;
  }
  EXPECT_GE(checked, 3);
}

TEST(TypedRun, ShowsWhereTwoRepliesDiffer) {
  using Found = std::expected<std::map<std::string, std::optional<int>>, std::vector<bool>>;
  const auto shown = [](const auto& value) {
    std::ostringstream text;
    detail::show_value(text, value);
    return text.str();
  };
  EXPECT_EQ(shown(Found({{"a", 1}, {"b", std::nullopt}})), R"(["a": 1, "b": nothing])");
  EXPECT_EQ(shown(Found(std::unexpect, {true})), "the error [1]");
  EXPECT_EQ(shown(std::expected<void, Shelf>()), "success");
  EXPECT_EQ(shown(Shelf()), "{...}");

  const std::string same(1000, 'x');
  EXPECT_THAT(contrast({}, "", same + "1", same + "2"), ContainsRegex(R"(^is \.\.\.x+1" instead of \.\.\.x+2"$)"));
  RunOptions options;
  options.show_reply = [](std::string_view, std::string_view) { return "{...}"; };
  EXPECT_EQ(contrast(options, "get", "1", "2"), "differs");
}

// The replays leave out a machine that may keep its state elsewhere.
class AnswersWithItsNode final : public SimpleMachine {
 public:
  explicit AnswersWithItsNode(NodeId id) : id_(id) {}
  Reply execute(const Command& /*command*/) override { return {}; }
  [[nodiscard]] bool state_is_in_memory() const override { return false; }
  [[nodiscard]] std::string answer() const { return std::to_string(id_.value()); }

 private:
  NodeId id_;
};

TEST(TypedRun, ComparesTheAnswersOfTheNodes) {
  RunOptions options;
  options.machine = [](NodeId id) { return std::make_unique<AnswersWithItsNode>(id); };
  options.command = [](Random&) { return std::string("nothing"); };
  options.query = [](Random&) { return std::string("who"); };
  EXPECT_EQ(run_seed(1, "crash", options).text, "options: `query` is set, but `answer` is not");
  options.answer = [](StateMachine& machine, std::string_view) {
    return dynamic_cast<AnswersWithItsNode&>(machine).answer();
  };
  EXPECT_THAT(run_seed(1, "crash", options).text,
              HasSubstr(R"(the second one's answer to the query "who" is "2" instead of "1")"));
}

TEST(TypedRun, RefusesAMistypedProfileAndAMachineWithoutCommands) {
  const RunReport report = run_seed(7, "crsh");
  EXPECT_TRUE(report.failed);
  EXPECT_THAT(report.text, StartsWith("options: unknown profile 'crsh': expected one of calm, network, crash"));
  EXPECT_THAT(run_seed(1, "calm", typed_options<ShopMachine<Cached>>(Report{})).text, HasSubstr("no commands"));
}

}  // namespace
}  // namespace keel::sim
