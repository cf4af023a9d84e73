// The typed state machine that the guide uses to show commands and reads.
#pragma once

#include <keel/typed/cereal.hpp>
#include <keel/typed/machine.hpp>
#include <keel/typed/snapshot_map.hpp>

struct Deposit {
  std::string account;
  std::uint32_t amount = 0;
  void serialize(auto& archive) { archive(account, amount); }
};
struct Withdraw {
  std::string account;
  std::uint32_t amount = 0;
  void serialize(auto& archive) { archive(account, amount); }
};
struct Balance {
  std::string account;
  void serialize(auto& archive) { archive(account); }
};
enum class Refusal : std::uint8_t { overdrawn };
using Withdrawal = std::expected<std::uint64_t, Refusal>;

// clang-format off
using BankApi = keel::TypedApi<keel::CerealCodec, 1,
    keel::TypedCommand<"deposit", Deposit, std::uint64_t>,
    keel::TypedCommand<"withdraw", Withdraw, Withdrawal>,
    keel::TypedQuery<"balance", Balance, std::uint64_t>>;
// clang-format on

class Bank {
 public:
  std::uint64_t execute(const Deposit& deposit) { return balances_[deposit.account] += deposit.amount; }

  Withdrawal execute(const Withdraw& withdraw) {
    if (answer(Balance{withdraw.account}) < withdraw.amount) return std::unexpected(Refusal::overdrawn);
    return balances_[withdraw.account] -= withdraw.amount;
  }

  [[nodiscard]] std::uint64_t answer(const Balance& query) const {
    return balances_.contains(query.account) ? balances_.at(query.account) : 0;
  }

  void serialize(auto& archive) { archive(balances_); }

 private:
  keel::SnapshotMap<std::string, std::uint64_t> balances_;
};

using BankMachine = keel::TypedMachine<BankApi, Bank>;
