// The short excerpts of docs/guide/, in clusters of one node: guide DIRECTORY. It prints the text of output.txt.
// To stay short, the excerpts call `value()`, which throws if a call has failed.
#include <iomanip>
#include <iostream>
#include <keel/client.hpp>
#include <keel/host.hpp>
#include <keel/port/forwarding_machine.hpp>
#include <keel/replica/lite.hpp>
#include <keel/typed/caller.hpp>
#include <latch>
#include <set>
#include <sstream>

#include "bank.hpp"

using namespace std::chrono_literals;

namespace {

void call_typed_commands(keel::Replica& replica, const BankMachine& machine) {
  const auto bank = keel::typed(replica, machine);
  std::cout << "after the deposit: " << bank.submit(Deposit{"ann", 5}).get().value() << "\n";
  std::cout << "balance: " << bank.read(Balance{"ann"}).get().value() << "\n";

  const keel::Result<Withdrawal> result = bank.submit(Withdraw{"ann", 9}).get();
  if (!result) {
    std::cout << "the call failed: " << result.error().message << "\n";
  } else if (!result->has_value()) {
    std::cout << "the bank refused the withdrawal\n";
  }
}

void rebuild_a_cache() {
  Statement saved;
  saved.add(3);
  saved.add(4);
  std::string bytes;
  keel::CerealCodec::encode(saved, 1, bytes);
  Statement loaded;
  if (keel::CerealCodec::decode(bytes, 1, loaded)) std::cout << "the loaded total: " << loaded.total() << "\n";
}

void follow_typed_commands(keel::Replica& replica) {
  const keel::FollowedBatch batch = replica.follow(keel::Index(1)).next().get().value();
  for (const keel::FollowedCommand& command : batch) {
    if (const keel::Result<Deposit> deposit = BankApi::decode<Deposit>(command.text()))
      std::cout << "followed: " << deposit->amount << " for " << deposit->account << "\n";
  }
}

void use_a_callback(keel::Replica& replica, const BankMachine& machine) {
  const auto bank = keel::typed(replica, machine);
  static std::latch done(1);  // the callback may still use it when this function returns
  bank.submit(Deposit{"bob", 2}, {.timeout = 30s}, [](keel::Result<std::uint64_t> balance) {
    if (balance) std::cout << "the callback got " << *balance << "\n";
    done.count_down();
  });
  done.wait();
}

void submit_many(keel::Replica& replica) {
  const std::vector<std::string> commands{BankApi::encode(Deposit{"cy", 1}), BankApi::encode(Deposit{"di", 2})};
  const keel::Replica::Results results = replica.submit_all(commands).get().value();
  for (const keel::Result<keel::Applied>& applied : results)
    std::cout << "new balance: " << BankApi::decode_reply<Deposit>(applied.value().reply).value() << "\n";
}

void handle_an_error(keel::Replica& replica) {
  const keel::Result<keel::Applied> applied = replica.submit(std::string(9 << 20, 'x')).get();
  if (!applied) {
    const bool is_unknown = keel::outcome_of(applied.error().code) == keel::Outcome::unknown;
    std::cout << to_string(applied.error().code) << (is_unknown ? ": may be applied\n" : ": never applied\n");
  }
}

void read_at_each_level(keel::Replica& replica, const BankMachine& machine) {
  const auto bank = keel::typed(replica, machine);
  const auto latest = bank.read(Balance{"ann"}).get();
  const auto recent = bank.read(Balance{"ann"}, {.level = keel::ReadLevel::bounded, .max_age = 2s}).get();
  const auto local = bank.read(Balance{"ann"}, {.level = keel::ReadLevel::local}).get();
  std::cout << "latest " << latest.value() << ", recent " << recent.value() << ", local " << local.value() << "\n";
}

void use_a_session(keel::Replica& replica) {
  keel::Replica::Session session = replica.open_session().get().value();
  const auto balance = keel::typed<BankApi>(session).submit(Deposit{"ann", 1}).get();
  std::cout << "in a session: " << balance.value() << "\n";
}

void use_a_client(const std::string& address) {
  auto client = keel::Client::open({.servers = {address}, .cluster = "bank"}).value();
  const auto bank = keel::typed<BankApi>(client);
  std::cout << "the client deposited: " << bank.submit(Deposit{"ann", 1}).get().value() << "\n";
  std::cout << "the client read: " << bank.read(Balance{"ann"}).get().value() << "\n";
}

void find_the_leader(keel::Replica& replica) {
  replica.wait_until_ready().get().value();
  if (const auto leader = replica.leader())
    std::cout << "node " << leader->id.value() << " leads, at " << leader->data << "\n";
}

void operate(keel::Replica& replica) {
  const keel::Result<keel::Index> saved = replica.take_snapshot().get();
  const keel::Result<void> moved = replica.transfer_leadership(keel::NodeId(1)).get();
  if (saved && moved) std::cout << "saved, and node 1 leads\n";
}

void run_bank(const std::filesystem::path& directory) {
  keel::ReplicaOptions options{.cluster = "bank", .id = 1, .members = {{1, "127.0.0.1:26741"}}, .directory = directory};
  options.member_data = "http://127.0.0.1:8080";
  options.query_threads = 4;
  BankMachine machine;
  options.clients.listen = "127.0.0.1:26742";
  options.clients.answer = [&](std::string_view query) { return machine.answer(query); };
  keel::Replica replica = keel::Replica::open(options, machine).value();

  call_typed_commands(replica, machine);
  rebuild_a_cache();
  follow_typed_commands(replica);
  use_a_callback(replica, machine);
  submit_many(replica);
  handle_an_error(replica);
  read_at_each_level(replica, machine);
  use_a_session(replica);
  use_a_client(replica.client_address());
  find_the_leader(replica);
  operate(replica);
}

// A command names a light, which goes off 200 ms after the last such command.
struct Lights : keel::SimpleMachine {
  keel::Reply execute(const keel::Command& command) override {
    if (command.is_timer()) {
      lit.erase(std::string(command.timer_id));
      return "";
    }
    const keel::Result<void> timer = command.schedule(command.text(), command.time() + 200ms);
    if (!timer) return timer.error().message;
    lit.emplace(command.text());
    return "on";
  }
  std::optional<std::string> save() const override {
    std::ostringstream out;
    for (const std::string& light : lit)
      out << std::quoted(light);
    return out.str();
  }
  bool load(std::string_view state) override {
    lit.clear();
    std::istringstream in{std::string(state)};
    for (std::string light; in >> std::quoted(light);)
      lit.insert(light);
    return true;
  }
  std::set<std::string> lit;
};

// Counts the commands that reach another state machine.
struct Counting : keel::ForwardingMachine {
  using ForwardingMachine::ForwardingMachine;
  void apply(std::span<keel::Command> commands, keel::Index up_to, keel::Completion<keel::Replies> done) override {
    count += commands.size();
    inner().apply(commands, up_to, std::move(done));
  }
  std::size_t count = 0;
};

void run_lights(const std::filesystem::path& directory) {
  Lights lights;
  Counting counting(lights);
  keel::ReplicaOptions options{.cluster = "hall", .id = 1, .members = {{1, "127.0.0.1:26743"}}, .directory = directory};
  keel::Replica replica = keel::Replica::open(options, counting).value();

  const keel::Applied applied = replica.submit("stairs").get().value();
  std::cout << "reply: " << applied.reply << "\n";

  keel::Consumer consumer = replica.follow(keel::Index(1));
  for (int seen = 0; seen < 2;) {
    const keel::FollowedBatch batch = consumer.next().get().value();
    for (const keel::FollowedCommand& command : batch) {
      std::cout << (command.is_timer() ? "timer " : "command ") << command.timer_id << command.text() << "\n";
      ++seen;
    }
  }

  const std::size_t lit = replica.read([&] { return lights.lit.size(); }).get().value();
  std::cout << "lights on: " << lit << "\n";
  std::cout << "commands and timers: " << replica.read([&] { return counting.count; }).get().value() << "\n";
}

void run_groups(const std::filesystem::path& directory) {
  keel::HostOptions options{.cluster = "banks", .id = 1, .hosts = {{1, "127.0.0.1:26744"}}, .directory = directory};
  options.make_machine = [](const keel::GroupInfo& /*group*/) { return std::make_unique<BankMachine>(); };
  options.max_machine_hang = std::chrono::minutes(10);  // each machine owns all that it uses, so it can be given up
  keel::Host host = keel::Host::open(options).value();

  for (const std::uint32_t id : {7U, 8U}) {
    host.create_group({.id = id, .voters = {1}}).get().value();
    const auto bank = keel::typed<BankMachine>(host.group(id).value());
    std::cout << "group " << id << " has " << bank.submit(Deposit{"ann", 5}).get().value() << "\n";
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: guide DIRECTORY\n";
    return 2;
  }
  run_bank(std::filesystem::path(argv[1]) / "bank");
  run_lights(std::filesystem::path(argv[1]) / "lights");
  run_groups(std::filesystem::path(argv[1]) / "groups");
}
