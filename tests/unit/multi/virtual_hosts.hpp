// Whole hosts with their groups, on virtual time.
#pragma once

#include <algorithm>
#include <deque>
#include <memory>
#include <string>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>

#include "client/group_router.hpp"
#include "group/invitation.hpp"
#include "key_counters.hpp"
#include "lagging_loop.hpp"
#include "multi/multi_host.hpp"
#include "sim/operator/sim_platform.hpp"

namespace keel::test {

using namespace std::chrono_literals;

class VirtualHosts {
 public:
  struct Process {
    Process(sim::Computer& computer, const HostOptions& options)
        : platform(computer), host(platform, options, make_loops(computer, options.threads)) {}
    ~Process() {
      host.stop();
      host.release();
      for (LaggingLoop& loop : loops) {
        loop.run_round();
        loop.run_round();
      }
      for (int round = 0; round < 3; ++round) {
        platform.executor().drop();
        std::ranges::for_each(loops, &LaggingLoop::drop);
      }
    }
    Process(const Process&) = delete;
    Process& operator=(const Process&) = delete;

    std::vector<Executor*> make_loops(sim::Computer& computer, std::size_t threads) {
      std::vector<Executor*> executors;
      while (threads > 1 && loops.size() < threads)
        executors.push_back(&loops.emplace_back(computer));
      return executors;
    }
    void on_each_thread(void (sim::SimExecutor::*call)()) {
      (platform.executor().*call)();
      for (LaggingLoop& loop : loops)
        (loop.timers().*call)();
    }

    sim::SimPlatform platform;
    std::deque<LaggingLoop> loops;
    multi::MultiHost host;
  };
  // A keel::Client on a computer of its own.
  struct Remote {
    Remote(sim::Computer own, const std::vector<std::string>& servers, bool exactly_once)
        : computer(std::move(own)),
          connector(platform.network(), {.servers = servers, .seed = computer.random.next()},
                    {.cluster = "shop", .token = std::string(sim::simulated_token)}),
          router(connector, platform.executor(), exactly_once, computer.random.next()) {}

    void call(client::RequestKind kind, std::uint64_t group, std::string body, Duration timeout,
              Completion<std::string> done) {
      router.call({.kind = kind, .body = std::move(body), .group = GroupId(group)}, timeout,
                  [done = std::move(done)](Result<client::Answer> answer) mutable {
                    done(answer ? Result<std::string>(answer->body) : std::unexpected(answer.error()));
                  });
    }

    sim::Computer computer;
    sim::SimPlatform platform{computer};
    client::Connector connector;
    client::GroupRouter router;
  };
  struct Server {
    sim::Computer computer;
    HostOptions options = {};
    std::unique_ptr<Process> process = {};
  };

  explicit VirtualHosts(std::uint64_t seed = 1, std::size_t threads = 1, net::MemoryFabric::Options network = {})
      : seed_(seed), threads_(threads), fabric_(wires_, network) {}
  ~VirtualHosts() {
    remotes_.clear();
    for (Server& server : servers_)
      server.process.reset();
  }
  VirtualHosts(const VirtualHosts&) = delete;
  VirtualHosts& operator=(const VirtualHosts&) = delete;

