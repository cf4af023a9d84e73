#include "keel/storage/content_store.hpp"

#include <sstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/sim/sim_disk.hpp"
#include "temporary_directory.hpp"
#include "test_executor.hpp"

namespace keel {
namespace {

using namespace std::chrono_literals;
using test::TestExecutor;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

std::string content_of(std::size_t size, char seed = 'a') {
  std::string bytes(size, seed);
  for (std::size_t i = 0; i < size; ++i)
    bytes[i] = static_cast<char>(seed + i * 7 + i / 251);
  return bytes;
}
ContentId id_of(std::string_view bytes) { return ContentId::of(std::as_bytes(std::span(bytes))); }

// "add ID ID …" refers to these contents.
std::vector<ContentId> ids_in(std::string_view command) {
  std::vector<ContentId> ids;
  std::istringstream words{std::string(command)};
  for (std::string word; words >> word;) {
    if (const auto id = ContentId::parse(word)) ids.push_back(*id);
  }
  return ids;
}
Entry entry_with(std::uint64_t index, const ContentId& id) {
  const std::string command = "add " + to_string(id);
  return {Index(index), Term(1), EntryKind::command, Payload::copy_of(std::as_bytes(std::span(command)))};
}

// Stores that can read from each other, as nodes let them.
class ContentStores : public ::testing::Test {
 protected:
  struct Member final : GateHost {
    ContentStores& all;
    sim::SimMedia media;
    sim::SimDisk* disk = nullptr;
    std::unique_ptr<ContentStore> store;
    std::vector<NodeId> others;
    std::vector<std::uint64_t> asked;  // the offsets that other members were asked for
    bool is_silent = false;
    std::function<void(DataPiece&)> spoil;  // what it sends

    Member(ContentStores& stores, std::uint64_t id) : all(stores), media(id) {}
    Executor& loop() override { return all.executor; }
    [[nodiscard]] std::vector<NodeId> sources() const override { return others; }
    void read_from(NodeId member, std::string_view name, std::uint64_t offset, std::size_t max_bytes,
                   Completion<DataPiece> done) override {
      asked.push_back(offset);
      Member& source = *all.members.at(member.value() - 1);
      if (source.is_silent) {
        all.executor.at(all.executor.now() + 1s,
                        [done = std::move(done)]() mutable { done(fail(ErrorCode::timed_out, "")); });
        return;
      }
      all.executor.post([&source, name = std::string(name), offset, max_bytes, done = std::move(done)]() mutable {
        source.store->read(name, offset, max_bytes, [&source, done = std::move(done)](Result<DataPiece> piece) mutable {
          if (piece && source.spoil) source.spoil(*piece);
          done(std::move(piece));
        });
      });
    }
  };

  ContentStores() {
    for (std::uint64_t id = 1; id <= 3; ++id) {
      members.push_back(std::make_unique<Member>(*this, id));
      for (std::uint64_t other = 1; other <= 3; ++other) {
        if (other != id) members.back()->others.emplace_back(other);
      }
      make(id);
      EXPECT_TRUE(start(id));
    }
  }
  ~ContentStores() override {
    for (const auto& each : members)
      each->store->stopped();
  }

  void make(std::uint64_t id, const std::function<void(ContentOptions&)>& adjust = {}) {
    Member& member = *members.at(id - 1);
    ContentOptions options{.directory = {}, .references = ids_in};
    options.open_disk = [&member](Executor& loop) -> Result<std::unique_ptr<Disk>> {
      auto disk = std::make_unique<sim::SimDisk>(loop, member.media);
      member.disk = disk.get();
      return disk;
    };
    if (adjust) adjust(options);
    if (member.store) member.store->stopped();
    member.store = std::make_unique<ContentStore>(std::move(options));
  }
  Result<void> start(std::uint64_t id) { return store(id).started(*members.at(id - 1)); }
  ContentStore& store(std::uint64_t id) { return *members.at(id - 1)->store; }
  sim::SimMedia& media(std::uint64_t id) { return members.at(id - 1)->media; }

