#include "hosts/ranges/range_machine.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/try.hpp"

namespace keel::multi {
namespace {

using RangePiece = std::vector<std::byte>;

constexpr std::size_t loaded_at_once = 256u << 10;
// A range is measured again after this fraction of RangeOptions::split_bytes, or of its own larger size, was written to it.
constexpr std::uint64_t measure_divisor = 8;

}  // namespace

// The view is made in order with the commands. Its pieces are read on the thread for scans.
class RangeMachine::Source final : public SnapshotSource {
 public:
  Source(RangeLane& lane, GroupId group, const std::shared_ptr<RangeReplica>& replica) : lane_(lane) {
    const auto begin = [replica]() -> Result<std::shared_ptr<RangeDump>> {
      KEEL_ASSIGN(auto walk, replica->walk());
      return std::make_shared<RangeDump>(std::move(walk));
    };
    calls_.run<std::shared_ptr<RangeDump>>(lane_.commands, group, begin,
                                           [this](Result<std::shared_ptr<RangeDump>> dump) {
                                             dump_ = std::move(dump);
                                             if (first_read_) std::exchange(first_read_, nullptr)();
                                           });
  }

  void read(std::size_t max_bytes, Completion<RangePiece> done) override {
    if (!dump_) return done(std::unexpected(dump_.error()));
    if (*dump_ != nullptr)
      return calls_.run(lane_.scans, [dump = *dump_, max_bytes] { return dump->next(max_bytes); }, std::move(done));
    first_read_ = [this, max_bytes, done = std::move(done)]() mutable { read(max_bytes, std::move(done)); };
  }

