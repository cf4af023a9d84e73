// A typed machine with each kind of value that CerealCodec encodes, for typed_depot.cpp and the test that reads its data.
#pragma once

#include "keel/typed/cereal.hpp"
#include "keel/typed/machine.hpp"

namespace keel::test::depot {

enum class Size : std::uint16_t { small, large = 300 };

struct Parcel {
  std::string name;
  std::tuple<bool, std::int8_t, std::int64_t, std::uint64_t, float, double> numbers;
  Size size = Size::small;
  std::chrono::milliseconds age{};
  std::array<std::uint8_t, 2> bytes{};
  std::vector<std::optional<std::int32_t>> optionals;
  std::map<std::string, std::set<std::int16_t>> sets;
  std::deque<std::variant<std::int32_t, std::string>> variants;
  std::list<std::expected<std::string, Size>> results;
  std::string note;

  void serialize(auto& archive) {
    archive(name, numbers, size, age, bytes, optionals, sets, variants, results, since(2, note));
  }
  bool operator==(const Parcel&) const = default;
};

// With a note, this is a command of version 2.
inline Parcel parcel(const std::string& name, const std::string& note = "") {
  return {.name = name,
          .numbers = {true, -128, -5'000'000'000, std::numeric_limits<std::uint64_t>::max(), 1.5F, -0.1},
          .size = Size::large,
          .age = std::chrono::hours(1),
          .bytes = {0, 255},
          .optionals = {-1, std::nullopt},
          .sets = {{std::string("\0\xff", 2), {-300, 7}}, {"empty", {}}},
          .variants = {64, "text"},
          .results = {"fits", std::unexpected(Size::large)},
          .note = note};
}

// Stores the parcel through a timer.
struct Delay {
  Parcel parcel;
  std::chrono::hours by{};
  void serialize(auto& archive) { archive(parcel, by); }
};

struct List {
  void serialize(auto& /*archive*/) {}
};

using Api = TypedApi<CerealCodec, 2, TypedCommand<"store", Parcel, std::uint64_t>,
                     TypedCommand<"delay", Delay, void, 2>, TypedQuery<"list", List, std::vector<Parcel>>>;

class State {
 public:
  std::uint64_t execute(const Parcel& stored) {
    parcels_.push_back(stored);
    return parcels_.size();
  }
  void execute(const Delay& delay, const Command& command) {
    Api::schedule(command, delay.parcel.name, command.time() + delay.by, delay.parcel).value();
  }
  [[nodiscard]] std::vector<Parcel> answer(const List& /*query*/) const { return parcels_; }
  void serialize(auto& archive) { archive(parcels_); }

 private:
  std::vector<Parcel> parcels_;
};

using Machine = TypedMachine<Api, State>;

}  // namespace keel::test::depot
