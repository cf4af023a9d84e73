#include "replica/default_log.hpp"

#include <fcntl.h>

#include <cerrno>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <system_error>

#include <fmt/format.h>

#include "port/thread.hpp"

namespace keel {

class DefaultLog::Writer : public std::enable_shared_from_this<Writer> {
 public:
  explicit Writer(int descriptor) : descriptor_(descriptor) {}

  // False if there is no room.
  bool add(std::string text) {
    const std::scoped_lock lock(mutex_);
    if (bytes_ + text.size() > max_waiting_bytes) return false;
    try {
      if (waiting_.empty()) start_thread([self = shared_from_this()] { self->write_all(); }).detach();
    } catch (const std::system_error&) {
      return false;
    }
    bytes_ += text.size();
    waiting_.push_back(std::move(text));
    return true;
  }

  void wait_until_written(Duration patience) {
    std::unique_lock lock(mutex_);
    written_.wait_for(lock, patience, [this] { return waiting_.empty(); });
  }

 private:
  void write_all() {
    std::unique_lock lock(mutex_);
    while (!waiting_.empty()) {
      const std::string_view text = waiting_.front();
      lock.unlock();
      write_one(text);
      lock.lock();
      bytes_ -= text.size();
      waiting_.pop_front();
    }
    written_.notify_all();
  }

  // If the program has closed standard error, its number may now be a segment of the log. Keel's descriptors are close-on-exec,
  // and an inherited one cannot be.
  void write_one(std::string_view text) const {
    while (!text.empty() && ::fcntl(descriptor_, F_GETFD) == 0) {
      const ssize_t written = ::write(descriptor_, text.data(), text.size());
      if (written < 0 && errno == EINTR) continue;
      if (written <= 0) return;
      text.remove_prefix(static_cast<std::size_t>(written));
    }
  }

  const int descriptor_;
  std::mutex mutex_;
  std::condition_variable written_;
  std::deque<std::string> waiting_;  // the first is being written; the thread ends when there is none
  std::size_t bytes_ = 0;
};

DefaultLog::DefaultLog(std::string prefix, int descriptor)
    : prefix_(std::move(prefix)), writer_(std::make_shared<Writer>(descriptor)) {}

DefaultLog::~DefaultLog() { writer_->wait_until_written(std::chrono::milliseconds(100)); }

void DefaultLog::write(const LogLine& line, Instant now) {
  if (now >= period_end_) {
    period_end_ = now + period;
    lines_ = 0;
  }
  if (lines_ == max_lines) {
    ++dropped_;
    return;
  }
  ++lines_;
  std::string text;
  if (dropped_ > 0)
    text = fmt::format("{}{} lines were dropped; set ReplicaOptions::log to get all\n", prefix_, dropped_);
  text += fmt::format("{}{}: {}: {}\n", prefix_, to_string(line.level), to_string(line.subject),
                      line.text.substr(0, max_line_bytes));
  dropped_ = writer_->add(std::move(text)) ? 0 : dropped_ + 1;
}

LogSink default_log(std::string prefix, LogLevels& levels, const Executor& executor) {
  for (std::size_t each = 0; each < log_subjects; ++each) {
    const auto subject = static_cast<LogSubject>(each);
    levels.set(subject, std::max(levels.of(subject), LogLevel::warn));
  }
  return [log = std::make_shared<DefaultLog>(std::move(prefix)), &executor](const LogLine& line) {
    if (line.level >= LogLevel::warn) log->write(line, executor.now());
  };
}

}  // namespace keel
