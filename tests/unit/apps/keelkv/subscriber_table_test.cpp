// The replicated side of messages: the counts of subscribers, and the messages of one entry.
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keelkv/messages/announcement.hpp"
#include "machine_fixture.hpp"
#include "snapshot_bytes.hpp"

namespace keelkv {
namespace {

void announce_in(Machine& machine, std::uint64_t node, const std::vector<TopicCount>& counts) {
  EXPECT_EQ(machine.apply_entries({encode_announcement(NodeId(node), counts)}).value().at(0), "+OK\r\n");
}

TEST(KvSubscribers, AreInSnapshotsAndInTheHashOnlyWhileThereAreAny) {
  Machine machine;
  machine.run("set k v");
  const std::uint64_t without = machine->store().hash();
  announce_in(machine, 1, {{{TopicKind::channel, "c"}, 2}, {{TopicKind::pattern, "c"}, 1}});
  announce_in(machine, ~std::uint64_t{0}, {{{TopicKind::channel, "c"}, 4}, {{TopicKind::shard_channel, ""}, 1}});
  EXPECT_NE(machine->store().hash(), without);

  Machine copy;
  announce_in(copy, 7, {{{TopicKind::channel, "c"}, 100}});
  ASSERT_TRUE(keel::restore(*copy, keel::snapshot_of(*machine), machine.last()));
  EXPECT_EQ(copy->store().hash(), machine->store().hash());
  EXPECT_EQ(copy.run("pubsub numsub c"), R"(["c" 6])");
  EXPECT_EQ(machine.run("publish c m"), "7");

  announce_in(machine, 1, {{{TopicKind::channel, "c"}, 0}, {{TopicKind::pattern, "c"}, 0}});
  ASSERT_TRUE(machine.apply_entries({encode_departure(NodeId(~std::uint64_t{0}))}));
  EXPECT_EQ(machine->store().hash(), without);
  EXPECT_TRUE(machine->store().subscribers().nodes().empty());
}

TEST(KvSubscribers, AnInvalidAnnouncementChangesNothing) {
  Machine machine;
  for (const Words& args : std::vector<Words>{{"keel-subscribers", "x"},
                                              {"keel-subscribers", "1", "0", "c"},
                                              {"keel-subscribers", "1", "0", "c", "1", "3", "d", "1"},
                                              {"keel-subscribers", "1", "0", "c", "-1"}}) {
    EXPECT_EQ(machine.apply(args), "-ERR syntax error\r\n");
  }
  EXPECT_EQ(machine->store().hash(), 0u);
}

TEST(KvSubscribers, PublishingUsesNoReserveOfAFullDisk) {
  std::string entry;
  encode_command(Words{"publish", "c", "m"}, entry);
  EXPECT_FALSE(KvMachine().frees_space(std::as_bytes(std::span(entry))));
}

TEST(KvOutbox, IsBoundedAndCanBeCutBack) {
  const std::string half(Outbox::max_memory / 2, 'x');
  Outbox outbox;
  ASSERT_TRUE(outbox.add({TopicKind::channel, "kept"}, "small", 1));
  ASSERT_TRUE(outbox.add({TopicKind::channel, "undone"}, half, 1));
  EXPECT_FALSE(outbox.add({TopicKind::channel, "refused"}, half, 1));
  outbox.cut_back(1);
  ASSERT_TRUE(outbox.add({TopicKind::channel, "later"}, half, 1));
  ASSERT_EQ(outbox.size(), 2u);
  EXPECT_EQ(outbox.letters()[1].channel.name, "later");
}

}  // namespace
}  // namespace keelkv
