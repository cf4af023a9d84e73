#include "keel-bench/replicas.hpp"

#include <stdexcept>
#include <utility>

#include "keel-bench/interrupt.hpp"
#include "keel-bench/or_throw.hpp"

namespace bench {
namespace {

void throw_if_failed(keel_error* error) {
  const std::unique_ptr<keel_error, void (*)(keel_error*)> owned(error, keel_error_free);
  if (owned) throw std::runtime_error(owned->message);
}

keel_replica* open_c_replica(const Seat& seat) {
  keel_machine machine{};
  machine.struct_size = sizeof machine;
  machine.execute = [](void*, const keel_command*, keel_buffer*) { return 0; };
  machine.save = [](void*, keel_buffer*) { return 0; };
  machine.load = [](void*, const char*, std::size_t, keel_buffer*) { return 0; };
  const auto addresses = seat.addresses();
  std::vector<keel_member> members;
  members.reserve(addresses.size());
  for (const auto& [id, address] : addresses)
    members.push_back({id, address.c_str()});
  keel_replica_options options{};
  options.struct_size = sizeof options;
  options.cluster = "bench";
  options.id = seat.id;
  options.members = members.data();
  options.member_count = members.size();
  options.directory = seat.data.c_str();
  options.start = KEEL_START_NEW_CLUSTER;
  options.log_levels = "error";
  keel_replica* replica = nullptr;
  throw_if_failed(keel_replica_open(&options, &machine, &replica));
  return replica;
}

void answer_from_c(void* window, const keel_error* error, const keel_result* /*result*/) {
  if (error == nullptr) return static_cast<Window*>(window)->answer(nullptr);
  const keel::Error failure = keel::fail(keel::ErrorCode::failed, error->message).error();
  static_cast<Window*>(window)->answer(&failure);
}

}  // namespace

LocalReplicas::LocalReplicas(const std::vector<Seat>& seats, const MakeMachine& make_machine) {
  for (const Seat& seat : seats) {
    keel::ReplicaOptions options = seat.replica_options();
    options.start = keel::Start::new_cluster;
    keel::StateMachine& machine = *machines_.emplace_back(make_machine());
    replicas_.push_back(value_or_throw(keel::Replica::open(std::move(options), machine)));
  }
}

keel::Replica& LocalReplicas::find_leader(std::string_view command) {
  keel::Replica& first = replicas_.front();
  for (;; value_or_throw(check_interrupt())) {
    value_or_throw(first.submit(command, patient).get());
    const std::uint64_t leader = value_or_throw(first.status().get()).raft.leader.value();
    if (leader >= 1 && leader <= replicas_.size()) return replicas_.at(leader - 1);
    auto transfer = keel::make_future<void>();
    first.post([&] { first.node().transfer_leadership(keel::NodeId(1), std::move(transfer.first)); });
    transfer.second.wait();
  }
}

CReplicas::CReplicas(const std::vector<Seat>& seats) {
  for (const Seat& seat : seats)
    replicas_.emplace_back(open_c_replica(seat), keel_replica_free);
}

Submit CReplicas::to_leader(std::string_view command) {
  return [command, leader = find_leader()](Window& window) {
    throw_if_failed(keel_replica_submit_async(leader, command.data(), command.size(), nullptr, answer_from_c, &window));
  };
}

std::function<void()> CReplicas::blocking_to_leader(std::string_view command) {
  return [command, leader = find_leader()] {
    throw_if_failed(keel_replica_submit(leader, command.data(), command.size(), nullptr, nullptr));
  };
}

keel_replica* CReplicas::find_leader() {
  keel_replica* const first = replicas_.front().get();
  throw_if_failed(keel_replica_submit(first, "", 0, nullptr, nullptr));
  keel_status* status = nullptr;
  throw_if_failed(keel_replica_status(first, &status));
  const std::uint64_t leader = status->leader;
  keel_status_free(status);
  if (leader >= 1 && leader <= replicas_.size()) return replicas_.at(leader - 1).get();
  throw_if_failed(keel_replica_transfer_leadership(first, 1));
  return first;
}

}  // namespace bench
