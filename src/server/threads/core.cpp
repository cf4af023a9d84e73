#include "server/threads/core.hpp"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <string>
#include <string_view>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "core/base/units.hpp"
#include "core/base/words.hpp"
#include "keel/replica/options.hpp"
#include "runtime/asio/callbacks.hpp"
#include "runtime/port/thread.hpp"
#include "server/threads/default_log.hpp"

namespace keel {
namespace {

// Without any buffer: the process may crash in the next instruction.
void announce_entry(Index index) {
  const std::string line = fmt::format("keel: applying entry {}\n", index.value());
  [[maybe_unused]] const auto written = ::write(STDERR_FILENO, line.data(), line.size());
}

// Lets an operator find and skip a command that crashes every replica, whatever the program. Sets `skip_entry` or
// NodeOptions::before_command from the environment variable KEEL_SKIP_ENTRY, unless that is absent or empty. Error: `invalid`.
Result<void> read_skip_variable(ReplicaOptions& options) {
  const char* const set = std::getenv("KEEL_SKIP_ENTRY");
  const std::string_view text = typed::trimmed(set == nullptr ? "" : set);
  if (text.empty()) return {};
  if (typed::same_name(text, "find")) {
    options.tune = [own = std::move(options.tune)](ReplicaSettings& settings) {
      settings.node.before_command = announce_entry;
      if (own) own(settings);
    };
    return {};
  }
  const auto index = units::parse_number(text);
  if (!index) {
    return fail(
        ErrorCode::invalid,
        fmt::format("invalid environment variable KEEL_SKIP_ENTRY '{}': expected the index of an entry, or 'find'",
                    excerpt(text)));
  }
  options.skip_entry = Index(*index);
  return {};
}

}  // namespace

Replica::Core::Core(boost::asio::io_context* loop)
    : platform_(loop),
      host_({.platform = platform_,
             .open_peers = [this](TcpOptions options) { return open_peers(std::move(options)); },
             .stopped = [this] { on_stopped(); }}) {}

// The host still runs only if it has failed to open.
Replica::Core::~Core() {
  leader_threads_->forget_loop();
  host_.stop();
  platform_.executor().close();
}

Result<void> Replica::Core::open(ReplicaOptions options, StateMachine& machine) {
  KEEL_TRY(read_skip_variable(options));
  if (!options.log)
    options.log =
        default_log("keel: node " + std::to_string(options.id) + ": ", options.log_levels, platform_.executor());
  KEEL_TRY(host_.open(std::move(options), machine));
  if (platform_.owns_loop())
    thread_ = start_thread([self = shared_from_this(), busy = boost::asio::make_work_guard(loop())] { self->run(); });
  return {};
}

HostCore::Peers Replica::Core::open_peers(TcpOptions options) {
  auto transport = std::make_shared<TcpTransport>(platform_.executor(), std::move(options));
  transport_ = transport.get();
  return {std::move(transport), &hub_of(*transport_)};
}

void Replica::Core::run() {
  run_callbacks(loop(),
                [this](std::string_view line) { host_.log().write(LogSubject::client, LogLevel::error, line); });
  platform_.executor().close();  // later tasks are destroyed, which completes their calls with an error
}

void Replica::Core::backup(std::filesystem::path path, const BackupOptions& options, Completion<BackupInfo> done) {
  post([this, path = std::move(path), options, done = std::move(done)]() mutable {
    GroupCore& group = host_.group();
    backups_.start(
        std::move(path),
        {[&group, options](Completion<BackupInfo> saved) { group.save_for_backup(options, std::move(saved)); },
         std::bind_front(&GroupCore::read_backup, &group)},
        std::move(done));
  });
}

void Replica::Core::close(Completion<void> done) {
  post([this, done = std::move(done)]() mutable { host_.close(std::move(done)); });
}

void Replica::Core::on_stopped() {
  backups_.stop();
  // After the callbacks that were posted before. Whoever waits for this may destroy the replica.
  if (auto self = weak_from_this().lock())
    boost::asio::post(loop(), [self = std::move(self)] { self->stopped_.set_value(); });
}

// Whether the caller is on the replica's thread, or there is no such thread.
bool Replica::Core::is_here() {
  return platform_.owns_loop() ? thread_.get_id() == std::this_thread::get_id() : platform_.executor().is_here();
}

void Replica::Core::close_and_wait() {
  if (is_here()) return host_.stop();
  close({});
  if (!wait_for_loop(when_stopped_)) return host_.stop();
  // Two tasks that close must not wait for each other.
  if (leader_threads_->may_wait() && !leader_threads_->is_in_a_task()) leader_threads_->wait();
}

// False if a given loop is stopped meanwhile: then nobody else would finish this.
bool Replica::Core::wait_for_loop(const std::shared_future<void>& done) {
  while (done.wait_for(std::chrono::milliseconds(10)) != std::future_status::ready) {
    if (is_here()) return false;
  }
  return true;
}

// The tasks may use the replica until they return, and then tell the loop so.
void Replica::Core::end_leader_threads() {
  if (!leader_threads_->was_used() || loop().get_executor().running_in_this_thread()) return;
  if (is_here()) platform_.executor().close();  // nobody runs the loop, so their calls must fail instead of waiting
  leader_threads_->wait();
  leader_threads_->disconnect();
  if (is_here()) return;
  const auto told = std::make_shared<std::promise<void>>();
  const std::shared_future<void> when_told = told->get_future().share();
  platform_.executor().post([this, told] { boost::asio::post(loop(), [told] { told->set_value(); }); });
  wait_for_loop(when_told);
}

void Replica::Core::end() {
  close_and_wait();
  end_leader_threads();
  if (platform_.owns_loop()) {
    boost::asio::post(loop(), [this] { loop().stop(); });
    is_here() ? thread_.detach() : thread_.join();
  } else if (loop().get_executor().running_in_this_thread()) {
    // This may be a callback from the transport, which must not be destroyed before it returns.
    boost::asio::post(loop(), [self = shared_from_this()] {});
  }
}

}  // namespace keel
