#include "hosts/replicas/checkpoint_machine.hpp"

#include <utility>
#include <vector>

#include "keel/port/snapshot_source.hpp"
#include "node/state/call_machine.hpp"
#include "runtime/machine/catching.hpp"
#include "runtime/port/function_source.hpp"
#include "stores/storage/snapshot/source_piece.hpp"

namespace keel::multi {
namespace {

constexpr Duration wait_for_readers = std::chrono::milliseconds(5);

}  // namespace

Result<std::unique_ptr<SnapshotSource>> CheckpointMachine::snapshot() {
  if (child_ != nullptr) return std::move(child_);
  auto source = inner().snapshot();
  if (!source || *source == nullptr) return source;
  return std::make_unique<FunctionSource>(
      [reader = readers_, source = std::move(*source)](std::size_t max_bytes, FunctionSource::Done done) {
        source->read(max_bytes, std::move(done));
      });
}

void CheckpointMachine::compute_digest(Completion<StateDigest> done) {
  inner().compute_digest(
      [reader = std::shared_ptr<void>(readers_), done = std::move(done)](Result<StateDigest> digest) mutable {
        reader.reset();
        done(std::move(digest));
      });
}

// The machine may have stopped the node from inside a call, so the checkpoint stays.
void CheckpointMachine::use_node_executor(Executor* executor) {
  executor_ = executor;
  inner().use_node_executor(executor);
}

void CheckpointMachine::after_readers(Task then) {
  if (executor_ == nullptr) return;
  if (readers_.use_count() == 1) return then();
  waiting_ = std::make_shared<Task>(std::move(then));
  executor_->at(executor_->now() + wait_for_readers, [this, weak = std::weak_ptr(waiting_)] {
    if (!weak.expired()) after_readers(std::move(*std::exchange(waiting_, nullptr)));
  });
}

void CheckpointMachine::take_checkpoint(Task then) {
  checkpoint_ = std::make_shared<Checkpoint>(Checkpoint{std::move(then)});
  after_readers([this] { begin_reading(); });
}

void CheckpointMachine::begin_reading() {
  auto source = call_machine<std::unique_ptr<SnapshotSource>>([this] { return inner().snapshot(); });
  if (!source) return end_reading(std::unexpected(source.error()));
  checkpoint_->source = std::move(*source);
  read_more();
}

void CheckpointMachine::read_more() {
  if (executor_ == nullptr) return;
  const auto take = [this, weak = std::weak_ptr(checkpoint_)](const Result<std::vector<std::byte>>& piece) {
    if (weak.expired() || checkpoint_->source == nullptr) return;
    if (!piece) return end_reading(std::unexpected(piece.error()));
    if (piece->empty()) return end_reading({});
    checkpoint_->pieces->emplace_back(reinterpret_cast<const char*>(piece->data()), piece->size());
    read_more();
  };
  const auto begun = catching([&] { read_piece(*executor_, *checkpoint_->source, source_piece_bytes, take); });
  if (!begun) end_reading(begun);
}

void CheckpointMachine::end_reading(const Result<void>& result) {
  checkpoint_->source.reset();
  if (!result) checkpoint_->pieces = std::unexpected(result.error());
  if (executor_ != nullptr) std::exchange(checkpoint_->then, nullptr)();
}

void CheckpointMachine::roll_back(Index index, Completion<void> done) {
  const std::shared_ptr<Checkpoint> kept = std::exchange(checkpoint_, nullptr);
  if (kept == nullptr) return done(fail(ErrorCode::failed, "the earlier state was not kept"));
  if (!kept->pieces) return done(std::unexpected(kept->pieces.error()));
  auto source = make_snapshot_source([kept] {
    if (kept->pieces->empty()) return std::string();
    std::string next = std::move(kept->pieces->front());
    kept->pieces->pop_front();
    return next;
  });
  inner().restore(std::move(source), index, std::move(done));
}

}  // namespace keel::multi
