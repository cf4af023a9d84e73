// The state machine of the ledger, in its first release.
#pragma once

#include <deque>
#include <keel/typed/cereal.hpp>
#include <keel/typed/machine.hpp>
#include <keel/typed/snapshot_map.hpp>

struct Deposit {
  std::string request_id, account;
  std::uint32_t amount = 0;
  void serialize(auto& archive) { archive(request_id, account, amount); }
};

struct Show {
  std::string account;
  void serialize(auto& archive) { archive(account); }
};

struct Account {
  std::uint64_t balance = 0;
  void serialize(auto& archive) { archive(balance); }
};

using LedgerApi = keel::TypedApi<keel::CerealCodec, 1, keel::TypedCommand<"deposit", Deposit, std::uint64_t>,
                                 keel::TypedQuery<"show", Show, Account>>;

class Ledger {
 public:
  // Returns the new balance. A repeated request gets its first reply, and changes nothing.
  std::uint64_t execute(const Deposit& deposit) {
    if (replies_.contains(deposit.request_id)) return replies_.at(deposit.request_id);
    Account& account = accounts_[deposit.account];
    account.balance += deposit.amount;
    remember(deposit.request_id, account.balance);
    return account.balance;
  }

  [[nodiscard]] Account answer(const Show& show) const {
    return accounts_.contains(show.account) ? accounts_.at(show.account) : Account();
  }

  void serialize(auto& archive) { archive(accounts_, replies_, request_ids_); }

 private:
  void remember(const std::string& request_id, std::uint64_t reply) {
    replies_[request_id] = reply;
    request_ids_.push_back(request_id);
    if (request_ids_.size() <= 100'000) return;
    replies_.erase(request_ids_.front());
    request_ids_.pop_front();
  }

  keel::SnapshotMap<std::string, Account> accounts_;
  keel::SnapshotMap<std::string, std::uint64_t> replies_;
  std::deque<std::string> request_ids_;  // the oldest first
};
