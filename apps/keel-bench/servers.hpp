#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "keel-bench/resp_load.hpp"
#include "keel-demo/held_ports.hpp"
#include "keel/base/error.hpp"
#include "keelkv/resp/resp_client.hpp"

namespace bench {

// A new directory under data_folder(parent). The destructor removes it with its contents.
class Folder {
 public:
  // Throws std::runtime_error on failure.
  explicit Folder(const std::string& parent);
  Folder(const Folder&) = delete;
  Folder& operator=(const Folder&) = delete;
  ~Folder();
  [[nodiscard]] const std::filesystem::path& path() const { return path_; }

 private:
  std::filesystem::path path_;
};

// The directory for data: `asked` if not empty, else the system's temporary directory, or /var/tmp if that is in
// memory.
[[nodiscard]] std::filesystem::path data_folder(const std::string& asked);
[[nodiscard]] bool in_memory(const std::filesystem::path& folder);

// The processes of one store, with their own data directory. They respond and have a leader when the constructor
// returns, and the destructor stops them. Functions throw std::runtime_error on failure.
class Servers {
 public:
  virtual ~Servers() = default;
  [[nodiscard]] virtual std::vector<pid_t> processes() const = 0;
  // Runs a load on the leader.
  virtual LoadResult load(const Load& load, const Edge& begin, const Edge& end) = 0;
  // The number of calls of operator new, if the servers were created with `counted` and support it.
  [[nodiscard]] virtual std::optional<std::uint64_t> allocations() const { return std::nullopt; }

 protected:
  Servers(const std::filesystem::path& parent, std::size_t ports);
  [[nodiscard]] const std::filesystem::path& folder() const { return folder_.path(); }
  [[nodiscard]] const std::vector<int>& ports() const { return ports_; }

 private:
  Folder folder_;
  demo::HeldPorts held_;
  std::vector<int> ports_;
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
  virtual std::size_t find_leader() = 0;
  virtual void kill(std::size_t node) = 0;  // with SIGKILL; returns when the process has ended
  virtual void start_again(std::size_t node) = 0;
  virtual std::unique_ptr<Writer> writer_to(std::size_t node) = 0;

 protected:
  // Three ports for clients, then three for peers.
  explicit Replicas(const std::filesystem::path& parent) : Servers(parent, 2 * count) {}
};

// A store to measure. `make` starts new servers under the given folder. With `counted`, they count their allocations if
// they support it.
struct Contender {
  std::string name;
  std::function<std::unique_ptr<Servers>(const std::filesystem::path& folder, bool counted)> make;

  // Calls `use` with new servers. Puts the name before the message of an exception.
  void run(const std::filesystem::path& folder, bool counted, const std::function<void(Servers&)>& use) const;
};

// With `on_three_copies`, a primary and two replicas all sync. The primary does not wait for the replicas.
enum class RedisSync { always, on_three_copies, none };
// Errors: `not_found` if the program is not installed, with the name of its Debian package.
[[nodiscard]] keel::Result<Contender> redis_contender(RedisSync sync);
[[nodiscard]] keel::Result<Contender> etcd_contender();

// The path of a program found in PATH. Errors: `not_found`, with the name of the package.
[[nodiscard]] keel::Result<std::string> find_program(const std::string& name, const std::string& package);
// The path of another program in the same build directory.
[[nodiscard]] std::string built_program(const std::string& name);

}  // namespace bench
