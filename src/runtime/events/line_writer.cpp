#include "runtime/events/line_writer.hpp"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <condition_variable>
#include <mutex>
#include <system_error>
#include <utility>

#include <climits>

#include "runtime/port/thread.hpp"

namespace keel {

namespace {

// The first whole lines that fit in one atomic pipe write, so that processes can share a pipe. A line that is longer is
// written alone.
std::string_view next_piece(std::string_view lines) {
  if (lines.size() <= PIPE_BUF) return lines;
  const std::size_t last_end = lines.substr(0, PIPE_BUF).rfind('\n');
  return lines.substr(0, (last_end == lines.npos ? lines.find('\n') : last_end) + 1);
}

// Returns errno, or 0.
int write_whole(int descriptor, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = ::write(descriptor, bytes.data(), bytes.size());
    if (written >= 0) {
      bytes.remove_prefix(static_cast<std::size_t>(written));
    } else if (errno == EAGAIN) {  // another process that shares the descriptor has made it non-blocking
      pollfd writable{.fd = descriptor, .events = POLLOUT, .revents = 0};
      ::poll(&writable, 1, -1);
    } else if (errno != EINTR) {
      return errno;
    }
  }
  return 0;
}

}  // namespace

struct LineWriter::Queue {
  Queue(int descriptor, std::function<void()> before_write, bool is_borrowed)
      : descriptor(descriptor), is_borrowed(is_borrowed), before_write(std::move(before_write)) {}
  ~Queue() {
    if (descriptor >= 0 && !is_borrowed) ::close(descriptor);
  }
  Queue(const Queue&) = delete;
  Queue& operator=(const Queue&) = delete;

  // If the program has closed standard error, its number may now be a segment of the log. Keel's descriptors are
  // close-on-exec, and an inherited one cannot be.
  [[nodiscard]] bool is_replaced() const { return is_borrowed && ::fcntl(descriptor, F_GETFD) != 0; }

  const int descriptor;
  const bool is_borrowed;
  const std::function<void()> before_write;

  std::mutex mutex;  // protects the members below
  std::condition_variable changed;
  std::string waiting;
  std::size_t taken = 0;  // bytes that the thread has taken and not written yet
  int error = 0;
  bool ending = false;
  bool has_thread = false;
};

LineWriter::LineWriter(int descriptor, LineWriterOptions options)
    : options_(std::move(options)),
      queue_(std::make_shared<Queue>(descriptor, options_.before_write, options_.is_borrowed)) {}

LineWriter::~LineWriter() {
  if (unreported_ > 0 && options_.gap) put(options_.gap(unreported_), true);
  std::unique_lock lock(queue_->mutex);
  queue_->ending = true;
  queue_->changed.notify_all();
  queue_->changed.wait_for(lock, options_.patience, [this] { return !queue_->has_thread; });
}

void LineWriter::run(Queue& queue) {
  std::unique_lock lock(queue.mutex);
  while (true) {
    queue.changed.wait(lock, [&] { return queue.ending || queue.is_borrowed || !queue.waiting.empty(); });
    if (queue.waiting.empty()) break;
    const std::string lines = std::exchange(queue.waiting, {});
    queue.taken = lines.size();
    lock.unlock();
    if (queue.before_write) queue.before_write();
    for (std::string_view left = lines; !left.empty();) {
      const std::string_view piece = next_piece(left);
      const int error = queue.is_replaced() ? EBADF : write_whole(queue.descriptor, piece);
      left.remove_prefix(piece.size());
      const std::lock_guard progress(queue.mutex);
      queue.taken = left.size();
      if (error != 0) queue.error = error;
    }
    lock.lock();
  }
  queue.has_thread = false;
  queue.changed.notify_all();
}

// The caller holds the mutex.
bool LineWriter::start_writing() {
  try {
    if (!queue_->has_thread) start_thread([queue = queue_] { run(*queue); }).detach();
  } catch (const std::system_error&) {
    return false;
  }
  return queue_->has_thread = true;
}

bool LineWriter::put(std::string_view line, bool always) {
  {
    const std::lock_guard lock(queue_->mutex);
    const std::size_t size = queue_->taken + queue_->waiting.size() + line.size() + 1;
    if ((!always && size > options_.max_waiting) || !start_writing()) return false;
    queue_->waiting.append(line).append(1, '\n');
  }
  queue_->changed.notify_all();
  return true;
}

// Queues the count of dropped lines and `line` together, or neither. Otherwise, with space for the count but not for a
// line, the count would be written again and again.
bool LineWriter::put_with_gap(std::string_view line, bool always) {
  if (unreported_ == 0 || !options_.gap) return put(line, always);
  if (!put(options_.gap(unreported_).append(1, '\n').append(line), always)) return false;
  unreported_ = 0;
  return true;
}

void LineWriter::write(std::string_view line) {
  if (!put_with_gap(line, false)) drop();
}

void LineWriter::drop() {
  ++dropped_;
  ++unreported_;
}

void LineWriter::write_always(std::string_view line) { put_with_gap(line, true); }

int LineWriter::error() const {
  const std::lock_guard lock(queue_->mutex);
  return queue_->error;
}

int copy_of_descriptor(int descriptor) { return ::fcntl(descriptor, F_DUPFD_CLOEXEC, 0); }

}  // namespace keel
