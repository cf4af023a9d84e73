// Queries beside commands, and calls for spans of keys, on real threads. The fixture runs them on each database.
#include <atomic>
#include <mutex>

#include "real_ranges.hpp"

namespace keel::test {
namespace {

// Each scan lets other calls run.
void scan_until(const RangeReader& range, const std::atomic<bool>& is_over) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::minutes(1);
  while (!is_over && std::chrono::steady_clock::now() < end)
    (void)range.scan("", "", 100);
  EXPECT_TRUE(is_over);
}

TEST_P(RealRanges, CommandsGoOnBesideALongScanThatKeepsItsState) {
  options_.max_machine_stall = {};
  options_.ranges->overlapping_calls = true;
  found(1);
  ASSERT_EQ(run(group(1, 1), "add a"), "1");
  std::promise<void> has_begun;
  std::atomic<bool> is_over = false;
  const auto query = [&](const RangeReader& range) {
    has_begun.set_value();
    scan_until(range, is_over);
    return range.get("a").value_or("none");
  };
  auto old = group(1, 1).read<RangeReader>(query, patient_read);
  has_begun.get_future().wait();
  EXPECT_EQ(run(group(1, 1), "add a"), "2");
  EXPECT_EQ(read(group(1, 1), "a"), "2");
  is_over = true;
  EXPECT_EQ(old.get(), "1");
}

TEST_P(RealRanges, RunTheApplicationsCodeForOneCallAtATime) {
  options_.heartbeat_interval =
      std::chrono::milliseconds(200);  // so that a preempted call does not seem to wait for a lock
  options_.election_timeout = std::chrono::seconds(1);
  options_.ranges->overlapping_calls = true;
  std::atomic<int> inside = 0;
  int calls = 0;  // without a lock
  const auto work_alone = [&] {
    EXPECT_EQ(++inside, 1);
    ++calls;
    std::this_thread::yield();
    --inside;
  };
  options_.ranges->execute = [&](RangeBatch& batch, const Command& command) {
    work_alone();
    return execute_range_command(batch, command);
  };
  found(1);
  const auto query = [&](const RangeReader& range) {
    work_alone();
    const RangeReader::Pairs before = range.scan("", "", 2);
    work_alone();
    return before == range.scan("", "", 2);
  };
  std::vector<std::future<Result<bool>>> reads;
  std::vector<std::future<Result<Applied>>> writes;
  for (int count = 0; count < 100; ++count) {
    writes.push_back(group(1, 1).submit("add a", patient));
    reads.push_back(group(1, 1).read<RangeReader>(query, patient_read));
  }
  for (std::size_t each = 0; each < reads.size(); ++each)
    EXPECT_TRUE(reads[each].get().value() && writes[each].get());
  hosts_.clear();
  EXPECT_EQ(calls, 300);
}

TEST_P(RealRanges, AQueryMayHoldAMutexThatACommandNeeds) {
  options_.max_machine_stall = {};
  options_.ranges->overlapping_calls = true;
  std::mutex mutex;
  std::atomic<bool> is_waiting = false;
  options_.ranges->execute = [&](RangeBatch& batch, const Command& command) {
    is_waiting = true;
    const std::scoped_lock lock(mutex);
    return execute_range_command(batch, command);
  };
  found(1);
  std::promise<void> is_locked;
  const auto query = [&](const RangeReader& range) {
    const std::scoped_lock lock(mutex);
    is_locked.set_value();
    scan_until(range, is_waiting);
  };
  auto locking = group(1, 1).read<RangeReader>(query, patient_read);
  is_locked.get_future().wait();
  EXPECT_EQ(run(group(1, 1), "add a"), "1");
  EXPECT_TRUE(locking.get());
  hosts_.clear();
}

TEST_P(RealRanges, ClosingWaitsForAQueryThatReads) {
  options_.ranges->overlapping_calls = true;  // for the watcher's reads
  found(1);
  const Group range = group(1, 1);
  std::promise<void> has_begun;
  std::atomic<bool> is_closing = false;
  std::atomic<bool> has_returned = false;
  const auto query = [&](const RangeReader& reader) {
    has_begun.set_value();
    scan_until(reader, is_closing);
    for (int count = 0; count < 2000; ++count)
      (void)reader.scan("", "", 1);
    has_returned = true;
  };
  auto reading = range.read<RangeReader>(query, patient_read);
  has_begun.get_future().wait();
  const std::jthread watcher([&] { is_closing = comes_true([&] { return read(range, "a") == "stopping"; }); });
  host(1).close();
  EXPECT_TRUE(has_returned);
  reading.wait();
}

TEST_P(RealRanges, AClientListsAndFollowsKeysAcrossSplits) {
  options_.log_bytes = 16u << 20;
  options_.ranges->answer = [](const RangeReader& range, std::string_view query) {
    std::string keys;
    for (const auto& pair : range.scan_page({.max_keys = 2, .reverse = query == "down"}).pairs)
      keys += pair.first;
    return keys;
  };
  found(1);
  Client client = connect();
  const auto key_of = [](std::string_view command) { return std::string(command.substr(4)); };
  KeyConsumer consumer = client.for_range({"b", "y"}).follow({.key_of = key_of, .timeout = patient.timeout});
  std::uint64_t ranges = 1;
  for (const std::string key : {"a", "b", "c", "d", "m", "n", "x", "z"}) {
    if (key == "d" || key == "x") {
      ASSERT_TRUE(group(1, ranges).split({.child = ranges + 1, .key = key}, patient).get());
      ++ranges;
    }
    ASSERT_EQ(run(client.for_key(key), "add " + key), "1");
  }
  for (const bool is_down : {false, true}) {
    std::string listed;
    for (std::optional<KeyRange> left = KeyRange{"b", "y"}; left;) {
      const Client::Keys keys = client.for_range(*left);
      const RangeAnswer answer =
          (is_down ? keys.reversed() : keys).read(is_down ? "down" : "up", patient_read).get().value();
      listed += answer.text;
      left = answer.rest;
    }
    EXPECT_EQ(listed, is_down ? "xnmdcb" : "bcdmnx");
  }
  std::string followed;
  while (followed.size() < 6) {
    const KeyBatch batch = consumer.next().get().value();
    for (const FollowedCommand& command : batch.commands)
      followed += key_of(command.text());
  }
  std::ranges::sort(followed);
  EXPECT_EQ(followed, "bcdmnx");
  EXPECT_EQ(consumer.positions().size(), 3u);
  auto pending = consumer.next();
  client = connect();
  EXPECT_EQ(pending.get().error().code, ErrorCode::stopping);
  EXPECT_EQ(consumer.next().get().error().code, ErrorCode::stopping);
}

}  // namespace
}  // namespace keel::test
