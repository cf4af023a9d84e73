// A bank with typed commands, in a cluster of one member: bank DIRECTORY
#include "bank.hpp"

#include <iostream>
#include <keel/replica/lite.hpp>
#include <keel/typed/caller.hpp>
#include <map>

namespace {

class Bank {
 public:
  std::int64_t execute(const Deposit& deposit) { return balances_[deposit.account] += deposit.amount; }

  std::expected<std::int64_t, Refusal> execute(const Withdraw& withdraw) {
    if (answer({withdraw.account}) + withdraw.overdraft < withdraw.amount) return std::unexpected(Refusal::overdrawn);
    return balances_[withdraw.account] -= withdraw.amount;
  }

  [[nodiscard]] std::int64_t answer(const Balance& query) const {
    const auto found = balances_.find(query.account);
    return found == balances_.end() ? 0 : found->second;
  }

  void serialize(auto& archive) { archive(balances_); }

 private:
  std::map<std::string, std::int64_t> balances_;
};

int report(const keel::Error& error) {
  std::cerr << error.message << '\n';
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return report({keel::ErrorCode::invalid, "usage: bank DIRECTORY"});
  keel::TypedMachine<BankApi, Bank> machine;
  auto replica = keel::Replica::open(
      {.cluster = "bank", .id = 1, .members = {{1, "127.0.0.1:7461"}}, .directory = argv[1]}, machine);
  if (!replica) return report(replica.error());

  const auto bank = keel::typed(*replica, machine);
  const keel::Result<std::int64_t> total = bank.submit(Deposit{.account = "ann", .amount = 5}).get();
  if (!total) return report(total.error());

  const auto withdrawn = bank.submit(Withdraw{.account = "bob", .amount = 1}).get();
  if (!withdrawn) return report(withdrawn.error());
  const auto balance = bank.read(Balance{"ann"}).get();
  if (!balance) return report(balance.error());
  std::cout << "ann has " << *balance << ", and bob " << (*withdrawn ? "was paid" : "was refused") << '\n';
}