 private:
  RangeLane& lane_;
  Result<std::shared_ptr<RangeDump>> dump_;  // null until the view exists
  Task first_read_;
  StoreCalls calls_;
};

struct RangeMachine::Restore {
  std::unique_ptr<SnapshotSource> source;
  Index index;
  Values values;
  Completion<void> done;
  std::shared_ptr<RangeLoad> load;
};

RangeMachine::RangeMachine(RangeLane& lane, GroupId group, Index since, const KeyRange& range)
    : RangeMachine(lane, group,
                   lane.store.table()->take_found(group, since).value_or(StoredRange{{since, {}, range}})) {}

RangeMachine::RangeMachine(RangeLane& lane, GroupId group, StoredRange stored)
    : lane_(lane),
      group_(group),
      replica_(std::make_shared<RangeReplica>(lane.store.table(), options_, group, stored.record, stored.progress)),
      found_values_(std::move(stored.values)),
      progress_(stored.progress) {
  own(std::move(stored.record.range));
}

void RangeMachine::erase(RangeLane& lane, GroupId group, Index since) {
  lane.commands.add(group, [table = lane.store.table(), group, since] { (void)table->remove(group, since); });
}

bool RangeMachine::try_halt() {
  const bool is_idle = replica_->try_close();
  wait_for_space_.cancel();
  restore_.reset();
  calls_.cancel();
  return queries_.try_close() && is_idle;
}

void RangeMachine::stop() {
  if (!try_halt()) replica_->close();
  queries_.close();
}

void RangeMachine::own(KeyRange range) {
  owned_ = std::move(range);
  split_key_.clear();
  measure_above_ = options_.split_bytes == 0 ? std::numeric_limits<std::uint64_t>::max() : options_.split_bytes;
}

void RangeMachine::apply_with(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done) {
  struct Applied {
    Replies replies;
    RangeProgress progress;
    bool has_erased_span;
  };
  finish_ = std::move(finish);
  const auto work = [replica = replica_, commands, up_to, &finish = finish_]() -> Result<Applied> {
    KEEL_ASSIGN(auto replies, replica->apply(commands, up_to, finish));
    return Applied{std::move(replies), replica->progress(), replica->has_erased_span()};
  };
  calls_.run<Applied>(lane_.commands, group_, work,
                      [this, commands, done = std::move(done)](Result<Applied> applied) mutable {
                        if (!applied) return done(std::unexpected(std::move(applied).error()));
                        progress_ = applied->progress;
                        if (applied->has_erased_span) split_key_.clear();  // the range may be small now
                        note_stray_timers(commands, applied->replies);
                        done(std::move(applied->replies));
                      });
}

void RangeMachine::note_stray_timers(std::span<const Command> commands, const Replies& replies) {
  for (std::size_t i = 0; i < commands.size(); ++i) {
    if (!commands[i].is_timer()) continue;
    const auto reply = decode_range_reply(replies[i]);
    if (reply || reply.error().code != ErrorCode::wrong_range) continue;
    stray_timer_ = fmt::format(
        "the timer '{}' has fired in vain: {}. Give each timer its key as id, so that a split keeps the two together",
        excerpt(commands[i].timer_id), reply.error().message);
  }
}

Result<std::unique_ptr<SnapshotSource>> RangeMachine::snapshot() {
  return std::make_unique<Source>(lane_, group_, replica_);
}

void RangeMachine::restore_with(std::unique_ptr<SnapshotSource> source, Index index, Values values,
                                Completion<void> done) {
  restore_ = std::make_shared<Restore>(Restore{std::move(source), index, std::move(values), std::move(done),
                                               std::make_shared<RangeLoad>(lane_.store.table())});
  calls_.run<void>(
      lane_.scans, [load = restore_->load] { return load->begin(); },
      [this](Result<void> begun) { begun ? read_for_restore() : end_restore(std::move(begun)); });
}

// A flush that finds no space stops the host, so the restore waits while the disk is full. The copy for a backup fails
// instead, because it would hold up every other backup of a whole log.
void RangeMachine::read_for_restore() {
  if (!lane_.store.has_space_to_load(group_)) {
    if (group_.value() < RangeStore::first_copy)
      return wait_for_space_.after(std::chrono::seconds(1), [this] { read_for_restore(); });
    return end_restore(fail(ErrorCode::overloaded, "the disk is too full for a copy of the range: free space first"));
  }
  const std::shared_ptr<Restore> restore = restore_;  // the read may end it
  restore->source->read(loaded_at_once, [this, weak = std::weak_ptr(restore)](Result<RangePiece> piece) {
    if (const auto current = weak.lock(); current != nullptr && current == restore_) load_piece(std::move(piece));
  });
}

void RangeMachine::load_piece(Result<RangePiece> piece) {
  if (!piece) return end_restore(std::unexpected(std::move(piece).error()));
  if (piece->empty()) return install();
  auto work = [table = lane_.store.table(), load = restore_->load, bytes = std::move(*piece)] {
    Result<void> taken = load->take(bytes);
    table->database().watch_disk();
    return taken;
  };
  calls_.run<void>(lane_.scans, std::move(work),
                   [this](Result<void> taken) { taken ? read_for_restore() : end_restore(std::move(taken)); });
}

void RangeMachine::install() {
  auto work = [replica = replica_, load = restore_->load, index = restore_->index,
               values = std::move(restore_->values)]() mutable -> Result<void> {
    KEEL_TRY(load->end());
    return replica->install(*load, index, std::move(values));
  };
  calls_.run<void>(lane_.commands, group_, std::move(work), [this](Result<void> installed) {
    if (installed) progress_ = {restore_->index, restore_->load->bytes()};
    if (installed) own(restore_->load->range());
    end_restore(std::move(installed));
  });
}

void RangeMachine::end_restore(Result<void> result) {
  Completion<void> done = std::move(std::exchange(restore_, nullptr)->done);
  done(std::move(result));
}

// `Pass` is made from a RangeWalk and the arguments, and has a `step` that returns a T at its end.
template <class Pass, class T>
void RangeMachine::run_pass(Completion<T> done, const auto&... arguments) {
  const auto begin = [replica = replica_, arguments...]() -> Result<std::shared_ptr<Pass>> {
    KEEL_ASSIGN(auto walk, replica->walk());
    return std::make_shared<Pass>(std::move(walk), arguments...);
  };
  calls_.run<std::shared_ptr<Pass>>(
      lane_.commands, group_, begin, [this, done = std::move(done)](Result<std::shared_ptr<Pass>> pass) mutable {
        pass ? step(std::move(*pass), std::move(done)) : done(std::unexpected(pass.error()));
      });
}

// Each step is a task of its own, so the passes of all ranges take turns.
template <class Pass, class T>
void RangeMachine::step(std::shared_ptr<Pass> pass, Completion<T> done) {
  calls_.run<std::optional<T>>(
      lane_.scans, [pass] { return pass->step(); },
      [this, pass, done = std::move(done)](Result<std::optional<T>> result) mutable {
        if (!result) return done(std::unexpected(std::move(result).error()));
        *result ? done(std::move(**result)) : step(std::move(pass), std::move(done));
      });
}

void RangeMachine::compute_digest(Completion<StateDigest> done) { run_pass<RangeDigest>(std::move(done)); }

void RangeMachine::flush(Completion<Index> done) {
  const std::shared_ptr<RangeTable>& table = lane_.store.table();
  const auto work = [table, writes = table->writes(), index = progress_.applied]() -> Result<Index> {
    KEEL_TRY(table->flush(writes));
    return index;
  };
  calls_.run(lane_.flushes, work, std::move(done));
}

bool RangeMachine::frees_space(ByteView command) const { return options_.frees_space && options_.frees_space(command); }

std::uint32_t RangeMachine::version_needed_for(ByteView command) const {
  return options_.versions.version_needed_for ? options_.versions.version_needed_for(command) : 1;
}

void RangeMachine::open_split(const Origin& child, Index split, Values changed, Completion<RangeOffer> done) {
  cut_ = child.range->begin;
  queries_.begin_split();
  const auto work = [replica = replica_, parent = group_, child, split,
                     changed = std::move(changed)]() -> Result<RangeOffer> {
    KEEL_TRY(replica->open_split(child.range->begin, split, changed));
    return RangeOffer{parent,
                      {{child.created, replica->record().space, *child.range}, {split, replica->progress().bytes}}};
  };
  calls_.run(lane_.commands, group_, work, std::move(done));
}

void RangeMachine::end_split(bool is_made) {
  if (is_made) own({owned_.begin, std::exchange(cut_, {})});
  lane_.commands.add(group_, [replica = replica_, is_made] { replica->end_split(is_made); });
  queries_.end_split();
}

void RangeMachine::find_any_key(Completion<bool> done) { run_pass<RangeProbe>(std::move(done)); }

void RangeMachine::give_up_keys() {
  own(no_keys());
  lane_.commands.add(group_, [replica = replica_] { replica->give_up_keys(); });
}

// The estimate of a range only grows: with each value that is overwritten, and in both halves of a split.
void RangeMachine::find_split_key(Completion<std::string> done) {
  if (!split_key_.empty()) return done(split_key_);
  run_pass<RangeMeasure, RangeSize>(
      [this, estimated = progress_.bytes, range = owned_, done = std::move(done)](Result<RangeSize> size) mutable {
        if (!size) return done(std::unexpected(std::move(size).error()));
        if (range != owned_) return done("");
        lane_.commands.add(group_, [replica = replica_, estimated, measured = size->bytes] {
          replica->correct_size(estimated, measured);
        });
        progress_.bytes = size->bytes + (progress_.bytes - std::min(progress_.bytes, estimated));  // written meanwhile
        measure_above_ = std::max(options_.split_bytes,
                                  size->bytes + (std::max(options_.split_bytes, size->bytes) / measure_divisor));
        if (size->bytes <= options_.split_bytes) return done("");
        if (size->middle.empty())
          return done(
              fail(ErrorCode::unsupported, fmt::format("its {} bytes have a single key or prefix", size->bytes)));
        done(split_key_ = std::move(size->middle));
      },
      options_.prefix_bytes, options_.split_bytes);
}

}  // namespace keel::multi
