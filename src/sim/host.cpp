#include "sim/host.hpp"

#include "keel/base/assert.hpp"
#include "keel/sim/register_machine.hpp"
#include "keel/storage/file_snapshot_store.hpp"
#include "keel/storage/write_ahead_log.hpp"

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
  DiskTiming timing;
  timing.write_min = options.sync_latency;
  timing.write_max = options.sync_latency + options.sync_jitter;
  return timing;
}

}  // namespace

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
  World& world = world_;
  const NodeId id = id_;
  log_ = std::make_unique<WatchedLog>(
      make_log(), WatchedLog::Watcher{[&world, id](const Recovered& found) { world.on_opened(id, found); },
                                      [&world, id](const Recovered& rest) { world.checks_.opened_damaged(id, rest); },
                                      [&world, id](const WriteBatch& batch) { world.on_write(id, batch); },
                                      [this] {
                                        world_.on_durable(id_);
                                        if (world_.checks_.durable(id_).last() > Index()) bootstrapped_ = true;
                                      }});
  snapshots_ = std::make_unique<WatchedSnapshots>(
      make_snapshots(), world_.options_.snapshot_piece_bytes,
      WatchedSnapshots::Watcher{[&world, id](const FoundSnapshots& found) { world.checks_.found(id, found); },
                                [&world, id](const SnapshotInfo& info) { world.checks_.saved(id, info); },
                                [&world, id](Index index) { world.checks_.drops(id, index); }});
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
  if (joins_) options_.asks_to_join = true;
  make_stores();
  auto node = Node::start(options_, pilot(), executor_);
  const bool first = !node && node.error().code == ErrorCode::not_found && !bootstrapped_;
  if (!first) return node;
  make_stores();
  return joins_ ? Node::join(world_.genesis_, options_, pilot(), executor_)
                : Node::bootstrap(world_.genesis_, options_, pilot(), executor_);
}

void Host::make_machine() {
  const auto make = [this] {
    auto machine = world_.options_.machine ? world_.options_.machine(id_) : std::make_unique<RegisterMachine>();
    return std::make_unique<WatchedMachine>(
        std::move(machine),
        WatchedMachine::Watcher{[&world = world_, id = id_](const Command& command, std::string_view reply) {
                                  world.on_applied(id, command, reply);
                                },
                                [&world = world_, id = id_](Index up_to, StateMachine& inner) {
                                  const auto* state = dynamic_cast<const Digestible*>(&inner);
                                  if (state != nullptr) world.checks_.reached(id, up_to, state->digest());
                                }});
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
