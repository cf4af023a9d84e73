// Keel's messages over gRPC: each batch is one call of peer.proto's Deliver. One call per peer is under way at a time, which
// keeps the order; what is sent meanwhile forms the next batch.
#include <grpcpp/grpcpp.h>

#include <atomic>
#include <thread>

#include "batch_transport.hpp"
#include "peer.grpc.pb.h"

namespace {

constexpr std::chrono::seconds call_timeout{30};
constexpr int keepalive_ms = 10'000;

class GrpcTransport final : public BatchTransport, private example::Peer::Service {
 public:
  // Throws if it cannot listen.
  GrpcTransport(keel::Executor& executor, const TransportOptions& options) : BatchTransport(executor, options) {
    int port = 0;
    server_ = grpc::ServerBuilder()
                  .AddListeningPort(options.address, grpc::InsecureServerCredentials(), &port)
                  .AddChannelArgument(GRPC_ARG_ALLOW_REUSEPORT, 0)  // or two nodes could share a port unnoticed
                  .AddChannelArgument(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, keepalive_ms / 2)
                  .SetMaxReceiveMessageSize(static_cast<int>(options.max_queued_bytes + 1024))
                  .RegisterService(this)
                  .BuildAndStart();
    if (!server_) throw std::runtime_error("the address is invalid or in use");
    address_ = options.address.substr(0, options.address.rfind(':')) + ':' + std::to_string(port);
    waiter_ = std::thread([this] { wait_for_calls(); });
  }

  ~GrpcTransport() override {
    server_->Shutdown(std::chrono::system_clock::now());
    for (auto& [address, call] : calls_)
      call.context.TryCancel();
    ended_calls_.Shutdown();
    waiter_.join();
  }

  [[nodiscard]] const std::string& address() const override { return address_; }

 private:
  struct Call {
    keel::NodeId peer;
    std::string address;
    grpc::ClientContext context;
    example::Receipt receipt;
    grpc::Status status;
  };

  void connect(const std::string& address) override {
    grpc::ChannelArguments arguments;
    arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 100);
    arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 1000);  // by default a peer that is back may wait two minutes
    arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, keepalive_ms);
    arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
    channels_[address] = grpc::CreateCustomChannel("dns:///" + address, grpc::InsecureChannelCredentials(), arguments);
    channels_[address]->GetState(/*try_to_connect=*/true);
  }

  void disconnect(const std::string& address) override { channels_.erase(address); }

  Sent transmit(keel::NodeId peer, const std::string& address, const keel::wire::Encoded& batch) override {
    const auto channel = channels_.find(address);
    if (channel == channels_.end() || channel->second->GetState(true) == GRPC_CHANNEL_TRANSIENT_FAILURE)
      return Sent::no;
    if (calls_.contains(address)) return Sent::later;

    example::Batch request;
    request.set_sender_address(address_);
    append(*request.mutable_messages(), batch);
    Call& call = calls_[address];
    call.peer = peer;
    call.address = address;
    call.context.set_deadline(std::chrono::system_clock::now() + call_timeout);
    example::Peer::Stub(channel->second)
        .AsyncDeliver(&call.context, request, &ended_calls_)
        ->Finish(&call.receipt, &call.status, &call);
    return Sent::yes;
  }

  // On a thread of its own.
  void wait_for_calls() {
    void* tag = nullptr;
    for (bool ok = false; ended_calls_.Next(&tag, &ok);) {
      post([this, call = static_cast<Call*>(tag)] {
        if (!call->status.ok()) report_unreachable(call->peer);
        calls_.erase(calls_.find(call->address));
        flush();
      });
    }
  }

  // On one of gRPC's threads. It refuses batches while the loop is too far behind.
  grpc::Status Deliver(grpc::ServerContext*, const example::Batch* request, example::Receipt*) override {
    const std::size_t size = sizeof(example::Batch) + request->ByteSizeLong();
    if (waiting_bytes_.fetch_add(size) > options().max_queued_bytes) {
      waiting_bytes_ -= size;
      return {grpc::StatusCode::RESOURCE_EXHAUSTED, "too many messages wait for this node"};
    }
    post([this, size, batch = *request] {
      waiting_bytes_ -= size;
      deliver(batch.sender_address(), batch.messages());
    });
    return grpc::Status::OK;
  }

  std::string address_;
  std::atomic<std::size_t> waiting_bytes_ = 0;
  std::unique_ptr<grpc::Server> server_;
  grpc::CompletionQueue ended_calls_;
  std::map<std::string, std::shared_ptr<grpc::Channel>> channels_;
  std::map<std::string, Call> calls_;  // under way, by address
  std::thread waiter_;
};

}  // namespace

keel::Result<std::unique_ptr<BatchTransport>> start_transport(keel::Executor& executor, TransportOptions options) try {
  return std::make_unique<GrpcTransport>(executor, options);
} catch (const std::exception& error) {
  return keel::fail(keel::ErrorCode::io, "cannot listen at " + options.address + ": " + error.what());
}
