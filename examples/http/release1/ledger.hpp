// The state machine of the ledger, in its first release.
#pragma once

#include <deque>
#include <keel/typed.hpp>

struct Deposit {
  std::string request_id, account;
  std::uint32_t amount = 0;
};

struct Show {
  std::string account;
};

struct Account {
  std::uint64_t balance = 0;
};

using LedgerApi = keel::TypedApi<keel::CerealCodec, 1, keel::TypedCommand<"deposit", Deposit, std::uint64_t>,
                                 keel::TypedQuery<"show", Show, Account>>;

struct Ledger {
  keel::SnapshotMap<std::string, Account> accounts;
  keel::SnapshotMap<std::string, std::uint64_t> replies;
  std::deque<std::string> request_ids;  // the oldest first

  // Returns the new balance. A repeated request gets its first reply, and changes nothing.
  std::uint64_t execute(const Deposit& deposit) {
    if (replies.contains(deposit.request_id)) return replies.at(deposit.request_id);
    Account& account = accounts[deposit.account];
    account.balance += deposit.amount;
    remember(deposit.request_id, account.balance);
    return account.balance;
  }

  [[nodiscard]] Account answer(const Show& show) const {
    return accounts.contains(show.account) ? accounts.at(show.account) : Account();
  }

  void remember(const std::string& request_id, std::uint64_t reply) {
    replies[request_id] = reply;
    request_ids.push_back(request_id);
    if (request_ids.size() <= 100'000) return;
    replies.erase(request_ids.front());
    request_ids.pop_front();
  }
};
