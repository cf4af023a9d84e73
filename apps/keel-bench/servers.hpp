#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "keel-bench/resp_load.hpp"
#include "keel/base/error.hpp"
#include "keelkv/resp/resp_client.hpp"

namespace bench {

// A new directory under `parent`. The destructor removes it with its contents.
class Folder {
 public:
  // Errors: `io`.
  static keel::Result<Folder> make(const std::filesystem::path& parent);
  Folder(Folder&& other) noexcept : path_(std::exchange(other.path_, {})) {}
  Folder(const Folder&) = delete;
  Folder& operator=(const Folder&) = delete;
  Folder& operator=(Folder&&) = delete;
  ~Folder();
  [[nodiscard]] const std::filesystem::path& path() const { return path_; }

 private:
  explicit Folder(std::filesystem::path path) : path_(std::move(path)) {}
  std::filesystem::path path_;
};

// The directory for data: `asked` if not empty, else the system's temporary directory, or /var/tmp if that is in
// memory.
[[nodiscard]] std::filesystem::path data_folder(const std::string& asked);
[[nodiscard]] bool in_memory(const std::filesystem::path& folder);

// The processes of one store, with their own data directory. The destructor stops them.
class Servers {
 public:
  virtual ~Servers() = default;
  [[nodiscard]] virtual std::string name() const = 0;
  // Returns when the servers respond and have a leader.
  virtual keel::Result<void> start() = 0;
  [[nodiscard]] virtual std::vector<pid_t> processes() const = 0;
  // Runs a load on the leader.
  virtual keel::Result<LoadResult> load(const Load& load, const Edge& begin, const Edge& end) = 0;
  // The number of calls of operator new, if the servers were created with `counted` and support it.
  [[nodiscard]] virtual std::optional<std::uint64_t> allocations() const { return std::nullopt; }
};

// Writes to one server, one command at a time.
class Writer {
 public:
  virtual ~Writer() = default;
  // Returns true if the write was acknowledged within `patience`.
  virtual bool put(const std::string& key, const std::string& value, std::chrono::milliseconds patience) = 0;
};

// Replicated servers that survive the loss of their leader.
class Replicas : public Servers {
 public:
  static constexpr std::size_t count = 3;
  // Errors: `timed_out`.
  virtual keel::Result<std::size_t> find_leader() = 0;
  virtual void kill(std::size_t node) = 0;  // with SIGKILL; returns when the process has ended
  virtual keel::Result<void> start_again(std::size_t node) = 0;
  virtual std::unique_ptr<Writer> writer_to(std::size_t node) = 0;
};

// A store to measure. `make` creates new servers in the given folder. With `counted`, they count their allocations if
// they support it.
struct Contender {
  std::string name;
  std::function<std::unique_ptr<Servers>(const std::filesystem::path& folder, bool counted)> make;
};

// With `on_three_copies`, a primary and two replicas all sync. The primary does not wait for the replicas.
enum class RedisSync { always, on_three_copies, none };
[[nodiscard]] Contender keelkv_contender(std::string name, std::string program);
[[nodiscard]] Contender keelkv_with_leases();
[[nodiscard]] Contender keelkv_with_tls();  // between the nodes, and for clients
// Errors: `not_found` if the program is not installed, with the name of its Debian package.
[[nodiscard]] keel::Result<Contender> redis_contender(RedisSync sync);
[[nodiscard]] keel::Result<Contender> etcd_contender();
[[nodiscard]] std::unique_ptr<Replicas> keelkv_replicas(const std::filesystem::path& folder);
[[nodiscard]] keel::Result<std::unique_ptr<Replicas>> etcd_replicas(const std::filesystem::path& folder);

// The path of a program found in PATH. Errors: `not_found`, with the name of the package.
[[nodiscard]] keel::Result<std::string> find_program(const std::string& name, const std::string& package);
// The path of another program in the same build directory.
[[nodiscard]] std::string built_program(const std::string& name);

}  // namespace bench
