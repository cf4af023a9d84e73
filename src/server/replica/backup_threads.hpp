#pragma once

#include <cstddef>
#include <filesystem>
#include <functional>
#include <list>
#include <thread>

#include "keel/port/executor.hpp"
#include "keel/replica/backup.hpp"

namespace keel {

// The calls of `backup` that are in progress. Each has a thread that writes the file, and asks the node for one piece
// after the other. Used on the executor.
class BackupThreads {
 public:
  static constexpr std::size_t most_at_once = 8;

  // The node's part of one backup. Both are called on the executor.
  struct Target {
    std::function<void(Completion<BackupInfo>)> save;
    std::function<void(Index, std::uint64_t offset, Completion<std::vector<std::byte>>)> read;
  };

  explicit BackupThreads(Executor& executor) : executor_(executor) {}

  void start(std::filesystem::path path, Target target, Completion<BackupInfo> done);
  // Answers all calls, and every later one, with `stopping`.
  void stop();

 private:
  class Source;
  struct Job {
    Completion<BackupInfo> done;  // empty once it is answered
    std::jthread thread;          // its destructor waits, but only for the current system call
  };

  void finish(std::list<Job>::iterator job, Result<BackupInfo> result);

  Executor& executor_;
  bool is_stopped_ = false;
  std::list<Job> jobs_;
};

}  // namespace keel
