// The warning about a `serialize` function that leaves out a member.
#include <mutex>

#include <cereal/types/memory.hpp>
#include <gmock/gmock.h>

#include "keel/replica/lite.hpp"
#include "reserved_port.hpp"
#include "schema_types.hpp"
#include "temporary_directory.hpp"

namespace keel::test::skipped {
namespace {

using schemas::Holder;
using schemas::Putter;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

template <class Machine>
std::set<std::string> warnings_of() {
  return SchemaComparison(Machine().machine_traits().parts.schema->describe(), "", 1).warnings();
}
// The type is real in the first state, and made up within a container.
template <class T>
std::set<std::string> warnings_about() {
  const auto real = warnings_of<Putter<int, Holder<T>>>();
  EXPECT_EQ((warnings_of<Putter<int, Holder<std::map<int, std::vector<T>>>>>()), real);
  return real;
}

template <class First, class Skipped, class Last>
class Private {
 public:
  void serialize(auto& archive) { archive(first_, last_); }

 private:
  First first_ = {};
  [[maybe_unused]] Skipped skipped_ = {};
  Last last_ = {};
};
struct Sales {
  std::uint64_t income = 0;
  std::uint64_t count = 0;
  void serialize(auto& archive) { archive(income); }
};
struct Flagged {
  std::string name;
  bool is_open = false;
  bool is_paid = false;
  void serialize(auto& archive) { archive(name, is_open); }
};
struct Twice {
  int from = 0, to = 0;
  void serialize(auto& archive) { archive(from, from); }
};
struct Inherits : std::pair<int, int> {
  std::string note;
};

template <int Number>
struct Interface {
  virtual ~Interface() = default;
};
struct FirstOfVirtual : Interface<1> {
  std::int64_t lost = 0, kept = 0;
  void serialize(auto& archive) { archive(kept); }
};
struct LastOfThree {
  std::string name;
  std::int32_t count = 0, lost = 0;
  void serialize(auto& archive) { archive(name, count); }
};

TEST(SkippedMember, IsNamedAtAnyDepth) {
  EXPECT_THAT(warnings_about<Sales>(), ElementsAre(HasSubstr("skipped::Sales leaves out a member")));
  EXPECT_THAT(warnings_about<Flagged>(), ElementsAre(HasSubstr("Flagged leaves out")));
  EXPECT_THAT(warnings_about<Twice>(), ElementsAre(HasSubstr("Twice leaves out")));
  EXPECT_THAT(warnings_about<Inherits>(), ElementsAre(HasSubstr("Inherits leaves out")));
  EXPECT_THAT((warnings_about<Private<std::string, double, bool>>()), ElementsAre(HasSubstr("Private<")));
  EXPECT_THAT((warnings_about<Private<int, int, std::int64_t>>()), ElementsAre(HasSubstr("Private<")));
  EXPECT_THAT(warnings_about<FirstOfVirtual>(), ElementsAre(HasSubstr("FirstOfVirtual leaves out")));
  EXPECT_THAT(warnings_about<LastOfThree>(), ElementsAre(HasSubstr("LastOfThree leaves out")));
#ifndef __clang__  // which does not tell this from padding
  EXPECT_THAT((warnings_about<Private<bool, bool, std::string>>()), ElementsAre(HasSubstr("Private<")));
#endif
}

struct Reporter {
  [[nodiscard]] static Flagged execute(int /*number*/) { return {}; }
};

TEST(SkippedMember, IsNamedInCommandsQueriesAndResults) {
  EXPECT_THAT(warnings_of<Putter<Sales>>(), ElementsAre(HasSubstr("Sales leaves out")));
  EXPECT_THAT((warnings_of<Putter<int, schemas::Sink, TypedQuery<"get", Flagged, Twice>>>()),
              ElementsAre(HasSubstr("Flagged leaves out"), HasSubstr("Twice leaves out")));
  EXPECT_THAT((warnings_of<TypedMachine<TypedApi<CerealCodec, 1, TypedCommand<"put", int, Flagged>>, Reporter>>()),
              ElementsAre(HasSubstr("Flagged leaves out")));
}

struct Named {
  virtual ~Named() = default;
};
struct Sized {
  virtual ~Sized() = default;
  bool is_large = false;
  void serialize(auto& archive) { archive(is_large); }
};
struct Virtual : Sized, Named {
  std::int16_t size = 0;
  void serialize(auto& archive) { archive(cereal::base_class<Sized>(this), size); }
};
struct Padded {
  bool flag = false;
  alignas(32) std::int32_t aligned = 0;
  struct {
    std::int64_t wide = 0;
    char narrow = 0;
  } inner;
  char last = 0;
  [[no_unique_address]] std::less<> order;
  void serialize(auto& archive) {
    archive(last, CEREAL_NVP(aligned));
    archive(inner.narrow, inner.wide, flag);
  }
};
struct Conditional {
  bool has_note = false;
  std::string note;
  void serialize(auto& archive) {
    archive(has_note);
    if (has_note) archive(note);
  }
};
struct Converted {
  std::string name;
  unsigned colour : 2 = 0;
  void serialize(auto& archive) {
    unsigned number = colour;
    archive(name, number);
    set_colour(number);
  }
  void set_colour(unsigned number) { colour = number & 3u; }  // inside a template, GCC 16 overlooks the mask
};
struct Cached {
  std::vector<int> samples;
  std::map<int, int> counts;
  void serialize(auto& archive) { archive(samples, not_stored(counts)); }
};

struct ManyInterfaces : Interface<1>, Interface<2>, Interface<3> {
  std::int64_t number = 0;
  void serialize(auto& archive) { archive(number); }
};
struct LateInterface : Sized, Named {};
struct WithEmptyMember {
  std::string name;
  std::monostate nothing;
  void serialize(auto& archive) { archive(name, nothing); }
};

TEST(SkippedMember, IsNotFoundInACorrectType) {
  EXPECT_THAT((warnings_about<std::tuple<ManyInterfaces, LateInterface, WithEmptyMember>>()), IsEmpty());
  EXPECT_THAT(warnings_about<Virtual>(), IsEmpty());
  EXPECT_THAT(warnings_about<Padded>(), IsEmpty());
  EXPECT_THAT(warnings_about<Conditional>(), IsEmpty());
  EXPECT_THAT(warnings_about<Converted>(), IsEmpty());
  EXPECT_THAT(warnings_about<Cached>(), IsEmpty());
  using Library = std::tuple<char, std::pair<bool, double>, std::priority_queue<int>, WallTime, std::monostate, NodeId>;
  EXPECT_THAT(warnings_about<Library>(), IsEmpty());
}

struct Uncached {
  std::vector<int> samples;
};

TEST(SkippedMember, IsMarkedWithoutAChangeOfTheData) {
  std::string bytes;
  CerealCodec::encode(Cached{{5}, {{5, 1}}}, 1, bytes);
  Uncached loaded;
  ASSERT_TRUE(CerealCodec::decode(bytes, 1, loaded));
  EXPECT_THAT(loaded.samples, ElementsAre(5));
  EXPECT_EQ((schemas::refusal<Uncached, Cached>() + schemas::refusal<Cached, Uncached>()), "");
}

TEST(SkippedMember, IsLoggedWhenAReplicaStarts) {
  const TemporaryDirectory folder;
  const ReservedPort port;
  std::mutex mutex;
  std::string logged;
  ReplicaOptions options{.cluster = "shop", .id = 1, .directory = folder.path()};
  options.members[1] = "127.0.0.1:" + std::to_string(port.number());
  options.log = [&](const LogLine& line) {
    const std::scoped_lock lock(mutex);
    if (line.level == LogLevel::warn) logged += line.text;
  };
  Putter<int, Holder<Sales>> machine;
  ASSERT_TRUE(Replica::open(options, machine).value().wait_until_ready({.timeout = std::chrono::minutes(1)}).get());
  EXPECT_THAT(logged, HasSubstr("Sales leaves out a member"));
}

TEST(UnusableField, IsNamedWithTheVersionThatItNeeds) {
  EXPECT_THAT(warnings_of<Putter<schemas::Pay<schemas::Form::marked>>>(),
              ElementsAre(HasSubstr("raise the version in TypedApi to 2")));
}

}  // namespace
}  // namespace keel::test::skipped
