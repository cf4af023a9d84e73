// Replicates files of megabytes on three servers, first with a log of bytes, then with the files in the log, and compares.
#include <iostream>
#include <keel/replica.hpp>
#include <optional>

constexpr int count = 24;
constexpr std::size_t file_bytes = 4u << 20;

// A command is "NAME ID" or "NAME CONTENT". Only the first refers to a file outside the log.
std::vector<keel::ContentId> id_in(std::string_view command) {
  const auto id = keel::ContentId::parse(command.substr(command.find(' ') + 1));
  return id ? std::vector{*id} : std::vector<keel::ContentId>();
}

struct Album : keel::SimpleMachine {
  std::string execute(const keel::Command& command) override {
    const std::size_t end = command.text().find(' ');
    files[std::string(command.text().substr(0, end))] = command.text().substr(end + 1);
    return std::to_string(files.size());
  }
  // Without snapshots, a new member learns of each file from its command.
  keel::MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
  std::map<std::string, std::string> files;
};

struct Server {  // in a real service, each is a process of its own
  Server(std::uint64_t id, const std::filesystem::path& directory)
      : store({.directory = directory / "files", .references = id_in}) {
    const std::map<std::uint64_t, std::string> all{{1, "127.0.0.1:7141"}, {2, "127.0.0.1:7142"}, {3, "127.0.0.1:7143"}};
    keel::ReplicaOptions options{.cluster = "files", .id = id, .members = all, .directory = directory, .gate = &store};
    options.min_election_voters = 3;
    auto opened = keel::Replica::open(options, album);
    if (!opened) throw std::runtime_error(opened.error().message);
    replica.emplace(std::move(*opened));
  }
  Album album;
  keel::ContentStore store;
  std::optional<keel::Replica> replica;  // last, because it uses the others
};

// Stores a file at one server and waits for the cluster.
void add(Server& server, const std::string& name, const std::string& content, bool in_log) {
  std::string command = name + " " + content;
  if (!in_log) {
    const auto id = server.store.put(content).get();
    if (!id) throw std::runtime_error(id.error().message);
    command = name + " " + to_string(*id);
  }
  const auto added = server.replica->submit(command).get();
  if (!added) throw std::runtime_error(added.error().message);
}

void run(const std::filesystem::path& directory, bool in_log) {
  std::vector<std::unique_ptr<Server>> servers;
  for (const std::uint64_t id : {1, 2, 3})
    servers.push_back(std::make_unique<Server>(id, directory / std::to_string(id)));
  keel::Term first_term;
  for (int i = 0; i < count; ++i) {
    add(*servers[static_cast<std::size_t>(i) % 3], "file-" + std::to_string(i),
        std::string(file_bytes, static_cast<char>('a' + i)), in_log);
    if (i == 0) first_term = servers[0]->replica->status().get().value().raft.term;
  }
  for (const auto& server : servers) {  // each has all files now
    const auto files = server->replica->read([&] { return server->album.files; }).get();
    for (const auto& [name, content] : files.value())
      if (!in_log && server->store.get(id_in("x " + content).at(0)).get()->size() != file_bytes) throw std::exception();
  }
  const keel::NodeStatus status = servers[0]->replica->status().get().value();
  keel::Replica& leader = *servers[status.raft.leader.value() - 1]->replica;
  std::uint64_t sent = 0;
  std::promise<void> counted;
  leader.post([&] {
    for (const keel::TcpPeerStats& peer : leader.transport().stats().peers)
      sent += peer.sent_bytes;
    counted.set_value();
  });
  counted.get_future().wait();
  std::cout << (in_log ? "files in the log:     " : "files beside the log: ") << "log " << status.log.bytes
            << " bytes, leader sent " << sent << " bytes"
            << (status.raft.term == first_term ? "" : " (it did not lead throughout)") << std::endl;
}

int main(int, char** argv) try {  // files DIRECTORY
  std::cout << count << " files of " << file_bytes << " bytes" << std::endl;
  run(std::filesystem::path(argv[1]) / "beside", false);
  run(std::filesystem::path(argv[1]) / "inside", true);
} catch (const std::exception& e) {
  return std::cerr << e.what() << "\n", 1;
}
