#include "keel-bench/sustained_member.hpp"

#include <chrono>
#include <cmath>
#include <condition_variable>
#include <cstdlib>
#include <iostream>
#include <map>
#include <memory>
#include <mutex>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "keel-bench/interrupt.hpp"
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

template <class Target>
Sample put_load(Target& target, const LoadPlan& plan) {
  const auto now = [] { return std::chrono::steady_clock::now(); };
  Put put = put_of_size(plan.command_bytes);
  keel::Random random(1);
  const auto shared = std::make_shared<SharedMeter>(plan);
  const auto submit = [&](LoadMeter::Ticket ticket) {
    put.key = key_for(plan, ticket.number, random);
    target.submit(PutApi::encode(put), {}, [shared, ticket](const keel::Result<keel::Applied>& result) {
      std::unique_lock lock(shared->mutex);
      result ? shared->meter.succeed(ticket, std::chrono::steady_clock::now())
             : shared->meter.fail(ticket, result.error().message);
      lock.unlock();
      shared->answered.notify_one();
    });
  };
  for (;;) {
    value_or_throw(check_interrupt());
    std::unique_lock lock(shared->mutex);
    if (shared->meter.is_over(now())) return shared->meter.figures(now());
    const auto tickets = shared->meter.take_due(now());
    // To wake up for each command of a fixed rate would take much of a core from the members.
    if (tickets.empty()) shared->answered.wait_for(lock, std::chrono::milliseconds(1));
    lock.unlock();
    for (const LoadMeter::Ticket& ticket : tickets)
      submit(ticket);
  }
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

[[noreturn]] void serve_parent(const Seat& seat, keel::StateMachine& machine) {
  StatusKeeper keeper;
  keel::ReplicaOptions options = seat.replica_options();
  options.clients.listen = "127.0.0.1:0";
  options.observer = &keeper;
  keel::Replica replica = value_or_throw(keel::Replica::open(std::move(options), machine));
  const std::string client_address = replica.client_address();
  for (std::string line; std::getline(std::cin, line);) {
    if (line.starts_with("load")) {
      tell_parent(line_of("load", put_load(replica, parse_line<LoadPlan>(line))));
      continue;
    }
    MemberStatus status = keeper.status();
    status.written_bytes = static_cast<double>(written_bytes());
    status.cpu_seconds = own_cpu();
    status.client_address = client_address;
    tell_parent(line_of("status", status));
  }
  std::_Exit(0);
}

}  // namespace

void run_map_member(const Seat& seat) {
  if (seat.plan.store == "snapshot-map") {
    keel::TypedMachine<PutApi, Table<keel::SnapshotMap<std::string, std::string>>> machine;
    serve_parent(seat, machine);
  }
  keel::TypedMachine<PutApi, Table<std::map<std::string, std::string>>> machine;
  serve_parent(seat, machine);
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
