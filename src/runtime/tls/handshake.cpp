#include "runtime/tls/handshake.hpp"

#include <array>
#include <optional>
#include <utility>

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
    : parts_(std::move(parts)), session_(std::move(begun.session)), done_(std::move(done)) {
  step_.unread = std::move(begun.unread);
  received_ = step_.unread.size();
  compute(whole_records(step_.unread).value_or(received_));
}

void Handshake::compute(std::size_t bytes) {
  const auto work = [session = session_, unread = std::move(step_.unread), bytes] {
    Step step;
    ByteView in = ByteView(unread).first(bytes);
    step.is_complete = session->handshake(in, step.out);
    const ByteView rest = ByteView(unread).subspan(bytes - in.size());
    step.unread.assign(rest.begin(), rest.end());
    return step;
  };
  ticket_ = parts_.worker->compute(parts_.lane, work, [this](Step step) {
    ticket_.reset();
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
  parts_.stream.when_readable([this] { receive(); });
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

}  // namespace keel::tls
