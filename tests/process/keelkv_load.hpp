#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "keelkv_cluster.hpp"
#include "runtime/tls/context.hpp"

namespace keel::test {

// Clients that write without pause and record the replies. Each writes its own keys in order, and a counter that all
// share. If a node is down or refuses, the client continues at the next one.
class KeelkvLoad {
 public:
  struct Totals {
    std::uint64_t acknowledged = 0;
    std::uint64_t refused = 0;                  // not appended or discarded
    std::uint64_t unknown = 0;                  // TIMEOUT, or no reply
    std::string unexpected;                     // the last error of any other kind
    std::chrono::milliseconds longest_pause{};  // between two acknowledgements
  };

  KeelkvLoad(KeelkvCluster& cluster, std::size_t writers);
  ~KeelkvLoad() { stop(); }
  KeelkvLoad(const KeelkvLoad&) = delete;
  KeelkvLoad& operator=(const KeelkvLoad&) = delete;

  void stop();
  // The writers connect again, with the only user's certificate in this directory as it is now.
  void use_tls(const std::filesystem::path& directory);
  // Waits until `more` further writes have been acknowledged; false if that takes too long.
  bool await_acknowledged(std::uint64_t more);
  [[nodiscard]] Totals totals() const;
  // As above, but only increments of the counter.
  [[nodiscard]] Totals counter() const;

  // After `stop`: the acknowledged writes that are missing on the node, by local reads.
  [[nodiscard]] std::vector<std::string> missing_on(std::size_t node) const;

  static constexpr const char* counter_key = "load:counter";

 private:
  void write(std::size_t writer);
  [[nodiscard]] static std::string key(std::size_t writer, std::uint64_t number);

  KeelkvCluster& cluster_;
  std::vector<std::uint16_t> ports_;
  std::atomic<bool> stopping_ = false;
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::shared_ptr<const tls::Context> tls_;  // null: plain text
  Totals totals_;
  SteadyTime last_acknowledged_{};
  Totals counter_;
  std::vector<std::vector<std::uint64_t>> acknowledged_;  // the numbers that each writer has written
  std::vector<std::thread> threads_;
};

}  // namespace keel::test
