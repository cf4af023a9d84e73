#include "sim/groups/random/key_follower.hpp"

#include <algorithm>
#include <chrono>

#include <fmt/format.h>

namespace keel::sim {

void KeyFollower::start() {
  stop();
  follow_soon();
}

void KeyFollower::stop() {
  ++run_;
  consumer_.reset();
}

Duration KeyFollower::timeout() const { return std::chrono::seconds(site_.shape().is_far_apart ? 10 : 2); }

// The consumer that releases the name has not seen where the earlier ones have left it, and cannot end their requests.
Result<void> KeyFollower::release() {
  stop();
  site_.pass(timeout());
  subscribe();
  return site_.wait<void>([this](Completion<void> done) { consumer_->release(std::move(done)); });
}

void KeyFollower::follow_soon() {
  const Duration longest = std::chrono::milliseconds(random_.chance(0.5) ? 300 : 1);
  site_.later(random_.between(Duration(), longest), [this, run = run_] {
    if (run != run_) return;
    if (!is_paused_ && (!consumer_ || random_.chance(0.1))) subscribe();
    if (is_paused_ || !consumer_) return follow_soon();
    consumer_->next([this, run](const Result<KeyBatch>& batch) {
      if (run != run_) return;
      if (batch) received(*batch);
      follow_soon();
    });
  });
}

std::optional<KeyRange> KeyFollower::keys_to_compare() const {
  const auto may_be_gone = [this](const auto& each) {
    return each.second.may_be_removed && keys_->contains(each.first);
  };
  return !keys_ || std::ranges::any_of(site_.ledger().keys(), may_be_gone) ? std::nullopt : keys_;
}

// To learn that a log is gone, one call must connect to every host in turn.
void KeyFollower::subscribe() {
  if (!keys_) keys_ = admin_.any_group().value_or(ListedGroup()).range;
  if (!keys_) return;
  consumer_ = client_.follow(*keys_, {.key_of = [](std::string_view command) { return KeyWrite::parse(command).key; },
                                      .positions = positions_,
                                      .loads_state = true,
                                      .name = name_,
                                      .wait = std::chrono::milliseconds(500),
                                      .timeout = timeout(),
                                      .max_bytes = random_.between(1000, 100'000)});
}

// The import of a backup undoes writes, which the consumer may have read ahead.
void KeyFollower::received(const KeyBatch& batch) {
  positions_ = consumer_->positions();
  for (const KeyRange& cleared : batch.cleared)
    std::erase_if(counts_, [&](const auto& each) { return cleared.contains(each.first); });
  for (const auto& [key, value] : batch.pairs)
    counts_[key] = count_of(key, value);
  if (!batch.pairs.empty()) site_.journal().count("consumers: states of keys");
  for (const FollowedCommand& command : batch.commands) {
    const KeyWrite write = KeyWrite::parse(command.text());
    const std::uint64_t count = site_.ledger().count_after(write.number);
    const std::uint64_t expected = ++counts_[write.key];
    site_.journal().count(positions_.size() > 1 ? "consumers: commands by key, after a split"
                                                : "consumers: commands by key");
    if (count != 0) check_keys(write, batch.keys);
    if (count == expected || (count == 0 && site_.ledger().key(write.key).was_restored)) continue;
    site_.journal().violate("consumers",
                            fmt::format("a consumer of keys got write {}, which gives {} the count {}: expected {}",
                                        write.number, write.key, count, expected));
  }
}

void KeyFollower::check_keys(const KeyWrite& write, const KeyRange& told) {
  const KeyRange had = site_.ledger().range_of(write.number).intersection(*keys_);
  if (told == had) return;
  site_.journal().violate(
      "consumers", fmt::format("a consumer got write {} for the keys from '{}' to '{}': its range had '{}' to '{}'",
                               write.number, told.begin, told.end, had.begin, had.end));
}

}  // namespace keel::sim
