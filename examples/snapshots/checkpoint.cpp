// A state that is a directory, and whose snapshot is a checkpoint of it: checkpoint ID DIRECTORY. Each line of input,
// "NAME BYTES", makes a file of that size. An empty line prints the number of files.
//
// The directory is only a working copy. Each start begins with an empty one, and Keel fills it from the snapshot and the
// log. So nothing here needs a sync.
#include <algorithm>
#include <cctype>
#include <iostream>
#include <keel/replica/lite.hpp>
#include <sstream>

#include "directory_stream.hpp"

namespace {

namespace fs = std::filesystem;

class Folder : public keel::SimpleMachine {
 public:
  explicit Folder(const std::string& path) : live_(path + ".files"), checkpoint_(path + ".checkpoint") {
    fs::remove_all(live_);
    fs::create_directories(live_);
  }

  [[nodiscard]] std::ptrdiff_t files() const { return std::distance(fs::directory_iterator(live_), {}); }

  // A file is replaced and never changed, as the tables of RocksDB are, so a checkpoint can share it.
  keel::Reply execute(const keel::Command& command) override {
    std::string name;
    std::size_t size = 0;
    std::istringstream(std::string(command.text())) >> name >> size;
    const auto is_plain = [](unsigned char each) { return std::isalnum(each) != 0; };
    if (name.empty() || name.size() > 100 || !std::ranges::all_of(name, is_plain) || size > (4U << 20))
      return "expected a name of letters and digits, and at most 4 MiB";
    fs::remove(live_ / name);
    std::ofstream file(live_ / name, std::ios::binary);
    file.exceptions(std::ios::failbit | std::ios::badbit);  // a replica that cannot write must stop
    file << std::string(size, name.back()) << std::flush;
    return std::to_string(files());
  }

  keel::Result<std::unique_ptr<keel::SnapshotSource>> snapshot() override {
    fs::remove_all(checkpoint_);
    // With RocksDB, call Checkpoint::CreateCheckpoint here.
    fs::copy(live_, checkpoint_, fs::copy_options::recursive | fs::copy_options::create_hard_links);
    return stream_directory(checkpoint_);
  }

  void restore(std::unique_ptr<keel::SnapshotSource> source, keel::Index /*index*/,
               keel::Completion<void> done) override {
    // With RocksDB, close the database first, and open it again before you call `done`.
    restore_directory(std::move(source), live_, std::move(done));
  }

 private:
  fs::path live_;
  fs::path checkpoint_;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "usage: checkpoint ID DIRECTORY\n";
    return 2;
  }
  Folder folder(argv[2]);
  keel::ReplicaOptions options{.cluster = "folder", .id = std::stoull(argv[1]), .directory = argv[2]};
  options.members = {{1, "127.0.0.1:7124"}, {2, "127.0.0.1:7125"}, {3, "127.0.0.1:7126"}};
  options.machine_thread = true;  // so that slow files delay no heartbeat
  auto replica = keel::Replica::open(options, folder);
  if (!replica) {
    std::cerr << replica.error().message << "\n";
    return 1;
  }
  const keel::CallOptions patient{.timeout = std::chrono::minutes(1)};
  for (std::string line; std::getline(std::cin, line); std::cout.flush()) {
    if (line.empty()) {
      const auto files = replica->read([&] { return folder.files(); }, {.timeout = patient.timeout}).get();
      std::cout << (files ? std::to_string(*files) : files.error().message) << "\n";
    } else if (line == "!") {  // Keel takes snapshots by itself, but the test cannot wait for that
      const auto saved = replica->take_snapshot(patient).get();
      std::cout << (saved ? "saved" : saved.error().message) << "\n";
    } else {
      const auto applied = replica->submit(line, patient).get();
      std::cout << (applied ? applied->reply : applied.error().message) << "\n";
    }
  }
}
