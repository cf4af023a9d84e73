#include "sim/slow_machine.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/byte_text.hpp"
#include "keel/port/snapshot_source.hpp"
#include "runtime/port/function_source.hpp"

namespace keel::sim {
namespace {

// The probabilities that a batch is applied at once, and that the image is synced after a batch.
constexpr double at_once = 0.3;
constexpr double synced = 0.05;
constexpr Duration longest_call_for_one_timer = std::chrono::milliseconds(2);

}  // namespace

void MachineImage::add(std::span<const Command> commands, Index up_to, Random& random) {
  Batch batch{up_to, {}};
  for (const Command& command : commands) {
    batch.commands.push_back({command, std::string(command.text())});
    batch.commands.back().command.context = nullptr;
    batch.commands.back().command.timer_id = {};
    batch.commands.back().command.timers = nullptr;  // the timer table is destroyed with the node
  }
  batches_.push_back(std::move(batch));
  if (random.chance(synced)) sync();
}

void MachineImage::restored(Index index, std::string snapshot) {
  restored_at_ = index;
  snapshot_ = std::move(snapshot);
  batches_.clear();
  synced_ = 0;
}

bool MachineImage::crash(Random& random) {
  const std::size_t before = batches_.size();
  synced_ = random.between(synced_, before);
  batches_.resize(synced_);
  return synced_ < before;
}

bool MachineImage::load_into(WatchedMachine& machine) const {
  if (restored_at_ > Index()) {
    const auto loaded = std::make_shared<bool>(false);
    machine.restore(make_snapshot_source([left = snapshot_]() mutable { return std::exchange(left, {}); }),
                    restored_at_, [loaded](const Result<void>& restored) { *loaded = restored.has_value(); });
    if (!*loaded) return false;
  }
  std::vector<Command> commands;
  for (const Batch& batch : batches_) {
    for (const Stored& stored : batch.commands) {
      commands.push_back(stored.command);
      commands.back().bytes = as_bytes(stored.bytes);
    }
  }
  return commands.empty() || machine.load(commands, applied());
}

SlowMachine::SlowMachine(WatchedMachine& inner, MachineImage* image, Timeline& timeline, Owner owner, Duration latency,
                         Random random, MachineCounts& counts)
    : ForwardingMachine(inner),
      image_(image),
      timeline_(timeline),
      owner_(owner),
      latency_(latency),
      random_(random),
      counts_(counts) {}

Index SlowMachine::applied() {
  const Index own = inner().applied();
  return own > Index() || image_ == nullptr ? own : image_->applied();
}

void SlowMachine::apply(std::span<Command> commands, Index up_to, Completion<Replies> done) {
  KEEL_ASSERT(!work_, "at most one batch is outstanding");
  work_.emplace(commands, up_to, std::move(done));
  if (latency_ <= Duration(0) || random_.chance(at_once)) return finish();
  ++counts_.late;
  // A machine that takes no batches of timers gets one call per timer. These calls must be short, or replaying a long
  // log would take too long.
  const bool is_one_of_many = !commands.empty() && commands.front().is_timer() && !takes_timer_batches();
  const Duration longest = is_one_of_many ? std::min(latency_, longest_call_for_one_timer) : latency_;
  timeline_.post(owner_, timeline_.now() + random_.between(Duration(1), longest), [this] { finish(); });
}

// The state changes only now, so that a read that does not wait for the batch returns stale data.
void SlowMachine::finish() {
  if (!work_ || std::exchange(work_->has_begun, true)) return;
  try {
    inner().apply(work_->commands, work_->up_to, [this](Result<Replies> replies) { answer(std::move(replies)); });
  } catch (const std::exception& e) {
    answer(fail(ErrorCode::failed, std::string("the state machine threw: ") + e.what()));
  }
}

void SlowMachine::answer(Result<Replies> replies) {
  Work work = std::move(*work_);
  work_.reset();
  if (replies && image_ != nullptr) image_->add(work.commands, work.up_to, random_);
  work.done(std::move(replies));
}

// A restore gets no extra delay, because reading the snapshot takes time already. The persistent state changes
// atomically at the end.
void SlowMachine::restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) {
  KEEL_ASSERT(!work_, "a machine is restored between two batches");
  const auto copy = std::make_shared<std::string>();
  auto read_and_copy = [source = std::move(source), copy](std::size_t most, Completion<std::vector<std::byte>> got) {
    source->read(most, [copy, got = std::move(got)](Result<std::vector<std::byte>> piece) mutable {
      if (piece) copy->append(as_text(*piece));
      got(std::move(piece));
    });
  };
  inner().restore(std::make_unique<FunctionSource>(std::move(read_and_copy)), index,
                  [this, index, copy, done = std::move(done)](Result<void> restored) mutable {
                    if (restored && image_ != nullptr) image_->restored(index, std::move(*copy));
                    done(std::move(restored));
                  });
}

void SlowMachine::compute_digest(Completion<StateDigest> done) {
  inner().compute_digest([this, done = std::move(done)](Result<StateDigest> digest) mutable {
    if (!digest || latency_ <= Duration(0)) return done(std::move(digest));
    timeline_.post(owner_, timeline_.now() + random_.between(Duration(1), latency_),
                   [digest = *digest, done = std::move(done)]() mutable { done(digest); });
  });
}

void SlowMachine::use_node_executor(Executor* executor) {
  if (executor == nullptr && work_ && !work_->has_begun) {
    for (Command& command : work_->commands)
      command.timers = nullptr;
    if ((image_ == nullptr && state_is_in_memory()) || durable_part() != nullptr) {
      ++counts_.cut_short;
      work_.reset();
    }
  }
  inner().use_node_executor(executor);
}

void SlowMachine::stop() {
  if (!work_) return;
  ++counts_.cut_short;
  finish();
}

void SlowMachine::crash() {
  if (!work_) return;
  ++counts_.cut_short;
  work_->done = [](const Result<Replies>&) {};
  if (random_.chance(0.5)) finish();
  if (work_) work_->has_begun = true;  // keeps `finish` from applying the batch later
}

}  // namespace keel::sim
