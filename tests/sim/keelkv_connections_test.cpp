// Many connections that write at once, and the end of a connection, on a whole cluster.
#include <iterator>
#include <sstream>
#include <vector>

#include "keelkv_servers.hpp"
#include "seeds.hpp"

namespace keelkv {
namespace {

class KeelkvConnections : public VirtualKeelkvTest, public VirtualKeelkv {
 protected:
  KeelkvConnections() {
    for (int i = 0; i < 10; ++i)
      crowd_.push_back(connect(leader_));
  }
  // Returns while the batch is in flight.
  void begin_batch() {
    for (Client& client : crowd_)
      client.send("INCR n");
    ASSERT_TRUE(run_until([&] { return server(leader_).batcher().is_holding(); }));
  }

  const std::size_t leader_ = leader();
  const std::size_t follower_ = follower();
  Client late_ = connect(leader_);
  std::vector<Client> crowd_;
};

TEST_F(KeelkvConnections, AWriteWaitsBrieflyForABatchAndKeepsItsPlaceOnItsConnection) {
  isolate(leader_);
  begin_batch();
  late_.send("PING\r\nINCR n\r\nGET n");
  EXPECT_EQ(late_.after(1ms), "+PONG");
  EXPECT_EQ(status(leader_).commands_waiting, 10u);
  run_for(1100us);
  EXPECT_EQ(status(leader_).commands_waiting, 11u);
  heal();
  EXPECT_EQ(late_.after(200ms), ":11 11");
}

TEST_F(KeelkvConnections, FollowersLearnOfTheLastBatchWithoutAHeartbeat) {
  begin_batch();
  ASSERT_TRUE(run_until(
      [&] { return status(leader_).commands_waiting == 0 && status(follower_).raft.stable == last_index(); }));
  run_for(1ms);
  EXPECT_EQ(status(follower_).raft.commit, last_index());
}

TEST_F(KeelkvConnections, AWriterThatGoesOnSendingAfterItsLastReplyIsNotResetButClosedInTheEnd) {
  for (const char* const last : {"QUIT", "*1\r\nbroken"}) {
    Client client = connect(follower_);
    client.send(fmt::format("SET k v\r\n{}", last));
    run_for(200ms);
    EXPECT_THAT(client("SET k late"), testing::AllOf(testing::StartsWith("+OK "), testing::EndsWith(closed)));
    EXPECT_EQ(server(follower_).connections().size(), 1u);
    run_for(30s);
    EXPECT_EQ(server(follower_).connections().size(), 0u);
    EXPECT_EQ(late_("GET k"), "v");
  }
}

TEST_F(KeelkvConnections, AScriptPaysForEachReceiverOfItsMessages) {
  const std::string script = R"lua(EVAL "for i = 1, 1000 do redis.call('publish', 'c', 'm') end" 0)lua";
  server(leader_).settings().max_script_steps = 110'000;
  EXPECT_EQ(late_(script), "$-1");
  for (Client& client : crowd_)
    client("SUBSCRIBE c");
  EXPECT_THAT(late_(script), testing::StartsWith("-ERR the script was stopped"));
}

TEST_F(KeelkvConnections, TimeAscendsWithinAMillisecond) {
  for (const std::string ask : {"TIME\r\n", "MULTI\r\nTIME\r\nEXEC\r\n", "EVAL \"return redis.call('time')\" 0\r\n"})
    EXPECT_THAT(late_(ask + ask), testing::MatchesRegex(".*[*]2 [0-9]+ [0-9]*0 .*[*]2 [0-9]+ [0-9]*1")) << ask;
}

TEST_F(KeelkvConnections, APipelineIsOneEntryThatWakesWaitersAndBreaksWatches) {
  for (const std::size_t node : {leader_, follower_}) {
    Client client = connect(node);
    ASSERT_EQ(late_("DEL n\r\nWATCH n").substr(3), "+OK");
    const Index before = last_index();
    EXPECT_EQ(client("SET k v\r\nINCR n\r\nINCR n\r\nGET n"), "+OK :1 :2 2");
    EXPECT_EQ(last_index(), before.next());
    EXPECT_EQ(late_("MULTI\r\nEXEC\r\nBLPOP jobs 0"), "+OK *-1");
    EXPECT_EQ(client("INCR n\r\nRPUSH jobs a\r\nINCR n"), ":3 :1 :4");
    EXPECT_EQ(late_.take(), "*2 jobs a");
  }
}

TEST_F(KeelkvConnections, AFullDiskTakesTheDeletionsOfAPipeline) {
  late_("MSET a 1 b 1");
  for (std::size_t node = 0; node < nodes; ++node)
    disk(node).set_capacity(disk(node).used_bytes() + (10u << 20));  // a node keeps 8 MiB in reserve
  for (const std::size_t size : {50'000, 1000, 10}) {
    for (int i = 0; i < 100 && late_("APPEND k " + std::string(size, 'x')).starts_with(':');)
      ++i;
  }
  EXPECT_THAT(connect(follower_)("SET c 1\r\nSET d 1\r\nDEL a\r\nDEL b\r\nSET e 1"),
              testing::MatchesRegex("-BUSY .* -BUSY .* :1 :1 -BUSY .*"));
}

// Pushes ascending numbers without waiting for the replies, as a library with one shared connection does.
class PipelinedWriter {
 public:
  PipelinedWriter(VirtualKeelkv& cluster, std::size_t key) : cluster_(cluster), key_(key) {}

  // Every fifth writer sends two at once, which share an entry.
  [[nodiscard]] std::size_t at_once() const { return key_ % 5 == 0 ? 2 : 1; }
  void write() {
    std::string requests;
    for (std::size_t i = 0; i < at_once(); ++i)
      requests += fmt::format("{}RPUSH {} {}", i == 0 ? "" : "\r\n", key_, sent_++);
    client_.send(requests);
  }
  void read() {
    std::istringstream words(client_.take());
    for (std::string word; words >> word;) {
      if (word == VirtualKeelkv::closed) {
        replies_.resize(sent_, "none");  // a library sends these again, so they must have had no effect
        client_ = connect();
      }
      if (word.starts_with(':') || (word.starts_with('-') && !word.starts_with("--"))) replies_.push_back(word);
    }
  }
  // Returns the number of writes that have failed.
  std::size_t check() {
    read();
    EXPECT_EQ(replies_.size(), sent_);
    std::istringstream words(client_(fmt::format("LRANGE {} 0 -1", key_)).substr(1));
    const std::vector<std::size_t> stored(++std::istream_iterator<std::size_t>(words), {});
    EXPECT_EQ(std::ranges::adjacent_find(stored, std::greater_equal()), stored.end()) << "repeated or out of order";
    for (std::size_t i = 0; i < replies_.size(); ++i) {
      EXPECT_TRUE(replies_[i] == "-TIMEOUT" || std::ranges::binary_search(stored, i) == replies_[i].starts_with(':'))
          << i << replies_[i];
    }
    return sent_ - stored.size();
  }

 private:
  VirtualKeelkv::Client connect() { return cluster_.connect(key_ % VirtualKeelkv::nodes); }

  VirtualKeelkv& cluster_;
  std::size_t key_;
  VirtualKeelkv::Client client_ = connect();
  std::size_t sent_ = 0;
  std::vector<std::string> replies_;  // their first words
};

void run_pipelines_through_faults(std::uint64_t seed) {
  VirtualKeelkv cluster(seed);
  sim::Random random(seed);
  std::deque<PipelinedWriter> writers;
  cluster.server(seed % VirtualKeelkv::nodes).settings().outage_errors = true;
  for (std::size_t i = 0; i < 12 * VirtualKeelkv::nodes; ++i)
    writers.emplace_back(cluster, i);
  for (int step = 0; step < 400; ++step) {
    const std::size_t node = random.below(VirtualKeelkv::nodes);
    if (step % 50 == 0) cluster.heal();
    if (step % 100 == 10)
      random.chance(0.7) ? cluster.isolate(node) : cluster.cut(node, (node + 1) % VirtualKeelkv::nodes);
    if (random.chance(0.03))
      cluster.node_of(node).transfer_leadership(NodeId(1 + random.below(VirtualKeelkv::nodes)), {});
    for (PipelinedWriter& writer : writers) {
      writer.read();
      if (random.chance(0.7)) writer.write();
    }
    cluster.run_for(random.chance(0.7) ? random.between(50us, 2ms) : random.between(1ms, 400ms));
  }
  cluster.heal();
  cluster.run_for(15s);
  for (PipelinedWriter& writer : writers)
    EXPECT_LT(writer.check(), 200 * writer.at_once());
}

class KeelkvPipelineRuns : public VirtualKeelkvTest {};

TEST_F(KeelkvPipelineRuns, NoWriteIsLostRepeatedOrOvertaken) {
  const std::uint64_t first = number_in_environment("KEEL_SEED_BASE", 1);
  for (std::uint64_t seed = first; seed < first + number_in_environment("KEEL_KV_SEEDS", seed_count(4)); ++seed) {
    SCOPED_TRACE(seed);
    run_pipelines_through_faults(seed);
  }
}

}  // namespace
}  // namespace keelkv
