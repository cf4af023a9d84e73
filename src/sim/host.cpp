#include "sim/host.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "keel/sim/register_machine.hpp"
#include "keel/storage/file_snapshot_store.hpp"
#include "keel/storage/write_ahead_log.hpp"
#include "runtime/port/function_source.hpp"
#include "sim/machine/users_machine.hpp"

namespace keel::sim {
namespace {

constexpr WallTime wall_epoch{std::chrono::milliseconds(1'700'000'000'000)};

// The events that every run needs. Others are only created if there is a reader.
constexpr EventMask rare_events = bit_of<RoleChanged>() | bit_of<TermChanged>() | bit_of<LeaderChanged>() |
                                  bit_of<CampaignStarted>() | bit_of<SplitVote>() | bit_of<LeaderReady>() |
                                  bit_of<SteppedDown>() | bit_of<EntriesTruncated>() | bit_of<MessageRejected>() |
                                  bit_of<TransferStarted>() | bit_of<TransferEnded>() | bit_of<StorageStalled>() |
                                  bit_of<FetchFailed>() | bit_of<EntriesLost>() | bit_of<JoinedLog>() |
                                  bit_of<LogReplaced>() | bit_of<ProtocolViolation>();

// The monotonic clock starts at a different value after each boot, so that using a time from before a restart fails.
Instant boot_time(Random& random) { return Instant(random.between(std::chrono::hours(1), std::chrono::hours(1000))); }

DiskTiming timing(const WorldOptions& options) {
  return {.write_min = options.sync_latency, .write_max = options.sync_latency + options.sync_jitter};
}

// Shows a gate the commands as they were submitted, without marks.
class MarkStrippingGate final : public AppendGate {
 public:
  explicit MarkStrippingGate(std::unique_ptr<AppendGate> inner) : inner_(std::move(inner)) {}
  Result<void> started(GateHost& host) override { return inner_->started(host); }
  void stopped() override { inner_->stopped(); }
  bool has(const Entry& entry) override { return inner_->has(bare(entry)); }
  void fetch(const Entry& entry, NodeId from, Completion<void> done) override {
    inner_->fetch(bare(entry), from, std::move(done));
  }
  void read(std::string_view name, std::uint64_t offset, std::size_t max_bytes, Completion<DataPiece> done) override {
    inner_->read(name, offset, max_bytes, std::move(done));
  }
  void log_starts_at(Index first) override { inner_->log_starts_at(first); }
  void fetch_for_snapshot(Index snapshot, NodeId member, Completion<void> done) override {
    inner_->fetch_for_snapshot(snapshot, member, std::move(done));
  }
  [[nodiscard]] bool is_in_use() const override { return inner_->is_in_use(); }

 private:
  static Entry bare(const Entry& entry) {
    if (mark_of(entry.payload.bytes()) == 0) return entry;
    return {entry.index, entry.term, entry.kind, Payload::copy_of(unmarked(entry.payload.bytes()))};
  }

  std::unique_ptr<AppendGate> inner_;
};

}  // namespace

// Tells the World what the node's log store finds, when it gets a batch, and when that batch is durable.
class Host::WatchedLog final : public LogStore {
 public:
  explicit WatchedLog(Host& host) : host_(host), inner_(host.make_log()) {}

  Result<Recovered> open() override { return reported(inner_->open()); }
  Result<Recovered> open_corrected() override { return reported(inner_->open_corrected()); }
  Result<Recovered> open_damaged() override {
    Result<Recovered> rest = inner_->open_damaged();
    if (rest) host_.world_.checks().opened_damaged(host_.id_, *rest);
    return rest;
  }
  void write(WriteBatch batch, Completion<void> done) override {
    host_.world_.on_write(host_.id_, batch);
    inner_->write(std::move(batch), [this, done = std::move(done)](Result<void> result) mutable {
      if (result) report_durable();
      done(std::move(result));
    });
  }
  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) override {
    inner_->read(range, max_bytes, std::move(done));
  }
  [[nodiscard]] LogStats stats() const override { return inner_->stats(); }
  void close() override { inner_->close(); }
  [[nodiscard]] bool can_replace() const override { return inner_->can_replace(); }
  void replace(Entry entry, Completion<void> done) override { inner_->replace(std::move(entry), std::move(done)); }

 private:
  Result<Recovered> reported(Result<Recovered> found) {
    if (found) host_.world_.on_opened(host_.id_, *found);
    return found;
  }
  void report_durable() {
    host_.world_.on_durable(host_.id_);
    if (host_.world_.checks().durable(host_.id_).last() > Index()) host_.bootstrapped_ = true;
  }

  Host& host_;
  std::unique_ptr<LogStore> inner_;
};

