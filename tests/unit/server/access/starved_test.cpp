// TLS handshakes on processors that have little time for them.
#include "runtime/tls/acceptor.hpp"
#include "test_executor.hpp"
#include "virtual_cluster.hpp"

namespace keel::test {
namespace {

// A Worker with this executor seems to need `cost` for each job, one after the other.
class SlowProcessor final : public Executor {
 public:
  SlowProcessor(Executor& time, Duration cost) : time_(time), cost_(cost) {}

  void post(Task task) override {
    ++jobs_;
    busy_until_ = std::max(busy_until_, now()) + cost_;
    time_.at(busy_until_, std::move(task));
  }
  TimerId at(Instant when, Task task) override { return time_.at(when, std::move(task)); }
  void cancel(TimerId timer) override { time_.cancel(timer); }
  [[nodiscard]] Instant now() const override { return time_.now(); }
  [[nodiscard]] WallTime wall_now() const override { return time_.wall_now(); }
  [[nodiscard]] int jobs() const { return jobs_; }

 private:
  Executor& time_;
  const Duration cost_;
  Instant busy_until_;
  int jobs_ = 0;
};

// One machine's TLS, which admits everybody.
class StarvedMachine final : public PeerGuard {
 public:
  StarvedMachine(net::MemoryFabric& fabric, Executor& time, std::uint64_t id, Duration cost,
                 std::shared_ptr<const tls::Context> context)
      : id_(id),
        network_(fabric, time, fmt::format("10.0.0.{}", id)),
        processor_(time, cost),
        context_(std::move(context)) {}

  void start_peer() {
    TcpOptions options;
    options.self.cluster = ClusterId(7);
    options.self.node = id_;
    hub_ = std::make_shared<TcpHub>(network_, options);
    hub_->set_guard(*this);
    EXPECT_TRUE(hub_->listen("0.0.0.0:1"));
    hub_->members(GroupId(), std::vector<Member>{{.id = NodeId(1), .address = "10.0.0.1:1"},
                                                 {.id = NodeId(2), .address = "10.0.0.2:1"}});
  }
  void open_port(bool answers = true) {
    const net::Accepted keep = [this](std::unique_ptr<net::Stream> stream) { accepted_.push_back(std::move(stream)); };
    listener_ = network_.listen({"0.0.0.0", 1}, {answers ? accepting(1000, keep) : keep}).value();
  }
  std::unique_ptr<net::Stream> connect_to_first() { return network_.connect({{"10.0.0.1", 1}}); }
  std::unique_ptr<net::Stream> dial(std::unique_ptr<net::Stream> stream, CertificateChoice /*choice*/) override {
    return tls::dial(network_.executor(), std::move(stream), {context_, worker_, {}, "shop"});
  }

  [[nodiscard]] bool is_connected() const { return hub_->stats().peers.front().connected; }
  [[nodiscard]] int steps() const { return processor_.jobs(); }
  [[nodiscard]] std::size_t accepted() const { return accepted_.size(); }
  [[nodiscard]] int refusals() const { return refusals_; }

 private:
  net::Accepted accepting(std::size_t max_connections, net::Accepted on_accepted) override {
    const auto acceptor = std::make_shared<tls::Acceptor>(
        tls::Acceptor::Parts{.executor = network_.executor(),
                             .worker = worker_,
                             .lane = "port",
                             .max_connections = max_connections,
                             .takes_plain = [] { return false; },
                             .context = [this] { return context_; },
                             .accepted = std::move(on_accepted),
                             .refused = [this](const net::Address&, const Error&) { ++refusals_; }});
    return [acceptor](std::unique_ptr<net::Stream> stream) { acceptor->add(std::move(stream)); };
  }
  [[nodiscard]] bool requires_tls() const override { return true; }
  [[nodiscard]] std::uint64_t generation() const override { return 0; }
  [[nodiscard]] std::size_t older_certificates() const override { return 0; }
  void connected(NodeId /*peer*/, CertificateChoice /*choice*/) override {}
  void not_renewed(NodeId /*peer*/) override {}
  Result<void> admit(const net::Proof& /*proof*/, NodeId /*claimed*/) override { return {}; }
  [[nodiscard]] Result<void> keep(const net::Proof& /*proof*/, NodeId /*peer*/) const override { return {}; }
  void refused(const net::Address& /*from*/, std::string_view /*why*/) override {}

