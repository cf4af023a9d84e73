// How a tool reaches the running hosts of a cluster. All calls block.
#pragma once

#include <filesystem>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "keel/replica/admin_client.hpp"
#include "server/admin/group_copies.hpp"

namespace keel {

// How long the save of a range may take while another host could do it. A host whose disk hangs still answers health checks.
[[nodiscard]] Duration longest_replaceable_save(const BackupOptions& options);

// Some admin ports and a clock, which are virtual in tests.
class HostPorts {
 public:
  virtual ~HostPorts() = default;

  [[nodiscard]] virtual std::size_t size() const = 0;
  [[nodiscard]] virtual std::string name(std::size_t port) const = 0;
  // These two are as `ask_admin_while_alive`, and as `back_up_by` with that call and no timeout above `timeout`.
  virtual Result<AdminReply> post(std::size_t port, std::string_view target, std::string_view body, Duration timeout,
                                  Duration silence) = 0;
  virtual Result<BackupInfo> back_up(std::size_t port, const std::filesystem::path& file, const BackupOptions& options,
                                     Duration timeout, Duration silence) = 0;
  [[nodiscard]] virtual Instant now() const = 0;
  virtual void pause(Duration time) = 0;
};

// Gets a line for people after each step of a long task.
using ReportStep = std::function<void(const std::string& line)>;

// The hosts that answer at those ports, by their ids. A host that has kept a backup waiting in vain is dropped: further
// calls to it fail at once, until the next `connect`. A frozen host cannot be told from one whose loop a state machine
// blocks, so a call ends before its timeout only if another host can take it over without harm. If that haste
// makes an attempt of `insist` fail, the repetitions wait for each host that they need.
class ReachedHosts {
 public:
  enum class Purpose : std::uint8_t {
    change,
    backup,   // any replica will do, so a silent host is soon dropped for another
    salvage,  // accepts hosts of different clusters, because each salvaged host is a cluster of its own
  };

  // Who could make a backup in place of a host.
  enum class Substitute : std::uint8_t {
    none,     // or the save may keep the host from answering, and would do the same to the next one
    dropped,  // only a host that was dropped, if there is one
    next,     // the caller will ask another host at once
  };

  // `patience`: how long `insist` and `await_replicas` wait.
  ReachedHosts(HostPorts& ports, Duration patience, Purpose purpose = Purpose::change)
      : ports_(ports), patience_(patience), purpose_(purpose) {}

  // Asks all ports. Errors: that of a port if no host answers; `invalid` if they are of different clusters.
  [[nodiscard]] Result<void> connect();
  // What each host has said of itself at `connect`; never empty after that has succeeded.
  [[nodiscard]] const std::map<std::uint64_t, Inventory>& all() const { return hosts_; }
  [[nodiscard]] const Inventory& first() const { return hosts_.begin()->second; }

  // These name the host in their errors, and keep the code of its refusal.
  [[nodiscard]] Result<Inventory> ask(std::uint64_t host, const InventoryQuery& query);
  [[nodiscard]] Result<CopyReply> send(std::uint64_t host, std::string_view target, std::string_view body,
                                       Duration timeout);
  [[nodiscard]] Result<BackupInfo> back_up(std::uint64_t host, const std::filesystem::path& file,
                                           const BackupOptions& options, Substitute substitute);
  // Asks one host after the other, until one answers.
  [[nodiscard]] Result<Inventory> ask_any(const InventoryQuery& query);
  // All pages, from this host or, for 0, from any. A group that splits meanwhile may appear without its child.
  [[nodiscard]] Result<Inventory> list(std::uint64_t host, bool local);

  // Repeats the attempt after errors that may end by themselves, until it has made no progress for too long.
  [[nodiscard]] Result<void> insist(const std::function<Result<void>()>& attempt);
  void note_progress() { progressed_at_ = ports_.now(); }
  // Waits until the voters of an imported group have its state of so many bytes. With `only_running`, it does not wait
  // if one of them is down. Errors: `timed_out`; `failed` if the import was given up.
  [[nodiscard]] Result<InventoryGroup> await_replicas(std::uint64_t group, std::uint64_t bytes, bool only_running);

 private:
  [[nodiscard]] Result<void> connect_within(Duration silence);
  [[nodiscard]] Duration allowed_silence(bool is_replaceable) const;
  [[nodiscard]] bool has_dropped_in_haste() const { return !dropped_.empty() && !is_repeating_; }
  [[nodiscard]] Result<std::size_t> port_of(std::uint64_t host) const;
  [[nodiscard]] Result<std::string> post(std::size_t port, std::string_view target, std::string_view body,
                                         Duration timeout, Duration silence);

  HostPorts& ports_;
  const Duration patience_;
  const Purpose purpose_;
  std::map<std::uint64_t, Inventory> hosts_;
  std::map<std::uint64_t, std::size_t> port_of_;
  std::map<std::size_t, Error> dropped_;  // by port
  std::uint64_t last_answering_ = 0;
  Instant progressed_at_;
  bool is_repeating_ = false;  // the first attempt of the latest `insist` has failed
};

// For people: group 7, or group 7 with the keys from "a" to "m".
[[nodiscard]] std::string name_of_group(std::uint64_t id, const std::optional<KeyRange>& keys);

}  // namespace keel
