// Uses the names of 0.1.0 that later releases have changed, and checks that each still does its job.
#include "keel/storage/admission.hpp"
// The others follow, because that header keeps their deprecations from being errors.
#include <filesystem>
#include <fstream>
#include <iostream>
#include <set>

#include "keel/asio/tcp_transport.hpp"
#include "keel/base/assert.hpp"
#include "keel/raft/invariants.hpp"
#include "keel/sim/profile.hpp"
#include "keel/sim/random_run.hpp"
#include "keel/sim/register_machine.hpp"
#include "keel/sim/trace_merge.hpp"
#include "keel/sim/world.hpp"
#include "keel/storage/memory_log_store.hpp"
#include "keel/storage/posix_disk.hpp"
#include "keel/storage/write_ahead_log.hpp"
#include "keel/transport/in_process.hpp"
#include "own_parts.hpp"

#define CHECK(condition) KEEL_ASSERT(condition, "it held in 0.1.0")

using namespace keel;
using namespace std::chrono_literals;

namespace {

const Genesis pair_of_nodes = make_genesis("old", {{.id = NodeId(1)}, {.id = NodeId(2)}}, 5s);

void options() {
  NodeOptions options;
  CHECK(options.min_room == 4u << 20);
  options = {.raft = {.id = NodeId(1)}, .max_apply_entries = 7, .min_room = 9};
  CHECK(options.min_room == 9);
  options.raft.seed = 40;
  options.raft.seed += 1;
  const std::uint64_t seed = ++options.raft.seed;
  CHECK(seed == 42 && options.raft.seed == 42 && options.raft.seed + 1 == 43);
  CHECK(WriteAheadLogOptions{.salt_seed = SaltSeed(3)}.salt_seed.drawn == 3);
  CHECK(pair_of_nodes.max_promise == 5s && decode_genesis(encode(pair_of_nodes).bytes()) == pair_of_nodes);
  CHECK(RaftOptions().seed != RaftOptions().seed);  // the one difference: 0.1.0 had an unsafe constant
}

void core() {
  Raft raft = Raft::bootstrap({.id = NodeId(1)}, pair_of_nodes, Instant()).value();
  CHECK(raft.cluster().someone_can_win([](NodeId) { return nobody; }));
  CHECK(!raft.cluster().someone_can_win([](NodeId voter) { return voter; }));
  CHECK(raft.configurations().genesis()->cluster_name == "old");
  Configurations(raft.configurations()).committed(Index(1));
  const Message reply{.group = {}, .from = NodeId(2), .to = NodeId(1), .term = Term(1), .body = HeartbeatReply{}};
  CHECK(!check_said(raft, reply, raft, {}));
  CHECK(static_cast<int>(RejectReason::stranger) == 1);

  WriteQueue writes;
  writes.save({.term = Term(2)});
  CHECK(writes.has_gathered());
  const Write write = writes.issue(Instant(1s)).value();
  CHECK(writes.oldest_issued() == Instant(1s) && writes.on_their_way().size() == 1);
  writes.written(write.id);
  writes.reuse(write.batch.entries);
  CHECK(writes.on_their_way().empty());
}

void scripts() {
  sim::World world({.node = {.raft = {.election_timeout = 900ms}}});
  const sim::Who leader = world.elect();
  world.hold(sim::Messages::of<AppendRequest>().behind(world.raft(leader).log().last().index));
  const sim::Submitted set = world.submit_async(leader, "x=1");
  world.run_for(10ms);
  CHECK(!set.answered() && !world.checks().applied_digest(set.index()));
  world.release();
  world.run_until(set.is_answered() && sim::all_alike());
  CHECK(world.checks().applied_digest(set.index()));
  CHECK(world.node(leader).status().log.room > 1u << 20);
  CHECK(
      sim::looks_like({}, {}) &&
      !sim::looks_like({}, {.id = {}, .up = true, .term = {}, .commit = {}, .last = {}, .stable = {}, .applied = {}}));

  const auto x = [](StateMachine& machine) { return dynamic_cast<sim::RegisterMachine&>(machine).get("x"); };
  const sim::Who follower = world.some_follower();
  world.network().isolate(follower);
  const sim::Asked local = world.read_async(follower, ReadLevel::local, x);
  const sim::Asked hasty = world.read_async(follower, ReadLevel::linearizable, x, 5ms);
  const sim::Asked posted = world.post_read(leader, ReadLevel::linearizable, x, std::nullopt, [] {});
  std::optional<Result<Index>> read;
  world.node(follower).read(ReadLevel::linearizable, world.clock(follower).now() + 5ms,
                            [&](Result<Index> result) { read = result; });
  world.run_for(50ms);
  CHECK(local.value() == "1" && posted.value() == "1" && hasty.error() == ErrorCode::timed_out);
  CHECK(read && !*read && read->error().code == ErrorCode::timed_out);
}

void traces() {
  const std::vector<std::string> files{"run.jsonl"};
  std::ofstream(files[0]) << R"({"kind":"begin","schema":1,"title":"run"})" << "\n"
                          << R"({"at":1,"kind":"life","node":1,"type":"start"})" << "\n{\"at\":2,\"ki";
  std::FILE* out = std::tmpfile();
  const sim::MergedTrace merged = sim::merge_traces(files, out, sim::TraceFormat::json).value();
  std::fclose(out);
  CHECK(merged.events == 1 && merged.unreadable == 1 && sim::max_merged_bytes == 1u << 30);
}

void own_log() {
  std::map<NodeId, KeptLog> logs;
  const auto make_log = [&](NodeId id, Disk&, Executor& executor) {
    return std::make_unique<OwnLog>(logs[id], executor);
  };
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    logs.clear();
    const sim::RunReport report = sim::run_seed(seed, *sim::find_profile("crash"), {.make_log = make_log});
    if (report.failed) std::cerr << report.text << "\n";
    CHECK(!report.failed);
  }

