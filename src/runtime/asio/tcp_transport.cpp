#include "keel/asio/tcp_transport.hpp"

#include <utility>

#include "runtime/net/system/system_network.hpp"
#include "runtime/transport/tcp/tcp_hub.hpp"

namespace keel {

TcpTransport::TcpTransport(AsioExecutor& executor, TcpOptions options)
    : network_(std::make_unique<net::SystemNetwork>(
          executor, net::Polling::each, net::SystemResolver::Options{options.lookup, options.silence_timeout})),
      hub_(std::make_shared<TcpHub>(*network_, std::move(options))) {}

TcpTransport::~TcpTransport() { stop(); }

Result<void> TcpTransport::listen(std::string_view address) { return hub_->listen(address); }
std::string TcpTransport::listening_at() const { return hub_->listening_at(); }
void TcpTransport::attach(GroupId group, TransportReceiver& receiver) { hub_->attach(group, receiver); }
void TcpTransport::detach(GroupId group) { hub_->detach(group); }
void TcpTransport::send(PeerMessage message) { hub_->enqueue(message); }
void TcpTransport::flush() { hub_->flush(); }
void TcpTransport::set_addresses(std::map<NodeId, std::string> addresses) { hub_->set_addresses(std::move(addresses)); }
void TcpTransport::set_silence_timeout(Duration timeout) { hub_->set_silence_timeout(timeout); }
void TcpTransport::members(GroupId group, std::span<const Member> members) { hub_->members(group, members); }
void TcpTransport::stop() { hub_->stop(); }
TcpStats TcpTransport::stats() const { return hub_->stats(); }

}  // namespace keel
