#include "keel/raft/write_queue.hpp"

#include <deque>

#include <gtest/gtest.h>

#include "core/base/assert.hpp"
#include "keel/raft/log.hpp"
#include "keel/raft/random.hpp"
#include "model_disk.hpp"

namespace keel::test {
namespace {

Entry entry(std::uint64_t index, std::uint64_t term) {
  return {Index(index), Term(term), EntryKind::command, Payload::copy_of({})};
}
void append(WriteQueue& queue, std::uint64_t first, std::uint64_t last, std::uint64_t term) {
  for (; first <= last; ++first)
    queue.append(entry(first, term));
}
WriteId issue(WriteQueue& queue) { return queue.issue({})->id; }

// hazard: H42
TEST(WriteQueue, LateNotificationExcludesOverwrittenEntries) {
  WriteQueue queue;
  append(queue, 1, 10, 1);
  const WriteId first = issue(queue);
  queue.truncate_from(Index(5));
  append(queue, 5, 12, 2);
  const WriteId second = issue(queue);
  EXPECT_EQ(queue.written(first, {}), Index(4)) << "entries 5 to 10 had term 1 and were truncated";
  EXPECT_EQ(queue.written(second, {}), Index(12));
}

// hazard: H42  The same while the truncation is in a batch that has not been issued.
TEST(WriteQueue, TruncationCountsBeforeItIsIssued) {
  WriteQueue queue;
  append(queue, 1, 10, 1);
  const WriteId first = issue(queue);
  queue.truncate_from(Index(7));
  append(queue, 7, 7, 2);
  EXPECT_EQ(queue.written(first, {}), Index(6));
}

// hazard: H42
TEST(WriteQueue, LowestOutstandingTruncationCounts) {
  WriteQueue queue;
  append(queue, 1, 10, 1);
  const WriteId first = issue(queue);
  queue.truncate_from(Index(3));
  append(queue, 3, 8, 2);
  const WriteId second = issue(queue);
  queue.truncate_from(Index(6));
  append(queue, 6, 6, 3);
  const WriteId third = issue(queue);
  EXPECT_EQ(queue.written(first, {}), Index(2));
  EXPECT_EQ(queue.written(second, {}), Index(5));
  EXPECT_EQ(queue.written(third, {}), Index(6));
}

// hazard: H44  Notifications may be repeated or out of order: the latest one covers all earlier writes.
TEST(WriteQueue, IgnoresLateAndRepeatedNotifications) {
  WriteQueue queue;
  append(queue, 1, 3, 1);
  const WriteId first = issue(queue);
  append(queue, 4, 6, 1);
  const WriteId second = issue(queue);
  EXPECT_EQ(queue.written(second, {}), Index(6));
  EXPECT_EQ(queue.written(first, {}), Index(0));
  EXPECT_EQ(queue.gate(), WriteId()) << "everything requested is still durable";
  EXPECT_EQ(queue.written(second, {}), Index(0));
  EXPECT_EQ(queue.gate(), WriteId());
  EXPECT_THROW(queue.written(WriteId(3), {}), InvariantBroken) << "never issued";
}

TEST(WriteQueue, EntriesTruncatedBeforeIssueNeverReachStore) {
  WriteQueue queue;
  append(queue, 1, 4, 1);
  issue(queue);
  append(queue, 5, 9, 1);
  queue.truncate_from(Index(6));
  append(queue, 6, 6, 2);
  const auto write = queue.issue({});
  EXPECT_FALSE(write->batch.truncate_from) << "the store never saw 6";
  EXPECT_EQ(write->batch.entries, (std::vector{entry(5, 1), entry(6, 2)}));
}

// hazard: H12 H43
TEST(WriteQueue, GateIsWriteWithEverythingRequested) {
  WriteQueue queue;
  EXPECT_EQ(queue.gate(), WriteId()) << "nothing to wait for";
  queue.save({Term(2), NodeId(1)});
  EXPECT_EQ(queue.gate(), WriteId(1));
  EXPECT_EQ(queue.hard_state_gate(), WriteId(1));
  issue(queue);
  append(queue, 1, 1, 2);
  EXPECT_EQ(queue.gate(), WriteId(2));
  EXPECT_EQ(queue.hard_state_gate(), WriteId(1)) << "term and vote do not wait for later entries";
  issue(queue);
  queue.written(WriteId(1), {});
  EXPECT_EQ(queue.hard_state_gate(), WriteId());
  EXPECT_EQ(queue.gate(), WriteId(2));
}

// A message waits for a write whose entries are all truncated before it is issued: it is issued without entries.
TEST(WriteQueue, AwaitedWriteIsIssuedEvenIfEmpty) {
  WriteQueue queue;
  append(queue, 1, 2, 1);
  const WriteId gate = queue.gate();
  queue.truncate_from(Index(1));
  const auto write = queue.issue({});
  ASSERT_TRUE(write);
  EXPECT_EQ(write->id, gate);
  EXPECT_TRUE(write->batch.empty());
  EXPECT_FALSE(queue.issue({}));
}

// A disk that works off a long queue does not hang.
TEST(WriteQueue, KnowsSinceWhenTheDiskWorksOnTheCurrentWrite) {
  WriteQueue queue;
  append(queue, 1, 1, 1);
  EXPECT_FALSE(queue.current_since());
  std::uint64_t next = 2;
  for (const int time : {5, 6, 20}) {
    (void)queue.issue(Instant(Duration(time)));
    append(queue, next, next, 1);
    ++next;
  }
  EXPECT_EQ(queue.current_since(), Instant(Duration(5)));
  queue.written(WriteId(1), Instant(Duration(9)));
  EXPECT_EQ(queue.current_since(), Instant(Duration(9)));
  queue.written(WriteId(2), Instant(Duration(12)));
  EXPECT_EQ(queue.current_since(), Instant(Duration(20)));
}

// hazard: H42 H43 H44  Everything reported as durable is on the disk, in any order of events, and eventually everything
// is.
TEST(WriteQueue, ReportsOnlyDurableEntries) {
  for (std::uint64_t seed = 0; seed < 1000; ++seed) {
    Random random(seed);
    WriteQueue queue;
    ModelDisk memory;  // what Raft has in memory
    ModelDisk issued;  // the disk once everything issued is written
    ModelDisk disk;
    std::deque<Write> outstanding;
    Index stable;
    Term term(1);
    const auto finish = [&](std::size_t count) {
      WriteId last;
      for (; count > 0; --count, outstanding.pop_front()) {
        disk.write(outstanding.front().batch);
        last = outstanding.front().id;
      }
      if (last != WriteId()) stable = std::max(stable, std::min(queue.written(last, {}), memory.last()));
    };
    for (int step = 0; step < 80; ++step) {
      const auto dice = random.below(20);
      if (dice < 9) {
        const Entry next{memory.last().next(), term, EntryKind::command, Payload::copy_of({})};
        memory.append(next);
        queue.append(next);
      } else if (dice < 12 && memory.last() > Index()) {
        const Index from(1 + random.below(memory.last().value()));
        memory.cut(from);
        queue.truncate_from(from);
        stable = std::min(stable, from.previous());
        ++term;
      } else if (dice < 13) {
        memory.hard_state = {term, NodeId(random.below(3))};
        queue.save(memory.hard_state);
      } else if (dice < 17) {
        const WriteId gate = queue.gate();
        if (auto write = queue.issue({})) {
          ASSERT_EQ(write->id, gate);
          issued.write(write->batch);
          outstanding.push_back(std::move(*write));
        }
        ASSERT_EQ(issued.entries, memory.entries) << "seed " << seed;
        ASSERT_EQ(issued.hard_state, memory.hard_state) << "seed " << seed;
      } else if (!outstanding.empty()) {
        finish(1 + random.below(outstanding.size()));
      }
      ASSERT_EQ(disk.term_at(stable), memory.term_at(stable)) << "seed " << seed << ", step " << step;
    }
    if (auto write = queue.issue({})) outstanding.push_back(std::move(*write));
    finish(outstanding.size());
    ASSERT_EQ(stable, memory.last()) << "seed " << seed;
    ASSERT_EQ(queue.gate(), WriteId());
  }
}

}  // namespace
}  // namespace keel::test
