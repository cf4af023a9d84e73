// The part of a transport that is the same for every library: who is where, and one batch of messages per peer.
#pragma once

#include <keel/port/executor.hpp>
#include <keel/port/transport.hpp>
#include <keel/wire/codec.hpp>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

struct TransportOptions {
  keel::ClusterId cluster;
  std::string address;  // IPV4:PORT at which this node listens and the others reach it. Port 0: any
  // The most that waits for one peer, and so the largest batch. The same on all nodes, and above
  // NodeOptions::max_forwarded_bytes.
  std::size_t max_queued_bytes = 64u << 20;
};

// Every batch carries its sender's address. That is how a node answers one that it does not know as a member, and finds a
// member that has moved. Nothing is encrypted or authenticated: use a network that you trust.
class BatchTransport : public keel::Transport {
 public:
  void attach(keel::GroupId group, keel::TransportReceiver& receiver) final { receivers_[group] = &receiver; }
  void detach(keel::GroupId group) final { receivers_.erase(group); }
  void send(keel::PeerMessage message) final;
  void flush() final;
  void members(keel::GroupId group, std::span<const keel::Member> members) final;

  // With the port that the system has chosen.
  [[nodiscard]] virtual const std::string& address() const = 0;

 protected:
  enum class Sent {
    yes,
    later,  // the connection is busy: the batch stays queued until the next `flush`
    no,     // there is no connection
  };

  BatchTransport(keel::Executor& executor, TransportOptions options)
      : executor_(executor), options_(std::move(options)) {}

  // What the library does. None of these may block. It keeps reconnecting from `connect` until `disconnect`.
  virtual void connect(const std::string& address) = 0;
  virtual void disconnect(const std::string& address) = 0;
  virtual Sent transmit(keel::NodeId peer, const std::string& address, const keel::wire::Encoded& batch) = 0;

  // Hands a batch to the receivers. It drops the rest after a malformed message.
  void deliver(std::string_view sender_address, std::string_view batch);
  void report_unreachable(keel::NodeId peer);
  // Runs `task` on the executor, unless this transport is destroyed first. The only call that is safe from any thread.
  void post(keel::Task task);

  [[nodiscard]] const TransportOptions& options() const { return options_; }
  static void append(std::string& bytes, const keel::wire::Encoded& batch);

 private:
  // Where a peer has last said that it is.
  struct Claim {
    std::string address;
    keel::Instant heard;
  };

  [[nodiscard]] std::vector<std::string> addresses_of(keel::NodeId peer) const;
  void remember(keel::NodeId peer, std::string_view address);
  void update_connections();

  keel::Executor& executor_;
  TransportOptions options_;
  std::map<keel::GroupId, keel::TransportReceiver*> receivers_;
  std::map<keel::GroupId, std::vector<keel::Member>> members_;
  std::map<keel::NodeId, Claim> claims_;
  std::set<std::string> connected_;
  std::map<keel::NodeId, keel::wire::Encoded> queues_;
  std::set<keel::NodeId> unreachable_;  // a task to report each of these is posted
  std::shared_ptr<bool> alive_ = std::make_shared<bool>();
};

// Starts the transport of this project. Error: `io`, if it cannot listen.
keel::Result<std::unique_ptr<BatchTransport>> start_transport(keel::Executor& executor, TransportOptions options);
