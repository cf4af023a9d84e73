// Incoming connections: listening, accepting and refusing.

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "runtime/transport/tcp/tcp_hub.hpp"
#include "runtime/transport/tcp/tcp_inbound.hpp"

namespace keel {

namespace {

std::string said_of(const wire::Hello& hello) {
  return fmt::format("cluster '{}' ({:016x})", hello.cluster_name, hello.cluster.value());
}

}  // namespace

Result<void> TcpHub::listen(std::string_view address) {
  if (stopped_) return fail(ErrorCode::stopping, "this transport has been stopped");
  if (!fit_) return fit_;
  if (listener_) {
    return fail(ErrorCode::exists,
                fmt::format("cannot listen at {}: already listening at {}", address, listening_at()));
  }
  KEEL_ASSIGN(const auto parsed, net::Address::parse(address));
  const auto refuse = [&](const Error& error) {
    return fail(error.code, fmt::format("cannot listen at {}: {}", address, error.message));
  };
  const auto found = network_.resolver().wait_for(parsed, options_.silence_timeout);
  if (!found) return refuse(found.error());
  net::Accepted on_accepted = [this](std::unique_ptr<net::Stream> stream) { accepted(std::move(stream)); };
  if (guard_ != nullptr) on_accepted = guard_->accepting(options_.max_connections, std::move(on_accepted));
  const auto on_failed = [this](const Error& error) {
    log(LogLevel::warn, "accept", "cannot accept a connection: " + error.message);
  };
  auto listener = network_.listen(found->front(), {on_accepted, on_failed});
  if (!listener) return refuse(listener.error());
  listener_ = std::move(*listener);
  return {};
}

std::string TcpHub::listening_at() const { return listener_ ? listener_->address().text() : std::string(); }

void TcpHub::accepted(std::unique_ptr<net::Stream> stream) {
  if (!make_room_for_connection()) {
    ++totals_.refused;
    return log(LogLevel::warn, "full",
               fmt::format("refused a connection: the limit of {} connections is reached (max_connections)",
                           options_.max_connections));
  }
  inbound_.push_back(std::make_shared<TcpInbound>(*this, std::move(stream)));
  inbound_.back()->start();
}

// At the limit, closes the oldest connection whose handshake is not complete.
bool TcpHub::make_room_for_connection() {
  if (inbound_.size() < options_.max_connections) return true;
  const auto unidentified = std::ranges::find(inbound_, nobody, [](const auto& each) { return each->peer(); });
  if (unidentified == inbound_.end()) return false;
  ++totals_.refused;
  log(LogLevel::warn, "crowd",
      fmt::format("closed an unidentified connection: the limit of {} connections is reached (max_connections)",
                  inbound_.size()));
  (*unidentified)->close();
  inbound_.erase(unidentified);
  return true;
}

void TcpHub::count_refusal(bool unreadable) {
  ++totals_.refused;
  if (unreadable) ++totals_.undecodable;
}

void TcpHub::gone(TcpInbound& connection) {
  std::erase_if(inbound_, [&](const auto& each) { return each.get() == &connection; });
  if (connection_from(connection.peer()) == nullptr && guests_.erase(connection.peer()) > 0) update_peers();
  choose_machine(connection.peer());
}

wire::Hello TcpHub::hello_to(NodeId peer, bool bulk) const {
  wire::Hello hello = options_.self;
  hello.expects = peer;
  hello.bulk = bulk;
  hello.silence_timeout = options_.silence_timeout;
  const bool fits = hello.cluster_name.size() + hello.member_data.size() + own_address_.size() <= wire::max_hello_texts;
  if (hello.address.empty() && fits) hello.address = own_address_;
  return hello;
}

// Both sides log these messages, so they name both nodes.
Result<void> TcpHub::check(const wire::Hello& theirs, NodeId expected) const {
  const wire::Hello& ours = options_.self;
  const auto they = theirs.node.value();
  const auto we = ours.node.value();
  if (theirs.cluster != ours.cluster) {
    std::string why = "an address points to the wrong cluster";
    if (theirs.cluster_name == ours.cluster_name) {
      const std::string advice = options_.how_to_join ? options_.how_to_join() : std::string();
      why =
          "one of them is from before a restore or recovery and must be stopped, or they were started with different "
          "lists of initial members" +
          (advice.empty() ? "" : "; " + advice);
    }
    return fail(ErrorCode::wrong_cluster, fmt::format("node {} belongs to {}, but node {} to {}: {}", they,
                                                      said_of(theirs), we, said_of(ours), why));
  }
  if (theirs.expects != nobody && theirs.expects != ours.node) {
    return fail(ErrorCode::wrong_node,
                fmt::format("node {} tried to reach node {} but reached node {}: correct the address", they,
                            theirs.expects.value(), we));
  }
  if (expected != nobody && theirs.node != expected) {
    return fail(ErrorCode::wrong_node,
                fmt::format("node {} tried to reach node {} but reached node {}: correct the address", we,
                            expected.value(), they));
  }
  if (theirs.node == nobody || theirs.node == ours.node) {
    return fail(ErrorCode::wrong_node, fmt::format("both sides claim to be node {}: each node needs its own id", they));
  }
  if (theirs.min_format > ours.max_format || ours.min_format > theirs.max_format) {
    return fail(ErrorCode::wrong_version,
                fmt::format("node {} supports formats {} to {}, but node {} formats {} to {}: upgrade the older node",
                            they, theirs.min_format, theirs.max_format, we, ours.min_format, ours.max_format));
  }
  KEEL_TRY(options_.admit ? options_.admit(theirs) : Result<void>());
  if (options_.on_hello) options_.on_hello(theirs);
  return {};
}

}  // namespace keel
