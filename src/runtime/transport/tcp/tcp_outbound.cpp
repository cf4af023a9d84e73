#include "runtime/transport/tcp/tcp_outbound.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "runtime/transport/tcp/tcp_link.hpp"
#include "runtime/transport/tcp/tcp_peer.hpp"

namespace keel {

TcpOutbound::TcpOutbound(TcpHub& hub, TcpLink& link, std::unique_ptr<net::Stream> dialled)
    : TcpConnection(hub, std::move(dialled)), link_(link) {}

void TcpOutbound::start() {
  if (link_.bulk()) stream().limit_queueing(hub_.options().silence_timeout / 16);
  set_deadline();
  write_greeting(wire::encode(hub_.hello_to(link_.peer().id(), link_.bulk())), [this] {
    has_written_ = true;
    read_greeting([this](ByteView bytes) { on_welcome(bytes); });
  });
}

void TcpOutbound::on_welcome(ByteView bytes) {
  is_answered_ = true;
  const auto welcome = wire::decode_welcome(bytes);
  if (!welcome) return unreadable(welcome.error());
  if (!welcome->reason.empty()) {
    if (welcome->refusal == ErrorCode::denied) link_.certificate_refused(RefusedCertificate::own);
    const std::string own = welcome->refusal == ErrorCode::wrong_cluster ? hub_.own_first_members() : "";
    link_.refused(welcome->refusal,
                  fmt::format("{} refuses this node: {}{}", link_.peer().name(), welcome->reason, own));
    hub_.refused_by(link_.peer().id(), proof(), welcome->refusal);
    return end();
  }
  read_greeting([this](ByteView hello) { on_hello(hello); });
}

void TcpOutbound::on_hello(ByteView bytes) {
  const auto hello = wire::decode_hello(bytes);
  if (!hello) return unreadable(hello.error());
  auto fits = hub_.check_proof(proof(), hello->node);
  if (!fits) link_.certificate_refused(RefusedCertificate::theirs);
  if (fits) fits = hub_.check(*hello, link_.peer().id());
  if (!fits) {
    link_.refused(fits.error().code, fmt::format("refused {}: {}", link_.peer().name(), fits.error().message));
    return refuse(fits.error());
  }
  link_.greeted(hello->address);
  if (link_.is_at_other_machine()) return lost("another machine with its id answers at " + hello->address);
  write_greeting(wire::encode(wire::Welcome{}), [this, theirs = hello->silence_timeout] { up(theirs); });
}

void TcpOutbound::up(Duration their_silence_timeout) {
  start_keepalives(their_silence_timeout);
  listen();
  link_.up();
}

// A keepalive is all zeros, so it can be checked in pieces of any size.
void TcpOutbound::listen() {
  read_some(keepalives_, [this](std::size_t count) {
    const auto zero = [](std::byte byte) { return byte == std::byte{}; };
    if (!std::ranges::all_of(std::span(keepalives_).first(count), zero)) {
      return unreadable({ErrorCode::corrupt, "unexpected data on an outgoing connection"});
    }
    heard();
    listen();
  });
}

void TcpOutbound::keep_alive() {
  if (link_.begin_writing()) write_keepalive([this] { link_.written(); });
}

void TcpOutbound::send(wire::Encoded& out) {
  writing_.clear();
  writing_.swap(out);
  write_all(writing_.pieces(), [this] { link_.written(); });
}

void TcpOutbound::unreadable(const Error& error) {
  link_.unreadable(error);
  end();
}

void TcpOutbound::on_lost(const Error& why) {
  if (why.code == ErrorCode::not_found && !link_.bulk()) hub_.on_connection_refused(link_.peer().id());
  if (is_answered_ || (why.code != ErrorCode::denied && why.code != ErrorCode::unsupported)) return lost(why.message);
  link_.tls_failed(why);
  link_.certificate_refused(refused_in_handshake(why, has_written_));
  end();
}

void TcpOutbound::lost(const std::string& why) {
  link_.lost(why);
  end();
}

void TcpOutbound::end() {
  const auto self = shared_from_this();  // the link drops its reference
  close();
  link_.down();
}

}  // namespace keel
