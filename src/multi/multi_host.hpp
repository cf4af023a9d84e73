#pragma once

#include <atomic>
#include <memory>
#include <optional>

#include "host/host_core.hpp"
#include "multi/driver.hpp"
#include "multi/management.hpp"
#include "multi/prefixed_disk.hpp"

namespace keel::multi {

// A whole keel::Host but for the thread, on any platform. Its catalogue is a replica like any other, whose directory, connections, TLS
// and admin port all groups share. Lives on the platform's executor, whose tasks must be destroyed after `release` and before this object.
class MultiHost final : private HostLinks::Listener, private HostedGroup::Listener {
 public:
  // The calls of all groups together may be this many times those of one.
  static constexpr std::size_t shares_of_calls = 4;
  static constexpr std::size_t max_lines_per_tick = 4;

  // `stopped` is called once, when the host has stopped.
  MultiHost(Platform& platform, HostOptions options, std::function<void()> stopped = {});
  ~MultiHost() override = default;
  MultiHost(const MultiHost&) = delete;
  MultiHost& operator=(const MultiHost&) = delete;

  // Blocks like HostCore::open, and then reads the shared log on the executor. `done` may run at once. After an error, call `stop`.
  void open(Completion<void> done);
  // Hands over the leaderships, and stops.
  void close();
  // At once. May be called from any callback, because it destroys nothing.
  void stop();
  // Destroys the machines. After `stop`, and not from a callback.
  void release();

  [[nodiscard]] bool is_running() const { return is_running_; }
  // The rest after `open`.
  [[nodiscard]] Management& management() { return *management_; }
  [[nodiscard]] GroupList list(const GroupQuery& query) const;
  [[nodiscard]] const EventLog& log() { return core_.log(); }
  [[nodiscard]] HostCore& core() { return core_; }
  // From any thread. Errors: `not_found`, `stopping`.
  [[nodiscard]] Result<std::shared_ptr<HostedGroup>> group(GroupId id) const;

 private:
  [[nodiscard]] Result<void> open_catalogue();
  [[nodiscard]] Result<void> start();
  void on_core_stopped();
  void tick();
  void follow_soon();
  void beat();
  void warn(const std::string& line);

  void on_group_message(PeerMessage message) override;
  void on_notes(NodeId host, const Beat& beat) override;
  void on_lost_messages(NodeId host) override { sleepers_.on_lost_messages(host); }
  void on_host_gone(NodeId host) override { sleepers_.on_host_gone(host); }
  void on_host_back(NodeId host) override { sleepers_.on_host_back(host); }
  void on_lapse(NodeId host) override { sleepers_.on_lapse(host); }

  void on_started(HostedGroup& group) override { sleepers_.add(group.id()); }
  void on_event(HostedGroup& group, const NodeEvent& event) override;
  [[nodiscard]] NodeOptions node_options() override;
  [[nodiscard]] std::uint64_t share_of_log() const override;

  // Stops the host when the catalogue's replica fails: its directory may be an old copy, or its disk broken.
  class CatalogueWatch final : public Observer {
   public:
    explicit CatalogueWatch(MultiHost& host) : host_(host) {}
    [[nodiscard]] EventMask wants() const override { return 0; }
    void on_event(const Event& event) override;

   private:
    MultiHost& host_;
  };

  Platform& platform_;
  Executor& executor_ = platform_.executor();
  const HostOptions options_;
  const std::function<void()> stopped_;
  Random random_{platform_.random_number()};
  Catalogue catalogue_{[this] { follow_soon(); }};
  CatalogueWatch watch_{*this};
  HostLinks links_{executor_, *this};
  TcpHub* hub_ = nullptr;  // the core owns it
  HostCore core_;
  std::optional<PrefixedDisk> disk_;
  Admission admission_{nullptr, shares_of_calls};
  HostedGroup::Shared shared_{executor_, options_, links_, steward_, *this, admission_};
  Steward steward_{shared_, catalogue_, sleepers_, [this] { return random_.next(); }, [this] { follow_soon(); }};
  Sleepers sleepers_{steward_.groups(), links_};
  Balancer balancer_{steward_.groups(), links_};
  std::optional<Driver> driver_;
  std::optional<Management> management_;
  Completion<void> opened_;  // set while the shared log is read
  TimerId next_tick_;
  Index beaten_followed_;
  std::size_t lines_ = 0;  // of groups, since the last tick
  std::atomic<bool> is_running_ = false;
  bool is_posted_ = false;
  bool is_closing_ = false;
};

}  // namespace keel::multi
