// A service that can be backed up, restored, grown and upgraded. Replica N listens on the ports 7150 + N and 7160 + N (admin).
// It reads commands from its input:
//
//   set NAME VALUE, erase NAME, get NAME   the data
//   backup FILE                            writes a backup
//   members, remove ID                     shows and changes the members
#include "registry.hpp"

#include <iostream>
#include <keel/replica.hpp>
#include <keel/replica/restore.hpp>

namespace {

constexpr const char* usage = "usage: registry RELEASE CLUSTER ID DIRECTORY [join ID | restore FILE]\n";

std::string address(std::uint64_t port) { return "127.0.0.1:" + std::to_string(port); }

keel::Result<std::string> submit(keel::Replica& replica, const std::string& command) {
  const auto applied = replica.submit(command, {.timeout = std::chrono::seconds(5)}).get();
  if (!applied) return std::unexpected(applied.error());
  return applied->reply;
}

// "1=voter 2=learner", as in force on this replica.
std::string members_of(const keel::Node& node) {
  const auto configuration = node.status().members;
  if (configuration->joint) return "changing";
  std::string list;
  for (const keel::Member& member : configuration->members) {
    list += (list.empty() ? "" : " ") + std::to_string(member.id.value());
    list += member.role == keel::MemberRole::learner ? "=learner" : "=voter";
  }
  return list;
}

keel::Result<std::string> remove_member(keel::Replica& replica, std::uint64_t id) {
  const auto changed = replica.change_members({{.id = keel::NodeId(id), .role = keel::MemberRole::none}}).get();
  if (!changed) return std::unexpected(changed.error());
  return "OK";
}

// Makes the directory of one member of a new cluster. Open the replica with the same options afterwards.
keel::Result<void> restore(const keel::ReplicaOptions& options, const std::filesystem::path& path) {
  const auto file = keel::SnapshotFile::open(path);
  if (!file) return std::unexpected(file.error());
  return keel::restore_replica(options, *file);
}

keel::Result<std::string> answer(keel::Replica& replica, const Registry& registry, const std::string& line) {
  std::istringstream words(line);
  std::string verb, name;
  words >> verb >> name;
  if (verb == "set" || verb == "erase") return submit(replica, line);
  if (verb == "get") return replica.read([&] { return registry.get(name); }).get();
  if (verb == "members") return replica.read([&] { return members_of(replica.node()); }).get();
  if (verb == "remove") return remove_member(replica, std::strtoull(name.c_str(), nullptr, 10));
  if (verb != "backup") return "unknown command";
  if (const auto saved = replica.backup(name).get(); !saved) return std::unexpected(saved.error());
  return "OK";
}

}  // namespace

int main(int argc, char** argv) {
  const std::string how = argc == 7 ? argv[5] : "";
  if (argc != 5 && how != "join" && how != "restore") return std::cerr << usage, 2;
  // A constant in a real program; here one program plays both releases.
  const std::uint32_t release = std::string_view(argv[1]) == "1" ? 1 : 2;
  const std::uint64_t id = std::strtoull(argv[3], nullptr, 10);

  keel::ReplicaOptions options{
      .cluster = argv[2], .id = id, .members = {{id, address(7150 + id)}}, .directory = argv[4]};
  options.admin.listen = address(7160 + id);
  if (how == "join") options.join_through = {address(7160 + std::strtoull(argv[6], nullptr, 10))};
  options.log = [](const keel::LogLine& line) { std::clog << to_string(line.subject) << ": " << line.text << "\n"; };
  options.tune = [](keel::ReplicaSettings& settings) { settings.log.segment_bytes = 1u << 20; };
  if (how == "restore") {
    if (const auto made = restore(options, argv[6]); !made) return std::cerr << made.error().message << "\n", 1;
  }

  Registry registry(release);
  auto replica = keel::Replica::open(options, registry);
  if (!replica) return std::cerr << replica.error().message << "\n", 1;
  std::cout << "started" << std::endl;
  for (std::string line; std::getline(std::cin, line);) {
    const auto reply = answer(*replica, registry, line);
    std::cout << (reply ? *reply : "error: " + reply.error().message) << std::endl;
  }
}
