#include "replica/host_thread.hpp"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>

#include "asio/callbacks.hpp"
#include "keel/port/future.hpp"
#include "port/thread.hpp"
#include "replica/default_log.hpp"

namespace keel {

HostThread::HostThread(HostOptions options)
    : host_(platform_, with_log(std::move(options)), [this] { on_stopped(); }) {}

// The host still runs only if its thread has never started.
HostThread::~HostThread() {
  host_.stop();
  host_.release();
  platform_.executor().close();
}

HostOptions HostThread::with_log(HostOptions options) {
  if (!options.log)
    options.log =
        default_log("keel: host " + std::to_string(options.id) + ": ", options.log_levels, platform_.executor());
  return options;
}

Result<void> HostThread::open() {
  auto [done, opened] = make_future<void>();
  host_.open(std::move(done));
  if (opened.wait_for(Duration()) == std::future_status::ready) {
    if (auto early = opened.get(); !early) return early;
  }
  thread_ = start_thread([self = shared_from_this(), busy = boost::asio::make_work_guard(platform_.loop())] {
    run_callbacks(self->platform_.loop(),
                  [&](std::string_view line) { self->host_.log().write(LogSubject::client, LogLevel::error, line); });
    self->platform_.executor().close();  // later tasks are destroyed, which completes their calls with an error
  });
  Result<void> result = opened.valid() ? opened.get() : Result<void>();
  if (!result) end();
  return result;
}

// After the callbacks that were posted before, which may still use a machine.
void HostThread::on_stopped() {
  platform_.executor().post([this] {
    host_.release();
    stopped_.set_value();
  });
}

void HostThread::close_and_wait() {
  if (is_here()) return host_.stop();
  platform_.executor().post([this] { host_.close(); });
  when_stopped_.wait();
}

void HostThread::end() {
  close_and_wait();
  platform_.executor().post([this] { platform_.loop().stop(); });
  is_here() ? thread_.detach() : thread_.join();
}

}  // namespace keel
