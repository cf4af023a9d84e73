#pragma once

#include <array>
#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <spdlog/sinks/null_sink.h>

#include "certificates.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"
#include "runtime/net/memory_network.hpp"
#include "runtime/tls/directory.hpp"
#include "runtime/tls/tls_stream.hpp"
#include "scripted_replica.hpp"
#include "temporary_directory.hpp"
#include "test_executor.hpp"

namespace keelkv {

// A server with its guard and its clients, on virtual time.
class UsersTest : public testing::Test {
 protected:
  static constexpr std::string_view closed = "(closed)";

  class Client {
   public:
    Client(UsersTest& test, std::unique_ptr<net::Stream> stream) : test_(test), stream_(std::move(stream)) {
      test_.settle();
    }
    // Sends inline commands, and returns all that arrives.
    std::string operator()(std::string_view commands) {
      const std::string lines = std::string(commands) + "\r\n";
      const ByteView bytes = std::as_bytes(std::span(lines));
      (void)stream_->write(std::span(&bytes, 1));
      return receive();
    }
    // Ends with `closed` if the connection has ended.
    std::string receive() {
      test_.settle();
      std::string text;
      std::array<char, 4096> space{};
      while (true) {
        const auto bytes = stream_->read(std::as_writable_bytes(std::span(space)));
        if (!bytes) return text + std::string(closed);
        if (*bytes == 0) return text;
        text.append(space.data(), *bytes);
      }
    }

   private:
    UsersTest& test_;
    std::unique_ptr<net::Stream> stream_;
  };

  void SetUp() override {
    if (!tls::check_available()) GTEST_SKIP() << "this build has no OpenSSL";
    executor_.advance(std::chrono::days(20'000));
    authority_.emplace("keelkv", executor_.wall_now());
    authority_->trust_in(folder_.path());
    authority_->node(folder_.path(), 1, {executor_.wall_now(), test::Authority::year});
    settings_.id = NodeId(1);
    settings_.listen = {"0.0.0.0", 6401};
  }

  void start(TlsMode mode = TlsMode::off) {
    replica_.emplace(machine_, executor_, TlsOptions{.directory = folder_.path(), .mode = mode});
    replica_->state.members = std::make_shared<const Configuration>();
    server_.emplace(executor_, settings_, *replica_, machine_, log_);
    server_->turns().set_length(std::chrono::hours(1));
    ASSERT_TRUE(server_->listen(here_));
  }

  // Lets bytes travel, and unless `is_stalled_`, the replica answer.
  void settle() {
    for (int round = 0; round < 30; ++round) {
      executor_.advance(std::chrono::milliseconds(1));
      if (is_stalled_) continue;
      replica_->apply_all();
      replica_->edit_all();
      while (!replica_->reads.empty())
        replica_->confirm();
    }
  }

  Client plain() { return {*this, here_.connect({{"127.0.0.1", 6401}})}; }
  Client remote() { return {*this, elsewhere_.connect({{"10.0.0.1", 6401}})}; }
  Client with_tls(tls::Holder holder) {
    holder.directory = folder_.path();
    const auto context = tls::load(holder, executor_.wall_now()).value();
    return {*this, tls::dial(executor_, here_.connect({{"127.0.0.1", 6401}}), {context, worker_, "", "keelkv"})};
  }
  Client without_certificate() { return with_tls({.directory = {}, .is_anonymous = true}); }
  Client with_certificate(const std::string& user, UserRole role,
                          std::chrono::seconds lifetime = test::Authority::year) {
    authority_->user(folder_.path(), user, role, {executor_.wall_now(), lifetime});
    return with_tls({.directory = {}, .user = user});
  }

  // As the admin port, or another node, would.
  template <class Change>
  void change_access(Change change) {
    AccessList access = replica_->guard().access();
    change(access);
    replica_->set_access(std::move(access));
    settle();
  }
  [[nodiscard]] User user(std::string_view name) {
    const User* found = replica_->guard().access().find(name);
    return found == nullptr ? User() : *found;
  }

  test::TestExecutor executor_;
  test::TemporaryDirectory folder_;
  std::optional<test::Authority> authority_;
  net::MemoryFabric fabric_{executor_, {}};
  net::MemoryNetwork here_{fabric_, executor_, "10.0.0.1"};
  net::MemoryNetwork elsewhere_{fabric_, executor_, "10.0.0.2"};
  std::shared_ptr<net::Worker> worker_ = std::make_shared<net::Worker>(executor_, net::Worker::Kind::at_once);
  KvSettings settings_;
  KvMachine machine_;
  spdlog::logger log_{"test", std::make_shared<spdlog::sinks::null_sink_st>()};
  std::optional<ScriptedReplica> replica_;
  std::optional<KvServer> server_;
  bool is_stalled_ = false;
};

}  // namespace keelkv
