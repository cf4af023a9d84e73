#include "sim/operator/sim_platform.hpp"

#include <algorithm>
#include <utility>

namespace keel::sim {

void SimThread::post(Task task) {
  tasks_.push_back(std::move(task));
  schedule();
}

TimerId SimThread::at(Instant when, Task task) {
  return loop_.at(when, [this, task = std::move(task)]() mutable { post(std::move(task)); });
}

void SimThread::hang(bool on) {
  is_hung_ = on;
  schedule();
}

void SimThread::schedule() {
  if (tasks_.empty() || is_hung_ || std::exchange(is_scheduled_, true)) return;
  loop_.at(std::max(now(), busy_until_) + random_.between(Duration(), latency_), [this] { run_first(); });
}

void SimThread::run_first() {
  if (!is_hung_ && now() >= busy_until_) {
    Task task = std::move(tasks_.front());
    tasks_.pop_front();
    task();
  }
  is_scheduled_ = false;
  schedule();
}

Computer::Computer(SimEnvironment& around, std::string address, Random drawn, DiskTiming timing)
    : environment(around),
      host(std::move(address)),
      random(drawn),
      clock(around.timeline, Instant(random.between(std::chrono::hours(1), std::chrono::hours(1000))),
            WallTime(std::chrono::milliseconds(1'700'000'000'000) +
                     std::chrono::duration_cast<WallTime::duration>(around.timeline.now().time_since_epoch()))),
      media(random.next(), timing) {}

SimPlatform::SimPlatform(Computer& computer)
    : computer_(computer),
      executor_(computer.environment.timeline, computer.clock, ++computer.environment.last_owner),
      network_(computer.environment.fabric, executor_, computer.host) {}

void SimPlatform::block_for(Duration time) {
  if (time == Duration()) return;
  Timeline& timeline = computer_.environment.timeline;
  if (block_ == TimerId()) {
    rate_before_block_ = computer_.clock.rate();
    executor_.pause();
  }
  computer_.clock.jump(time);
  computer_.clock.set_rate(0);
  blocked_until_ = std::max(blocked_until_, timeline.now()) + time;
  timeline.cancel(block_);
  block_ = timeline.post(0, blocked_until_, [this] { unblock(); });
}

void SimPlatform::unblock() {
  if (block_ == TimerId()) return;
  computer_.environment.timeline.cancel(std::exchange(block_, {}));
  computer_.clock.set_rate(rate_before_block_);
  executor_.resume();
  executor_.clock_changed();
}

void SimPlatform::cut_power() {
  if (disk_ != nullptr) disk_->crash();
  computer_.boot = ++computer_.environment.boots;
}

Result<std::unique_ptr<Disk>> SimPlatform::open_directory(const std::filesystem::path& /*directory*/) {
  auto disk = std::make_unique<SimDisk>(executor_, computer_.media);
  disk_ = disk.get();
  return disk;
}

bool SimPlatform::has_file(const std::filesystem::path& file) {
  return std::ranges::count(computer_.media.files(), file.filename().string()) > 0;
}

Result<Platform::WriteCached> SimPlatform::open_cached(const std::filesystem::path& file) {
  return [&media = computer_.media, name = file.filename().string()](ByteView bytes) {
    media.put(name, bytes);
    return Result<void>();
  };
}

void SimPlatform::empty_directory(const std::filesystem::path& /*directory*/) {
  for (const std::string& name : computer_.media.files())
    computer_.media.erase(name);
}

RunUntil SimPlatform::runner() {
  return [this](const std::function<bool()>& ended) {
    computer_.environment.run([&] { return !has_power() || ended(); });
  };
}

}  // namespace keel::sim