  template <class T>
  Result<T> wait(std::future<Result<T>> future) {
    executor.run_until([&] { return future.wait_for(0s) == std::future_status::ready; });
    return future.get();
  }
  Result<ContentId> put(std::uint64_t id, std::string_view bytes) { return wait(store(id).put(bytes)); }
  Result<std::string> get(std::uint64_t id, const ContentId& content) { return wait(store(id).get(content)); }
  Result<void> copy(std::uint64_t to, std::uint64_t from, std::uint64_t snapshot) {
    auto [done, future] = make_future<void>();
    store(to).fetch_for_snapshot(Index(snapshot), NodeId(from), std::move(done));
    return wait(std::move(future));
  }

  TestExecutor executor;
  std::vector<std::unique_ptr<Member>> members;
};

TEST(ContentId, IsTheSameOnEveryMachine) {
  EXPECT_EQ(to_string(id_of("")), "99aa06d3014798d86001c324468d497f");
  EXPECT_EQ(ContentId::parse(to_string(id_of("keel"))), id_of("keel"));
  for (const std::string& text : {std::string(), std::string(31, 'a'), std::string(33, 'a'), std::string(32, 'g'),
                                  "+" + std::string(31, '1'), std::string(15, '1') + " " + std::string(16, '1')}) {
    EXPECT_EQ(ContentId::parse(text), std::nullopt) << text;
  }
}

TEST_F(ContentStores, SnapshotBringsAllPagesButNotWhatWasReleasedBeforeIt) {
  for (int i = 0; i < 600; ++i)
    ASSERT_TRUE(put(1, std::to_string(i)));
  store(1).release(id_of("7"), Index(20));
  store(1).release(id_of("8"), Index(21));
  ASSERT_TRUE(copy(2, 1, 20));
  EXPECT_EQ(store(2).contents().size(), 599u);
  EXPECT_FALSE(store(2).has(id_of("7")));
}

TEST_F(ContentStores, SnapshotKeepsWhatOnlyTheReceiverHasReleased) {
  ASSERT_TRUE(put(1, "again"));
  ASSERT_TRUE(put(2, "again"));
  store(2).release(id_of("again"), Index(5));
  ASSERT_TRUE(copy(2, 1, 20));
  store(2).release(id_of("again"), Index(6));  // its machine still applies old entries
  store(2).log_starts_at(Index(21));
  EXPECT_TRUE(store(2).has(id_of("again")));
}

TEST_F(ContentStores, SilenceDoesNotProveThatAListedContentIsGone) {
  ASSERT_TRUE(put(1, "picture"));
  members.at(0)->spoil = [this](DataPiece&) { members.at(0)->is_silent = true; };  // after the list
  EXPECT_FALSE(copy(2, 1, 20));
}

TEST_F(ContentStores, SnapshotFallsBackToTheMemberIfTheOwnWayFails) {
  ASSERT_TRUE(put(1, "picture"));
  make(2, [](ContentOptions& options) {
    options.fetch = [](ContentId, Completion<std::vector<std::byte>> done) { done(fail(ErrorCode::io, "no server")); };
  });
  ASSERT_TRUE(start(2));
  ASSERT_TRUE(copy(2, 1, 20));
  EXPECT_TRUE(store(2).has(id_of("picture")));
}

TEST_F(ContentStores, KeepsContentOverARestart) {
  const std::string picture = content_of(100'000);
  const auto id = put(1, picture);
  ASSERT_TRUE(id) << id.error().message;
  EXPECT_EQ(*id, id_of(picture));
  EXPECT_THAT(media(1).files(), ElementsAre(to_string(*id)));
  ASSERT_TRUE(put(1, ""));
  EXPECT_EQ(store(1).bytes(), picture.size());
  store(1).stopped();
  ASSERT_TRUE(start(1));
  EXPECT_EQ(store(1).bytes(), picture.size());
  EXPECT_EQ(get(1, *id), picture);
  EXPECT_EQ(get(1, id_of("")), "");
  EXPECT_THAT(members[0]->asked, IsEmpty());
}

TEST_F(ContentStores, CrashLeavesWholeContentOrNone) {
  const std::string picture = content_of(50'000);
  int found = 0;
  for (std::uint64_t crash = 1; crash <= 12; ++crash) {
    for (const std::string& name : media(1).files())
      media(1).erase(name);
    make(1);
    ASSERT_TRUE(start(1));
    media(1).crash_at(media(1).ops() + crash);
    auto stored = store(1).put(picture);
    executor.run_until_idle();
    const bool acknowledged = stored.wait_for(0s) == std::future_status::ready && stored.get();
    members[0]->disk->crash();
    executor.drop_all();
    media(1).heal();
    make(1);
    ASSERT_TRUE(start(1));
    executor.run_until_idle();
    const bool is_there = store(1).has(id_of(picture));
    EXPECT_TRUE(is_there || !acknowledged) << "crash " << crash;
    if (is_there) {
      EXPECT_EQ(get(1, id_of(picture)), picture) << "crash " << crash;
    }
    EXPECT_EQ(media(1).files().size(), is_there ? 1u : 0u);
    found += is_there ? 1 : 0;
  }
  EXPECT_GT(found, 0);
  EXPECT_LT(found, 12);
}

TEST_F(ContentStores, FetchesWhatIsMissingPieceByPiece) {
  const std::string film = content_of(3'000'000);
  const auto id = put(2, film);
  EXPECT_EQ(get(1, *id), film);
  EXPECT_TRUE(store(1).has(*id));
  EXPECT_THAT(members[0]->asked, ElementsAre(0, 65536, 196608, 458752, 983040, 2031616));
}

TEST_F(ContentStores, AnotherMemberContinuesWhereOneStopped) {
  const std::string film = content_of(3'000'000);
  const auto id = put(2, film);
  ASSERT_TRUE(put(3, film));
  auto got = store(1).get(*id);
  executor.run_until([&] { return members[0]->asked.size() == 4; });
  members[1]->is_silent = true;
  EXPECT_EQ(wait(std::move(got)), film);
  EXPECT_EQ(std::ranges::count(members[0]->asked, 0u), 1) << "nothing is sent again";
}

TEST_F(ContentStores, ChecksWhatArrives) {
  const std::string film = content_of(300'000);
  const auto id = put(2, film);
  members[1]->spoil = [](DataPiece& piece) { piece.bytes.mutable_bytes()[0] ^= std::byte{1}; };
  const auto damaged = get(1, *id);
  ASSERT_FALSE(damaged);
  EXPECT_EQ(damaged.error().code, ErrorCode::not_found);
  members[1]->spoil = [](DataPiece& piece) { piece.size = 1ull << 40; };
  EXPECT_FALSE(get(1, *id));
  members[1]->spoil = [](DataPiece& piece) { piece.bytes = Payload(); };
  EXPECT_FALSE(get(1, *id));
  EXPECT_THAT(media(1).files(), IsEmpty());
  ASSERT_TRUE(put(3, film));
  EXPECT_EQ(get(1, *id), film);
}

TEST_F(ContentStores, DamagedContentIsFetchedAgain) {
  const std::string picture = content_of(100'000);
  const auto id = put(1, picture);
  ASSERT_TRUE(put(2, picture));
  store(1).stopped();
  media(1).flip(to_string(*id), 777, 3);
  ASSERT_TRUE(start(1));
  EXPECT_EQ(get(1, *id), picture);
  store(1).stopped();
  ASSERT_TRUE(start(1));
  members[0]->asked.clear();
  EXPECT_EQ(get(1, *id), picture);
  EXPECT_THAT(members[0]->asked, IsEmpty());
}

TEST_F(ContentStores, RefusesWhatExceedsItsLimits) {
  make(1, [](ContentOptions& options) {
    options.max_bytes = 1500;
    options.max_content_bytes = 1000;
    options.reserve_bytes = 10'000;
  });
  ASSERT_TRUE(start(1));
  EXPECT_EQ(put(1, content_of(1001)).error().code, ErrorCode::too_large);
  ASSERT_TRUE(put(1, content_of(1000)));
  const auto full = put(1, content_of(501, 'b'));
  EXPECT_EQ(full.error().code, ErrorCode::overloaded);
  EXPECT_THAT(full.error().message, HasSubstr("max_bytes"));
  media(1).set_capacity(media(1).used_bytes() + 10'000);
  EXPECT_EQ(put(1, content_of(400, 'c')).error().code, ErrorCode::overloaded);
  EXPECT_EQ(store(1).bytes(), 1000u);
}

TEST_F(ContentStores, RemovesReleasedContentWhenNoLogEntryNeedsIt) {
  const auto id = put(1, "picture");
  EXPECT_TRUE(store(1).has(entry_with(5, *id)));
  store(1).release(*id, Index(8));
  EXPECT_TRUE(store(1).has(entry_with(5, *id))) << "entry 5 is read again";
  store(1).log_starts_at(Index(8));
  EXPECT_TRUE(store(1).has(*id));
  store(1).log_starts_at(Index(9));
  EXPECT_FALSE(store(1).has(*id));
  executor.run_until_idle();
  EXPECT_THAT(media(1).files(), IsEmpty());
  EXPECT_EQ(store(1).bytes(), 0u);
}

TEST_F(ContentStores, ContentThatIsUsedAgainStays) {
  const auto id = put(1, "picture");
  ASSERT_TRUE(store(1).has(entry_with(5, *id)));
  store(1).release(*id, Index(8));
  ASSERT_TRUE(store(1).has(entry_with(10, *id)));
  store(1).log_starts_at(Index(20));
  EXPECT_TRUE(store(1).has(*id)) << "entry 10 refers to it";
  store(1).release(*id, Index(9));
  store(1).log_starts_at(Index(21));
  EXPECT_TRUE(store(1).has(*id)) << "it was released by a command before entry 10";
  store(1).release(*id, Index(22));
  ASSERT_TRUE(put(1, "picture"));
  store(1).log_starts_at(Index(30));
  EXPECT_TRUE(store(1).has(*id)) << "it was stored again";
  EXPECT_THAT(store(1).contents(), ElementsAre(*id));
}

TEST_F(ContentStores, UsesTheApplicationsWayToFetch) {
  const std::string good = content_of(5000);
  std::string served = good;
  make(1, [&](ContentOptions& options) {
    options.fetch = [&](ContentId, Completion<std::vector<std::byte>> done) {
      const auto bytes = std::as_bytes(std::span(served));
      done(std::vector(bytes.begin(), bytes.end()));
    };
  });
  ASSERT_TRUE(start(1));
  std::optional<Result<void>> fetched;
  store(1).fetch(entry_with(5, id_of(good)), NodeId(2), [&](Result<void> result) { fetched = std::move(result); });
  executor.run_until_idle();
  ASSERT_TRUE(fetched && *fetched);
  EXPECT_TRUE(store(1).has(entry_with(5, id_of(good))));
  served = "something else";
  EXPECT_EQ(get(1, id_of("other")).error().code, ErrorCode::corrupt);
  EXPECT_THAT(members[0]->asked, IsEmpty());
}

TEST_F(ContentStores, AnswersEveryCallWhenItsNodeStops) {
  const auto id = put(2, content_of(3'000'000));
  auto getting = store(1).get(*id);
  auto storing = store(1).put("picture");
  executor.run_one();
  executor.run_one();
  store(1).stopped();
  executor.run_until_idle();
  EXPECT_EQ(getting.get().error().code, ErrorCode::stopping);
  EXPECT_EQ(storing.get().error().code, ErrorCode::stopping);
  EXPECT_EQ(store(1).put("picture").get().error().code, ErrorCode::stopping);
}

TEST(ContentStore, RefusesOptionsThatCannotWork) {
  struct NoHost final : GateHost {
    TestExecutor executor;
    Executor& loop() override { return executor; }
    [[nodiscard]] std::vector<NodeId> sources() const override { return {}; }
    void read_from(NodeId, std::string_view, std::uint64_t, std::size_t, Completion<DataPiece>) override {}
  } host;
  const test::TemporaryDirectory directory;
  ContentStore no_references({.directory = directory.path(), .references = {}});
  EXPECT_EQ(no_references.started(host).error().code, ErrorCode::invalid);
  ContentStore too_large({.directory = directory.path(), .references = ids_in, .max_content_bytes = 2u << 30});
  EXPECT_EQ(too_large.started(host).error().code, ErrorCode::invalid);

  ContentStore store({.directory = directory.path() / "files", .references = ids_in});  // on a real disk
  ASSERT_TRUE(store.started(host));
  auto stored = store.put("picture");
  ASSERT_TRUE(host.executor.run_until([&] { return stored.wait_for(0s) == std::future_status::ready; }));
  EXPECT_EQ(stored.get(), id_of("picture"));
  ContentStore second({.directory = directory.path() / "files", .references = ids_in});
  EXPECT_EQ(second.started(host).error().code, ErrorCode::locked);
  second.stopped();
  store.stopped();
}

}  // namespace
}  // namespace keel
