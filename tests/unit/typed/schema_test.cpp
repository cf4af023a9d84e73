// The schema of a type: what Keel finds, which of the user's code it runs for that, and which changes it refuses.
#include <array>
#include <fstream>
#include <memory>

#include <cereal/types/memory.hpp>
#include <gmock/gmock.h>

#include "../../golden/writers/serialize_forms.hpp"
#include "schema_types.hpp"
#include "typed_shop.hpp"

namespace keel::test::schemas {
namespace {

using testing::ContainsRegex;
using testing::HasSubstr;

template <class T>
using Nested = std::map<int, std::vector<std::optional<T>>>;

enum class Colour : std::uint8_t { red, green, count };
enum class Longer : std::uint8_t { rose, green, blue, count };
enum class Shifted : std::uint8_t { red, blue, green };

template <class T>
struct Minimal {
  T value{};
  template <class Archive>
  T save_minimal(const Archive& /*archive*/) const {
    return value;
  }
  template <class Archive>
  void load_minimal(const Archive& /*archive*/, const T& given) {
    value = given;
  }
};
struct Unusual : Plain {
  Minimal<int> number;
  Minimal<std::string> text;
  std::unique_ptr<Unusual> next;
  std::tuple<std::array<int, 2>, std::priority_queue<int>, WallTime, std::monostate, Note> rest;
  void serialize(auto& archive) {
    archive(cereal::base_class<Plain>(this), number, text, next) & rest;
    if (from.empty()) throw std::invalid_argument("no sender");
  }
};

TEST(TypedSchema, RefusesWhatWouldBeMisread) {
  using namespace std::chrono;
  EXPECT_THAT((refusal<Plain, Pay<Form::swapped>>()),
              ContainsRegex("fields 1 and 2 of `.*Pay<.*>` have changed places .put.1, put.2.\\. The"));
  EXPECT_THAT((refusal<Pay<Form::named>, Pay<Form::named_swapped>>()), HasSubstr("have changed places"));
  EXPECT_THAT((refusal<std::pair<int, bool>, std::pair<bool, int>>()), HasSubstr("have changed places"));
  EXPECT_THAT((refusal<Plain, Pay<Form::named_swapped>>()), HasSubstr("put.1"));
  EXPECT_THAT((refusal<Nested<Plain>, Nested<Pay<Form::swapped>>>()), HasSubstr("(put.2[][].1, put.2[][].2)"));
  EXPECT_THAT((refusal<Plain, Pay<Form::unmarked>>()),
              ContainsRegex("in `.*Pay<.*>`, the field put.3 is new.*keel::since.2, "));
  EXPECT_THAT((refusal<Pay<Form::unmarked>, Plain>()), HasSubstr("put.3 is gone"));
  EXPECT_THAT((refusal<Plain, Pay<Form::marked>>(2)), HasSubstr("put.v2_1 is new"));
  EXPECT_THAT((refusal<Pay<Form::marked>, Pay<Form::other_default>>(2)), HasSubstr("default="));
  EXPECT_THAT((refusal<std::int64_t, std::uint64_t>()), HasSubstr("'int64' and is now 'uint64'"));
  EXPECT_THAT((refusal<seconds, milliseconds>()), HasSubstr("seconds=1/1000"));
  EXPECT_THAT((refusal<Colour, Shifted>()), HasSubstr("put::green was '1' and is now '2'"));
  EXPECT_THAT((refusal<std::variant<int, bool>, std::variant<bool, int>>()), HasSubstr("put|0 was"));
  EXPECT_THAT((refusal<Unusual, Plain>()), HasSubstr("put.6 is gone"));
}

TEST(TypedSchema, AcceptsWhatReadsTheSame) {
  EXPECT_EQ((refusal<Unusual, Unusual>()), "");
  EXPECT_EQ((refusal<Plain, Pay<Form::named>>()), "");
  EXPECT_EQ((refusal<Pay<Form::named>, Plain>()), "");
  EXPECT_EQ((refusal<Plain, Pay<Form::marked>>()), "");
  EXPECT_EQ((refusal<Pay<Form::marked>, Plain>()), "");
  EXPECT_EQ((refusal<Colour, Longer>()), "");
  EXPECT_EQ((refusal<Longer, Colour>()), "");
  EXPECT_EQ((refusal<std::vector<int>, std::deque<int>>()), "");
  EXPECT_EQ((refusal<std::variant<int>, std::variant<int, Plain>>()), "");
}

// Only a value that was loaded can be saved.
struct Handle {
  std::unique_ptr<int> number;
  void save(auto& archive) const { archive(*number); }
  void load(auto& archive) { archive(*(number = std::make_unique<int>())); }
};
struct WithHandle : Handle {};
struct HandleAsBase {
  WithHandle inner;
  void serialize(auto& archive) { archive(cereal::base_class<Handle>(&inner)); }
};

TEST(TypedSchema, SavesNoValueThatTheProgramHasNotMade) {
  EXPECT_THAT(schema_of<std::vector<Handle>>(), HasSubstr("required\tput[]\t*\t"));
  EXPECT_THAT(schema_of<HandleAsBase>(), HasSubstr("required\tput.1\t*\t"));
  EXPECT_THAT(schema_of<Minimal<int>>(), HasSubstr("part\tput\t*\t"));
  EXPECT_THAT(schema_of<WallTime>(), HasSubstr("seconds="));
}

struct Owner {
  std::unique_ptr<int> number;
  template <class Archive>
  void serialize(Archive& archive) {
    if constexpr (Archive::is_loading::value) number = std::make_unique<int>();
    ASSERT_NE(number, nullptr);
    archive(*number);
  }
};
struct Checked {
  std::string name;
  std::int64_t amount = 0;
  void serialize(auto& archive) {
    archive(name);
    archive(amount);
    EXPECT_GT(amount, 0);
  }
};
struct Counted {
  std::vector<int> items;
  template <class Archive>
  void serialize(Archive& archive) {
    std::size_t count = Archive::is_saving::value ? items.size() : SIZE_MAX;
    archive(count);
    EXPECT_NE(count, SIZE_MAX);
  }
};

TEST(TypedSchema, LoadsTheValuesThatItMakesUp) {
  EXPECT_THAT(schema_of<Owner>(), HasSubstr("put.1\tint32"));
  EXPECT_THAT(schema_of<Checked>(), HasSubstr("put.2\tint64"));
  EXPECT_GT((keel::detail::schema_of_type<CerealCodec, Counted>("put", 1).newest_version()), 1u);
}

// The program makes no empty series, and its code relies on that.
enum class Check : std::uint8_t { after_load, always, between_calls };
template <Check When>
struct Series {
  std::vector<Plain> samples;
  int cached = 0;
  std::string unit;
  template <class Archive>
  void serialize(Archive& archive) {
    if constexpr (When == Check::between_calls) {
      archive(samples);
      EXPECT_FALSE(Archive::is_loading::value && samples.empty());
      archive(unit);
    } else {
      archive(samples, unit);
    }
    if constexpr (When == Check::always) {
      EXPECT_FALSE(samples.empty());
    } else {
      EXPECT_FALSE(Archive::is_loading::value && samples.empty());
    }
  }
};
struct SeriesWithName : Series<Check::after_load> {
  std::string name;
  bool is_cached = false;
  void serialize(auto& archive) {
    archive(cereal::base_class<Series<Check::after_load>>(this), name);
    EXPECT_FALSE(name.empty());
  }
};
template <class Sample, class Unit = std::string>
struct Unchecked {
  std::vector<Sample> samples;
  Unit unit;
  bool is_cached = false;
  void serialize(auto& archive) {
    archive(samples);
    archive(unit);
  }
};
struct Coloured {
  std::string name;
  Colour colour = Colour::red;
  void serialize(auto& archive) {
    std::string word = "red";
    archive(name);
    archive(word);
  }
};

TEST(TypedSchema, ShowsNoMadeUpValueToTheCodeThatFollowsALoad) {
  for (const std::string& text : {schema_of<Series<Check::after_load>>(), schema_of<Series<Check::always>>()}) {
    EXPECT_THAT(text, HasSubstr("required\tput.2\tstring"));
    EXPECT_THAT(text, testing::Not(HasSubstr("open\t")));
  }
  EXPECT_THAT(schema_of<Nested<Series<Check::between_calls>>>(), HasSubstr("put.2[][].1[].2\tstring"));
  EXPECT_THAT(schema_of<SeriesWithName>(), HasSubstr("required\tput.3\tstring"));
}

template <class Balance>
struct Account {
  std::string owner;
  Balance balance = 0;
  std::map<int, int> cache;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(owner);
    if constexpr (!std::is_same_v<Balance, bool>) archive(balance);
    EXPECT_FALSE(Archive::is_loading::value && owner.empty());
  }
};

struct Stamped {
  std::int64_t id = 0;
  std::int64_t at = 0;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(id);
    archive(at);
    EXPECT_FALSE(Archive::is_loading::value && id == 0);
  }
};
struct Owned : Stamped {
  std::string owner;
  void serialize(auto& archive) { archive(cereal::base_class<Stamped>(this), owner); }
};

