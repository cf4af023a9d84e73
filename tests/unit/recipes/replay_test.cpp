// Random logs on the state alone: level 3 replays as in release 0.4, and a snapshot changes nothing at any level.
#include <gtest/gtest.h>

#include "core/base/byte_text.hpp"
#include "core/wire/checksum.hpp"
#include "recipes/state/state.hpp"

namespace keel::recipes {
namespace {

// It has its own generator, because the log must never change.
class RandomRecipeLog {
 public:
  // Returns a hash of all answers, timers and digests, and of the last snapshot.
  std::uint64_t replay(std::uint64_t level_four_from, bool takes_snapshots) {
    for (std::uint64_t index = 1; index <= 12'000; ++index) {
      state_.follow_level(index < level_four_from ? 3 : 4);
      apply(Index(index));
      if (takes_snapshots && index % 997 == 0) state_ = State::load(snapshot()).value();
    }
    note(std::to_string(wire::checksum_of(snapshot())));
    return hash_;
  }

 private:
  std::uint64_t below(std::uint64_t limit) {
    random_ = random_ * 6364136223846793005u + 1442695040888963407u;
    return (random_ >> 33) % limit;
  }
  void note(const std::string& text) { hash_ = hash_ * 31 + wire::checksum_of(as_bytes(text)); }
  [[nodiscard]] std::vector<std::byte> snapshot() const {
    std::vector<std::byte> bytes;
    state_.save(bytes);
    return bytes;
  }

  Request draw(Index index) {
    Request request{.operation = static_cast<Operation>(below(18)), .id = {1, index.value()}};
    request.name = std::to_string(below(2));
    request.key = std::to_string(below(4));
    request.value.resize(request.operation == Operation::put_item && request.name == "0" ? 100'000 : 1);
    request.time = Milliseconds(100 * below(80));
    request.waits = below(4) != 0;
    request.subject = kind_of(request.operation) == Kind::queue ? job_.number : below(8);
    request.token = kind_of(request.operation) == Kind::queue ? job_.token : lock_token_;
    if (request.operation == Operation::get_changes) request.token = below(index.value());
    request.sent_after = Index(below(4) == 0 ? 0 : index.value() - 1);
    return request;
  }

  void apply(Index index) {
    now_ += Milliseconds(below(100) == 0 ? 7000 : 100 * below(2));
    if (below(500) == 0) now_ -= Milliseconds(60'000);
    if (state_.next_deadline() <= now_ && below(2) == 0) return state_.expire(index, now_);
    const Request request = draw(index);
    const Answer answer = is_query(request.operation) ? state_.answer(request) : state_.execute(request, index, now_);
    if (request.operation == Operation::take_job) job_ = answer.outcome;
    if (request.operation == Operation::acquire && answer.outcome.token != 0) lock_token_ = answer.outcome.token;
    note(encode(answer) + std::to_string(state_.digest()));
  }

  State state_;
  std::uint64_t random_ = 1;
  std::uint64_t hash_ = 0;
  WallTime now_{std::chrono::years(50)};
  Outcome job_;
  std::uint64_t lock_token_ = 0;
};

// The sources of 0.4.0 give this number.
TEST(RecipeReplay, GivesTheResultsOfTheFirstReleaseAtLevelThree) {
  EXPECT_EQ(RandomRecipeLog().replay(UINT64_MAX, true), 2463357912027239896u);
}

TEST(RecipeReplay, GivesTheSameResultsFromSnapshotsWhereverLevelFourBegins) {
  for (const std::uint64_t from : {1u, 9000u})
    EXPECT_EQ(RandomRecipeLog().replay(from, true), RandomRecipeLog().replay(from, false)) << from;
}

}  // namespace
}  // namespace keel::recipes
