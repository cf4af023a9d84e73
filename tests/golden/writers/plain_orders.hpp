// A typed machine whose commands and state are plain structs with variants and enums, for plain_orders.cpp and the test that
// reads its data. No type has a `serialize` function, so the recorded schema has the names of the members.
#pragma once

#include "keel/typed/cereal.hpp"
#include "keel/typed/machine.hpp"
#include "keel/typed/snapshot_map.hpp"

namespace keel::test::orders {

enum class Speed : std::uint8_t { slow, fast, overnight = 40 };
enum class Refusal : std::int16_t { duplicate = -3, closed = 300 };

struct Cash {
  bool operator==(const Cash&) const = default;
};

struct Card {
  std::string number;
  std::optional<Speed> bonus;
  bool operator==(const Card&) const = default;
};

using Payment = std::variant<Cash, Card, Speed, std::int64_t>;

struct Order {
  std::string name;
  Speed speed = Speed::slow;
  std::vector<Payment> payments;
  std::map<Speed, std::expected<Card, Refusal>> offers;
  bool operator==(const Order&) const = default;
};

// Has each alternative and each enumerator.
inline Order order(const std::string& name) {
  return {.name = name,
          .speed = Speed::overnight,
          .payments = {Cash(), Card{"4711", Speed::fast}, Speed::slow, std::int64_t{-5'000'000'000}},
          .offers = {{Speed::slow, Card{"0815", std::nullopt}},
                     {Speed::fast, std::unexpected(Refusal::closed)},
                     {Speed::overnight, std::unexpected(Refusal::duplicate)}}};
}

struct List {};

using Placed = std::expected<std::uint64_t, Refusal>;
using Api =
    TypedApi<CerealCodec, 1, TypedCommand<"order", Order, Placed>, TypedQuery<"list", List, std::vector<Order>>>;

struct State {
  std::vector<Order> placed;
  SnapshotMap<std::string, Payment> last_payments;

  Placed execute(const Order& given) {
    if (last_payments.contains(given.name)) return std::unexpected(Refusal::duplicate);
    last_payments[given.name] = given.payments.back();
    placed.push_back(given);
    return placed.size();
  }
  [[nodiscard]] std::vector<Order> answer(const List& /*query*/) const { return placed; }
};

using Machine = TypedMachine<Api, State>;

}  // namespace keel::test::orders