// The compiler does not tell a repeated call from the end of the calls.
TEST(TypedSchema, LeavesRepeatedCallsUncheckedIfCodeForALoadMayFollow) {
  const std::string record = "put\tstruct\t1\t0\nput.1\tint64 member=1\t1\t0\nput.2\tint64 member=2\t1\t0\n";
  EXPECT_TRUE(SchemaComparison(schema_of<Stamped>(), record, 1).check(1));
  EXPECT_FALSE(SchemaComparison(schema_of<Stamped>(), record + "put.3\tstring\t1\t0\n", 1).check(1));
  EXPECT_TRUE(SchemaComparison(schema_of<Owned>(), record + "put.3\tstring\t1\t0\n", 1).check(1));
}

TEST(TypedSchema, ChecksAllCallsBeforeTheCodeThatFollowsALoad) {
  EXPECT_THAT((refusal<Account<std::int64_t>, Account<std::uint64_t>>()), HasSubstr("put.2 was 'int64'"));
  EXPECT_THAT((refusal<Account<std::int64_t>, Account<bool>>()), HasSubstr("put.2 is gone"));
}

// Keel 0.5 has recorded these types with all their fields.
TEST(TypedSchema, FitsARecordWithFieldsThatItCannotSee) {
  EXPECT_EQ((refusal<Unchecked<Plain, Plain>, Series<Check::between_calls>>()), "");
  const std::string record = "put\tstruct\t1\t0\nput.1\tstring\t1\t0\nput.2\tstring\t1\t0\n";
  EXPECT_TRUE(SchemaComparison(schema_of<Coloured>(), record, 1).check(1));
  EXPECT_THAT((refusal<Unchecked<Pay<Form::unmarked>>, Series<Check::between_calls>>()),
              HasSubstr("put.1[].3 is gone"));
  EXPECT_THAT((refusal<Unchecked<Plain, int>, Unchecked<Plain>>()), HasSubstr("put.2 was 'int32'"));
}

