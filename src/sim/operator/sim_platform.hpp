#pragma once

#include <memory>
#include <string>

#include "keel/sim/executor.hpp"
#include "keel/sim/sim_disk.hpp"
#include "runtime/net/memory_network.hpp"
#include "server/group/platform.hpp"

namespace keel::sim {

// The token of all admin and client ports.
inline constexpr std::string_view simulated_token = "token-of-the-simulator";

// What simulated computers share.
struct Surroundings {
  Timeline& timeline;
  net::MemoryFabric& fabric;
  RunUntil run;             // lets time pass while a process blocks
  Owner last_owner = 0;     // each platform takes the next owner id for its events on the timeline
  std::uint64_t boots = 0;  // counts the boots of all computers
};

// What a simulated computer keeps when its process ends. It has one data directory, whatever its name.
struct Computer {
  Computer(Surroundings& around, std::string address, Random drawn, DiskTiming timing = {});

  Surroundings& surroundings;
  std::string host;  // a numeric IP address
  Random random;
  Clock clock;
  SimMedia media;
  std::uint64_t boot = ++surroundings.boots;
  std::vector<std::string> tokens{std::string(simulated_token)};  // the contents of every token file
};

// One process on a simulated computer. Its tasks end with it.
class SimPlatform final : public Platform {
 public:
  explicit SimPlatform(Computer& computer);
  ~SimPlatform() override { executor_.drop(); }
  SimPlatform(const SimPlatform&) = delete;
  SimPlatform& operator=(const SimPlatform&) = delete;

  // After `open_directory`, call `cut_power` and `has_power` only while the returned Disk exists.
  void cut_power();
  [[nodiscard]] bool has_power() const { return disk_ == nullptr || disk_->alive(); }

  SimExecutor& executor() override { return executor_; }
  net::Network& network() override { return network_; }
  Result<std::unique_ptr<Disk>> open_directory(const std::filesystem::path& directory) override;
  bool has_file(const std::filesystem::path& file) override;
  std::optional<std::string> origin_of(const std::filesystem::path& /*file*/) override {
    return std::to_string(computer_.boot) + "\n";
  }
  bool was_read(const std::filesystem::path& /*file*/) override { return false; }  // a copied disk means a new boot
  void empty_directory(const std::filesystem::path& directory) override;
  Result<std::vector<std::string>> read_tokens(const std::string& /*file*/) override { return computer_.tokens; }
  [[nodiscard]] net::Worker::Kind worker_kind() const override { return net::Worker::Kind::at_once; }
  std::uint64_t random_number() override { return computer_.random.next(); }
  std::uint64_t resident_memory() override { return 0; }
  std::unique_ptr<Platform> aside() override { return std::make_unique<SimPlatform>(computer_); }
  std::unique_ptr<Platform> borrow() override { return aside(); }
  RunUntil runner() override;

 private:
  Computer& computer_;
  SimExecutor executor_;
  net::MemoryNetwork network_;
  SimDisk* disk_ = nullptr;
};

}  // namespace keel::sim
