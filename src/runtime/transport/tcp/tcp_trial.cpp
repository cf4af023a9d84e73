#include "runtime/transport/tcp/tcp_trial.hpp"

#include <utility>

#include "runtime/transport/tcp/tcp_link.hpp"
#include "runtime/transport/tcp/tcp_peer.hpp"

namespace keel {

TcpTrial::TcpTrial(TcpHub& hub, TcpLink& link, std::unique_ptr<net::Stream> dialled)
    : TcpConnection(hub, std::move(dialled)), link_(link) {}

void TcpTrial::start() {
  set_deadline();
  write_greeting(wire::encode(hub_.hello_to(hub_.options().self.node, link_.bulk())), [this] {
    has_written_ = true;
    read_greeting([this](ByteView bytes) { on_welcome(bytes); });
  });
}

void TcpTrial::on_welcome(ByteView bytes) {
  const auto welcome = wire::decode_welcome(bytes);
  if (!welcome) return unreadable(welcome.error());
  if (const auto proved = hub_.check_proof(proof(), link_.peer().id()); !proved)
    return finish(RefusedCertificate::theirs, proved.error().message);
  if (welcome->refusal == ErrorCode::denied) return finish(RefusedCertificate::own, welcome->reason);
  const auto self = shared_from_this();  // the link drops its reference
  link_.trial_passed();
}

void TcpTrial::on_lost(const Error& why) { finish(refused_in_handshake(why, has_written_), why.message); }

void TcpTrial::finish(RefusedCertificate refused, const std::string& why) {
  const auto self = shared_from_this();  // the link drops its reference
  link_.trial_failed(refused, why);
}

}  // namespace keel
