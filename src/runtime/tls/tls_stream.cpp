#include "runtime/tls/tls_stream.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/try.hpp"

namespace keel::tls {
namespace {

constexpr std::size_t record_header_bytes = 5;

// The length of the whole records that `bytes` begin with, so that a trickle of bytes costs no work. Nothing if they
// are not TLS.
std::optional<std::size_t> whole_records(ByteView bytes) {
  std::size_t whole = 0;
  for (ByteView rest = bytes; !rest.empty(); rest = bytes.subspan(whole)) {
    const auto at = [&](std::size_t offset) { return std::to_integer<std::size_t>(rest[offset]); };
    if (at(0) < 20 || at(0) > 23 || (rest.size() > 1 && at(1) != 3)) return std::nullopt;
    if (rest.size() < record_header_bytes) break;
    const std::size_t size = record_header_bytes + (at(3) << 8 | at(4));
    if (rest.size() < size) break;
    whole += size;
  }
  return whole;
}

}  // namespace

Handshake::Handshake(Parts parts, Established begun, Completion<Established> done)
    : parts_(std::move(parts)),
      session_(std::move(begun.session)),
      is_server_(!begun.unread.empty()),
      done_(std::move(done)) {
  step_.unread = std::move(begun.unread);
  received_ = step_.unread.size();
  parts_.stream.when_writable([this] { begin(); });
}

// A client goes on if the server has accepted and closed, and reports that as a server without TLS.
void Handshake::begin() {
  const Result<void> open = read_ahead();
  if (!open && (is_server_ || !net::is_end_of_stream(open.error()))) return lose(open.error());
  compute(is_server_ ? whole_records(step_.unread).value_or(received_) : 0);
}

// The end of a stream shows only after all its bytes.
Result<void> Handshake::read_ahead() {
  std::array<std::byte, 2048> space;
  while (received_ + space.size() <= max_bytes) {
    KEEL_ASSIGN(const std::size_t bytes, parts_.stream.read(space));
    if (bytes == 0) break;
    step_.unread.insert(step_.unread.end(), space.begin(), space.begin() + static_cast<std::ptrdiff_t>(bytes));
    received_ += bytes;
  }
  return {};
}

bool Handshake::is_abandoned() { return is_server_ && is_computing() && !has_sent_ && !read_ahead(); }

// Later steps have a lane of their own, so that a handshake in which both sides have invested does not wait for all new
// ones.
void Handshake::compute(std::size_t bytes) {
  const auto work = [session = session_, unread = std::exchange(step_.unread, {}), bytes] {
    Step step;
    ByteView in = ByteView(unread).first(bytes);
    step.is_complete = session->handshake(in, step.out);
    const ByteView rest = ByteView(unread).subspan(bytes - in.size());
    step.unread.assign(rest.begin(), rest.end());
    return step;
  };
  ticket_ = parts_.worker->compute(has_sent_ ? parts_.lane + ", begun" : parts_.lane, work, [this](Step step) {
    ticket_.reset();
    last_step_ = parts_.executor.now();
    step.unread.insert(step.unread.end(), step_.unread.begin(), step_.unread.end());  // from `read_ahead`
    step_ = std::move(step);
    send();
  });
}

// A session that has failed has an alert to send, which tells the other side why.
void Handshake::send() {
  while (!step_.out.empty()) {
    const ByteView out = step_.out;
    const auto written = parts_.stream.write(std::span(&out, 1));
    if (!step_.is_complete) break;
    if (!written) return lose(written.error());
    if (*written == 0) return parts_.stream.when_writable([this] { send(); });
    has_sent_ = true;
    step_.out.erase(step_.out.begin(), step_.out.begin() + static_cast<std::ptrdiff_t>(*written));
  }
  if (!step_.is_complete) return finish(std::unexpected(step_.is_complete.error()));
  if (*step_.is_complete) return finish(Established{session_, std::move(step_.unread)});
  receive();
}

void Handshake::receive() {
  std::array<std::byte, 8192> space;
  const auto bytes = parts_.stream.read(space);
  if (!bytes) return lose(bytes.error());
  step_.unread.insert(step_.unread.end(), space.begin(), space.begin() + static_cast<std::ptrdiff_t>(*bytes));
  received_ += *bytes;
  const auto whole = whole_records(step_.unread);
  if (!whole) return finish(fail(ErrorCode::unsupported, "it answers in plain text: it does not use TLS"));
  if (received_ > max_bytes || (*whole > 0 && ++steps_ > max_steps))
    return finish(fail(ErrorCode::denied, "its TLS handshake is too long"));
  *whole > 0 ? compute(*whole) : parts_.stream.when_readable([this] { receive(); });
}

// A server without TLS closes a connection that it cannot read.
void Handshake::lose(const Error& why) {
  if (!has_sent_ || received_ > 0) {
    return finish(net::is_end_of_stream(why) ? fail(ErrorCode::io, "it closed the connection during the TLS handshake")
                                             : std::unexpected(why));
  }
  finish(fail(ErrorCode::unsupported, "it closed the connection instead of answering: it may not use TLS"));
}

void Handshake::finish(Result<Established> result) { std::exchange(done_, nullptr)(std::move(result)); }

namespace {

// Maximum bytes of one read or write. Either takes a tenth of a millisecond.
constexpr std::size_t most_at_once = 256u << 10;
// Extra bytes to read from the inner stream, so that a read can fill its buffer although records have headers.
constexpr std::size_t read_margin = max_record_bytes + 1024;

// Buffers shared by all streams of a thread. Most reads and writes leave nothing behind, and then a stream needs no
// buffer of its own.
struct Scratch {
  std::vector<std::byte> arrived = std::vector<std::byte>(most_at_once + read_margin);
  std::vector<std::byte> encrypted;
  std::array<std::byte, max_record_bytes> gathered;
};
Scratch& scratch() {
  thread_local const auto buffers = std::make_unique<Scratch>();
  return *buffers;
}

}  // namespace

TlsStream::TlsStream(Executor& executor, std::unique_ptr<net::Stream> inner, Established established)
    : executor_(executor),
      inner_(std::move(inner)),
      session_(std::move(established.session)),
      unread_(std::move(established.unread)) {}

TlsStream::TlsStream(Executor& executor, std::unique_ptr<net::Stream> inner, std::shared_ptr<Session> session,
                     std::shared_ptr<net::Worker> worker, Check check)
    : executor_(executor), inner_(std::move(inner)) {
  handshake_.emplace(
      Handshake::Parts{executor_, *inner_, std::move(worker), "dialled"}, Established{std::move(session), {}},
      [this, check = std::move(check)](Result<Established> done) { on_handshake(std::move(done), check); });
}

TlsStream::~TlsStream() { send_close_notify(); }

void TlsStream::on_handshake(Result<Established> established, const Check& check) {
  handshake_.reset();
  established_at_ = executor_.now();
  if (established && check) {
    const auto certificate = established->session->certificate();
    const auto good = certificate ? check(*certificate) : fail(ErrorCode::denied, "it has shown no certificate");
    if (!good) established = std::unexpected(good.error());
  }
  if (established) {
    session_ = std::move(established->session);
    unread_ = std::move(established->unread);
  } else {
    failure_ = established.error();
  }
  if (readable_) when_readable(std::exchange(readable_, nullptr));
  if (writable_) write_timer_.at(executor_.now(), std::exchange(writable_, nullptr));
}

// The handshake ends for the client first. The server then still has to verify the client's certificate.
bool TlsStream::needs_more_time() const {
  if (handshake_ && handshake_->is_computing()) return true;
  const std::optional<Instant> last_step = handshake_ ? handshake_->last_step() : established_at_;
  return last_step && executor_.now() < *last_step + longest_handshake;
}

Result<std::size_t> TlsStream::read(std::span<std::byte> into) {
  if (failure_) return std::unexpected(*failure_);
  if (handshake_) return 0;
  ByteView in = unread_;
  std::size_t filled = decrypt(in, into);
  if (filled < into.size() && !failure_) {
    const auto space = std::span(scratch().arrived).first(std::min(into.size() - filled, most_at_once) + read_margin);
    const auto bytes = inner_->read(space);
    if (!bytes) failure_ = bytes.error();
    in = space.first(bytes.value_or(0));
    filled += decrypt(in, into.subspan(filled));
  }
  unread_ = std::vector(in.begin(), in.end());
  if (filled == 0 && failure_) return std::unexpected(*failure_);
  return filled;
}

// Decrypts until `into` is full or `in` is empty.
std::size_t TlsStream::decrypt(ByteView& in, std::span<std::byte> into) {
  std::size_t filled = 0;
  while (filled < into.size() && !failure_ && (!in.empty() || session_->has_decrypted())) {
    const auto bytes = session_->decrypt(in, into.subspan(filled), unsent_);
    if (!bytes) failure_ = bytes.error();
    filled += bytes.value_or(0);
  }
  return filled;
}

Result<std::size_t> TlsStream::write(std::span<const ByteView> pieces) {
  if (handshake_) return 0;
  if (session_ == nullptr || (failure_ && !net::is_end_of_stream(*failure_))) return std::unexpected(*failure_);
  pieces = pieces.first(std::min(pieces.size(), net::max_gathered));
  if (!unsent_.empty()) {
    KEEL_TRY(send(ByteView(unsent_).subspan(sent_)));
    if (sent_ == unsent_.size()) unsent_ = std::vector<std::byte>();  // frees the memory
  } else if (unreported_ == 0) {
    std::vector<std::byte>& out = scratch().encrypted;
    out.clear();
    KEEL_TRY(encrypt(pieces, out));
    KEEL_TRY(send(out));
    if (sent_ < out.size()) unsent_ = out;
  }
  if (unsent_.empty()) sent_ = 0;
  std::size_t offered = 0;
  for (const ByteView piece : pieces)
    offered += piece.size();
  const std::size_t taken = std::min(offered, unreported_);
  unreported_ -= taken;
  return taken;
}

// Small pieces share a record: each costs a call of OpenSSL and 22 bytes.
Result<void> TlsStream::encrypt(std::span<const ByteView> pieces, std::vector<std::byte>& out) {
  const std::span<std::byte> gathered = scratch().gathered;
  std::size_t filled = 0;
  const auto seal = [&](ByteView plain) {
    auto done = session_->encrypt(plain, out);
    if (done) records_.push_back({out.size(), plain.size()});
    return done;
  };
  for (const ByteView& whole : pieces) {
    for (ByteView piece = whole; !piece.empty() && out.size() < most_at_once;) {
      const ByteView part = piece.first(std::min(piece.size(), gathered.size() - filled));
      piece = piece.subspan(part.size());
      const bool is_alone = filled == 0 && (part.size() == gathered.size() || &whole == &pieces.back());
      if (!is_alone) {
        std::ranges::copy(part, &gathered[filled]);
        filled += part.size();
        if (filled < gathered.size()) continue;
      }
      if (auto done = seal(is_alone ? part : gathered.first(std::exchange(filled, 0))); !done) return done;
    }
  }
  return filled == 0 ? Result<void>() : seal(gathered.first(filled));
}

Result<std::size_t> TlsStream::send(ByteView bytes) {
  auto written = bytes.empty() ? Result<std::size_t>(0) : inner_->write(std::span(&bytes, 1));
  if (!written) {
    has_ended_ = true;
    return written;
  }
  sent_ += *written;
  const auto unfinished = std::ranges::find_if(records_, [&](const Record& each) { return each.end > sent_; });
  for (const Record& each : std::span(records_.begin(), unfinished))
    unreported_ += each.plain;
  records_.erase(records_.begin(), unfinished);
  return written;
}

void TlsStream::when_readable(Task task) {
  if (handshake_) {
    readable_ = std::move(task);
  } else if (failure_ || !unread_.empty() || session_->has_decrypted()) {
    read_timer_.at(executor_.now(), std::move(task));
  } else {
    inner_->when_readable(std::move(task));
  }
}

void TlsStream::when_writable(Task task) {
  if (handshake_) {
    writable_ = std::move(task);
  } else if (session_ == nullptr || unreported_ > 0) {
    write_timer_.at(executor_.now(), std::move(task));
  } else {
    inner_->when_writable(std::move(task));
  }
}

// Sends close_notify if there is room. Without it the other side still sees the end of the stream, and Keel's protocols
// know where messages end.
void TlsStream::send_close_notify() {
  if (std::exchange(has_ended_, true) || session_ == nullptr || !records_.empty()) return;
  session_->end_writing(unsent_);
  (void)send(ByteView(unsent_).subspan(sent_));
}

void TlsStream::end_writing() {
  send_close_notify();
  inner_->end_writing();
}

void TlsStream::reset_when_closed() {
  has_ended_ = true;
  inner_->reset_when_closed();
}

Result<void> check_server(const Context& context, const net::Certificate& certificate, bool has_host,
                          const std::string& wanted) {
  const Identity server = context.identities().of(certificate);
  const std::string cluster =
      wanted.empty() && context.own() ? context.identities().of(*context.own()).cluster : wanted;
  if (!cluster.empty() && server.is_foreign_to(cluster)) {
    return fail(ErrorCode::denied, fmt::format("wrong cluster: its certificate is for '{}', not '{}'",
                                               excerpt(server.cluster), excerpt(cluster)));
  }
  if (server.node != nobody || (server.is_nobody() && has_host)) return {};
  return fail(ErrorCode::denied, fmt::format("its certificate names {}, and a server must be a node", server.text()));
}

std::unique_ptr<net::Stream> dial(Executor& executor, std::unique_ptr<net::Stream> stream,
                                  const DialOptions& dialling) {
  const auto check = [dialling](const net::Certificate& certificate) {
    return check_server(*dialling.context, certificate, !dialling.host.empty(), dialling.cluster);
  };
  return std::make_unique<TlsStream>(executor, std::move(stream),
                                     dialling.context->begin({.host = dialling.host, .now = executor.wall_now()}),
                                     dialling.worker, check);
}

}  // namespace keel::tls
