#include "c/queue.hpp"

#include <sys/eventfd.h>

#include <cerrno>
#include <condition_variable>
#include <list>
#include <mutex>
#include <system_error>
#include <vector>

#include <fmt/format.h>

#include "runtime/port/fork.hpp"

namespace keel::c {
namespace {

constexpr std::size_t max_queued = 1u << 16;
constexpr std::size_t most_kept_bytes = 1u << 20;  // of the memory for replies, from one round to the next

// A keel_answers with all that it points to.
class Answers : public keel_answers {
 public:
  Answers() : keel_answers() {}

  [[nodiscard]] std::size_t waiting() const { return answers_.size(); }

  void add(std::uint64_t ticket, Result<Applied> result) {
    if (!result) {
      auto& [view, error] = errors_.emplace_back(keel_error{}, std::move(result).error());
      view = reworded_view_of(error);
      return answers_.push_back({ticket, &view, 0, 0, 0, 0});
    }
    const std::size_t begin = bytes_.size();
    bytes_ += result->reply;
    const LogPosition at = result->position;
    answers_.push_back({ticket, nullptr, at.index.value(), at.term.value(), begin, bytes_.size()});
  }

  // Drops its own answers, and takes those of `other`.
  void take_from(Answers& other) {
    answers_.clear();
    errors_.clear();
    bytes_.clear();
    if (bytes_.capacity() > most_kept_bytes) bytes_.shrink_to_fit();
    answers_.swap(other.answers_);
    errors_.swap(other.errors_);
    bytes_.swap(other.bytes_);
    static_cast<keel_answers&>(*this) = {answers_.data(), answers_.size(), bytes_.data(), bytes_.size()};
  }

 private:
  std::vector<keel_answer> answers_;
  std::list<std::pair<keel_error, Error>> errors_;
  std::string bytes_;
};

}  // namespace

class Queue {
 public:
  [[nodiscard]] bool is_full() {
    const std::scoped_lock lock(mutex_);
    return arrived_.waiting() >= max_queued;
  }

  // Only the first answer wakes the taker, which then gets all that have followed.
  void add(std::uint64_t ticket, Result<Applied> result) {
    std::unique_lock lock(mutex_);
    arrived_.add(ticket, std::move(result));
    if (arrived_.waiting() > 1) return;
    const int descriptor = event_.number();
    lock.unlock();
    changed_.notify_one();
    if (descriptor >= 0) ::eventfd_write(descriptor, 1);
  }

  [[nodiscard]] const keel_answers* take(Duration timeout) {
    std::unique_lock lock(mutex_);
    if (timeout > Duration()) changed_.wait_for(lock, timeout, [this] { return arrived_.waiting() > 0; });
    eventfd_t ignored = 0;
    if (event_.is_open()) ::eventfd_read(event_.number(), &ignored);
    taken_.take_from(arrived_);
    return taken_.count == 0 ? nullptr : &taken_;
  }

  // Opened at the first request, so that a queue for each waiting thread costs no descriptors.
  [[nodiscard]] int descriptor() {
    const std::scoped_lock lock(mutex_);
    const unsigned is_readable = arrived_.waiting() > 0 ? 1 : 0;
    if (!event_.is_open())
      event_ = PrivateDescriptor::open([&] { return ::eventfd(is_readable, EFD_CLOEXEC | EFD_NONBLOCK); });
    if (!event_.is_open()) refuse(ErrorCode::io, "cannot open an eventfd: " + std::system_category().message(errno));
    return event_.number();
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  Answers arrived_;
  Answers taken_;
  PrivateDescriptor event_;
};

}  // namespace keel::c

struct keel_queue {
  std::shared_ptr<keel::c::Queue> queue = std::make_shared<keel::c::Queue>();
};

namespace keel::c {

Ticket::~Ticket() {
  if (queue_ != nullptr)
    keel_error_free(guarded([this] { (*this)(fail(ErrorCode::failed, "closed before the call had a result")); }));
}

void Ticket::operator()(Result<Applied> result) {
  if (const auto queue = std::exchange(queue_, nullptr)) queue->add(number_, std::move(result));
}

keel_submission submission_of(const keel_submission* given) {
  const keel_submission commands = sized(&required(given, "commands"), "keel_submission");
  if (commands.count > max_queued)
    refuse(ErrorCode::too_large, fmt::format("{} commands at once: expected at most {}", commands.count, max_queued));
  if (commands.count > 0 && commands.sizes == nullptr) refuse_null("sizes");
  for (const std::uint64_t size : std::span(commands.sizes, commands.count))
    (void)bytes_of(commands.bytes, size, "command");
  return commands;
}

const std::shared_ptr<Queue>& queue_with_room(keel_queue* queue) {
  if (required(queue, "queue").queue->is_full())
    refuse(ErrorCode::overloaded, fmt::format("{} answers wait in the queue: take them first", max_queued));
  return queue->queue;
}

extern "C" keel_error* keel_queue_open(keel_queue** queue) {
  return guarded([&] {
    keel_queue*& output = cleared(queue, "queue");
    output = std::make_unique<keel_queue>().release();
  });
}

extern "C" keel_error* keel_queue_descriptor(keel_queue* queue, int* descriptor) {
  return guarded([&] {
    int& output = required(descriptor, "descriptor") = -1;
    output = required(queue, "queue").queue->descriptor();
  });
}

extern "C" const keel_answers* keel_queue_take(keel_queue* queue, int64_t timeout_ms) {
  const keel_answers* answers = nullptr;
  const bool waits = timeout_ms > 0 && Inside::here() != Place::callback;
  keel_error_free(guarded([&] {
    answers = required(queue, "queue").queue->take(waits ? duration_of(timeout_ms, {}, "timeout_ms") : Duration());
  }));
  return answers;
}

extern "C" void keel_queue_free(keel_queue* queue) { delete queue; }

}  // namespace keel::c
