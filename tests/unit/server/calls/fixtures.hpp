// What the tests of a server's calls share.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/port/simple_machine.hpp"
#include "replica_farm.hpp"

namespace keel::test {

template <class T>
Error error_of(const Result<T>& result) {
  EXPECT_FALSE(result);
  return result ? Error{} : result.error();
}

// Appends each command to a text, and replies with the text. The command "+" also sets a timer, and "-" counts as one
// that frees space.
class Diary final : public SimpleMachine {
 public:
  Reply execute(const Command& command) override {
    if (command.text() == "+") (void)command.schedule("later", command.time() + std::chrono::hours(1));
    last_sequence_ = command.envelope.sequence;
    return text_.append(command.text());
  }
  [[nodiscard]] bool frees_space(ByteView command) const override {
    return command.size() == 1 && command[0] == std::byte{'-'};
  }
  [[nodiscard]] std::optional<std::string> save() const override { return text_; }
  bool load(std::string_view state) override {
    text_ = state;
    return true;
  }
  [[nodiscard]] const std::string& text() const { return text_; }
  [[nodiscard]] std::uint64_t last_sequence() const { return last_sequence_; }

 private:
  std::string text_;
  std::uint64_t last_sequence_ = 0;
};

// Whole replicas with a Diary, on virtual time.
class Diaries : public testing::Test, public ReplicaFarm<ReplicaServer<Diary>> {
 protected:
  using Outcome = std::shared_ptr<std::optional<Result<Applied>>>;

  Diaries() : ReplicaFarm({[](Server&, sim::SimPlatform&) { return std::make_unique<Diary>(); }, [](Server&) {}}) {}

  static Outcome begin(const Server& server, std::string_view command, const CallOptions& options = {}) {
    auto outcome = std::make_shared<std::optional<Result<Applied>>>();
    server.calls().submit(command, options, [outcome](Result<Applied> result) { *outcome = std::move(result); });
    return outcome;
  }
  // The reply, or the name of the error.
  std::string end(const Outcome& outcome) {
    run_until([&] { return outcome->has_value(); });
    return shown(outcome->value_or(fail(ErrorCode::failed, "no result")));
  }
  std::string submit(const Server& server, std::string_view command, const CallOptions& options = {}) {
    return end(begin(server, command, options));
  }
  static std::string shown(const Result<Applied>& result) {
    return result ? result->reply : std::string(to_string(result.error().code));
  }
  Result<void> wait_until_ready(const Server& server, Duration timeout = std::chrono::seconds(30)) {
    return await<void>([&](Completion<void> done) { server.calls().wait_until_ready(timeout, std::move(done)); });
  }
  Result<void> transfer(const Server& through, NodeId target) {
    return await<void>([&](Completion<void> done) {
      through.calls().transfer_leadership(target, std::chrono::seconds(30), std::move(done));
    });
  }
  Result<Index> take_snapshot(const Server& server) {
    return await<Index>(
        [&](Completion<Index> done) { server.calls().request_snapshot(std::chrono::seconds(30), std::move(done)); });
  }
  Server& follower() { return servers_[leader().options.id % size()]; }
};

}  // namespace keel::test
