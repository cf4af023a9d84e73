#include "keel-bench/sustained_member.hpp"

#include <chrono>
#include <cmath>
#include <condition_variable>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <mutex>
#include <span>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "keel-bench/interrupt.hpp"
#include "keel-bench/limit_model.hpp"
#include "keel-bench/loopback.hpp"
#include "keel-bench/machine.hpp"
#include "keel-bench/member_load.hpp"
#include "keel-bench/or_throw.hpp"
#include "keel-bench/sustained_lines.hpp"
#include "keel/client.hpp"
#include "keel/raft/random.hpp"
#include "keel/replica.hpp"
#include "keel/typed/cereal.hpp"
#include "keel/typed/machine.hpp"
#include "keel/typed/snapshot_map.hpp"

namespace bench::sustained {
namespace {

struct Put {
  std::string key;
  std::string value;
  void serialize(auto& archive) { archive(CEREAL_NVP(key), CEREAL_NVP(value)); }
};
using PutApi = keel::TypedApi<keel::CerealCodec, 1, keel::TypedCommand<"put", Put>>;

template <class Map>
struct Table {
  Map values;
  void execute(Put put) { values.insert_or_assign(std::move(put.key), std::move(put.value)); }
  void serialize(auto& archive) { archive(CEREAL_NVP(values)); }
};

std::string key_text(std::uint64_t number) { return fmt::format("{:012}", number); }

Put put_of_size(std::size_t command_bytes) {
  Put put{key_text(0), std::string(command_bytes, 'x')};
  while (!put.value.empty() && PutApi::encode(put).size() > command_bytes)
    put.value.pop_back();
  return put;
}

// A load with a number of commands fills the state. Steps of a large prime reach each key once, and out of order, so
// that neighbours in the map are not neighbours in memory.
std::string key_for(const LoadPlan& plan, std::uint64_t command, keel::Random& random) {
  constexpr std::uint64_t prime = 2'654'435'761;
  return key_text((plan.commands > 0 ? command * prime : random.next()) % plan.keys);
}

// Callbacks share it, because an interrupted load does not wait for them.
struct SharedMeter {
  explicit SharedMeter(const LoadPlan& plan) : meter(plan, std::chrono::steady_clock::now()) {}
  std::mutex mutex;
  std::condition_variable answered;
  LoadMeter meter;
};

using Tickets = std::span<const LoadMeter::Ticket>;

// Makes the commands of a load. Each stays valid until the next is made.
class Puts {
 public:
  explicit Puts(const LoadPlan& plan) : plan_(plan) {}

  std::string_view operator()(const LoadMeter::Ticket& ticket) {
    if (plan_.keys == 0) return bytes_;
    put_.key = key_for(plan_, ticket.number, random_);
    return bytes_ = PutApi::encode(put_);
  }

 private:
  LoadPlan plan_;
  keel::Random random_{1};
  Put put_ = put_of_size(plan_.command_bytes);
  std::string bytes_ = PutApi::encode(put_);
};

Sample run_load(const LoadPlan& plan, const auto& send) {
  const auto now = [] { return std::chrono::steady_clock::now(); };
  const auto shared = std::make_shared<SharedMeter>(plan);
  for (;;) {
    value_or_throw(check_interrupt());
    std::unique_lock lock(shared->mutex);
    if (shared->meter.is_over(now())) return shared->meter.figures(now());
    const auto tickets = shared->meter.take_due(now());
    // To wake up for each command of a fixed rate would take much of a core from the members.
    if (tickets.empty()) shared->answered.wait_for(lock, std::chrono::milliseconds(1));
    lock.unlock();
    if (!tickets.empty()) send(tickets, shared);
  }
}

void start_read(keel::Client& client, auto done) { client.read("key", {}, std::move(done)); }
void start_read(keel::Replica& replica, auto done) {
  replica.read([] { return 0; }, {}, std::move(done));
}

template <class Target>
Sample put_load(Target& target, const LoadPlan& plan) {
  Puts puts(plan);
  keel::Random random(2);
  return run_load(plan, [&](Tickets tickets, const std::shared_ptr<SharedMeter>& shared) {
    for (const LoadMeter::Ticket& ticket : tickets) {
      auto done = [shared, ticket](const auto& result) {
        std::unique_lock lock(shared->mutex);
        result ? shared->meter.succeed(ticket, std::chrono::steady_clock::now())
               : shared->meter.fail(ticket, result.error().message);
        lock.unlock();
        shared->answered.notify_one();
      };
      if (static_cast<double>(random.below(1000)) < 1000 * plan.read_share) {
        start_read(target, std::move(done));
      } else {
        target.submit(puts(ticket), {}, std::move(done));
      }
    }
  });
}

Sample put_load(LimitModel& model, const LoadPlan& plan) {
  Puts puts(plan);
  return run_load(plan, [&](Tickets tickets, const std::shared_ptr<SharedMeter>& shared) {
    model.submit(tickets, std::ref(puts), [shared](Tickets committed) {
      std::unique_lock lock(shared->mutex);
      const auto now = std::chrono::steady_clock::now();
      for (const LoadMeter::Ticket& ticket : committed)
        shared->meter.succeed(ticket, now);
      lock.unlock();
      shared->answered.notify_one();
    });
  });
}

// Keeps the status outside the replica's thread, which does not answer during a long `save`.
class StatusKeeper final : public keel::Observer {
 public:
  [[nodiscard]] keel::EventMask wants() const override {
    return keel::bit_of<keel::CampaignStarted>() | keel::bit_of<keel::RoleChanged>();
  }

