#include "keel/recipes/machine.hpp"

#include <algorithm>
#include <atomic>
#include <iterator>
#include <mutex>
#include <shared_mutex>
#include <stdexcept>
#include <utility>

#include "core/base/assert.hpp"
#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "keel/port/simple_machine.hpp"
#include "keel/port/snapshot_source.hpp"
#include "recipes/state/state.hpp"
#include "runtime/machine/catching.hpp"
#include "runtime/machine/recipe_marks.hpp"
#include "runtime/machine/recipe_report.hpp"
#include "runtime/machine/stack.hpp"
#include "runtime/machine/stack_survey.hpp"
#include "runtime/port/snapshot_beginning.hpp"

namespace keel {
namespace {

// If it ignored other commands, a replica whose program has left out its machine would save a snapshot without their
// effects.
class NoOwnMachine final : public SimpleMachine {
 public:
  Reply execute(const Command& /*command*/) override {
    throw std::logic_error("the log has commands for a state machine beside the recipes: start this replica with it");
  }
  [[nodiscard]] std::uint32_t version_needed_for(ByteView /*command*/) const override {
    throw std::logic_error("this replica has only the recipes, and takes no other commands");
  }
  [[nodiscard]] std::optional<std::string> save() const override { return ""; }
  bool load(std::string_view state) override { return state.empty(); }
};

// `first` has `size` bytes, and `rest` follows them.
class JoinedSource final : public SnapshotSource {
 public:
  JoinedSource(std::unique_ptr<SnapshotSource> first, std::uint64_t size, std::unique_ptr<SnapshotSource> rest)
      : first_(std::move(first)), left_(size), rest_(std::move(rest)) {}

  void read(std::size_t max_bytes, Completion<std::vector<std::byte>> done) override {
    if (left_ == 0) return rest_->read(max_bytes, std::move(done));
    first_->read(max_bytes, [this, done = std::move(done)](Result<std::vector<std::byte>> piece) mutable {
      if (piece) left_ -= piece->size();
      done(std::move(piece));
    });
  }

 private:
  const std::unique_ptr<SnapshotSource> first_;
  std::uint64_t left_;
  const std::unique_ptr<SnapshotSource> rest_;
};

}  // namespace

// Has the state, and divides each batch between it and the inner machine, in the order of the log.
class RecipeMachine::Impl final : public detail::RecipeReporter {
 public:
  explicit Impl(StateMachine& inner) : inner_(inner) {}

  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done);
  [[nodiscard]] std::string answer(std::string_view bytes) const;
  [[nodiscard]] RecipeReport report(std::size_t limit) const override;
  // Puts the state with its head before `rest`, unless the recipes were never used.
  [[nodiscard]] std::unique_ptr<SnapshotSource> snapshot_before(std::unique_ptr<SnapshotSource> rest) const;
  void replace(recipes::State state, Index index);
  [[nodiscard]] std::uint64_t digest() const;
  [[nodiscard]] std::uint64_t executed() const { return executed_; }

 private:
  void apply_parts();
  void part_applied(std::size_t count, Result<Replies> replies);
  Reply execute(const Command& command);

  StateMachine& inner_;
  // Guards the next two members, because a ThreadedMachine may be on either side. It is shared so that a report on the
  // node's thread does not wait for a snapshot on another.
  mutable std::shared_mutex mutex_;
  recipes::State state_;
  Index applied_;  // the state has all commands of the recipes up to this entry
  std::atomic<std::uint64_t> executed_ = 0;

  // The batch that is being applied.
  std::span<Command> left_;
  Index up_to_;
  Completion<Replies> done_;
  Replies replies_;
  bool is_asking_ = false;     // the inner machine's `apply` has not returned
  bool was_answered_ = false;  // the inner machine answered before its `apply` returned
};

void RecipeMachine::Impl::apply(std::span<Command> commands, Index up_to, Completion<Replies> done) {
  if (std::ranges::none_of(commands, belongs_to_recipes)) {
    {
      const std::scoped_lock lock(mutex_);
      applied_ = up_to;
    }
    return inner_.apply(commands, up_to, std::move(done));
  }
  left_ = commands;
  up_to_ = up_to;
  done_ = std::move(done);
  replies_.clear();
  apply_parts();
}

