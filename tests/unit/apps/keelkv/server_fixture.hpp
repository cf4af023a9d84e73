#pragma once

#include <chrono>
#include <memory>
#include <string>

#include <boost/asio/buffer.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <gtest/gtest.h>
#include <spdlog/sinks/null_sink.h>

#include "keel/asio/executor.hpp"
#include "keelkv/namespace.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"
#include "scripted_replica.hpp"

namespace keelkv {

// A server on loopback with its clients, all on one event loop, and a ScriptedReplica.
class KvServerTest : public testing::Test {
 protected:
  using tcp = boost::asio::ip::tcp;

  class Client {
   public:
    Client(KvServerTest& test, const HostPort& server) : test_(test), socket_(test.context_) {
      socket_.connect(tcp::endpoint(boost::asio::ip::make_address(server.host), server.port));
    }
    // Sends a few kilobytes, which the kernel accepts immediately. The server sees them once the kernel has delivered
    // them.
    void send(std::string_view bytes) { boost::asio::write(socket_, boost::asio::buffer(bytes)); }
    // Sends any amount while the event loop runs, as fast as the server reads it.
    void send_large(std::string bytes) {
      const auto kept = std::make_shared<const std::string>(std::move(bytes));
      *sent_all_ = false;
      boost::asio::async_write(socket_, boost::asio::buffer(*kept),
                               [kept, sent_all = sent_all_](const auto& error, std::size_t) { *sent_all = !error; });
    }
    [[nodiscard]] bool has_sent_all() const { return *sent_all_; }
    void end_input() { socket_.shutdown(tcp::socket::shutdown_send); }

    // Receives `size` bytes, or fewer if the server closes the connection first.
    std::string receive(std::size_t size) {
      std::string bytes(size, '\0');
      bool done = false;
      boost::asio::async_read(socket_, boost::asio::buffer(bytes), [&](auto, std::size_t received) {
        bytes.resize(received);
        done = true;
      });
      EXPECT_TRUE(test_.run_until([&] { return done; }))
          << "waited for " << size << " bytes; " << socket_.available() << " are in the socket; " << test_.describe();
      return bytes;
    }
    void expect(std::string_view reply) { EXPECT_EQ(receive(reply.size()), reply); }
    // Receives a complete bulk or verbatim string.
    std::string receive_text() {
      std::string line;
      while (!line.ends_with("\r\n"))
        line += receive(1);
      return receive(std::stoul(line.substr(1)) + 2);
    }
    // Waits until the server closes the connection; false if it sends something instead.
    bool is_closed() { return receive(1).empty(); }
    void expect_nothing() {
      test_.serve_another();
      EXPECT_EQ(socket_.available(), 0u);
    }
    // The client's address as the server shows it.
    [[nodiscard]] std::string address() const {
      const auto endpoint = socket_.local_endpoint();
      return endpoint.address().to_string() + ":" + std::to_string(endpoint.port());
    }

   private:
    KvServerTest& test_;
    tcp::socket socket_;
    std::shared_ptr<bool> sent_all_ = std::make_shared<bool>(true);
  };

  void SetUp() override {
    settings_.id = NodeId(1);
    settings_.listen = {"127.0.0.1", 0};
    restart();
  }

  // Restarts the server with the current settings.
  void restart() {
    server_.reset();
    replica_.state.members = std::make_shared<const Configuration>(Configuration{.members = settings_.cluster});
    server_ = std::make_unique<KvServer>(executor_, settings_, replica_, machine_, log_);
    server_->turns().set_length(std::chrono::hours(1));
    const auto listening = server_->listen();
    ASSERT_TRUE(listening) << listening.error().message;
  }

  std::unique_ptr<Client> connect() { return std::make_unique<Client>(*this, server_->address()); }

  // Runs the event loop until `condition` holds; false if that takes so long that something must hang.
  template <class Condition>
  bool run_until(Condition condition) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(20);
    while (!condition()) {
      context_.restart();
      if (context_.run_one_until(deadline) == 0) return condition();
    }
    return true;
  }
  // What the server still holds, for messages of failed tests.
  [[nodiscard]] std::string describe() const {
    std::string text = std::to_string(replica_.writes.size()) + " writes are not applied";
    for (const auto& [id, connection] : server_->connections()) {
      text += "; client " + std::to_string(id) + ": " + std::to_string(connection->input_bytes()) + " bytes unread, " +
              std::to_string(connection->output_bytes()) + " unsent" + (connection->is_idle() ? ", idle" : "") +
              (connection->is_touched ? ", to be settled" : "");
    }
    return text;
  }
  // Runs everything that is ready. Bytes that were just sent may arrive later: wait for their effect, or use
  // `serve_another`.
  void run_ready() {
    context_.restart();
    while (context_.poll() > 0) {
    }
  }
  // For checks that something does not happen: serves a new client, which is answered only after everything sent before
  // has arrived and been processed.
  void serve_another() {
    run_ready();
    const auto another = connect();
    another->send("PING\r\n");
    another->expect("+PONG\r\n");
    run_ready();
  }
  static constexpr std::size_t unread_replies = 400;
  static std::string unread_reply() { return "$60000\r\n" + std::string(60'000, 'x') + "\r\n"; }
  // Requests more than the kernel can buffer and reads nothing. Returns when the server holds back replies.
  void ask_without_reading(Client& client) {
    const std::string request = "*2\r\n$4\r\nECHO\r\n" + unread_reply();
    std::string requests;
    for (std::size_t i = 0; i < unread_replies; ++i)
      requests += request;
    client.send_large(std::move(requests));
    ASSERT_TRUE(run_until([&] {
      const auto& connections = server_->connections();
      return !connections.empty() && connections.begin()->second->output_bytes() > 1u << 20;
    }));
  }
  void await_writes(std::size_t count) {
    ASSERT_TRUE(run_until([&] { return replica_.writes.size() >= count; })) << replica_.writes.size();
  }
  void await_reads(std::size_t count) {
    ASSERT_TRUE(run_until([&] { return replica_.reads.size() >= count; })) << replica_.reads.size();
  }

  boost::asio::io_context context_{1};
  AsioExecutor executor_{context_};
  KvSettings settings_;
  KvMachine machine_;
  ScriptedReplica replica_{machine_, executor_};
  spdlog::logger log_{"test", std::make_shared<spdlog::sinks::null_sink_st>()};
  std::unique_ptr<KvServer> server_;
};

}  // namespace keelkv
