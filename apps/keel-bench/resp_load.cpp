#include "keel-bench/resp_load.hpp"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <deque>
#include <optional>
#include <span>
#include <utility>

#include "keel-bench/interrupt.hpp"
#include "keel-bench/resp_batches.hpp"
#include "runtime/tls/blocking.hpp"

namespace bench {

using keel::ErrorCode;
using keel::Result;

void write_digits(char* at, std::uint64_t number) {
  for (std::size_t digit = key_digits; digit-- > 0; number /= 10)
    at[digit] = static_cast<char>('0' + number % 10);
}

namespace {

std::int64_t now_ns() {
  return std::chrono::duration_cast<std::chrono::nanoseconds>(std::chrono::steady_clock::now().time_since_epoch())
      .count();
}

std::unexpected<keel::Error> system_error(const char* what) {
  return keel::fail(ErrorCode::io, std::string(what) + ": " + std::strerror(errno));
}

// A blocking socket, as the wire of tls::Blocking.
class LoadSocket {
 public:
  struct Deadline {
    bool waits;
  };
  explicit LoadSocket(int fd) : fd_(fd) {}

  // Error: `timed_out` if nothing has arrived.
  [[nodiscard]] Result<std::size_t> read_some(std::span<std::byte> into, Deadline deadline) const {
    const ssize_t n = recv(fd_, into.data(), into.size(), deadline.waits ? 0 : MSG_DONTWAIT);
    if (n > 0) return static_cast<std::size_t>(n);
    if (n == 0) return keel::fail(ErrorCode::io, "the server closed a connection");
    return errno == EAGAIN ? keel::fail(ErrorCode::timed_out, "no reply") : system_error("recv");
  }
  // One call sends everything. A batch is far smaller than the socket's buffer.
  [[nodiscard]] Result<void> write_all(keel::ByteView bytes, Deadline) const {
    if (::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL) != std::ssize(bytes)) return system_error("send");
    return {};
  }

 private:
  int fd_;
};
using LoadStream = keel::tls::Blocking<LoadSocket>;

// A connection that sends `pipeline` commands at a time and counts the replies.
class Connection {
 public:
  Connection(const Load& load, const LockScripts& scripts)
      : calls_(load.calls), batches_(load, scripts), pipeline_(load.pipeline) {}
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;
  ~Connection() {
    if (fd_ >= 0) ::close(fd_);
  }

  Result<void> connect(int port, const keel::tls::Context* tls) {
    fd_ = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(static_cast<std::uint16_t>(port));
    const int on = 1;
    if (fd_ < 0 || ::connect(fd_, reinterpret_cast<sockaddr*>(&address), sizeof(address)) != 0) {
      return system_error("connect");
    }
    setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    const timeval patience{.tv_sec = 30, .tv_usec = 0};
    setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
    auto stream = LoadStream::over(LoadSocket(fd_), tls, "127.0.0.1", {.waits = true});
    if (!stream) return std::unexpected(stream.error());
    stream_.emplace(std::move(*stream));
    return choose_level();
  }

  Result<void> send_batch(Keys& keys) {
    const std::string_view batch = batches_.next(keys);
    sent_ = now_ns();
    waiting_ = pipeline_;
    return stream_->write_all(std::as_bytes(std::span(batch)), {});
  }

  // Returns the number of successful commands. Their replies are a line that begins with '+', the number 1, or the length
  // of a value and the value, which has no line ends; anything else is an error.
  Result<std::size_t> receive(LoadResult& result) {
    const auto n = stream_->read_some(std::as_writable_bytes(std::span(in_)).subspan(kept_), {.waits = false});
    if (!n) return n.error().code == ErrorCode::timed_out ? std::size_t{0} : n;
    const char* at = in_.data();
    const char* const end = at + kept_ + *n;
    std::size_t answers = 0;
    std::size_t done = 0;
    while (const void* found = std::memchr(at, '\n', static_cast<std::size_t>(end - at))) {
      const char* next = static_cast<const char*>(found) + 1;
      const bool was_value = std::exchange(in_value_, !in_value_ && at[0] == '$' && at[1] != '-');
      if (in_value_) {
        at = next;
        continue;
      }
      if (was_value || *at == '+' || std::string_view(at, next) == ":1\r\n") {
        ++done;
      } else {
        note_failure(result, std::string(at, next));
      }
      at = next;
      ++answers;
    }
    kept_ = static_cast<std::size_t>(end - at);
    if (answers > waiting_ || kept_ == in_.size())
      return keel::fail(ErrorCode::corrupt, "unexpected reply without a pending command");
    std::memmove(in_.data(), at, kept_);
    waiting_ -= answers;
    return done;
  }

  // epoll does not know of these bytes.
  [[nodiscard]] bool has_buffered() const { return stream_->has_buffered(); }
  [[nodiscard]] int fd() const { return fd_; }
  [[nodiscard]] std::int64_t sent() const { return sent_; }
  [[nodiscard]] bool idle() const { return waiting_ == 0; }

