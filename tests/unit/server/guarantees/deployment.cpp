#include "deployment.hpp"

#include <fmt/format.h>

namespace keel::test {

Deployment::Deployment(const Layout& layout)
    : farm_(layout.seed, [this, layout](HostOptions& options) { complete(options, layout); }) {
  while (farm_.size() < layout.members)
    farm_.add_server();
}

void Deployment::complete(HostOptions& options, const Layout& layout) {
  for (std::uint64_t id = 1; id <= layout.members; ++id)
    options.hosts[id] = sim::HostFarm::address_of(id) + ":7101";
  sim::SimThread& thread = threads_.emplace_back(threads_platform_.executor(), Duration(), sim::Random(options.id));
  options.make_machine = [&thread, layout](const GroupInfo&) -> std::unique_ptr<StateMachine> {
    if (layout.is_threaded) return sim::make_threaded_counters({}, thread);
    return std::make_unique<sim::CounterMachine>(sim::CounterMachine::Hooks());
  };
  if (layout.has_sessions) options.sessions.emplace();
  options.log_bytes = layout.log_bytes;
  options.max_machine_stall = std::chrono::seconds(2);
  options.clients = {.listen = sim::HostFarm::address_of(options.id) + ":7201", .token_file = "token"};
  options.log = [this, id = options.id](const LogLine& line) {
    const std::chrono::duration<double> now = farm_.now().time_since_epoch();
    log_ += fmt::format("{:.3f} member {}: {}\n", now.count(), id, line.text);
  };
}

std::uint64_t Deployment::count_in(const StateMachine& machine, const std::string& key) const {
  return std::stoull(sim::counters_in(machine)->get(key));
}

std::uint64_t Deployment::count_in_snapshot(std::string_view state, const std::string& key) const {
  sim::CounterMachine machine({});
  if (!machine.load(state)) throw std::runtime_error("this is not the machine's snapshot");
  return count_in(machine, key);
}

MemberFiles Deployment::copy_files(std::uint64_t id) {
  return {farm_.server(id).computer.media.copy(1), farm_.server(id).ranges};
}

void Deployment::swap_files(std::uint64_t id, MemberFiles& other) {
  std::swap(farm_.server(id).computer.media, other.disk);
  std::swap(farm_.server(id).ranges, other.ranges);
}

void Deployment::start_all(Start how) {
  for (std::uint64_t id = 1; id <= farm_.size(); ++id) {
    farm_.server(id).options.start = how;
    must(start(id));
    farm_.server(id).options.start = Start::join_or_found;
  }
  farm_.run_for(std::chrono::seconds(3));
}

Result<SavedState> Deployment::read_backup(const Result<BackupInfo>& saved, const ReadPiece& read) {
  if (!saved) return std::unexpected(saved.error());
  SavedState state{*saved};
  while (state.bytes.size() < saved->snapshot.bytes) {
    const auto piece = must(farm_.wait<std::vector<std::byte>>(
        [&](auto done) { read(saved->snapshot.base.position.index, state.bytes.size(), std::move(done)); }));
    state.bytes.append(reinterpret_cast<const char*>(piece.data()), piece.size());
  }
  return state;
}

std::vector<std::string> Deployment::client_ports() {
  std::vector<std::string> ports;
  for (std::uint64_t id = 1; id <= farm_.size(); ++id)
    ports.push_back(farm_.server(id).options.clients.listen);
  return ports;
}

}  // namespace keel::test
