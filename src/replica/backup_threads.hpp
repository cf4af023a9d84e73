#pragma once

#include <cstddef>
#include <filesystem>
#include <list>

#include "group/group_core.hpp"
#include "keel/replica/backup.hpp"

namespace keel {

// The calls of Replica::backup that are in progress. Each has a thread that writes the file, and asks the node for one piece
// after the other. Used on the replica's thread.
class BackupThreads {
 public:
  static constexpr std::size_t most_at_once = 8;

  BackupThreads(Executor& executor, GroupCore& group);
  // Waits for the threads, each of which ends after its current system call.
  ~BackupThreads();
  BackupThreads(const BackupThreads&) = delete;
  BackupThreads& operator=(const BackupThreads&) = delete;

  void start(std::filesystem::path path, const BackupOptions& options, Completion<BackupInfo> done);
  // Answers all calls, and every later one, with `stopping`.
  void stop();

 private:
  class Source;
  struct Job;
  void finish(std::list<Job>::iterator job, Result<BackupInfo> result);

  Executor& executor_;
  GroupCore& group_;
  bool is_stopped_ = false;
  std::list<Job> jobs_;
};

}  // namespace keel