// Tells the checks which snapshots are durable. Reads sources in small pieces, so that a transfer takes many messages.
class Host::WatchedSnapshots final : public SnapshotStore {
 public:
  explicit WatchedSnapshots(Host& host) : host_(host), inner_(host.make_snapshots()) {}

  Result<FoundSnapshots> open() override {
    Result<FoundSnapshots> found = inner_->open();
    if (found) host_.world_.checks().found(host_.id_, *found);
    return found;
  }
  void save(LogBase base, std::unique_ptr<SnapshotSource> source, Completion<SnapshotInfo> done) override {
    const std::size_t piece_bytes = host_.world_.options_.snapshot_piece_bytes;
    auto pieces =
        std::make_unique<FunctionSource>([source = std::move(source), piece_bytes](std::size_t most, auto got) {
          source->read(std::min(most, piece_bytes), std::move(got));
        });
    inner_->save(std::move(base), std::move(pieces), [this, done = std::move(done)](auto saved) mutable {
      if (saved) host_.world_.checks().saved(host_.id_, *saved);
      done(std::move(saved));
    });
  }
  void read(Index index, std::uint64_t offset, std::size_t max_bytes,
            Completion<std::vector<std::byte>> done) override {
    inner_->read(index, offset, max_bytes, std::move(done));
  }
  void drop(Index index, Completion<void> done) override {
    host_.world_.checks().drops(host_.id_, index);
    inner_->drop(index, std::move(done));
  }
  void limit_reserve(std::uint64_t bytes) override { inner_->limit_reserve(bytes); }
  void close() override { inner_->close(); }

 private:
  Host& host_;
  std::unique_ptr<SnapshotStore> inner_;
};

Host::Host(World& world, NodeId id)
    : world_(world),
      id_(id),
      options_(world.options_.node),
      random_(world.random_.fork(id.value())),
      clock_(world.timeline_, boot_time(random_), wall_epoch),
      executor_(world.timeline_, clock_, static_cast<Owner>(id.value())),
      hardware_(world.timeline_, static_cast<Owner>(id.value()), world.options_.grain),
      media_(random_.next(), timing(world.options_)),
      image_(std::make_shared<LogImage>()),
      snapshot_image_(std::make_shared<SnapshotImage>()) {
  options_.raft.id = id;
  joins_ = world.genesis_.configuration.find(id) == nullptr;
  if (joins_) options_.contacts = world.everyone();
  options_.raft.pre_vote = world.options_.pre_vote;
  options_.raft.check_quorum = world.options_.check_quorum;
  options_.raft.stickiness = world.options_.check_quorum && world.options_.stickiness;
}

Host::~Host() = default;

void Host::renew_disk() {
  media_ = SimMedia(random_.next(), timing(world_.options_));
  image_ = std::make_shared<LogImage>();
  snapshot_image_ = std::make_shared<SnapshotImage>();
  machine_image_ = {};
  bootstrapped_ = false;
  joins_ = true;
  options_.contacts = world_.everyone();
}

std::unique_ptr<LogStore> Host::make_log() {
  if (world_.options_.make_log) return world_.options_.make_log(id_, *disk_, executor_);
  if (world_.options_.log == LogKind::write_ahead) {
    const WriteAheadLogOptions options{.segment_bytes = world_.options_.segment_bytes,
                                       .salt_seed = random_.next(),
                                       .first_segment_bytes = world_.options_.first_segment_bytes};
    return std::make_unique<WriteAheadLog>(*disk_, executor_, options,
                                           LogIdentity{world_.genesis_.cluster_id(), options_.raft.group, id_});
  }
  auto store = std::make_unique<MemoryLogStore>(hardware_, image_);
  store->set_latency(world_.options_.sync_latency);
  return store;
}

std::unique_ptr<SnapshotStore> Host::make_snapshots() {
  if (world_.options_.log == LogKind::write_ahead) {
    const LogIdentity owner{world_.genesis_.cluster_id(), options_.raft.group, id_};
    const FileSnapshotOptions options{.part_bytes = world_.options_.snapshot_part_bytes,
                                      .reserve_bytes = options_.min_free_bytes};
    return std::make_unique<FileSnapshotStore>(*disk_, executor_, owner, options);
  }
  auto store = std::make_unique<MemorySnapshotStore>(hardware_, snapshot_image_);
  store->set_latency(world_.options_.sync_latency);
  return store;
}

// A store can be opened only once, so each start creates new ones.
void Host::make_stores() {
  log_ = std::make_unique<WatchedLog>(*this);
  snapshots_ = std::make_unique<WatchedSnapshots>(*this);
}

