// Whole hosts with their groups, on virtual time.
#pragma once

#include <algorithm>
#include <deque>
#include <memory>
#include <ranges>
#include <string>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>

#include "damaged_media.hpp"
#include "key_counters.hpp"
#include "server/group/invitation.hpp"
#include "sim/groups/group_client.hpp"
#include "sim/groups/host_farm.hpp"

namespace keel::test {

using namespace std::chrono_literals;

class VirtualHosts : public sim::HostFarm {
 public:
  using Remote = sim::GroupClient;

  explicit VirtualHosts(std::uint64_t seed = 1, std::size_t threads = 1, net::MemoryFabric::Options network = {})
      : HostFarm(seed, [this, threads](HostOptions& options) { complete(options, threads); }, network), seed_(seed) {}
  ~VirtualHosts() { stop_everything(); }
  VirtualHosts(const VirtualHosts&) = delete;
  VirtualHosts& operator=(const VirtualHosts&) = delete;

  void stop_everything() {
    remotes_.clear();
    kill_all();
  }

  void found(std::uint64_t size, const Tune& change = {}) {
    const auto founded = try_found(size, change);
    ASSERT_TRUE(founded) << founded.error().message;
  }
  // It knows all hosts.
  Remote& add_client(bool exactly_once) {
    std::vector<std::string> addresses;
    for (std::uint64_t id = 1; id <= size(); ++id)
      addresses.push_back(server(id).options.clients.listen);
    const std::uint64_t id = 200 + remotes_.size();
    return remotes_.emplace_back(sim::Computer(environment(), address_of(id), sim::Random(seed_ + id)), addresses,
                                 exactly_once);
  }
  // With an empty disk, through the others.
  void join(std::uint64_t id) {
    lose_disk(id);
    start(id);
  }
  void start(std::uint64_t id) {
    const auto opened = try_start(id);
    ASSERT_TRUE(opened) << opened.error().message;
  }
  bool is_quiet() {
    return std::ranges::all_of(std::views::iota(std::uint64_t{1}, size() + 1),
                               [this](std::uint64_t id) { return !is_up(id) || list(id, {.limit = 0}).awake == 0; });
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
  void complete(HostOptions& options, std::size_t threads) {
    options.make_machine = [](const GroupInfo&) { return std::make_unique<Counters>(); };
    options.log = [this, id = options.id](const LogLine& line) {
      log += fmt::format("{:.3f} host {}: {}\n", std::chrono::duration<double>(now().time_since_epoch()).count(), id,
                         line.text);
    };
    options.threads = threads;
    options.clients = {.listen = address_of(options.id) + ":7201", .token_file = "token"};
    options.answer = [](const GroupInfo&, const StateMachine& machine, std::string_view key) {
      return dynamic_cast<const Counters&>(machine).get(std::string(key));
    };
  }
  static std::string text_of(const Result<std::string>& result) {
    return result ? *result : fmt::format("{}: {}", to_string(result.error().code), result.error().message);
  }

  const std::uint64_t seed_;
  std::deque<Remote> remotes_;
};

// Flips a bit of the text, or so many bytes before it. Returns in how many files the text is.
inline int flip_first(sim::SimMedia& media, std::string_view text, std::uint64_t before = 0) {
  drop_parity(media);
  int flipped = 0;
  for (const std::string& file : media.files()) {
    const auto bytes = media.contents(file);
    const auto found = std::ranges::search(bytes, multi::bytes_in(text));
    if (!found.empty())
      media.flip(file, static_cast<std::uint64_t>(found.begin() - bytes.begin()) - before, 0), ++flipped;
  }
  return flipped;
}

// The parameter is HostOptions::threads.
class HostsTest : public testing::TestWithParam<std::size_t>, protected VirtualHosts {
 protected:
  explicit HostsTest(net::MemoryFabric::Options network = {}) : VirtualHosts(1, GetParam(), network) {}
  // A host that stops may still call its machines, and those refer to members of the derived fixtures.
  void TearDown() override {
    stop_everything();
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
