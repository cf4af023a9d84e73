// Clients that send much before they read, or read slowly.
#include <string>

#include "keelkv_servers.hpp"

namespace keelkv {
namespace {

class KeelkvLongPipelines : public VirtualKeelkvTest, public VirtualKeelkv {
 protected:
  static constexpr std::size_t limit = 4u << 20;

  KeelkvLongPipelines() { node_.settings().max_client_output = limit; }

  static std::string times(std::size_t count, const std::string& text) {
    std::string all;
    for (std::size_t i = 0; i < count; ++i)
      all += text;
    return all;
  }
  static std::string bulk(const std::string& text) { return fmt::format("${}\r\n{}\r\n", text.size(), text); }
  // Returns whether the node has taken all within this time.
  bool send_all(std::string_view requests, Duration time = 5s) {
    for (const Instant ends = node_.executor().now() + time; !requests.empty() && node_.executor().now() < ends;) {
      const std::size_t taken = client_.offer(requests);
      requests.remove_prefix(taken);
      run_for(taken == 0 ? 20ms : 1ms);
    }
    return requests.empty();
  }
  std::string receive_all() {
    std::string all;
    for (std::string more; run_for(20ms), !(more = client_.receive(limit)).empty();)
      all += more;
    return all;
  }

  KvServer& node_ = server(follower());
  Client client_ = connect(follower());
  const std::string value_ = std::string(20'000, 'v');
  const std::string echo_ = "*2\r\n$4\r\nECHO\r\n" + bulk(value_);
};

TEST_F(KeelkvLongPipelines, FinishIfTheirRequestsFit) {
  client_("SET k " + value_);
  const std::string round = "EVAL \"return redis.call('GET', 'k')\" 0\r\nMGET k k\r\nSET j " + value_ + "\r\n";
  ASSERT_TRUE(send_all(times(150, round)));
  EXPECT_LT(node_.connections().rbegin()->second->output_bytes(), limit / 2);
  run_for(20s);
  EXPECT_TRUE(receive_all() == times(150, bulk(value_) + "*2\r\n" + times(2, bulk(value_)) + "+OK\r\n"));
}

TEST_F(KeelkvLongPipelines, FinishIfTheirRepliesFit) {
  ASSERT_TRUE(send_all(times(140, echo_ + times(5, "*2\r\n$6\r\nEXISTS\r\n" + bulk(value_)))));
  EXPECT_TRUE(receive_all() == times(140, bulk(value_) + times(5, ":0\r\n")));
}

TEST_F(KeelkvLongPipelines, AreClosedIfNeitherFits) {
  EXPECT_FALSE(send_all(times(500, echo_), 9s));
  EXPECT_EQ(node_.connections().size(), 1u);
  EXPECT_LT(node_.memory(), 3 * limit);
  run_for(4s);
  EXPECT_EQ(node_.counters().closed_for_output, 1u);
  EXPECT_EQ(node_.memory(), 0u);
}

TEST_F(KeelkvLongPipelines, OnlySlowDownAClientThatReadsSlowly) {
  node_.settings().max_client_memory = limit;
  const std::string requests = times(400, echo_);
  std::size_t sent = 0;
  std::size_t received = 0;
  for (int step = 0; step < 400; ++step) {
    sent += client_.offer(std::string_view(requests).substr(sent));
    if (step % 20 == 0) received += client_.receive(4096).size();
    run_for(100ms);
  }
  EXPECT_LT(sent, requests.size());
  for (int step = 0; step < 400; ++step) {
    sent += client_.offer(std::string_view(requests).substr(sent));
    received += client_.receive(limit).size();
    run_for(1ms);
  }
  EXPECT_EQ(received, 400 * bulk(value_).size());
}

TEST_F(KeelkvLongPipelines, FinishIfTheyGoOnAfterQuit) {
  ASSERT_TRUE(send_all(times(40, echo_) + "QUIT\r\n" + times(500, echo_)));
  EXPECT_TRUE(receive_all() == times(40, bulk(value_)) + "+OK\r\n");
}

TEST_F(KeelkvLongPipelines, GetNoBacklogWithoutAPassword) {
  client_("CONFIG SET requirepass secret\r\nRESET");
  EXPECT_FALSE(send_all(times(200'000, "GET k\r\n"), 13s));
  EXPECT_EQ(node_.counters().closed_for_output, 1u);
}

}  // namespace
}  // namespace keelkv
