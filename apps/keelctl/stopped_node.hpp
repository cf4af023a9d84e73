#pragma once

#include <memory>
#include <optional>
#include <string>

#include <boost/asio/io_context.hpp>

#include "keel/asio/executor.hpp"
#include "keel/storage/data_directory.hpp"
#include "keel/storage/posix_disk.hpp"
#include "keel/storage/write_ahead_log.hpp"
#include "stores/storage/disk/read_only_disk.hpp"

namespace keelctl {

// The data directory of a node that does not run, or a copy of one. Nothing in it is changed.
class StoppedNode {
 public:
  // Errors name the directory.
  static keel::Result<std::unique_ptr<StoppedNode>> open(const std::string& directory);

  [[nodiscard]] boost::asio::io_context& loop() { return loop_; }
  [[nodiscard]] keel::Executor& executor() { return executor_; }
  [[nodiscard]] keel::Disk& disk() { return *shown_; }
  [[nodiscard]] const keel::DirectoryIdentity& identity() const { return identity_; }
  [[nodiscard]] keel::LogIdentity owner() const { return {identity_.cluster, identity_.group, identity_.node}; }
  // "node 1 of cluster "orders""
  [[nodiscard]] std::string name() const;
  // Adds the directory to a message of the stores, which name only files.
  [[nodiscard]] keel::Error in_directory(keel::Error error) const;

 private:
  explicit StoppedNode(std::string directory) : directory_(std::move(directory)) {}

  const std::string directory_;
  boost::asio::io_context loop_{1};
  keel::AsioExecutor executor_{loop_};
  std::unique_ptr<keel::PosixDisk> disk_;
  std::optional<keel::ReadOnlyDisk> shown_;
  keel::DirectoryIdentity identity_;
};

}  // namespace keelctl