  logs.clear();
  logs[NodeId(1)].room = 1000;
  sim::World world({.nodes = 1, .node = {.raft = {}, .min_room = 500}, .make_log = make_log});
  world.checks().expect(NodeId(1), sim::Trouble::storage_full);
  CHECK(world.submit("x=1").ok());
  logs[NodeId(1)].room = 400;
  CHECK(world.submit("x=2").error() == ErrorCode::overloaded);
  for (const StorageFull& event : world.events_of<StorageFull>(1))
    CHECK(event.room <= 400 && event.room > 0);
}

void own_disk_and_snapshots() {
  std::deque<OwnDisk> disks;
  const ClusterId cluster = sim::World().raft(1).genesis()->cluster_id();
  sim::World world({.make_log = [&](NodeId id, Disk& disk, Executor& executor) {
    return std::make_unique<WriteAheadLog>(disks.emplace_back(disk), executor,
                                           WriteAheadLogOptions{.segment_bytes = 64u << 10, .salt_seed = disks.size()},
                                           LogIdentity{cluster, GroupId(), id});
  }});
  CHECK(world.submit("x=1").ok());

  boost::asio::io_context loop;
  AsioExecutor executor(loop);
  Exchange exchange;
  InProcessTransport transport(exchange, NodeId(1), executor);
  MemoryLogStore log(executor);
  sim::RegisterMachine machine;
  OwnSnapshots snapshots;
  const auto node =
      Node::bootstrap(pair_of_nodes, {.raft = {.id = NodeId(1)}}, {transport, log, machine, &snapshots}, executor);
  CHECK(!node && node.error().code == ErrorCode::unsupported);
}

void directory() {
  boost::asio::io_context loop;
  AsioExecutor executor(loop);
  std::filesystem::remove_all("directory");
  const auto disk = PosixDisk::open("directory", executor).value();
  CHECK(open_data_directory(*disk, {ClusterId(1), "old", GroupId(), NodeId(1), Incarnation(7)}));
  const auto again = open_data_directory(*disk, {ClusterId(1), "old", GroupId(), NodeId(1), Incarnation(8)});
  CHECK(again->incarnation == Incarnation(7));

  PeerBook book = PeerBook::open(*disk).value();
  Raft raft = Raft::bootstrap({.id = NodeId(1)}, pair_of_nodes, Instant()).value();
  CHECK(admit(raft, book, NodeId(2), Incarnation(5)).error().code == ErrorCode::not_found);
  Output output;
  raft.take_output(output);
  raft.written(output.write->id);
  CHECK(admit(raft, book, NodeId(3), Incarnation(5)).error().code == ErrorCode::wrong_node);
  CHECK(admit(raft, book, NodeId(2), Incarnation(5)));

  book = PeerBook::open(*disk).value();
  CHECK(book.peers().size() == 1 && book.peers().size() < PeerBook::max_peers);
  CHECK(book.admit(NodeId(2), Incarnation(6)).error().code == ErrorCode::wrong_incarnation);
  CHECK(book.forget(NodeId(2)) && !book.forget(NodeId(2)) && book.admit(NodeId(2), Incarnation(6)));
}

// Node 1 dials node 2, which refuses it.
void tcp() {
  boost::asio::io_context loop;
  AsioExecutor executor(loop);
  Incarnation seen;
  std::optional<Error> refusal;
  std::set<std::string> levels;
  const auto options_of = [&](std::uint64_t id) {
    return TcpOptions{.self = {.cluster = ClusterId(1),
                               .cluster_name = "old",
                               .node = NodeId(id),
                               .expects = nobody,
                               .incarnation = Incarnation(10 + id),
                               .member_data = {}},
                      .admit = [&](const wire::Hello& peer) -> Result<void> {
                        seen = peer.incarnation;
                        return fail(ErrorCode::wrong_incarnation, "not you");
                      },
                      .refused_by = [&](NodeId peer, const Error& why) { refusal = peer == NodeId(2) ? why : Error(); },
                      .log =
                          [&](TcpLogLevel level, std::string_view) {
                            switch (level) {  // NOLINT(bugprone-switch-missing-default-case)
                              case TcpLogLevel::info: levels.insert("info"); break;
                              case TcpLogLevel::warning: levels.insert(level == TcpLogLevel::warning ? "warning" : "");
                            }
                          },
                      .max_connections = 8,
                      .handshake_timeout = 5s,
                      .unacknowledged_timeout = 5s,
                      .min_backoff = 10ms,
                      .max_backoff = 20ms,
                      .seed = id};
  };
  TcpTransport one(executor, options_of(1));
  TcpTransport two(executor, options_of(2));
  CHECK(two.listen("127.0.0.1:0"));
  const std::vector<Member> members{{.id = NodeId(1)}, {.id = NodeId(2), .address = two.listening_at()}};
  one.members(GroupId(), members);
  while (!refusal)
    loop.run_one();
  CHECK(seen == Incarnation(11) && refusal->code == ErrorCode::wrong_incarnation && refusal->message == "not you");
  CHECK(levels.contains("warning"));
}

}  // namespace

int main() {
  for (const auto check : {options, core, scripts, traces, own_log, own_disk_and_snapshots, directory, tcp})
    check();
}