// Each form's record, as 0.5 has written it.
std::map<std::string, std::string> records_of_release() {
  std::map<std::string, std::string> records;
  std::ifstream file(KEEL_SOURCE_DIR "/tests/golden/0.5.0/serialize-forms.txt");
  for (std::string name, record; file >> name && file.ignore() && std::getline(file, record);) {
    std::ranges::replace(record, ';', '\n');
    records[name] = record;
  }
  return records;
}

// The table in keel/typed/serialize_run.hpp.
TEST(TypedSchema, RunsNoCodeForALoadOrASaveOnAMadeUpValue) {
  for (const forms::Described& form : forms::describe_all())
    EXPECT_EQ(form.misuses, 0) << form.name;
}

TEST(TypedSchema, FitsTheRecordOfEachFormOfSerialize) {
  const auto records = records_of_release();
  for (const forms::Described& form : forms::describe_all()) {
    const std::string& released = records.at(form.name);
    const auto checked = SchemaComparison(form.schema, released, 1).check(1);
    EXPECT_TRUE(checked) << form.name << ": " << checked.error().message;

    const std::string own = SchemaComparison(form.schema, "", 1).extended(SchemaComparison::Scope::all, 1, Index());
    const bool repeats_no_call = form.calls == forms::Calls::different || form.calls == forms::Calls::conditional;
    if (form.code == forms::Code::none || form.calls == forms::Calls::one ||
        (form.code == forms::Code::after && repeats_no_call)) {
      EXPECT_EQ(own, released) << form.name;
    }
  }
}

