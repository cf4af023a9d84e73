// Keel's messages over ZeroMQ: a node receives on one PULL socket, and sends on one PUSH socket per peer. A ZeroMQ
// message is the sender's address, a line break, and a batch.
#include <atomic>
#include <zmq.hpp>

#include "batch_transport.hpp"

namespace {

constexpr std::string_view scheme = "tcp://";

class ZeromqTransport final : public BatchTransport {
 public:
  // Throws if it cannot listen. The executor must be able to watch descriptors, as AsioExecutor is.
  ZeromqTransport(keel::Executor& executor, const TransportOptions& options) : BatchTransport(executor, options) {
    inbox_.set(zmq::sockopt::rcvhwm, 16);  // batches per peer; then ZeroMQ stops reading from that peer
    inbox_.set(zmq::sockopt::maxmsgsize,
               static_cast<std::int64_t>(options.max_queued_bytes + keel::max_name_bytes + 1));
    inbox_.set(zmq::sockopt::tcp_keepalive, 1);
    inbox_.bind(std::string(scheme) + options.address);
    address_ = inbox_.get(zmq::sockopt::last_endpoint).substr(scheme.size());
    watch_ = executor.watch(inbox_.get(zmq::sockopt::fd));
    if (!watch_) throw std::runtime_error("the executor cannot watch descriptors");
    post([this] { receive(); });
  }

  [[nodiscard]] const std::string& address() const override { return address_; }

 private:
  using Counter = std::shared_ptr<std::atomic<std::size_t>>;

  struct Link {
    zmq::socket_t socket;
    Counter unsent_bytes;  // ZeroMQ's own limit counts only messages
  };
  // A batch that ZeroMQ holds. ZeroMQ frees it on its own thread, when it has sent or dropped it.
  struct Parcel {
    std::string bytes;
    Counter unsent_bytes;

    static void free(void* /*bytes*/, void* self) {
      const std::unique_ptr<Parcel> parcel(static_cast<Parcel*>(self));
      *parcel->unsent_bytes -= parcel->bytes.size();
    }
  };

  void connect(const std::string& address) override try {
    zmq::socket_t socket(context_, zmq::socket_type::push);
    socket.set(zmq::sockopt::immediate, true);  // queues nothing for a peer that is down
    socket.set(zmq::sockopt::linger, 0);
    socket.set(zmq::sockopt::tcp_maxrt, 10'000);  // ms without an acknowledgement, until it reconnects
    socket.set(zmq::sockopt::connect_timeout, 5'000);
    socket.connect(std::string(scheme) + address);
    links_[address] = {std::move(socket), std::make_shared<std::atomic<std::size_t>>()};
  } catch (const zmq::error_t&) {
    links_.erase(address);  // an invalid address: the peer is reported as unreachable
  }

  void disconnect(const std::string& address) override { links_.erase(address); }

  Sent transmit(keel::NodeId, const std::string& address, const keel::wire::Encoded& batch) override {
    if (!links_.contains(address)) return Sent::no;
    auto& [socket, unsent_bytes] = links_.at(address);
    if ((socket.get(zmq::sockopt::events) & ZMQ_POLLOUT) == 0) return Sent::no;
    if (*unsent_bytes > options().max_queued_bytes) return Sent::later;

    auto* parcel = new Parcel{address_ + '\n', unsent_bytes};
    append(parcel->bytes, batch);
    *unsent_bytes += parcel->bytes.size();
    zmq::message_t message(parcel->bytes.data(), parcel->bytes.size(), Parcel::free, parcel);
    return socket.send(message, zmq::send_flags::dontwait) ? Sent::yes : Sent::no;
  }

  // The descriptor signals only changes, so waiting for it is right only after `recv` has found nothing. One batch per task
  // lets timers and the disk have their turn.
  void receive() {
    zmq::message_t message;
    if (!inbox_.recv(message, zmq::recv_flags::dontwait)) return watch_->when_readable([this] { receive(); });
    post([this] { receive(); });
    const std::string_view bytes = message.to_string_view();
    if (const std::size_t end = bytes.find('\n'); end != bytes.npos)
      deliver(bytes.substr(0, end), bytes.substr(end + 1));
  }

  zmq::context_t context_;
  zmq::socket_t inbox_{context_, zmq::socket_type::pull};
  std::unique_ptr<keel::DescriptorWatch> watch_;
  std::map<std::string, Link> links_;
  std::string address_;
};

}  // namespace

keel::Result<std::unique_ptr<BatchTransport>> start_transport(keel::Executor& executor, TransportOptions options) try {
  return std::make_unique<ZeromqTransport>(executor, options);
} catch (const std::exception& error) {
  return keel::fail(keel::ErrorCode::io, "cannot listen at " + options.address + ": " + error.what());
}
