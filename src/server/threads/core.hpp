#pragma once

#include <future>
#include <memory>
#include <thread>

#include "keel/replica.hpp"
#include "server/process/host_core.hpp"
#include "server/threads/backup_threads.hpp"
#include "server/threads/leader_threads.hpp"
#include "server/threads/system_platform.hpp"

namespace keel {

// A host on this machine, and the thread that it runs on. The thread shares ownership, so a Replica may be destroyed by one of its
// own callbacks.
class Replica::Core : public std::enable_shared_from_this<Core> {
 public:
  // Runs on `loop`, or on its own loop and thread if that is null.
  explicit Core(boost::asio::io_context* loop);
  ~Core();
  Core(const Core&) = delete;
  Core& operator=(const Core&) = delete;

  // With a given loop, call it on the thread that runs the loop.
  Result<void> open(ReplicaOptions options, StateMachine& machine);

  // From any thread.
  [[nodiscard]] CallQueue& calls() { return host_.group().calls(); }
  [[nodiscard]] boost::asio::io_context& loop() const { return platform_.loop(); }
  [[nodiscard]] LeaderThreads& leader_threads() { return *leader_threads_; }
  void post(Task task) { calls().post(std::move(task)); }
  void backup(std::filesystem::path path, const BackupOptions& options, Completion<BackupInfo> done);
  void close(Completion<void> done);
  // The same, and waits for it. On the replica's own thread, which cannot wait for itself, it stops at once.
  void close_and_wait();
  // Closes and ends the thread. Nothing may be called afterwards.
  void end();

  // On the replica's thread.
  [[nodiscard]] HostCore& host() { return host_; }
  [[nodiscard]] TcpTransport& transport() { return *transport_; }

 private:
  HostCore::Peers open_peers(TcpOptions options);
  void on_stopped();
  [[nodiscard]] bool is_here();
  bool wait_for_loop(const std::shared_future<void>& done);
  void end_leader_threads();
  void run();

  SystemPlatform platform_;
  std::thread thread_;
  TcpTransport* transport_ = nullptr;  // the host owns it
  HostCore host_;
  BackupThreads backups_{platform_.executor()};
  const std::shared_ptr<LeaderThreads> leader_threads_ =
      std::make_shared<LeaderThreads>(platform_.executor(), host_.leader_work(), [this] {
        return platform_.owns_loop() ? loop().get_executor().running_in_this_thread() : platform_.executor().is_here();
      });
  std::promise<void> stopped_;
  std::shared_future<void> when_stopped_ = stopped_.get_future().share();
};

// What the copies of a Session share. The client's part goes first: it refers to the core.
struct Replica::OpenSession {
  std::shared_ptr<Core> core;
  std::shared_ptr<CallQueue::Session> client;
};

}  // namespace keel