template <bool HasLast>
struct Padded {
  std::string name;
  std::int16_t first = 0;
  std::conditional_t<HasLast, std::int16_t, std::monostate> last = {};
  void serialize(auto& archive) {
    archive(name);
    archive(first);
    if constexpr (HasLast) archive(last);
  }
};

TEST(TypedSchema, MissesALastFieldOfARepeatedCall) {
  EXPECT_THAT((refusal<Padded<true>, Padded<false>>()), HasSubstr("put.3 is gone"));
  EXPECT_THAT((refusal<Plain, Coloured>()), HasSubstr("put.2 is gone"));
}

// The program's objects are made before the shapes of its functions are known.
const std::string schema_before_main =
    schema_of<Unchecked<Plain, bool>>();  // NOLINT(bugprone-throwing-static-initialization)

TEST(TypedSchema, IsCompleteBeforeMain) { EXPECT_THAT(schema_before_main, HasSubstr("required\tput.2\tbool")); }

template <std::size_t Size>
struct Grid {
  static inline int visits = 0;
  std::array<int, Size> cells = {};
  void serialize(auto& archive) {
    ++visits;
    for (int& cell : cells)
      archive(cell);
  }
};

TEST(TypedSchema, IsBounded) { EXPECT_LT(schema_of<Grid<100'000>>().size(), 2'000'000u); }

TEST(TypedSchema, MustNotOutgrowItsRecord) {
  std::string own = "part\ta\tint\t1\t\t\t\n";
  own += "part\t" + std::string(max_schema_bytes, 'b') + "\tint\t2\t\t\t\n";
  EXPECT_TRUE(SchemaComparison(own, "", 1).check(2));
  EXPECT_TRUE(SchemaComparison(own, "a\tint\t1\t0\n", 1).check(1));
  EXPECT_FALSE(SchemaComparison(own, "a\tint\t1\t0\n", 1).check(2));
}

TEST(TypedSchema, IsDescribedOnce) {
  Putter<Grid<2>> first;
  Putter<Grid<2>> second;
  EXPECT_EQ(first.machine_traits().parts.schema->describe(), second.machine_traits().parts.schema->describe());
  EXPECT_EQ(Grid<2>::visits, 1);
}

TEST(TypedSchema, SavesTheFirstStateThatTheProgramHasGiven) {
  using State = Holder<std::pair<Owner, std::vector<Owner>>>;
  State first;
  first.held.first.number = std::make_unique<int>(7);
  Putter<int, State> machine(std::move(first));
  EXPECT_THAT(machine.machine_traits().parts.schema->describe(), HasSubstr("State.1.2[].1\tint32"));
  EXPECT_EQ(*machine.state().held.first.number, 7);
}

}  // namespace
}  // namespace keel::test::schemas
