// One of three nodes of a ledger that speaks HTTP: ledger ID DIRECTORY. docs/guide/http-service.md explains it.
#include <httplib.h>

#include <charconv>
#include <csignal>
#include <iostream>
#include <keel/replica/lite.hpp>
#include <keel/typed/caller.hpp>
#include <thread>

#include "ledger.hpp"

namespace {

using LedgerMachine = keel::TypedMachine<LedgerApi, Ledger>;

keel::ReplicaOptions options_of(std::uint64_t id, const std::string& directory) {
  keel::ReplicaOptions options{.cluster = "ledger", .id = id, .members = {}, .directory = directory};
  options.members = {{1, "127.0.0.1:26701"}, {2, "127.0.0.1:26702"}, {3, "127.0.0.1:26703"}};
  options.admin.listen = "127.0.0.1:" + std::to_string(26710 + id);
  options.join_through = {"127.0.0.1:26711", "127.0.0.1:26712", "127.0.0.1:26713"};
  options.tune = [](keel::ReplicaSettings& settings) { settings.log.max_log_bytes = 4ULL << 30; };
  return options;
}

void reply(httplib::Response& response, int status, const std::string& text) {
  response.status = status;
  response.set_content(text + "\n", "text/plain");
}

// 503 says that nothing has changed, and 504 that the deposit may have been made.
void reply(httplib::Response& response, const keel::Error& error) {
  reply(response, keel::outcome_of(error.code) == keel::Outcome::unknown ? 504 : 503, error.message);
}

std::optional<Deposit> deposit_in(const httplib::Request& request) {
  Deposit deposit{.request_id = request.get_header_value("Idempotency-Key"), .account = request.matches[1]};
  const std::string amount = request.get_param_value("amount");
  const auto [end, error] = std::from_chars(amount.data(), amount.data() + amount.size(), deposit.amount);
  if (error != std::errc() || end != amount.data() + amount.size() || deposit.request_id.empty()) return std::nullopt;
#if RELEASE >= 2
  deposit.note = request.get_param_value("note");
#endif
  return deposit;
}

std::string text_of(const Account& account) {
#if RELEASE >= 2
  if (!account.last_note.empty()) return std::to_string(account.balance) + " (" + account.last_note + ")";
#endif
  return std::to_string(account.balance);
}

void add_routes(httplib::Server& http, keel::Replica& replica, const LedgerMachine& machine) {
  const auto ledger = keel::typed(replica, machine);
  http.Post(R"(/accounts/(\w+))", [ledger](const httplib::Request& request, httplib::Response& response) {
    const std::optional<Deposit> deposit = deposit_in(request);
    if (!deposit) return reply(response, 400, "expected an amount and the header Idempotency-Key");
    const keel::Result<std::uint64_t> balance = ledger.submit(*deposit).get();
    if (!balance) return reply(response, balance.error());
    reply(response, 200, std::to_string(*balance));
  });
  http.Get(R"(/accounts/(\w+))", [ledger](const httplib::Request& request, httplib::Response& response) {
    const keel::Result<Account> account = ledger.read(Show{request.matches[1]}).get();
    if (!account) return reply(response, 503, account.error().message);
    reply(response, 200, text_of(*account));
  });
}

// Returns the exit status after one of these signals, or after the node has failed.
int wait_for_end(const sigset_t& signals, const keel::Replica& replica) {
  const timespec one_second{.tv_sec = 1, .tv_nsec = 0};
  while (sigtimedwait(&signals, nullptr, &one_second) < 0) {
    const auto status = replica.status().get();
    if (!status || status->failure) return 1;
  }
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  const std::uint64_t id = argc == 3 ? std::strtoull(argv[1], nullptr, 10) : 0;
  if (id < 1 || id > 3) {
    std::cerr << "usage: ledger 1|2|3 DIRECTORY\n";
    return 2;
  }
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);

  LedgerMachine machine;
  auto replica = keel::Replica::open(options_of(id, argv[2]), machine);
  if (!replica) {
    std::cerr << replica.error().message << "\n";
    return 1;
  }
  httplib::Server http;
  add_routes(http, *replica, machine);
  if (!http.bind_to_port("127.0.0.1", static_cast<int>(26720 + id))) {
    std::cerr << "cannot listen on port " << 26720 + id << "\n";
    return 1;
  }
  const std::jthread listener([&] { http.listen_after_bind(); });
  while (!http.is_running())  // an earlier `stop` would have no effect
    std::this_thread::yield();

  const int status = wait_for_end(signals, *replica);
  http.stop();
  return status;
}
