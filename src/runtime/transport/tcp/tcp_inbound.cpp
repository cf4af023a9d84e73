#include "runtime/transport/tcp/tcp_inbound.hpp"

#include <utility>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "keel/wire/codec.hpp"
#include "runtime/transport/tcp/http_preamble.hpp"

namespace keel {

TcpInbound::TcpInbound(TcpHub& hub, std::unique_ptr<net::Stream> accepted, std::uint64_t number)
    : TcpConnection(hub, std::move(accepted)),
      number_(number),
      from_(stream().remote()),
      address_(from_.text()),
      host_(from_.host),
      reader_(hub.has_other_groups() ? wire::cluster_of_sender : hub.options().self.cluster, hub.offers_undecoded()) {}

void TcpInbound::start() {
  set_deadline();
  read_greeting([this](ByteView bytes) { on_hello(bytes); });
}

bool TcpInbound::hands_over(ByteView prefix) {
  if (as_text(prefix) != http_preamble || !hub_.http_server()) return false;
  hub_.http_server()(take_stream());
  end();
  return true;
}

void TcpInbound::recheck() {
  if (peer_ == nobody || is_closed()) return;
  const auto kept = hub_.guard()->keep(proof(), peer_);
  if (kept) return;
  hub_.guard()->refused(from_,
                        fmt::format("closed the connection from node {}: {}", peer_.value(), kept.error().message));
  end();
}

Result<void> TcpInbound::check_proof(NodeId claimed) {
  auto good = hub_.check_proof(proof(), claimed);
  if (good) return good;
  hub_.guard()->refused(from_, good.error().message);
  hub_.count_refusal(false);
  return good;
}

void TcpInbound::on_hello(ByteView bytes) {
  const auto hello = wire::decode_hello(bytes);
  if (!hello) return unreadable(hello.error());
  if (auto proved = check_proof(hello->node); !proved) return refuse(proved.error());
  if (proof().is_encrypted && hello->expects == hello->node)  // see TcpTrial
    return refuse({ErrorCode::wrong_node, "the certificate has passed its trial"});
  auto fits = hub_.check(*hello, nobody);
  if (fits) fits = hub_.check_single(*hello, address_);
  if (!fits) {
    hub_.log(LogLevel::warn, fmt::format("refused {}", host_),
             fmt::format("refused a connection from node {} at {}: {}", hello->node.value(), address_,
                         fits.error().message));
    hub_.count_refusal(false);
    return refuse(fits.error());
  }
  hub_.heard_from(hello->node, hello->address);
  auto answer = wire::encode(wire::Welcome{});
  const auto ours = wire::encode(hub_.hello_to(hello->node, hello->bulk));
  answer.insert(answer.end(), ours.begin(), ours.end());
  write_greeting(std::move(answer), [this, hello = *hello] {
    read_greeting([this, hello](ByteView welcome) { on_welcome(hello, welcome); });
  });
}

void TcpInbound::on_welcome(const wire::Hello& hello, ByteView bytes) {
  const auto welcome = wire::decode_welcome(bytes);
  if (!welcome) return unreadable(welcome.error());
  if (!welcome->reason.empty()) {
    hub_.log(LogLevel::warn, fmt::format("refuses {}", host_),
             fmt::format("node {} at {} refused this node: {}", hello.node.value(), address_, welcome->reason));
    hub_.count_refusal(false);
    return end();
  }
  if (!check_proof(hello.node)) return end();  // things may have changed since its Hello
  peer_ = hello.node;
  bulk_ = hello.bulk;
  reached_at_ = hello.address;
  hub_.admitted(*this);
  start_keepalives(hello.silence_timeout);
  receive();
}

bool TcpInbound::excludes(const wire::Hello& hello) {
  if (peer_ != hello.node || bulk_ != hello.bulk || !heard_lately()) return false;
  keep_alive();
  return true;
}

bool TcpInbound::replaced_by(const TcpInbound& newer) const {
  return this != &newer && peer_ == newer.peer_ && bulk_ == newer.bulk_;
}

void TcpInbound::keep_alive() {
  if (!std::exchange(writing_, true)) write_keepalive([this] { writing_ = false; });
}

void TcpInbound::receive() {
  read_some(reader_.writable(), [this](std::size_t count) { on_bytes(count); });
}

// Delivers everything that has arrived before it reads more, so that the node processes it in one turn.
void TcpInbound::on_bytes(std::size_t count) {
  heard();
  reader_.commit(count);
  hub_.counters(peer_).received_bytes += count;
  if (const auto since = std::exchange(waiting_since_, std::nullopt)) {
    PeerTraffic& traffic = hub_.traffic(peer_);
    traffic.waited += executor().now() - *since;
    traffic.awaited_bytes += count;
  }
  const bool is_clone = hub_.has_other_groups() && hub_.is_clone_of_connected(*this);
  for (;;) {
    auto next = reader_.next();
    if (!next) return malformed(next.error());
    if (*next == nullptr) break;
    PeerMessage& message = **next;
    if (message.from != peer_ || message.to != hub_.options().self.node) {
      return malformed({ErrorCode::wrong_node, fmt::format("unexpected message from node {} to node {}",
                                                           message.from.value(), message.to.value())});
    }
    if (!hub_.is_from_given_address(*this)) continue;
    ++hub_.counters(peer_).received_messages;
    identify(message);
    if ((!is_stray_ && !is_clone) || hub_.is_attached(message.group))
      reader_.decodes_only_heads() ? offer(message) : hub_.deliver(std::move(message));
    if (is_closed()) return;
  }
  if (hub_.has_other_groups() && reader_.is_inside_message()) waiting_since_ = executor().now();
  receive();
}

void TcpInbound::offer(PeerMessage& head) {
  if (hub_.offer({head, reader_.bytes(), {peer_, number_}})) return;
  const auto completed = reader_.complete();
  completed ? hub_.deliver(std::move(head)) : malformed(completed.error());
}

void TcpInbound::identify(const PeerMessage& message) {
  if (message.sender.run != run_ && hub_.is_attached(message.group)) run_ = message.sender.run;
  const bool has_led = has_led_ || hub_.is_from_own_leader(message);
  const bool is_same =
      message.sender.incarnation == directory_ && message.sender.added == added_ && has_led == has_led_;
  if (is_same || !hub_.identifies(message.group, message.sender)) return;
  directory_ = message.sender.incarnation;
  added_ = message.sender.added;
  has_led_ = has_led;
  hub_.choose_machine(peer_);
}

void TcpInbound::malformed(const Error& error) {
  hub_.log(LogLevel::warn, fmt::format("malformed {}", peer_.value()),
           fmt::format("closed the connection from {}: malformed message: {}", who(), error.message));
  ++hub_.counters(peer_).undecodable;
  end();
}

void TcpInbound::unreadable(const Error& error) {
  if (proof().is_encrypted && !check_proof(nobody)) return end();
  hub_.log(LogLevel::warn, fmt::format("unreadable {}", host_),
           fmt::format("refused a connection from {}: {}", address_, error.message));
  hub_.count_refusal(true);
  // A Keel node of another version can read the reason; any other program cannot.
  if (error.code == ErrorCode::wrong_version) return refuse(error);
  end();
}

void TcpInbound::lost(const std::string& why) {
  if (peer_ == nobody && !is_closed() && proof().is_encrypted && !check_proof(nobody)) return end();
  const auto level = peer_ == nobody ? LogLevel::warn : LogLevel::info;
  hub_.log(level, fmt::format("lost {} {}", peer_.value(), peer_ == nobody ? host_ : ""),
           fmt::format("lost the connection from {}: {}", who(), why));
  end();
}

void TcpInbound::end() {
  const auto self = shared_from_this();  // the hub drops its reference
  close();
  hub_.gone(*this);
}

std::string TcpInbound::who() const {
  if (peer_ == nobody) return fmt::format("an unidentified node at {}", address_);
  return fmt::format("node {} at {}", peer_.value(), address_);
}

}  // namespace keel
