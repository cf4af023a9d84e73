// What the servers and the clients of a bank share: its commands and queries.
#pragma once

#include <cstdint>
#include <expected>
#include <keel/typed/api.hpp>
#include <keel/typed/cereal.hpp>
#include <string>

struct Deposit {
  std::string account;
  std::uint32_t amount = 0;
  void serialize(auto& archive) { archive(account, amount); }
};

struct Withdraw {
  std::string account;
  std::uint32_t amount = 0;
  std::uint32_t overdraft = 0;
  void serialize(auto& archive) { archive(account, amount, keel::since(2, overdraft)); }
};

struct Balance {
  std::string account;
  void serialize(auto& archive) { archive(account); }
};

enum class Refusal : std::uint8_t { overdrawn };

// clang-format off
using BankApi = keel::TypedApi<keel::CerealCodec, 2,
    keel::TypedCommand<"deposit", Deposit, std::int64_t>,
    keel::TypedCommand<"withdraw", Withdraw, std::expected<std::int64_t, Refusal>>,
    keel::TypedQuery<"balance", Balance, std::int64_t>>;
// clang-format on
