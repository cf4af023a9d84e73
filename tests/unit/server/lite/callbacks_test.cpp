// The callbacks of a Replica in a program without Asio.
#include <thread>

#include <gtest/gtest.h>

#include "keel/replica/lite.hpp"
#include "reserved_port.hpp"
#include "temporary_directory.hpp"

#ifdef BOOST_ASIO_IO_CONTEXT_HPP
#error "These tests must be compiled without Asio."
#endif

namespace keel {
namespace {

class LiteReplica : public testing::Test {
 protected:
  struct Concatenation final : SimpleMachine {
    [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
    Reply execute(const Command& command) override { return text.append(command.text()); }
    std::string text;
  };

  // Returns what `call` gives to a callback that can only be moved.
  template <class T>
  Result<T> result_of(auto call) {
    auto [done, future] = make_future<T>();
    call([this, done = std::move(done)](Result<T> result) mutable {
      EXPECT_EQ(std::this_thread::get_id(), replicas_thread_);
      done(std::move(result));
    });
    return future.get();
  }

  test::TemporaryDirectory folder_;
  test::ReservedPort port_;
  Concatenation machine_;
  Replica replica_ = Replica::open({.cluster = "lite",
                                    .id = 1,
                                    .members = {{1, "127.0.0.1:" + std::to_string(port_.number())}},
                                    .directory = folder_.path() / "data"},
                                   machine_)
                         .value();
  const std::thread::id replicas_thread_ = replica_.read([] { return std::this_thread::get_id(); }).get().value();
};

TEST_F(LiteReplica, CallsBackOnItsThread) {
  EXPECT_EQ(result_of<Applied>([&](auto done) { replica_.submit("a", {}, std::move(done)); }).value().reply, "a");
  auto session = result_of<Replica::Session>([&](auto done) { replica_.open_session({}, std::move(done)); }).value();
  EXPECT_TRUE(result_of<Applied>([&](auto done) { session.submit("b", {}, std::move(done)); }));
  const auto query = [this] { return machine_.text; };
  EXPECT_EQ(result_of<std::string>([&](auto done) { replica_.read(query, {}, std::move(done)); }).value(), "ab");
}

TEST_F(LiteReplica, PostsAnswersThatAreKnownAtOnce) {
  EXPECT_TRUE(result_of<void>([&](auto done) { replica_.wait_for_room(std::move(done)); }));
  replica_.close();
  EXPECT_FALSE(result_of<Applied>([&](auto done) { replica_.submit("a", {}, std::move(done)); }));
}

TEST_F(LiteReplica, DoesNotCallAnEmptyFunction) {
  replica_.submit("a", {}, Completion<Applied>());
  EXPECT_EQ(replica_.submit("b").get().value().reply, "ab");
}

}  // namespace
}  // namespace keel