// A node with an empty log bootstraps or joins. If its log has had a durable entry before, the contents were lost, and
// the node does neither. Notes alone do not count, because a joining node writes them before its first entry.
Result<std::unique_ptr<Node>> Host::start_node() {
  Transport& network = world_.network_.transport(id_);
  if (world_.options_.make_transport) transport_ = world_.options_.make_transport(id_, network, executor_);
  Transport& transport = transport_ != nullptr ? *transport_ : network;
  StateMachine& machine = slow_machine_ != nullptr ? static_cast<StateMachine&>(*slow_machine_) : *machine_;
  auto gate = world_.options_.make_gate ? world_.options_.make_gate(id_) : nullptr;
  gate_ = gate == nullptr ? nullptr : std::make_unique<MarkStrippingGate>(std::move(gate));
  const auto pilot = [&] { return Pilot{transport, *log_, machine, snapshots_.get(), this, gate_.get()}; };
  if (joins_) options_.internal.asks_to_join = true;
  make_stores();
  auto node = Node::start(options_, pilot(), executor_);
  const bool first = !node && node.error().code == ErrorCode::not_found && !bootstrapped_;
  if (!first) return node;
  make_stores();
  return joins_ ? Node::join(world_.genesis_, options_, pilot(), executor_)
                : Node::bootstrap(world_.genesis_, options_, pilot(), executor_);
}

void Host::make_machine() {
  const auto applied = std::bind_front(&World::on_applied, &world_, id_);
  const auto reached = [this](Index up_to, StateMachine& inner) {
    if (const auto* state = dynamic_cast<const Digestible*>(&without_sessions(inner)))
      world_.checks_.reached(id_, up_to, state->digest());
  };
  const auto make = [&] {
    auto machine = world_.options_.machine ? world_.options_.machine(id_) : std::make_unique<RegisterMachine>();
    return std::make_unique<WatchedMachine>(std::move(machine), WatchedMachine::Watcher{applied, reached});
  };
  machine_ = make();
  const bool keeps = world_.options_.durable_machine;
  if (keeps && machine_image_.applied() > Index() && machine_->applied() == Index()) {
    if (machine_image_.load_into(*machine_)) {
      ++machine_counts_.kept;
    } else {
      machine_image_ = {};
      machine_ = make();
    }
  }
  if (!keeps && world_.options_.machine_latency <= Duration(0)) return;
  slow_machine_ =
      std::make_unique<SlowMachine>(*machine_, keeps ? &machine_image_ : nullptr, world_.timeline_, owner(),
                                    world_.options_.machine_latency, Random(random_.next()), machine_counts_);
}

Result<void> Host::start() {
  KEEL_ASSERT(!up(), "a process starts once");
  clock_.reboot(boot_time(random_));
  disk_ = std::make_unique<SimDisk>(hardware_, media_);
  make_machine();
  options_.raft.seed = random_.next();
  failed_ = false;
  world_.network_.up(id_, owner());
  auto node = start_node();
  if (!node) {
    die();
    return std::unexpected(node.error());
  }
  node_ = std::move(*node);
  world_.touch(id_);
  return {};
}

void Host::crash() {
  if (!up()) return;
  if (slow_machine_ != nullptr) slow_machine_->crash();
  if (machine_image_.crash(random_)) ++machine_counts_.lost;
  disk_->crash();
  die();
}

void Host::stop() {
  if (!up()) return;
  node_->stop();
  if (slow_machine_ != nullptr) slow_machine_->stop();
  machine_image_.sync();
  log_->close();
  disk_->stop();
  die();
}

// The process has died, and none of its events will run.
void Host::die() {
  world_.process_gone(id_);
  world_.network_.down(id_);
  node_.reset();
  gate_.reset();
  transport_.reset();
  slow_machine_.reset();
  machine_.reset();
  snapshots_.reset();
  log_.reset();
  disk_.reset();
  executor_.drop();
  paused_ = false;
}

void Host::pause() {
  if (!up() || paused_) return;
  paused_ = true;
  executor_.pause();
  world_.network_.pause(id_);
}

// Received messages may be handled before or after completed writes and timers: their order is not defined.
void Host::resume() {
  if (!up() || !paused_) return;
  paused_ = false;
  const bool messages_first = random_.chance(0.5);
  if (messages_first) world_.network_.resume(id_);
  executor_.resume();
  if (!messages_first) world_.network_.resume(id_);
}

EventMask Host::wants() const { return world_.options_.keep_events || world_.tracing() ? all_events : rare_events; }

EventMask Host::rare() { return rare_events; }

bool Host::is_rare(const Event& event) {
  const auto* protocol = std::get_if<RaftEvent>(&event.what);
  return protocol == nullptr || ((EventMask{1} << protocol->index()) & rare_events) != 0;
}

void Host::on_event(const Event& event) {
  if (std::holds_alternative<NodeFailed>(event.what)) failed_ = true;
  if (world_.options_.keep_events) events.push_back(event);
  world_.on_event(id_, event, node_ == nullptr ? nullptr : &node_->raft());
}

}  // namespace keel::sim
