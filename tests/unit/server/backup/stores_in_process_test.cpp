// No child process inherits the files of a database, and the threads of its store take no signals.
#include <fcntl.h>

#include <csignal>
#include <fstream>
#include <map>

#include "clusters.hpp"

namespace keel::test {
namespace {

// For each thread of this process, whether it would take a SIGTERM.
std::map<std::filesystem::path, bool> threads_taking_signals() {
  std::map<std::filesystem::path, bool> threads;
  for (const auto& thread : std::filesystem::directory_iterator("/proc/self/task")) {
    std::ifstream status(thread.path() / "status");
    for (std::string line; std::getline(status, line) && line != "Threads:\t0";) {  // 0: it has ended
      if (line.starts_with("SigBlk:"))
        threads[thread.path()] = (std::stoull(line.substr(7), nullptr, 16) >> (SIGTERM - 1) & 1) == 0;
    }
  }
  return threads;
}

class StoreInAProcess : public Clusters, public testing::WithParamInterface<Store> {
 protected:
  StoreInAProcess() { store_ = GetParam(); }
};

TEST_P(StoreInAProcess, ItsThreadsBlockSignals) {
  const auto before = threads_taking_signals();
  const auto program = started(options("one"));
  program->submit("a");
  int started_threads = 0;
  for (const auto& [thread, takes_signals] : threads_taking_signals()) {
    if (before.contains(thread)) continue;
    ++started_threads;
    EXPECT_FALSE(takes_signals) << thread;
  }
  EXPECT_GE(started_threads, 2) << "the replica's and the store's";
}

TEST_P(StoreInAProcess, ItsFilesAreClosedOnExec) {
  const auto program = started(options("one"));
  program->submit("a");
  const std::string folder = std::filesystem::weakly_canonical(path("")).string();
  int files = 0;
  for (const auto& descriptor : std::filesystem::directory_iterator("/proc/self/fd")) {
    std::error_code closed;  // meanwhile
    const std::string file = std::filesystem::read_symlink(descriptor, closed).string();
    if (!file.starts_with(folder)) continue;
    ++files;
    EXPECT_NE(::fcntl(std::stoi(descriptor.path().filename()), F_GETFD), 0) << file;
  }
  EXPECT_GE(files, 2) << "the database and its lock";
}

INSTANTIATE_TEST_SUITE_P(Of, StoreInAProcess, testing::Values(Store::sqlite, Store::rocksdb, Store::lmdb));

}  // namespace
}  // namespace keel::test
