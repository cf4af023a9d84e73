// Functions of which Keel runs less than 0.5 did. The records here are those of 0.5.
#include <stdexcept>

#include <cereal/types/base_class.hpp>
#include <cereal/types/memory.hpp>
#include <gmock/gmock.h>

#include "schema_types.hpp"

namespace keel::test::old_records {
namespace {

using schemas::refusal;
using schemas::schema_of;
using testing::HasSubstr;

// Each field is its recorded words.
std::string record_of(const std::vector<std::string>& fields) {
  std::string record = "put\tstruct\t1\t0\n";
  for (std::size_t position = 0; position < fields.size(); ++position)
    record += "put." + std::to_string(position + 1) + "\t" + fields[position] + "\t1\t0\n";
  return record;
}

// A record that stays as it is also keeps the rollback possible.
template <class T>
void expect_fit(const std::vector<std::string>& fields) {
  const SchemaComparison comparison(schema_of<T>(), record_of(fields), 1);
  const auto checked = comparison.check(1);
  EXPECT_TRUE(checked) << checked.error().message;
  EXPECT_EQ(comparison.extended(SchemaComparison::Scope::all, 1, Index(9)), record_of(fields));
}

struct Validated {
  std::string id;
  bool is_urgent = false;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(id, is_urgent);
    if (Archive::is_loading::value && id.empty()) throw std::invalid_argument("no id");
  }
};
struct Rethrowing {
  std::string id;
  bool is_urgent = false;
  void serialize(auto& archive) {
    try {
      archive(id, is_urgent);
    } catch (const std::exception& error) {
      throw std::runtime_error(error.what());
    }
  }
};
template <class Base, class Amount = std::int64_t>
struct Derived : Base {
  Amount amount = 0;
  void serialize(auto& archive) { archive(cereal::base_class<Base>(this), amount); }
};

TEST(OldRecord, MayEndAtABaseClassThatRefusedTheDefault) {
  expect_fit<Derived<Validated>>({"string", "bool"});
  expect_fit<Derived<Rethrowing>>({"string", "bool", "int64"});
  EXPECT_THAT((refusal<Derived<Validated>, Derived<Validated, std::int32_t>>()), HasSubstr("put.3 was 'int64'"));
}

template <bool IsSwapped>
struct Ranked {
  std::string note, from, to;
  std::int32_t amount = 0;
  template <class Archive>
  void serialize(Archive& archive) {
    if (Archive::is_loading::value) note.clear();
    archive(IsSwapped ? to : from, IsSwapped ? from : to);
    archive(amount, note);
  }
};

TEST(OldRecord, MayRankFieldsThatAreHiddenNow) {
  expect_fit<Ranked<false>>({"member=2 string", "member=3 string", "int32", "member=1 string"});
  EXPECT_THAT((refusal<Ranked<false>, Ranked<true>>()), HasSubstr("put.1 is now another member"));
}

int saves = 0;

struct SavesInElse {
  std::uint32_t id = 0;
  std::unique_ptr<std::uint32_t> kind;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(id);
    std::uint32_t number = 0;
    if constexpr (Archive::is_loading::value) {
      archive(number);
    } else {
      ++saves;
      archive(number);
    }
  }
};
struct ChecksInElse {
  std::string name;
  std::vector<int> items;
  std::map<int, int> cache;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(name);
    archive(items);
    if constexpr (Archive::is_loading::value) {
      cache.clear();
    } else {
      ++saves;
    }
  }
};
struct SavesInHelper {
  std::string text;
  template <class Archive>
  static void prepare() {
    if constexpr (!Archive::is_loading::value) ++saves;
  }
  template <class Archive>
  void serialize(Archive& archive) {
    prepare<Archive>();
    archive(text);
  }
};

TEST(OldRecord, FitsWithoutRunningTheElseOfALoad) {
  expect_fit<SavesInElse>({"uint32", "uint32"});
  expect_fit<SavesInHelper>({"string"});
  EXPECT_THAT(schema_of<ChecksInElse>(), HasSubstr("required\tput.2\tlist"));
  EXPECT_EQ(saves, 0);
}

struct View {
  const std::pair<int, std::string>* row = nullptr;
  void serialize(auto& archive) {
    ++saves;
    if (row != nullptr) archive(row->first, row->second);
  }
};

TEST(QueryResult, IsNotRunIfItIsAViewOfTheState) {
  schemas::Putter<int, schemas::Sink, TypedQuery<"view", bool, View>> machine;
  EXPECT_THAT(machine.machine_traits().parts.schema->describe(), HasSubstr("put"));
  EXPECT_EQ(saves, 0);
}

template <bool HasNote>
struct WithLocal {
  std::string name;
  std::vector<int> note;
  void serialize(auto& archive) {
    int colour = 0;
    if constexpr (HasNote) archive(colour, name, note);
    if constexpr (!HasNote) archive(colour, name);
  }
};
template <bool HasNote>
struct WithCache {
  std::int64_t id = 0;
  std::string note;
  std::array<int, 64> cache = {};
  template <class Archive>
  void serialize(Archive& archive) {
    if (Archive::is_loading::value) cache = {};
    if constexpr (HasNote) archive(id, note);
    if constexpr (!HasNote) archive(id);
  }
};

TEST(OldRecord, StillShowsThatAFieldIsGone) {
  EXPECT_THAT((refusal<WithLocal<true>, WithLocal<false>>()), HasSubstr("put.3 is gone"));
  EXPECT_THAT((refusal<WithCache<true>, WithCache<false>>()), HasSubstr("put.2 is gone"));
}

}  // namespace
}  // namespace keel::test::old_records