  void on_event(const keel::Event& event) override {
    const std::scoped_lock lock(mutex_);
    if (std::holds_alternative<keel::SnapshotSaved>(event.what)) ++status_.snapshots;
    const auto* protocol = std::get_if<keel::RaftEvent>(&event.what);
    if (const auto* campaign = std::get_if<keel::CampaignStarted>(protocol)) was_asked_ = campaign->for_transfer;
    const auto* changed = std::get_if<keel::RoleChanged>(protocol);
    if (changed == nullptr) return;
    status_.leads = changed->role == keel::RoleName::leader;
    if (!status_.leads) return;
    ++(was_asked_ ? status_.hand_overs : status_.unplanned_elections);
    tell_parent("leader\n");
  }

  [[nodiscard]] MemberStatus status() {
    const std::scoped_lock lock(mutex_);
    return status_;
  }

 private:
  std::mutex mutex_;
  MemberStatus status_;
  bool was_asked_ = false;  // to begin its latest campaign
};

[[noreturn]] void answer_parent(auto& target, const std::function<MemberStatus()>& get_status) {
  for (std::string line; std::getline(std::cin, line);) {
    if (line.starts_with("load")) {
      tell_parent(line_of("load", put_load(target, parse_line<LoadPlan>(line))));
      continue;
    }
    MemberStatus status = get_status();
    status.written_bytes = static_cast<double>(written_bytes());
    status.cpu_seconds = own_cpu();
    tell_parent(line_of("status", status));
  }
  std::_Exit(0);
}

[[noreturn]] void serve_parent(const Seat& seat, keel::StateMachine& machine) {
  StatusKeeper keeper;
  keel::ReplicaOptions options = seat.replica_options();
  options.listen = loopback_address(port_behind_delay(seat.ports.at(seat.id - 1), seat.plan.round_trip_us));
  options.clients = {.listen = "127.0.0.1:0", .answer = [](std::string_view query) { return std::string(query); }};
  options.observer = &keeper;
  keel::Replica replica = value_or_throw(keel::Replica::open(std::move(options), machine));
  answer_parent(replica, [&keeper, address = replica.client_address()] {
    MemberStatus status = keeper.status();
    status.client_address = address;
    return status;
  });
}

}  // namespace

void run_replica_member(const Seat& seat) {
  if (seat.plan.store == "stateless") {
    Stateless machine;
    serve_parent(seat, machine);
  }
  if (seat.plan.store == "snapshot-map") {
    keel::TypedMachine<PutApi, Table<keel::SnapshotMap<std::string, std::string>>> machine;
    serve_parent(seat, machine);
  }
  keel::TypedMachine<PutApi, Table<std::map<std::string, std::string>>> machine;
  serve_parent(seat, machine);
}

// The limit finds a command's key and value at their fixed places, and so has no cost of decoding.
void run_limit_member(const Seat& seat) {
  const std::string key = key_text(0);
  const std::string example = PutApi::encode(Put{key, "value"});
  Table<std::map<std::string, std::string>> table;
  const auto execute = [&, key_at = example.find(key), value_at = example.rfind("value")](std::string_view command) {
    table.execute({std::string(command.substr(key_at, key.size())), std::string(command.substr(value_at))});
  };
  LimitModel model(seat, seat.plan.store == "limit-map" ? execute : LimitModel::Execute());
  if (seat.id == 1) tell_parent("leader\n");
  answer_parent(model, [&] { return MemberStatus{.leads = seat.id == 1}; });
}

Sample load_through_client(const std::vector<std::string>& servers, const LoadPlan& plan) {
  keel::Client client = value_or_throw(keel::Client::open({.servers = servers, .cluster = "bench"}));
  // The first search for the leader is no pause of the cluster. If it fails, the load will show that.
  (void)client.submit(PutApi::encode(put_of_size(plan.command_bytes))).get();
  return put_load(client, plan);
}

std::uint64_t keys_in(double megabytes, std::size_t command_bytes) {
  const Put put = put_of_size(command_bytes);
  return static_cast<std::uint64_t>(
      std::ceil(megabytes * 1e6 / static_cast<double>(put.key.size() + put.value.size())));
}

}  // namespace bench::sustained