  const NodeId id_;
  net::MemoryNetwork network_;
  SlowProcessor processor_;
  const std::shared_ptr<const tls::Context> context_;
  const std::shared_ptr<net::Worker> worker_ = std::make_shared<net::Worker>(processor_, net::Worker::Kind::at_once);
  int refusals_ = 0;
  std::vector<std::unique_ptr<net::Stream>> accepted_;
  std::unique_ptr<net::Listener> listener_;
  std::shared_ptr<TcpHub> hub_;
};

class StarvedTls : public testing::Test {
 protected:
  StarvedTls() {
    time_.advance(48h);
    const TemporaryDirectory folder;
    const Authority authority("shop", time_.wall_now());
    authority.trust_in(folder.path());
    authority.node(folder.path(), 1, {time_.wall_now(), 24h}, {"10.0.0.1"});
    context_ = tls::load({.directory = folder.path(), .node = NodeId(1)}, time_.wall_now()).value();
  }
  StarvedMachine& add(Duration cost_of_step) {
    return machines_.emplace_back(fabric_, time_, machines_.size() + 1, cost_of_step, context_);
  }
  std::unique_ptr<net::Stream> send_hello(StarvedMachine& from) {
    std::vector<std::byte> hello;
    ByteView bytes;
    EXPECT_EQ(context_->begin({.now = time_.wall_now()})->handshake(bytes, hello), false);
    auto stream = from.connect_to_first();
    time_.advance(1ms);
    bytes = hello;
    EXPECT_EQ(stream->write(std::span(&bytes, 1)), hello.size());
    return stream;
  }

  TestExecutor time_;
  net::MemoryFabric fabric_{time_, {}};
  std::shared_ptr<const tls::Context> context_;
  std::deque<StarvedMachine> machines_;
};

TEST_F(StarvedTls, PeersConnectAndRepeatNoStep) {
  StarvedMachine& one = add(1500ms);
  StarvedMachine& two = add(700ms);
  one.start_peer();
  time_.advance(5s);
  EXPECT_EQ(one.steps(), 0) << "nobody listens yet";
  two.start_peer();
  time_.advance(20s);
  EXPECT_TRUE(one.is_connected() && two.is_connected());
  EXPECT_EQ(one.steps(), 8) << "two steps for each of four connections";
}

TEST_F(StarvedTls, APeerThatNeverAnswersIsDialledAgain) {
  StarvedMachine& silent = add(0s);
  silent.open_port(false);
  add(0s).start_peer();
  time_.advance(tls::longest_handshake + 2s);
  EXPECT_EQ(silent.accepted(), 4u);
}

TEST_F(StarvedTls, ALostAttemptToConnectGetsNoMoreTime) {
  add(0s).start_peer();
  fabric_.cut("10.0.0.2", "10.0.0.1");
  StarvedMachine& two = add(0s);
  two.start_peer();
  time_.advance(100ms);
  fabric_.heal("10.0.0.2", "10.0.0.1");
  time_.advance(1500ms);
  EXPECT_TRUE(two.is_connected());
}

TEST_F(StarvedTls, APortDoesNotCountItsOwnWorkButStillClosesASilentConnection) {
  StarvedMachine& server = add(15s);
  server.open_port();
  StarvedMachine& caller = add(0s);
  const auto client = caller.dial(caller.connect_to_first(), {});
  const auto silent = caller.connect_to_first();
  time_.advance(tls::longest_handshake + 1s);
  std::array<std::byte, 1> space{};
  EXPECT_FALSE(silent->read(space));
  time_.advance(20s);
  EXPECT_EQ(server.accepted(), 1u);
}

TEST_F(StarvedTls, APortDoesNotWorkForClientsThatHaveLeft) {
  StarvedMachine& server = add(5s);
  server.open_port();
  StarvedMachine& caller = add(0s);
  send_hello(caller).reset();
  auto waiting = send_hello(caller);
  time_.advance(1s);
  EXPECT_EQ(server.steps(), 1);
  waiting.reset();
  time_.advance(1s);
  EXPECT_EQ(server.refusals(), 2) << "the step that waited for the worker is cancelled";
}

TEST_F(StarvedTls, SomeOfAnEndlessCrowdOfSlowClientsGetIn) {
  StarvedMachine& server = add(0s);
  server.open_port();
  std::vector<std::unique_ptr<net::Stream>> clients;
  for (int count = 0; count < 200; ++count) {
    StarvedMachine& caller = add(1s);
    clients.push_back(caller.dial(caller.connect_to_first(), {}));
  }
  time_.advance(2100ms);
  EXPECT_EQ(server.accepted(), tls::Acceptor::kept_in_crowd);
}

class StarvedServer : public VirtualCluster {
 protected:
  StarvedServer() {
    found(1);
    sim::SimExecutor& loop = servers_[0].process->platform.executor();
    loop.pause();
    timeline_.post(0, timeline_.now() + 8s, [&loop] { loop.resume(); });
  }
};

TEST_F(StarvedServer, IsAwaitedByAJoiningNode) { start(add_server(2, 0)); }

TEST_F(StarvedServer, IsAwaitedByAClient) {
  const auto caller = connect(servers_[0], with_token);
  EXPECT_TRUE(await<client::Answer>([&](Completion<client::Answer> done) {
    caller->connector.call({.kind = client::RequestKind::read}, 20s, std::move(done));
  }));
  EXPECT_THAT(logs(), Not(HasSubstr("refused")));
}

}  // namespace
}  // namespace keel::test
