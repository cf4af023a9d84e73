#pragma once

#include <atomic>
#include <memory>
#include <optional>

#include "hosts/both_logs.hpp"
#include "hosts/ports/group_routes.hpp"
#include "hosts/ports/group_service.hpp"
#include "hosts/space/memory_budget.hpp"
#include "runtime/port/scoped_timer.hpp"
#include "server/process/server_core.hpp"
#include "stores/storage/disk/prefixed_disk.hpp"

namespace keel::multi {

// A whole keel::Host but for the threads, on any platform. Its catalogue is a replica like any other, whose directory,
// connections, TLS and ports all groups share. Lives on the platform's executor. The tasks of all its executors must be
// destroyed after `release` and before this object.
class MultiHost final : private HostLinks::Listener, private GroupLoop::Owner, private Observer {
 public:
  static constexpr std::size_t max_threads = 256;
  // The limit on calls in progress, for all groups together.
  static constexpr std::size_t max_calls = 4 * Admission::max_calls;

  // Error: `invalid`.
  [[nodiscard]] static Result<void> check(const HostOptions& options);

  // `loops` run the groups: one for each of HostOptions::threads, or none if the platform's executor does that too.
  // `stopped` is called once, when the host has stopped.
  MultiHost(Platform& platform, HostOptions options, std::vector<Executor*> loops = {},
            std::function<void()> stopped = {});

  // For the simulator, whose hosts have few groups: see CommitNotices. Call it before `open`.
  void set_crowd(std::size_t groups) { crowd_ = groups; }
  // Blocks like ServerCore::open, and then reads the shared log on the executor. `done` may run at once. After an error,
  // call `stop`.
  void open(Completion<void> done);
  // Hands over the leaderships, saves the last snapshots, and stops.
  void close();
  // Stops the host at once, though groups on other loops stop later. May be called from any callback, because it
  // destroys nothing.
  void stop();
  // Destroys the machines and closes the database, and then runs `then`, perhaps at once. Call after `stop`, and not from a callback.
  // While only hung machines are left, `abandoned` runs once or more.
  void release(Task then = {}, const std::function<void()>& abandoned = {});

  [[nodiscard]] bool is_running() const { return is_running_; }
  // The parts exist only after `open` has succeeded.
  [[nodiscard]] HostParts& parts() { return *parts_; }
  [[nodiscard]] const EventLog& log() { return core_.log(); }
  [[nodiscard]] ServerCore& core() { return core_; }
  // From any thread. Errors: `not_found`, `stopping`.
  [[nodiscard]] Result<std::shared_ptr<HostedGroup>> group(GroupId id) const;

 private:
  [[nodiscard]] Result<void> open_catalogue();
  [[nodiscard]] Result<void> start(ClusterId cluster);
  void save_and_close();
  void on_core_stopped();
  void tick();
  void watch_space();
  void watch_last_space();
  [[nodiscard]] bool drops_if_large(const PeerMessage& message) const;
  void report_damage();
  [[nodiscard]] Capacity capacity() const;
  void hand_over_catalogue();
  void follow_soon();
  [[nodiscard]] Result<void> follow_session_choice();
  void stop_if_catalogue_differs();
  void heartbeat();
  [[nodiscard]] bool is_draining() const {
    return parts_->management.is_draining() || parts_->stall() || misses_catalogue();
  }
  [[nodiscard]] bool misses_catalogue() const;
  void watch_catalogue();

  void on_group_message(PeerMessage&& message) override;
  void on_undecoded_message(const UndecodedMessage& message) override;
  void on_notes(NodeId host, const HostHeartbeat& heartbeat) override;
  void on_lost_messages(NodeId host) override { tell_loops(&GroupLoop::on_lost_messages, host); }
  void on_dropped_queue(NodeId host, GroupId group) override;
  void on_host_gone(NodeId host) override { tell_loops(&GroupLoop::on_host_gone, host); }
  void on_host_back(NodeId host) override;
  void on_lapse(NodeId host) override { tell_loops(&GroupLoop::on_lapse, host); }
  void tell_loops(void (GroupLoop::*news)(NodeId), NodeId host);

  void before_split(const Origin& child, Completion<SplitOutcome> done) override;
  [[nodiscard]] SplitFacts facts_of_split(GroupId child, Index created) const override;
  void on_split(AppliedSplit split, Completion<SplitOutcome> done) override;
  void on_large_range(GroupId group, std::string key, Completion<void> done) override;
  void on_machine(std::uint64_t kind, std::uint32_t version) override;
  void on_unfit_replica(GroupId group, Index since) override;
  void on_room_for_starts() override { follow_soon(); }
  void on_line(LogSubject subject, LogLevel level, const std::string& line) override;

  // Stops the host when the catalogue's replica fails: its directory may be an old copy, or its disk broken.
  void on_event(const Event& event) override;
  [[nodiscard]] EventMask wants() const override { return bit_of<ConfigurationInForce>(); }

  Platform& platform_;
  Executor& executor_ = platform_.executor();
  const HostOptions options_;
  const MemoryBudget budget_{options_.memory_bytes};
  std::vector<Executor*> executors_;  // of the loops
  const std::function<void()> stopped_;
  Catalogue catalogue_{[this] { follow_soon(); }};
  HostLinks links_{executor_, *this, budget_.outgoing};
  GroupService service_;
  GroupRoutes routes_;
  TcpHub* hub_ = nullptr;  // the core owns it
  ServerCore core_;
  std::optional<PrefixedDisk> disk_;
  std::shared_ptr<shared::SharedLog> log_;
  std::unique_ptr<LogMarkWriter> mark_;
  HostsFormat format_;
  std::size_t crowd_ = CommitNotices::usual_crowd;
  Admission admission_{max_calls, budget_.calls};
  TrimRounds trim_rounds_{options_.log_bytes};
  std::unique_ptr<RangeStore> ranges_;  // null without HostOptions::ranges
  std::unique_ptr<HostParts> parts_;
  Completion<void> opened_;  // set while the shared log is read
  ScopedTimer next_tick_{executor_};
  ScopedTimer saved_by_{executor_};
  Index watched_index_;             // the catalogue's index at the last tick
  std::int64_t lagging_ticks_ = 0;  // ticks for which the catalogue was stuck here, but not on other hosts
  Index reported_followed_;
  Capacity reported_capacity_ = Capacity::all;
  bool is_nearly_full_ = false;  // at the last tick: the space may be gone before the next one
  std::atomic<bool> is_running_ = false;
  bool is_posted_ = false;
  bool is_closing_ = false;
  bool was_disk_stalled_ = false;
};

}  // namespace keel::multi
