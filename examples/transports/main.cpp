// A replicated set of words: a keel::Node with Keel's log and snapshots, and the transport of this project.
//
//   words 1 data-1 127.0.0.1:7101 127.0.0.1:7102 127.0.0.1:7103      and likewise 2 and 3
//
// Type a word into any of them.
#include <future>
#include <iostream>
#include <keel/asio/executor.hpp>
#include <keel/node/node.hpp>
#include <keel/port/event_log.hpp>
#include <keel/port/simple_machine.hpp>
#include <keel/storage/data_directory.hpp>
#include <keel/storage/file_snapshot_store.hpp>
#include <keel/storage/posix_disk.hpp>
#include <sstream>
#include <thread>

#include "batch_transport.hpp"

namespace {

// Adding a word twice changes nothing, so a command may be repeated after any error.
class Words final : public keel::SimpleMachine {
 public:
  std::string execute(const keel::Command& command) override {
    words_.emplace(command.text());
    return std::to_string(words_.size());
  }
  std::optional<std::string> save() const override {
    std::string state;
    for (const std::string& word : words_)
      state += word + '\n';
    return state;
  }
  bool load(std::string_view state) override {
    words_.clear();
    std::istringstream lines{std::string(state)};
    for (std::string word; std::getline(lines, word);)
      words_.insert(word);
    return true;
  }

 private:
  std::set<std::string> words_;
};

template <class T>
T or_throw(keel::Result<T> result) {
  if (!result) throw std::runtime_error(result.error().message);
  return std::move(*result);
}

// Adds a word, and waits for the answer. Called on another thread than the node's.
std::string add(keel::Executor& executor, keel::Node& node, const std::string& word) {
  std::promise<std::string> promise;
  std::future<std::string> answer = promise.get_future();
  auto done = [&node, promise = std::move(promise)](const keel::Result<keel::Applied>& applied) mutable {
    if (!applied) return promise.set_value("error: " + applied.error().message);
    promise.set_value(applied->reply + " words, leader " + std::to_string(node.status().raft.leader.value()));
  };
  executor.post([&node, word, done = std::move(done)]() mutable {
    node.submit(std::as_bytes(std::span(word)), {.timeout = std::chrono::seconds(2)}, std::move(done));
  });
  return answer.get();
}

void serve(const keel::Member& self, const std::string& directory, const keel::Genesis& genesis) {
  boost::asio::io_context loop;
  keel::AsioExecutor executor(loop);
  const keel::NodeOptions options{.raft = {.id = self.id}, .start = keel::Start::join_or_found};

  const auto disk = or_throw(keel::PosixDisk::open(directory, executor));
  const auto owner =
      or_throw(keel::open_data_directory(*disk, {genesis.cluster_id(), genesis.cluster_name, {}, self.id}));
  const keel::LogIdentity identity{owner.cluster, owner.group, owner.node};
  const auto transport = or_throw(start_transport(executor, {.cluster = owner.cluster, .address = self.address}));
  Words words;
  keel::EventLog warnings([](const keel::LogLine& line) { std::cerr << line.text << '\n'; }, keel::LogLevel::warn);

  // Each attempt to start needs stores of its own.
  std::optional<keel::WriteAheadLog> log;
  std::optional<keel::FileSnapshotStore> snapshots;
  const auto pilot = [&] {
    return keel::Pilot{
        .transport = *transport,
        .log = log.emplace(*disk, executor, keel::WriteAheadLogOptions{.salt_seed = keel::Seed::draw()}, identity),
        .machine = words,
        .snapshots = &snapshots.emplace(*disk, executor, identity),
        .observer = &warnings};
  };
  auto started = keel::Node::start(options, pilot(), executor);
  if (!started && started.error().code == keel::ErrorCode::not_found)  // the log is empty
    started = keel::Node::bootstrap(genesis, options, pilot(), executor);
  const auto node = or_throw(std::move(started));

  const auto busy = boost::asio::make_work_guard(loop);
  const std::jthread thread([&loop] { loop.run(); });
  for (std::string word; std::cin >> word;)
    std::cout << add(executor, *node, word) << std::endl;
  loop.stop();
}

}  // namespace

int main(int argc, char** argv) try {
  std::vector<keel::Member> members;
  for (int i = 3; i < argc; ++i)
    members.push_back({.id = keel::NodeId(members.size() + 1), .address = argv[i]});
  for (const keel::Member& member : members) {
    if (std::to_string(member.id.value()) != argv[1]) continue;
    serve(member, argv[2], keel::make_genesis("words", members));
    return 0;
  }
  std::cerr
      << "usage: words ID DIRECTORY IP:PORT...   with the addresses of the members 1, 2, ..., one of which is ID\n";
  return 2;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