 private:
  Result<void> choose_level() {
    if (calls_ == Calls::write || calls_ == Calls::lock) return {};
    const std::string command = calls_ == Calls::read_local   ? "KEEL READ local\r\n"
                                : calls_ == Calls::read_lease ? "KEEL READ lease\r\n"
                                                              : "KEEL READ linearizable\r\n";
    std::array<char, 5> answer{};
    if (auto sent = stream_->write_all(std::as_bytes(std::span(command)), {}); !sent) return sent;
    for (auto rest = std::as_writable_bytes(std::span<char>(answer)); !rest.empty();) {
      const auto n = stream_->read_some(rest, {.waits = true});
      if (!n) return std::unexpected(n.error());
      rest = rest.subspan(*n);
    }
    if (answer[0] == '+') return {};
    return keel::fail(ErrorCode::unsupported, "the server has no levels of reads");
  }
  static void note_failure(LoadResult& result, const std::string& line) {
    if (result.failures++ == 0) result.first_failure = line.substr(0, line.find('\r'));
  }

  const Calls calls_;
  int fd_ = -1;
  std::optional<LoadStream> stream_;
  Batches batches_;
  std::int64_t sent_ = 0;
  std::size_t waiting_ = 0;
  std::size_t pipeline_;
  std::size_t kept_ = 0;
  bool in_value_ = false;  // the next line is a value
  std::array<char, 4096> in_{};
};

class Run {
 public:
  explicit Run(const Load& load)
      : load_(load), keys_(load.calls == Calls::lock ? Keys::unused() : Keys(load.keys, load.in_order)) {}
  Run(const Run&) = delete;
  Run& operator=(const Run&) = delete;
  ~Run() {
    if (epoll_ >= 0) ::close(epoll_);
  }

  Result<void> connect(int port, const keel::tls::Context* tls) {
    const auto scripts = load_.calls == Calls::lock ? load_lock_scripts(port, tls) : LockScripts();
    if (!scripts) return std::unexpected(scripts.error());
    epoll_ = epoll_create1(EPOLL_CLOEXEC);
    for (std::size_t i = 0; i < load_.clients; ++i) {
      Connection& connection = connections_.emplace_back(load_, *scripts);
      if (auto connected = connection.connect(port, tls); !connected) return connected;
      epoll_event event{.events = EPOLLIN, .data = {.ptr = &connection}};
      if (epoll_ctl(epoll_, EPOLL_CTL_ADD, connection.fd(), &event) != 0) return system_error("epoll");
    }
    return {};
  }

  Result<LoadResult> run(const Edge& begin, const Edge& end, const Over& over) {
    for (Connection& connection : connections_) {
      if (auto sent = connection.send_batch(keys_); !sent) return std::unexpected(sent.error());
    }
    if (auto warm = serve_until(now_ns() + nanoseconds(load_.warm_up), {}); !warm) return std::unexpected(warm.error());
    begin();
    counting_ = true;
    const std::int64_t began = now_ns();
    if (auto done = serve_until(began + nanoseconds(load_.seconds), over); !done) return std::unexpected(done.error());
    // A machine that stands still can use up a short measurement. That is a slow result, not an empty one.
    const auto has_result = [&](std::uint64_t answered) { return answered >= load_.clients; };
    if (auto done = serve_until(now_ns() + nanoseconds(10), has_result); !done) return std::unexpected(done.error());
    result_.seconds = static_cast<double>(now_ns() - began) * 1e-9;
    end();
    return std::move(result_);
  }

 private:
  static std::int64_t nanoseconds(double seconds) { return static_cast<std::int64_t>(seconds * 1e9); }

  Result<void> serve_until(std::int64_t deadline, const Over& over) {
    std::array<epoll_event, 256> events;
    while (now_ns() < deadline && !(over && over(result_.answered))) {
      const int ready = epoll_wait(epoll_, events.data(), events.size(), 10'000);
      if (auto on = check_interrupt(); !on) return on;
      if (ready == 0) return keel::fail(ErrorCode::timed_out, "no reply for 10 s");
      for (int i = 0; i < ready; ++i) {
        auto& connection = *static_cast<Connection*>(events[static_cast<std::size_t>(i)].data.ptr);
        for (bool has_more = true; has_more; has_more = connection.has_buffered()) {
          if (auto served = serve(connection); !served) return served;
        }
      }
    }
    return {};
  }

  Result<void> serve(Connection& connection) {
    const auto done = connection.receive(result_);
    if (!done) return std::unexpected(done.error());
    if (counting_ && *done > 0) {
      result_.answered += *done;
      result_.latency.add(now_ns() - connection.sent(), *done);
    }
    return connection.idle() ? connection.send_batch(keys_) : Result<void>();
  }

  Load load_;
  Keys keys_;
  int epoll_ = -1;
  std::deque<Connection> connections_;
  bool counting_ = false;
  LoadResult result_;
};

}  // namespace

Keys Keys::unused() {
  Keys keys(1'000'000'000'000, true);
  keys.last_ = static_cast<std::uint64_t>(now_ns() / 1000);
  return keys;
}

Result<LoadResult> run_resp_load(int port, const Load& load, const Edge& begin, const Edge& end, const Over& over,
                                 const keel::tls::Context* tls) {
  Run run(load);
  if (auto connected = run.connect(port, tls); !connected) return std::unexpected(connected.error());
  return run.run(begin, end, over);
}

}  // namespace bench
