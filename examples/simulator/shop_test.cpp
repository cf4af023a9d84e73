// One run of a typed machine. With the argument "forget", its state leaves a field out of its snapshots.
#include <iostream>
#include <keel/sim/typed.hpp>
#include <keel/typed.hpp>

struct Sell {
  std::uint64_t price = 0;
};
struct Sales {};

struct Shop {
  std::uint64_t income = 0;
  std::uint64_t sales = 0;

  std::uint64_t execute(const Sell& sell) {
    ++sales;
    return income += sell.price;
  }
  [[nodiscard]] std::uint64_t answer(const Sales& /*query*/) const { return sales; }
};

struct ForgetfulShop : Shop {
  void serialize(auto& archive) { archive(income); }
};

using ShopApi = keel::TypedApi<keel::CerealCodec, 1, keel::TypedCommand<"sell", Sell, std::uint64_t>,
                               keel::TypedQuery<"sales", Sales, std::uint64_t>>;

template <class ShopMachine>
int test() {
  const auto sell = [](keel::sim::Random& random) { return Sell{random.between(1, 100)}; };
  const auto options = keel::sim::typed_options<ShopMachine>(sell, Sales{});
  const auto report = keel::sim::run_seed(1, "storm", options);
  std::cout << (report.failed ? report.text : "passed") << "\n";
  return report.failed ? 1 : 0;
}

int main(int argc, char** argv) {
  if (argc == 2 && std::string_view(argv[1]) == "forget") return test<keel::TypedMachine<ShopApi, ForgetfulShop>>();
  return test<keel::TypedMachine<ShopApi, Shop>>();
}
