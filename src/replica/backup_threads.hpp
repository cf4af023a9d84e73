#pragma once

#include <cstddef>
#include <filesystem>
#include <functional>
#include <list>
#include <vector>

#include "keel/port/executor.hpp"
#include "keel/replica/backup.hpp"

namespace keel {

// The bytes that one request for a part of a backup gets at most.
inline constexpr std::size_t backup_piece_bytes = 1u << 20;

// The calls of Replica::backup that are in progress. Each has a thread that writes the file, and asks the node for one piece
// after the other. Used on the replica's thread.
class BackupThreads {
 public:
  static constexpr std::size_t most_at_once = 8;

  // What the node does for a backup. Called on the executor, where they also complete.
  struct NodeCalls {
    std::function<void(const BackupOptions&, Completion<BackupInfo>)> save;
    std::function<void(Index, std::uint64_t offset, Completion<std::vector<std::byte>>)> read;
  };

  BackupThreads(Executor& executor, NodeCalls node);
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
  const NodeCalls node_;
  bool is_stopped_ = false;
  std::list<Job> jobs_;
};

}  // namespace keel
