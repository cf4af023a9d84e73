// How a tool reaches the running hosts of a cluster. All calls block.
#pragma once

#include <filesystem>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "hosts/offline/host_waits.hpp"
#include "server/admin/admin_client.hpp"
#include "server/admin/group_copies.hpp"

namespace keel {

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
// calls to it fail at once, until the next `connect`. For the waits, see host_waits.hpp.
class ReachedHosts {
 public:
  // `patience`: how long `insist` and `await_replicas` wait.
  ReachedHosts(HostPorts& ports, Duration patience, waits::Purpose purpose = waits::Purpose::change)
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
                                           const BackupOptions& options, waits::Request request,
                                           waits::Substitute substitute);
  // Asks one host after the other, until one answers.
  [[nodiscard]] Result<Inventory> ask_any(const InventoryQuery& query);
  // All pages, from this host or, for 0, from any. A group that splits meanwhile may appear without its child.
  [[nodiscard]] Result<Inventory> list(std::uint64_t host, bool local);

  // Repeats the attempt after errors that may end by themselves, until it has made no progress for too long.
  // After any error, it also repeats an attempt that has left out a host.
  [[nodiscard]] Result<void> insist(const std::function<Result<void>()>& attempt);
  void note_progress() { progressed_at_ = ports_.now(); }
  // Waits until the voters of an imported group have its state of so many bytes. With `only_running`, it does not wait
  // if one of them is down. Errors: `timed_out`; `failed` if the import was given up.
  [[nodiscard]] Result<InventoryGroup> await_replicas(std::uint64_t group, std::uint64_t bytes, bool only_running);

 private:
  [[nodiscard]] Result<void> connect_within(Duration silence);
  [[nodiscard]] Duration silence_for_question(bool has_substitute) const;
  [[nodiscard]] Result<std::size_t> port_of(std::uint64_t host) const;
  [[nodiscard]] Result<std::string> post(std::size_t port, std::string_view target, std::string_view body,
                                         Duration timeout, Duration silence);

  HostPorts& ports_;
  const Duration patience_;
  const waits::Purpose purpose_;
  std::map<std::uint64_t, Inventory> hosts_;
  std::map<std::uint64_t, std::size_t> port_of_;
  std::map<std::size_t, Error> dropped_;  // by port
  std::uint64_t last_answering_ = 0;
  Instant progressed_at_;
  waits::Attempt attempt_ = waits::Attempt::first;  // of the latest `insist`
  bool was_cut_short_ = false;                      // a save of that attempt
};

// For people: group 7, or group 7 with the keys from "a" to "m".
[[nodiscard]] std::string name_of_group(std::uint64_t id, const std::optional<KeyRange>& keys);

}  // namespace keel