  void found(std::uint64_t size, const std::function<void(HostOptions&)>& change = {}) {
    for (std::uint64_t id = 1; id <= size; ++id) {
      HostOptions& options = add_server().options;
      for (std::uint64_t each = 1; each <= size; ++each)
        options.hosts[each] = address_of(each) + ":7101";
      options.start = Start::new_cluster;
      if (change) change(options);
      start(id);
      options.start = Start::automatic;
    }
    run_for(3s);
  }
  Server& add_server() {
    const std::uint64_t id = servers_.size() + 1;
    Server& server = servers_.emplace_back(sim::Computer(surroundings_, address_of(id), sim::Random(seed_ * 100 + id)));
    server.options = {.cluster = "shop", .id = id, .hosts = {{id, address_of(id) + ":7101"}}, .directory = "data"};
    server.options.make_machine = [](const GroupInfo&) { return std::make_unique<Counters>(); };
    server.options.admin = {.listen = address_of(id) + ":9101", .token_file = "token"};
    server.options.log = [this, id](const LogLine& line) {
      log += fmt::format("{:.3f} host {}: {}\n", std::chrono::duration<double>(now().time_since_epoch()).count(), id,
                         line.text);
    };
    server.options.threads = threads_;
    server.options.clients = {.listen = address_of(id) + ":7201", .token_file = "token"};
    server.options.answer = [](const GroupInfo&, const StateMachine& machine, std::string_view key) {
      return dynamic_cast<const Counters&>(machine).get(std::string(key));
    };
    server.options.log_bytes = 0;
    server.options.segment_bytes = 64u << 10;
    return server;
  }
  // It knows all hosts.
  Remote& add_client(bool exactly_once) {
    std::vector<std::string> addresses;
    for (const Server& each : servers_)
      addresses.push_back(each.options.clients.listen);
    const std::uint64_t id = 200 + remotes_.size();
    return remotes_.emplace_back(sim::Computer(surroundings_, address_of(id), sim::Random(seed_ + id)), addresses,
                                 exactly_once);
  }
  // The status and the body of the reply.
  std::string ask(std::uint64_t id, std::string_view target, std::optional<std::string_view> body = {}) {
    sim::Computer computer(surroundings_, address_of(199), sim::Random(seed_));
    sim::SimPlatform platform(computer);
    const auto reply =
        call_admin(platform, {{address_of(id), "9101", std::string(sim::simulated_token)}}, target, body, 2min);
    return reply ? fmt::format("{} {}", reply->status, reply->body) : reply.error().message;
  }
  // With an empty disk, through the others.
  void join(std::uint64_t id) {
    server(id).process.reset();
    for (const std::string& name : server(id).computer.media.files())
      server(id).computer.media.erase(name);
    server(id).options.join_through.clear();
    for (std::uint64_t other = 1; other <= size(); ++other) {
      if (other != id) server(id).options.join_through.push_back(address_of(other) + ":9101");
    }
    start(id);
  }
  Result<void> try_start(std::uint64_t id) {
    Server& each = server(id);
    each.process.reset();
    auto process = std::make_unique<Process>(each.computer, each.options);
    auto opened = wait<void>([&](Completion<void> done) { process->host.open(std::move(done)); });
    if (opened) each.process = std::move(process);
    return opened;
  }
  void start(std::uint64_t id) {
    const auto opened = try_start(id);
    ASSERT_TRUE(opened) << opened.error().message;
  }
  void kill(std::uint64_t id) { server(id).process.reset(); }
  void cut_power(std::uint64_t id) {
    server(id).process->platform.cut_power();
    kill(id);
  }
  // In one direction.
  void set_cut(std::uint64_t from, std::uint64_t to, bool is_cut) {
    is_cut ? fabric_.cut(address_of(from), address_of(to)) : fabric_.heal(address_of(from), address_of(to));
  }
  void set_isolated(std::uint64_t id, bool is_cut) {
    for (std::uint64_t other = 1; other <= size(); ++other) {
      if (other != id) set_cut(id, other, is_cut), set_cut(other, id, is_cut);
    }
  }

  [[nodiscard]] sim::SimTime now() const { return timeline_.now(); }
  [[nodiscard]] std::uint64_t steps() const { return timeline_.steps(); }
  void later(Duration pause, Task task) { timeline_.post(0, now() + pause, std::move(task)); }
  bool run_until(const std::function<bool()>& ended, Duration longest = 1min) {
    const sim::SimTime end = now() + longest;
    later(longest, [] {});
    while (!ended() && now() < end && timeline_.step()) {
    }
    return ended();
  }
  void run_for(Duration time) {
    run_until([] { return false; }, time);
  }
  // For conditions that take long to check.
  bool poll_until(const std::function<bool()>& ended, Duration longest = 1min) {
    for (const sim::SimTime end = now() + longest; !ended(); run_for(20ms)) {
      if (now() >= end) return false;
    }
    return true;
  }
  template <class T, class Begin>
  Result<T> wait(Begin begin) {
    return wait_for<T>(surroundings_.run, begin);
  }

  [[nodiscard]] std::uint64_t size() const { return servers_.size(); }
  Server& server(std::uint64_t id) { return servers_.at(id - 1); }
  bool is_up(std::uint64_t id) { return server(id).process != nullptr; }
  multi::MultiHost& host(std::uint64_t id) { return server(id).process->host; }
  multi::Management& on(std::uint64_t id) { return host(id).parts().management; }
  GroupList list(std::uint64_t id, const GroupQuery& query = {}) {
    multi::HostParts& parts = host(id).parts();
    return wait<GroupList>([&](Completion<GroupList> done) {
             parts.loops.survey(query.limit > 0, [&, done = std::move(done)]() mutable { done(parts.list(query)); });
           })
        .value();
  }
  // Null if that host is down, or has no replica.
  std::shared_ptr<multi::HostedGroup> replica(std::uint64_t id, std::uint64_t group) {
    return is_up(id) ? host(id).group(GroupId(group)).value_or(nullptr) : nullptr;
  }
  // The host that leads in the highest term; 0: none.
  std::uint64_t leader_of(std::uint64_t group) {
    std::pair<Term, std::uint64_t> best;
    for (std::uint64_t id = 1; id <= size(); ++id) {
      if (const auto each = replica(id, group); each && each->leads())
        best = std::max(best, {each->raft()->term(), id});
    }
    return best.second;
  }
  bool is_quiet() {
    return std::ranges::all_of(servers_, [this](const Server& each) {
      return !each.process || list(each.options.id, {.limit = 0}).awake == 0;
    });
  }

