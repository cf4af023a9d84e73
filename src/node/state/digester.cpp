#include "node/state/digester.hpp"

#include "core/wire/checksum.hpp"
#include "node/state/once.hpp"
#include "runtime/machine/catching.hpp"
#include "runtime/machine/session_table.hpp"

namespace keel {
namespace {

constexpr std::size_t digest_piece_bytes = 256u << 10;  // per task

// A state machine's own digest must not use a method number that MachineReport reserves.
std::uint32_t method_of(const StateDigest& digest) {
  return digest.method == MachineReport::hash_of_snapshot ? MachineReport::no_digest : digest.method;
}

}  // namespace

struct MachineDigester::Job {
  Index index;
  Instant begun;
  bool is_asking = false;     // inside `compute_digest`
  bool has_none = false;      // the machine has answered `unsupported` from inside `compute_digest`
  bool is_abandoned = false;  // the machine's result is of no use
  std::unique_ptr<SnapshotSource> source;
  wire::RunningChecksum hash;
};

void MachineDigester::begin(Index index, std::uint32_t format_level, bool may_snapshot) {
  const auto job = job_ = std::make_shared<Job>();
  job->index = index;
  job->begun = executor_.now();
  const auto asked = catching([&] { ask_machine(job, format_level, may_snapshot); });
  if (!asked && job_ == job) finish(MachineReport::no_digest, 0);
  cost_.blocking = executor_.now() - job->begun;
}

void MachineDigester::ask_machine(const std::shared_ptr<Job>& job, std::uint32_t format_level, bool may_snapshot) {
  machine_.use_format_level(format_level);
  job->is_asking = true;
  machine_.compute_digest([this, weak = std::weak_ptr(job)](const Result<StateDigest>& digest) {
    const auto current = weak.lock();
    if (current == nullptr || current != job_) return;
    current->has_none = !digest && digest.error().code == ErrorCode::unsupported && current->is_asking;
    if (current->has_none) return;
    has_own_digest_ = has_own_digest_ || digest.has_value();
    digest && !current->is_abandoned ? finish(method_of(*digest), digest->value) : finish(MachineReport::no_digest, 0);
  });
  job->is_asking = false;
  if (job_ != job || !job->has_none) return;  // the machine may stop the node from inside any call
  if (!may_snapshot) return finish(MachineReport::no_digest, 0);
  if (sessions_ != nullptr) sessions_->omit_cache_once();
  auto source = machine_.snapshot();
  if (job_ != job) return;
  if (!source) return finish(MachineReport::no_digest, 0);
  job->source = std::move(*source);
  read_more();
}

// Each piece is a task of its own, so that the node goes on meanwhile, and the source is not destroyed inside its own
// call.
void MachineDigester::read_more() {
  const auto take = [this, weak = std::weak_ptr(job_)](Result<std::vector<std::byte>> piece) {
    if (weak.expired()) return;
    executor_.post([this, weak, piece = std::move(piece)] {
      if (weak.expired()) return;
      if (!piece) return finish(MachineReport::no_digest, 0);
      if (piece->empty()) return finish(MachineReport::hash_of_snapshot, job_->hash.value());
      job_->hash.add(*piece);
      read_more();
    });
  };
  if (!catching([&] { job_->source->read(digest_piece_bytes, once(take)); })) finish(MachineReport::no_digest, 0);
}

void MachineDigester::finish(std::uint32_t method, std::uint64_t value) {
  const DigestAt digest{job_->index, method, method == MachineReport::no_digest ? 0 : value};
  cost_.total = executor_.now() - job_->begun;
  job_.reset();
  done_(digest);
}

void MachineDigester::abandon() {
  if (holds_snapshot()) return finish(MachineReport::no_digest, 0);
  if (job_ != nullptr) job_->is_abandoned = true;
}

bool MachineDigester::holds_snapshot() const { return job_ != nullptr && job_->source != nullptr; }

DigestAt quick_digest_of(const StateMachine& machine, Index index) {
  // After an exception, a check shows the member as unknown.
  std::optional<StateDigest> digest;
  (void)catching([&] { digest = machine.quick_digest(); });
  return digest ? DigestAt{index, method_of(*digest), digest->value} : DigestAt{.index = index};
}

}  // namespace keel
