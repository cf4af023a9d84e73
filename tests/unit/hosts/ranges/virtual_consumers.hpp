// A consumer of keys, on virtual time.
#pragma once

#include <map>
#include <set>

#include "virtual_ranges.hpp"

namespace keel::test {

class KeyConsumerTest : public RangesTest {
 protected:
  using Values = std::map<std::string, std::string>;

  // The log keeps all commands of a test, unless `log_bytes` is small.
  void begin(std::uint64_t hosts = 3, std::uint64_t split_bytes = 0, std::uint64_t log_bytes = 64u << 20) {
    found(hosts, [=](HostOptions& options) {
      with_ranges(split_bytes)(options);
      if (log_bytes != 0) options.log_bytes = log_bytes;
    });
    ASSERT_TRUE(create(new_range(1)));
    client_ = &add_client(true);
  }
  static std::string key_in(std::string_view command) {
    return std::string(command.substr(4, command.find(' ', 4) - 4));
  }
  // It goes on from what `take` has stored.
  KeyConsumer follow(const KeyRange& keys, KeyFollowOptions options = {}) {
    if (!options.key_of) options.key_of = key_in;
    options.positions = stored_;
    options.wait = {};
    return client_->follow(keys, std::move(options));
  }
  // Applies one batch to `got_`, where each key has the words after it in its commands. Returns whether it had anything.
  Result<bool> take(KeyConsumer& consumer) {
    const auto batch = wait<KeyBatch>([&](auto done) { consumer.next(std::move(done)); });
    if (!batch) return std::unexpected(batch.error());
    for (const KeyRange& keys : batch->cleared)
      std::erase_if(got_, [&](const auto& each) { return keys.contains(each.first); });
    for (const auto& [key, value] : batch->pairs)
      got_[key] += "=" + value.substr(0, 3);
    for (const FollowedCommand& command : batch->commands) {
      const std::string key = key_in(command.text());
      got_[key] += command.is_timer() ? " timer" : command.text().substr(4 + key.size(), 4);
    }
    for (const RangePosition& position : batch->positions) {
      std::erase_if(stored_, [&](const auto& each) { return !each.keys.intersection(position.keys).is_empty(); });
      stored_.push_back(position);
    }
    return !batch->is_empty();
  }
  // Returns the name of the first error.
  std::string take_all(KeyConsumer& consumer) {
    run_for(1s);
    Result<bool> has_more = true;
    while (has_more.value_or(false))
      has_more = take(consumer);
    return has_more ? "" : std::string(to_string(has_more.error().code));
  }
  void write(const std::string& key, const std::string& value) {
    ASSERT_EQ(run(*client_, key, fmt::format("set {} {}", key, value)), "");
  }
  // All that a consumer of a group gets, until an empty batch.
  std::string words_of(Consumer consumer) {
    for (std::string words; words.size() < 200;) {
      const auto batch = wait<FollowedBatch>([&](auto done) { consumer.next(std::move(done)); });
      if (batch && batch->empty()) return words;
      if (!batch) words += fmt::format("{} ", to_string(batch.error().code));
      for (const FollowedCommand& command : batch.value_or(FollowedBatch()))
        words +=
            command.is_split() ? fmt::format("{}>{} ", command.text(), command.child) : key_in(command.text()) + " ";
    }
    return "no end";
  }
  std::set<std::uint64_t> groups_with_names() {
    run_for(1s);
    std::set<std::uint64_t> groups;
    for (const GroupStatus& group : list(1).groups) {
      if (!replica(1, group.info.id)->node()->status().consumers.empty()) groups.insert(group.info.id);
    }
    return groups;
  }

  Remote* client_ = nullptr;
  Values got_;
  std::vector<RangePosition> stored_;
};

}  // namespace keel::test
