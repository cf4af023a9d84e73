#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "asio_loop.hpp"
#include "keel/asio/executor.hpp"
#include "runtime/net/memory_network.hpp"
#include "runtime/net/system/system_network.hpp"
#include "test_executor.hpp"

namespace keel::net {

// Each implementation of Network, with a way to run it.
enum class Kind : std::uint8_t { sockets, polled_sockets, memory };

inline std::string name_of(const testing::TestParamInfo<Kind>& info) {
  return info.param == Kind::sockets ? "sockets" : info.param == Kind::memory ? "memory" : "polled_sockets";
}

class NetworkTest : public testing::TestWithParam<Kind> {
 protected:
  NetworkTest() {
    if (GetParam() == Kind::memory) {
      network_ = std::make_unique<MemoryNetwork>(fabric_, virtual_time_, "10.0.0.1");
    } else {
      network_ =
          std::make_unique<SystemNetwork>(real_time_, GetParam() == Kind::sockets ? Polling::each : Polling::together);
    }
  }

  bool run_until(const std::function<bool()>& condition) {
    return GetParam() == Kind::memory ? virtual_time_.run_until(condition, std::chrono::seconds(0))
                                      : test::run_until(loop_, condition);
  }
  // Keeps the latest connection in `accepted_`.
  std::unique_ptr<Listener> listen(const Address& address = {"127.0.0.1", 0}) {
    return network_->listen(address, {[this](std::unique_ptr<Stream> stream) { accepted_ = std::move(stream); }})
        .value();
  }
  // The dialled and the accepted end of a connection.
  std::pair<std::unique_ptr<Stream>, std::unique_ptr<Stream>> connect() {
    const auto listener = listen();
    auto dialled = network_->connect({listener->address()});
    await_writable(*dialled);
    EXPECT_TRUE(run_until([&] { return accepted_ != nullptr; }));
    return {std::move(dialled), std::move(accepted_)};
  }
  void await_writable(Stream& stream) {
    bool is_ready = false;
    stream.when_writable([&] { is_ready = true; });
    EXPECT_FALSE(is_ready);
    EXPECT_TRUE(run_until([&] { return is_ready; }));
  }
  static Result<std::size_t> write(Stream& stream, std::string_view text) {
    const ByteView bytes = std::as_bytes(std::span(text));
    return stream.write(std::span(&bytes, 1));
  }
  // Waits for some bytes, or an error.
  Result<std::string> read(Stream& stream) {
    std::string text(1u << 16, '\0');
    for (bool is_ready = true; is_ready;) {
      const auto bytes = stream.read(std::as_writable_bytes(std::span(text)));
      if (!bytes) return std::unexpected(bytes.error());
      if (*bytes > 0) return text.substr(0, *bytes);
      is_ready = false;
      stream.when_readable([&] { is_ready = true; });
      run_until([&] { return is_ready; });
    }
    return fail(ErrorCode::timed_out, "nothing has arrived");
  }

  boost::asio::io_context loop_{1};
  AsioExecutor real_time_{loop_};
  test::TestExecutor virtual_time_;
  MemoryFabric fabric_{virtual_time_, {}};
  std::unique_ptr<Network> network_;
  std::unique_ptr<Stream> accepted_;
};

}  // namespace keel::net
