#pragma once

#include <cstdint>
#include <cstdlib>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "keel/port/state_machine.hpp"
#include "keel/sim/register_machine.hpp"

// The contents of a bank's database, which survive a restart of the process.
struct Database {
  std::map<std::string, long long> accounts;
  keel::Index applied;  // `accounts` contains every command up to here
};

// Accounts in a database. A command is `alice+10` or `alice-10`; the reply is the new balance.
//
// The planted bug: the balances are stored after each command, but the index of the last applied command only after
// every eighth batch. After a crash, commands that the balances already contain are applied again.
class Bank : public keel::StateMachine, public keel::sim::Digestible {
 public:
  Bank(std::shared_ptr<Database> database, bool fixed) : database_(std::move(database)), fixed_(fixed) {}

  keel::Index applied() override { return database_->applied; }

  void apply(std::span<keel::Command> commands, keel::Index up_to, keel::Completion<keel::Replies> done) override {
    keel::Replies replies;
    for (const keel::Command& command : commands)
      replies.push_back(execute(std::string(command.text())));
    if (fixed_ || ++batches_ % 8 == 0) database_->applied = up_to;
    done(std::move(replies));
  }

  // The simulator compares the replicas by this.
  [[nodiscard]] std::uint64_t digest() const override {
    std::uint64_t digest = 0;
    for (const auto& [name, balance] : database_->accounts)
      digest = digest * 31 + std::hash<std::string>()(name + std::to_string(balance));
    return digest;
  }

  // The sum of all balances.
  [[nodiscard]] long long total() const {
    long long total = 0;
    for (const auto& [name, balance] : database_->accounts)
      total += balance;
    return total;
  }
  // What a command adds to it.
  static long long amount_of(const std::string& command) {
    const std::size_t sign = command.find_first_of("+-");
    return sign == std::string::npos ? 0 : std::strtoll(command.c_str() + sign, nullptr, 10);
  }

 private:
  std::string execute(const std::string& command) {
    const std::size_t sign = command.find_first_of("+-");
    if (sign == std::string::npos) return "invalid command";
    long long& balance = database_->accounts[command.substr(0, sign)];
    balance += amount_of(command);
    return std::to_string(balance);
  }

  std::shared_ptr<Database> database_;
  bool fixed_;
  int batches_ = 0;
};