  Result<void> create(NewGroup group, std::uint64_t through = 1) {
    return wait<void>([&](Completion<void> done) { on(through).create(group, 20s, std::move(done)); });
  }
  // Groups 1 to `count`, which then sleep.
  void create_many(std::uint64_t count, const std::vector<std::uint64_t>& voters = {1, 2, 3}) {
    std::uint64_t created = 0;
    for (std::uint64_t id = 1; id <= count; ++id)
      on(1).create({id, voters}, 1min, [&](const Result<void>& done) { created += done ? 1 : 0; });
    ASSERT_TRUE(run_until([&] { return created == count; })) << log;
    ASSERT_TRUE(poll_until([&] { return leader_of(count) != 0 && is_quiet(); })) << log;
  }
  Result<void> move(std::uint64_t group, GroupMove move, Duration timeout = 20s, std::uint64_t through = 1) {
    return wait<void>([&](Completion<void> done) { on(through).move(GroupId(group), move, timeout, std::move(done)); });
  }
  Result<void> split(std::uint64_t group, GroupSplit split, std::uint64_t through = 1) {
    return wait<void>([&](Completion<void> done) { on(through).split(GroupId(group), split, 20s, std::move(done)); });
  }
  Result<void> remove(std::uint64_t group, std::uint64_t through = 1) {
    return wait<void>([&](Completion<void> done) { on(through).remove(GroupId(group), 20s, std::move(done)); });
  }

  void begin_add(std::uint64_t id, std::uint64_t group, std::string key, Duration timeout,
                 Completion<std::string> done) {
    const auto target = replica(id, group);
    const auto calls = target ? target->calls() : fail(ErrorCode::stopping, "not here");
    if (!calls) return done(fail(ErrorCode::stopping, calls.error().message));
    (*calls)->submit(std::move(key), timeout, [done = std::move(done)](const Result<Applied>& applied) mutable {
      done(applied ? Result<std::string>(applied->reply) : std::unexpected(applied.error()));
    });
  }
  void begin_get(std::uint64_t id, std::uint64_t group, const std::string& key, Duration timeout,
                 Completion<std::string> done) {
    const auto target = replica(id, group);
    const auto calls = target ? target->calls() : fail(ErrorCode::stopping, "not here");
    if (!calls) return done(std::unexpected(calls.error()));
    const auto value = std::make_shared<std::string>();
    (*calls)->query(
        {.timeout = timeout},
        [&hosted = *target, key, value](ReadPoint) {
          *value = dynamic_cast<const Counters&>(hosted.machine().own()).get(key);
        },
        [value, done = std::move(done)](const Result<void>& ran) mutable {
          done(ran ? Result<std::string>(*value) : std::unexpected(ran.error()));
        });
  }
  // The reply, or the error's code and message.
  std::string add(std::uint64_t id, std::uint64_t group, const std::string& key, Duration timeout = 10s) {
    return text_of(wait<std::string>([&](auto done) { begin_add(id, group, key, timeout, std::move(done)); }));
  }
  std::string get(std::uint64_t id, std::uint64_t group, const std::string& key, Duration timeout = 10s) {
    return text_of(wait<std::string>([&](auto done) { begin_get(id, group, key, timeout, std::move(done)); }));
  }
  std::string add(Remote& client, std::uint64_t group, const std::string& key, Duration timeout = 10s) {
    return text_of(wait<std::string>(
        [&](auto done) { client.call(client::RequestKind::command, group, key, timeout, std::move(done)); }));
  }
  std::string get(Remote& client, std::uint64_t group, const std::string& key) {
    return text_of(wait<std::string>(
        [&](auto done) { client.call(client::RequestKind::read, group, key, 10s, std::move(done)); }));
  }

  std::string log;

 private:
  static std::string address_of(std::uint64_t id) { return fmt::format("10.0.0.{}", id); }
  static std::string text_of(const Result<std::string>& result) {
    return result ? *result : fmt::format("{}: {}", to_string(result.error().code), result.error().message);
  }

  const std::uint64_t seed_;
  const std::size_t threads_;
  sim::Timeline timeline_;
  sim::Clock wires_clock_{timeline_, Instant(), WallTime()};
  sim::SimExecutor wires_{timeline_, wires_clock_, 0};
  net::MemoryFabric fabric_;
  sim::Surroundings surroundings_{timeline_, fabric_,
                                  [this](const std::function<bool()>& ended) { run_until(ended, 10min); }};
  std::deque<Server> servers_;
  std::deque<Remote> remotes_;
};

// The parameter is HostOptions::threads.
class HostsTest : public testing::TestWithParam<std::size_t>, protected VirtualHosts {
 protected:
  explicit HostsTest(net::MemoryFabric::Options network = {}) : VirtualHosts(1, GetParam(), network) {}
  void TearDown() override {
    if (HasFailure()) fmt::print("{}", log.substr(log.size() - std::min<std::size_t>(log.size(), 3000)));
  }
  static std::optional<ErrorCode> code_of(const Result<void>& result) {
    return result ? std::nullopt : std::optional(result.error().code);
  }
  // So that each replica saves two snapshots, and compacts its log.
  void fill(std::uint64_t id, std::uint64_t group) {
    for (int count = 0; count < 12; ++count)
      ASSERT_THAT(add(id, group, "0" + std::string(5000, ' ')), testing::MatchesRegex("[0-9]+"));
  }
};

inline const auto one_thread_and_three = testing::Values(std::size_t{1}, std::size_t{3});

}  // namespace keel::test
