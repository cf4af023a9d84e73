// Backup, restore, recovery and joining, with every store and wrapper.
#include <array>
#include <tuple>

#include "clusters.hpp"
#include "server/admin/admin_client.hpp"

namespace keel::test {
namespace {

using Kind = std::tuple<Store, Wrapper>;

class EveryProgram : public Clusters, public testing::WithParamInterface<Kind> {
 protected:
  EveryProgram() {
    std::tie(store_, wrapper_) = GetParam();
    is_inside_ = wrapper_ == Wrapper::sessions;
  }

  // In a session that stays open, or with a file, if the wrapper has those.
  Applied write(Program& to, const std::string& text) {
    if (wrapper_ == Wrapper::gate) return to.submit(to_string(to.files->put(text).get().value()));
    if (wrapper_ != Wrapper::sessions) return to.submit(text);
    auto session = to.replica->open_session(unhurried).get().value();
    return session.submit(text, unhurried).get().value();
  }
  void copy_files(const std::string& from, const std::string& to) {
    if (wrapper_ == Wrapper::gate)
      std::filesystem::copy(options(from).directory / "files", options(to).directory / "files");
  }
};

TEST_P(EveryProgram, IsBackedUpRestoredAndJoined) {
  auto old = started(options("old"));
  const std::string saved = write(*old, "a").reply;
  const std::string admin = old->replica->admin_address();
  ASSERT_TRUE(succeeds(back_up_through({"127.0.0.1", admin.substr(admin.rfind(':') + 1)}, path("monday"),
                                       {.without_gate_data = wrapper_ == Wrapper::gate})));
  const LogPosition last = write(*old, "b").position;
  old.reset();

  ASSERT_TRUE(succeeds(restore(options("new"), "monday")));  // as keelctl does it: without `make_log`
  copy_files("old", "new");
  auto fresh = started(options("new"));
  EXPECT_EQ(fresh->state(), saved);
  const Applied next = write(*fresh, "c");
  EXPECT_TRUE(is_above(next.position, last));
  fresh.reset();
  fresh = started(options("new"));

  ReplicaOptions joining = options("new", 2, 2);
  joining.join_through = {fresh->replica->admin_address()};
  joining.start = Start::existing;
  const auto joined = started(joining);
  const ReadOptions caught_up{.timeout = unhurried.timeout};
  ASSERT_TRUE(succeeds(joined->replica->read([] {}, caught_up).get()));
  EXPECT_EQ(joined->state(), next.reply);
  EXPECT_TRUE(succeeds(back_up(*joined, "tuesday")));
}

TEST_P(EveryProgram, IsRecoveredWithEveryWriteAtItsOwnIndex) {
  auto old = started(options("old"));
  write(*old, "a");
  if (wrapper_ != Wrapper::speculative) {  // otherwise from the log alone
    ASSERT_TRUE(succeeds(back_up(*old, "monday")));
  }
  const Applied last = write(*old, "b");
  old.reset();

  ASSERT_TRUE(succeeds(recover(options("old"), options("new"))));
  copy_files("old", "new");
  auto fresh = started(options("new"));
  EXPECT_EQ(fresh->state(), last.reply);
  const Applied next = write(*fresh, "c");
  EXPECT_TRUE(is_above(next.position, last.position));
  fresh.reset();
  EXPECT_EQ(started(options("new"))->state(), next.reply);
}

std::vector<Kind> all_kinds() {
  std::vector<Kind> kinds;
  for (const Store store : {Store::wal, Store::sqlite, Store::rocksdb, Store::lmdb, Store::own}) {
    for (const Wrapper wrapper : {Wrapper::none, Wrapper::sessions, Wrapper::speculative, Wrapper::gate}) {
      const bool can_undo = store != Store::sqlite && store != Store::rocksdb;
      if (can_undo || wrapper != Wrapper::speculative) kinds.emplace_back(store, wrapper);
    }
  }
  return kinds;
}

std::string name_of_kind(const testing::TestParamInfo<Kind>& info) {
  constexpr std::array stores{"Wal", "Sqlite", "Rocksdb", "Lmdb", "OwnLog"};
  constexpr std::array wrappers{"", "WithSessions", "Speculating", "WithAGate"};
  return std::string(stores.at(static_cast<std::size_t>(std::get<Store>(info.param)))) +
         wrappers.at(static_cast<std::size_t>(std::get<Wrapper>(info.param)));
}

INSTANTIATE_TEST_SUITE_P(Of, EveryProgram, testing::ValuesIn(all_kinds()), name_of_kind);

}  // namespace
}  // namespace keel::test
