// Uses the parts of 0.2.0 that have since got other bases, fields, overloads or defaults. None may cause a warning.
#include "keel/base/assert.hpp"
#include "keel/node/restore.hpp"
#include "keel/port/session_machine.hpp"
#include "keel/port/speculative_machine.hpp"
#include "keel/sim/world.hpp"
#include "keel/storage/data_directory.hpp"
#include "keel/wire/handshake.hpp"

#define CHECK(condition) KEEL_ASSERT(condition, "it held in 0.2.0")

using namespace keel;

namespace {

class NoSnapshots final : public SnapshotStore {
 public:
  Result<FoundSnapshots> open() override { return FoundSnapshots{{}, {"damaged"}}; }
  void save(LogBase, std::unique_ptr<SnapshotSource>, Completion<SnapshotInfo>) override {}
  void read(Index, std::uint64_t, std::size_t, Completion<std::vector<std::byte>>) override {}
  void drop(Index, Completion<void>) override {}
  void close() override {}
};

struct Truncations final : SimpleMachine {
  Reply execute(const Command&) override { return {}; }
  void truncated(IndexRange) override { ++count; }
  int count = 0;
};

void values() {
  const NodeOptions options{.raft = {.id = NodeId(1), .seed = 5}, .min_free_bytes = 9, .let_time_go_back = true};
  CHECK(options.min_free_bytes == 9 && options.raft.seed == 5 && options.raft.seed == Seed(5));
  const LogStats stats{.first = Index(1), .last = Index(), .free_bytes = 3, .left = 4};
  CHECK(LogStats(stats).free_bytes == 3 && (StorageFull{true, 6}.free_bytes == 6));
  const DirectoryIdentity identity{ClusterId(1), "name", GroupId(), NodeId(2)};
  const wire::Hello hello{
      .cluster = identity.cluster, .cluster_name = "name", .node = identity.node, .expects = {}, .member_data = "data"};
  CHECK(wire::decode_hello(wire::encode(hello)) == hello);
  const wire::Hello listed{ClusterId(1), "name", NodeId(2), nobody, 1, 1, false, {}, "data"};
  const wire::Hello longer{ClusterId(1), "name", NodeId(2), nobody, 1, 1, false, {}, std::string("data"), "host:1"};
  CHECK(listed == hello && longer.member_data == "data" && longer.address == "host:1");

  const Genesis made = make_genesis("name", {{.id = NodeId(1)}});
  const auto genesis = std::make_shared<Genesis>(Genesis{"name", made.configuration, 1});
  CHECK(*genesis == made);
  const LogBase base{{Term(2), Index(7)}, WallTime(), genesis, std::make_shared<Configuration>(made.configuration)};
  CHECK(first_write_of_restored(base, 1, 2).reset_to->position == base.position);
}

void parts() {
  NoSnapshots snapshots;
  CHECK(static_cast<SnapshotStore&>(snapshots).open()->damaged.size() == 1);
  Truncations inner;
  SessionMachine(inner).truncated({Index(1), Index(2)});
  CHECK(inner.count == 1);
  static_assert(std::is_convertible_v<SessionMachine*, StateMachine*>);
  static_assert(std::is_convertible_v<SpeculativeMachine*, SimpleMachine*>);
}

void scripts() {
  sim::World world;
  const NodeId leader = world.elect();
  const auto query = [](StateMachine&) { return "value"; };
  const sim::SubmittedRead usual = world.read_async(leader, {}, query);
  const sim::SubmittedRead local = world.read_async(leader, {ReadLevel::local}, query);
  world.settle();
  CHECK(usual.value() == "value" && local.value() == "value");
}

}  // namespace

int main() {
  values();
  parts();
  scripts();
}
