// The typed state machine that the guide uses to show commands and reads.
#pragma once

#include <keel/typed.hpp>
#include <numeric>

struct Deposit {
  std::string account;
  std::uint32_t amount = 0;
};
struct Withdraw {
  std::string account;
  std::uint32_t amount = 0;
};
struct Balance {
  std::string account;
};
enum class Refusal : std::uint8_t { overdrawn };
using Withdrawal = std::expected<std::uint64_t, Refusal>;

// clang-format off
using BankApi = keel::TypedApi<keel::CerealCodec, 1,
    keel::TypedCommand<"deposit", Deposit, std::uint64_t>,
    keel::TypedCommand<"withdraw", Withdraw, Withdrawal>,
    keel::TypedQuery<"balance", Balance, std::uint64_t>>;
// clang-format on

struct Bank {
  keel::SnapshotMap<std::string, std::uint64_t> balances;

  std::uint64_t execute(const Deposit& deposit) { return balances[deposit.account] += deposit.amount; }

  Withdrawal execute(const Withdraw& withdraw) {
    if (answer(Balance{withdraw.account}) < withdraw.amount) return std::unexpected(Refusal::overdrawn);
    return balances[withdraw.account] -= withdraw.amount;
  }

  [[nodiscard]] std::uint64_t answer(const Balance& query) const {
    return balances.contains(query.account) ? balances.at(query.account) : 0;
  }
};

using BankMachine = keel::TypedMachine<BankApi, Bank>;

class Statement {
 public:
  void add(std::uint32_t amount) { total_ += amounts_.emplace_back(amount); }
  [[nodiscard]] std::uint64_t total() const { return total_; }

  template <class Archive>
  void serialize(Archive& archive) {
    archive(amounts_, keel::not_stored(total_));
    if (Archive::is_loading::value) total_ = std::accumulate(amounts_.begin(), amounts_.end(), std::uint64_t{0});
  }

 private:
  std::vector<std::uint32_t> amounts_;
  std::uint64_t total_ = 0;
};