// Parts that are answered at once follow in this loop, not in the completion, which would need ever more stack.
void RecipeMachine::Impl::apply_parts() {
  while (!left_.empty()) {
    was_answered_ = false;
    is_asking_ = true;
    const Result<void> began = catching([this] {
      const auto count = static_cast<std::size_t>(std::ranges::find_if(left_, belongs_to_recipes) - left_.begin());
      if (count == 0) return part_applied(1, Replies{execute(left_.front())});
      inner_.apply(left_.first(count), count == left_.size() ? up_to_ : left_[count].index.previous(),
                   [this, count](Result<Replies> replies) { part_applied(count, std::move(replies)); });
    });
    if (!began) part_applied(0, std::unexpected(began.error()));
    is_asking_ = false;
    if (!was_answered_ || !done_) return;
  }
  {
    const std::scoped_lock lock(mutex_);
    applied_ = up_to_;
  }
  std::exchange(done_, nullptr)(std::move(replies_));
}

void RecipeMachine::Impl::part_applied(std::size_t count, Result<Replies> replies) {
  if (!done_) return;
  if (replies && replies->size() != count)
    replies = fail(ErrorCode::failed, "the state machine did not return one reply for each command");
  if (!replies) return std::exchange(done_, nullptr)(std::move(replies));
  std::ranges::move(*replies, std::back_inserter(replies_));
  left_ = left_.subspan(count);
  was_answered_ = is_asking_;
  if (!is_asking_) apply_parts();
}

// The timer is set before the first command has any effect. It always has the same size, so replacing it cannot fail.
Reply RecipeMachine::Impl::execute(const Command& command) {
  constexpr WallTime far_future = WallTime(std::chrono::years(1000));
  const std::scoped_lock lock(mutex_);
  ++executed_;
  applied_ = command.index;
  const auto set_timer = [&] { return command.schedule(recipe_mark, std::min(state_.next_deadline(), far_future)); };
  recipes::Answer answer{.index = command.index};
  if (command.is_timer()) {
    state_.follow_level(command.format_level);
    state_.expire(command.index, command.time());
  } else if (const auto request = recipes::decode_request(command.text()); !request) {
    return answer.outcome.status = recipes::Status::malformed, encode(answer);
  } else if (!state_.was_used() && !set_timer()) {
    return answer.outcome.status = recipes::Status::no_timers, encode(answer);
  } else {
    state_.follow_level(command.format_level);
    answer = state_.execute(*request, command.index, command.time());
  }
  (void)set_timer();
  return encode(answer);
}

std::string RecipeMachine::Impl::answer(std::string_view bytes) const {
  const auto query = recipes::decode_request(bytes);
  const std::shared_lock lock(mutex_);
  recipes::Answer answer = query ? state_.answer(*query) : recipes::Answer{{recipes::Status::malformed}};
  answer.index = applied_;
  return encode(answer);
}

RecipeReport RecipeMachine::Impl::report(std::size_t limit) const {
  const std::shared_lock lock(mutex_);
  return state_.report(limit);
}

std::unique_ptr<SnapshotSource> RecipeMachine::Impl::snapshot_before(std::unique_ptr<SnapshotSource> rest) const {
  const std::shared_lock lock(mutex_);
  if (!state_.was_used()) return rest;
  recipes::Draft draft;
  const std::uint64_t size = state_.save(draft);
  auto state = make_snapshot_source([this, draft = std::move(draft), left = size]() mutable -> Result<std::string> {
    const std::shared_lock reading(mutex_);
    std::string piece;
    KEEL_TRY(catching([&] {
      piece = draft.take_piece().bytes;
      left -= piece.size();
      KEEL_ASSERT(draft.empty() == (left == 0), "the recipes know the size of their snapshot");
    }));
    return piece;
  });
  return prepend(recipes_head(size), std::make_shared<JoinedSource>(std::move(state), size, std::move(rest)));
}

void RecipeMachine::Impl::replace(recipes::State state, Index index) {
  const std::scoped_lock lock(mutex_);
  state_ = std::move(state);
  applied_ = index;
}

std::uint64_t RecipeMachine::Impl::digest() const {
  const std::shared_lock lock(mutex_);
  return state_.digest();
}

