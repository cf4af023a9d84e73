// Replica::follow and Client::follow with threads, files and sockets.
#include <array>
#include <deque>
#include <thread>

#include <gtest/gtest.h>

#include "keel/client.hpp"
#include "keel/replica.hpp"
#include "reserved_port.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

// The command "set" sets a timer that fires at once, and one that never does.
class Alarms final : public SimpleMachine {
 public:
  Reply execute(const Command& command) override {
    if (command.text() != "set") return {};
    EXPECT_TRUE(command.schedule("soon", command.time(), "end"));
    EXPECT_TRUE(command.schedule("late", command.time() + std::chrono::years(10)));
    return {};
  }
  [[nodiscard]] std::optional<std::string> save() const override { return "own bytes"; }
  bool load(std::string_view) override { return true; }
};

class RealFollowing : public testing::Test {
 protected:
  static constexpr Duration patience = std::chrono::minutes(2);
  struct Member {
    ReservedPort peers;
    ReservedPort clients;
    Alarms machine;
    std::optional<Replica> replica;
  };

  static std::string address_of(const ReservedPort& port) { return "127.0.0.1:" + std::to_string(port.number()); }
  void open(std::size_t count) {
    members_.resize(count);
    ReplicaOptions options{.cluster = "shop", .id = 0, .members = {}, .directory = {}};
    options.start = Start::new_cluster;
    options.log = [](const LogLine&) {};
    ClientOptions client{.servers = {}, .cluster = "shop", .exactly_once = true};
    for (const Member& member : members_) {
      options.members[options.members.size() + 1] = address_of(member.peers);
      client.servers.push_back(address_of(member.clients));
    }
    for (Member& member : members_) {
      options.directory = folder_.path() / std::to_string(++options.id);
      options.clients.listen = address_of(member.clients);
      member.replica = Replica::open(options, member.machine).value();
    }
    client_ = Client::open(client).value();
  }
  // Up to the command "end".
  static std::string read_to_end(Consumer& consumer) {
    std::string all;
    while (!all.ends_with("end")) {
      const auto batch = consumer.next().get();
      if (!batch) return batch.error().message;
      for (const FollowedCommand& command : *batch)
        all.append(command.is_timer() ? " timer " : "").append(command.timer_id).append(command.text());
    }
    return all;
  }

  TemporaryDirectory folder_;
  std::deque<Member> members_;
  std::optional<Client> client_;
};

TEST_F(RealFollowing, ConsumersGetEachCommandOnceAlthoughMembersLeave) {
  open(3);
  Consumer remote = client_->follow(Index(1), {.name = "export", .timeout = patience});
  auto got = std::async(std::launch::async, [&] { return read_to_end(remote); });
  std::string expected;
  const auto write = [&](const std::string& text) {
    ASSERT_TRUE(client_->submit(text, {.timeout = patience}).get());
    expected += text;
  };
  for (int i = 0; i < 10; ++i)
    write(std::to_string(i));
  const NodeId leader = members_[0].replica->status().get()->raft.leader;
  const std::size_t leaves = leader == nobody ? 0 : leader.value() - 1;
  members_[leaves].replica.reset();
  write("end");
  EXPECT_EQ(got.get(), expected);
  Consumer local = members_[(leaves + 1) % 3].replica->follow(Index(1));
  EXPECT_EQ(read_to_end(local), expected);
}

TEST_F(RealFollowing, TimersThatFireAreFollowedAndSnapshotsHaveNeitherTimersNorSessions) {
  open(1);
  ASSERT_TRUE(client_->submit("set", {.timeout = patience}).get());
  const FollowOptions options{.timeout = patience};
  for (Consumer& consumer :
       std::array{client_->follow(Index(1), options), members_[0].replica->follow(Index(1), options)}) {
    EXPECT_EQ(read_to_end(consumer), "set timer soonend");
    const auto piece = consumer.read_snapshot().get();
    ASSERT_TRUE(piece) << piece.error().message;
    EXPECT_EQ(piece->bytes, "own bytes");
    EXPECT_TRUE(piece->is_last);
    EXPECT_EQ(consumer.position(), piece->index.next());
  }
}

TEST_F(RealFollowing, ACallEndsWhenItsConsumerOrItsOwnerIsClosed) {
  open(1);
  const FollowOptions options{.wait = patience, .timeout = patience};
  for (const bool is_remote : {true, false}) {
    const auto follow = [&] {
      return is_remote ? client_->follow(Index(1), options) : members_[0].replica->follow(Index(1), options);
    };
    Consumer closed = follow();
    auto pending = closed.next();
    std::jthread([&] { closed.close(); }).join();
    EXPECT_EQ(pending.get().error().code, ErrorCode::stopping);

    pending = follow().next();
    EXPECT_EQ(pending.get().error().code, ErrorCode::stopping);

    Consumer orphan = follow();
    pending = orphan.next();
    is_remote ? client_.reset() : members_[0].replica.reset();
    EXPECT_EQ(pending.get().error().code, ErrorCode::stopping);
    EXPECT_EQ(orphan.read_snapshot().get().error().code, ErrorCode::stopping);
  }
}

}  // namespace
}  // namespace keel::test
