#pragma once

#include <memory>

#include <boost/asio/io_context.hpp>

#include "keel/asio/executor.hpp"
#include "runtime/net/system/system_network.hpp"
#include "server/group/platform.hpp"

namespace keel {

// This machine: an Asio loop, TCP, and real directories.
class SystemPlatform : public Platform {
 public:
  // Uses `loop`, or a loop of its own if that is null.
  explicit SystemPlatform(boost::asio::io_context* loop = nullptr);

  [[nodiscard]] boost::asio::io_context& loop() const { return loop_; }
  [[nodiscard]] bool owns_loop() const { return own_loop_ != nullptr; }

  AsioExecutor& executor() override { return executor_; }
  net::Network& network() override { return network_; }
  Result<std::unique_ptr<Disk>> open_directory(const std::filesystem::path& directory) override;
  bool has_file(const std::filesystem::path& file) override;
  std::optional<std::string> origin_of(const std::filesystem::path& file) override;
  bool was_read(const std::filesystem::path& file) override;
  Result<WriteCached> open_cached(const std::filesystem::path& file) override;
  void empty_directory(const std::filesystem::path& directory) override;
  Result<void> rename_folder(const std::filesystem::path& from, const std::filesystem::path& to) override;
  Result<void> remove_folder(const std::filesystem::path& folder) override;
  Result<std::vector<std::string>> read_tokens(const std::string& file) override;
  [[nodiscard]] net::Worker::Kind worker_kind() const override { return net::Worker::Kind::thread; }
  std::uint64_t random_number() override;
  std::uint64_t resident_memory() override;
  std::unique_ptr<Platform> aside() override { return std::make_unique<SystemPlatform>(); }
  std::unique_ptr<Platform> borrow() override;
  RunUntil runner() override;

 private:
  const std::unique_ptr<boost::asio::io_context> own_loop_;
  boost::asio::io_context& loop_;
  AsioExecutor executor_{loop_};
  net::SystemNetwork network_{executor_};
};

}  // namespace keel