RecipeMachine::RecipeMachine() : RecipeMachine(std::make_unique<NoOwnMachine>()) {}

RecipeMachine::RecipeMachine(std::unique_ptr<StateMachine> empty)
    : ForwardingMachine(*empty), empty_(std::move(empty)), impl_(std::make_unique<Impl>(*empty_)) {}

RecipeMachine::RecipeMachine(StateMachine& inner) : ForwardingMachine(inner), impl_(std::make_unique<Impl>(inner)) {}

RecipeMachine::~RecipeMachine() = default;

RecipeMachine::Answerer RecipeMachine::answerer(Answerer own) const {
  return [&impl = *impl_, own = std::move(own)](std::string_view query) {
    if (has_recipe_mark(query)) return impl.answer(query);
    if (!own) throw std::invalid_argument("this replica answers only the queries of the recipes");
    return own(query);
  };
}

MachineTraits RecipeMachine::machine_traits() {
  MachineTraits traits = ForwardingMachine::machine_traits();
  traits.parts.recipes = impl_.get();
  return traits;
}

// After an exception the node does not start. The node applies the log again from the index that this returns.
Index RecipeMachine::applied() {
  const auto fits = check_use(describe_machine(inner(), inner().machine_traits()), MachineUse::inside_recipes);
  if (!fits) throw std::logic_error(fits.error().message);
  StackSurvey::report({.recipes = impl_.get()});
  impl_->replace({}, Index());
  return inner().applied();
}

void RecipeMachine::apply(std::span<Command> commands, Index up_to, Completion<Replies> done) {
  impl_->apply(commands, up_to, std::move(done));
}

Result<std::unique_ptr<SnapshotSource>> RecipeMachine::snapshot() {
  auto own = inner().snapshot();
  if (!own) return own;
  return impl_->snapshot_before(std::move(*own));
}

void RecipeMachine::restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) {
  const std::shared_ptr<SnapshotSource> shared = std::move(source);
  using Bytes = Result<std::vector<std::byte>>;
  read_at_most(shared, recipes_head_size, [this, shared, index, done = std::move(done)](Bytes head) mutable {
    const auto size = head ? size_of_recipes(*head) : std::unexpected(head.error());
    if (!size) return done(std::unexpected(size.error()));
    if (*size == 0) {
      impl_->replace({}, index);
      return inner().restore(put_back(std::move(*head), shared), index, std::move(done));
    }
    read_beginning(
        shared, *size - recipes_head_size, [this, shared, index, done = std::move(done)](Bytes bytes) mutable {
          if (!bytes) return done(std::unexpected(std::move(bytes).error()));
          auto state = recipes::State::load(*bytes);
          if (!state)
            return done(fail(ErrorCode::wrong_version, "this release cannot read the recipes in the snapshot"));
          impl_->replace(std::move(*state), index);
          inner().restore(remainder_of(shared), index, std::move(done));
        });
  });
}

// A job must be taken before it can be acknowledged, and a lock must stay with its holder while the disk is full.
bool RecipeMachine::frees_space(ByteView command) const {
  if (!has_recipe_mark(as_text(command))) return inner().frees_space(command);
  using enum recipes::Operation;
  const auto request = recipes::decode_request(as_text(command));
  return request &&
         std::ranges::count(std::array{erase_item, renew, release, take_job, acknowledge, retry_job, extend_job},
                            request->operation) > 0;
}

std::uint32_t RecipeMachine::version_needed_for(ByteView command) const {
  return has_recipe_mark(as_text(command)) ? 1 : inner().version_needed_for(command);
}

std::optional<StateDigest> RecipeMachine::quick_digest() const {
  std::optional<StateDigest> digest = inner().quick_digest();
  if (digest) digest->value += impl_->digest();
  return digest;
}

void RecipeMachine::compute_digest(Completion<StateDigest> done) {
  inner().compute_digest([own = impl_->digest(), done = std::move(done)](Result<StateDigest> digest) mutable {
    if (digest) digest->value += own;
    done(std::move(digest));
  });
}

std::uint64_t RecipeMachine::steps_finished() const { return inner().steps_finished() + impl_->executed(); }

}  // namespace keel
