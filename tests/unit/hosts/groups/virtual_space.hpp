// Hosts on small disks, whose groups can delete their data.
#pragma once

#include <set>

#include "virtual_hosts.hpp"

namespace keel::test {

// Counters that the command "clear" deletes.
class ClearableCounters final : public SimpleMachine, public Splittable {
 public:
  explicit ClearableCounters(bool names_deletions) : names_deletions_(names_deletions) {}
  Reply execute(const Command& command) override {
    if (command.text() != "clear") return own_.execute(command);
    return own_.load("~") ? "done" : "";
  }
  [[nodiscard]] bool frees_space(ByteView command) const override {
    return names_deletions_ && std::ranges::equal(command, multi::bytes_in("clear"));
  }
  [[nodiscard]] std::optional<std::string> save() const override { return own_.save(); }
  bool load(std::string_view state) override { return own_.load(state); }
  Result<std::unique_ptr<SnapshotSource>> split(const GroupInfo& info) override { return own_.split(info); }

 private:
  const bool names_deletions_;
  Counters own_;
};

class GroupSpace : public HostsTest {
 protected:
  static constexpr std::uint64_t segment = 256u << 10;

  void begin(std::uint64_t hosts, std::uint64_t groups, bool names_deletions = true) {
    found(hosts, [=, this](HostOptions& options) {
      options.log_bytes = log_bytes_;
      options.segment_bytes = segment;
      options.make_machine = [=](const GroupInfo&) { return std::make_unique<ClearableCounters>(names_deletions); };
    });
    create_many(groups, hosts == 1 ? std::vector<std::uint64_t>{1} : std::vector<std::uint64_t>{1, 2, 3});
  }
  static std::string key(int number) { return fmt::format("n{:04}{}", number, std::string(10'000, 'x')); }
  void grow(std::uint64_t group, int keys) {
    for (int number = 0; number < keys; ++number)
      ASSERT_EQ(add(1, group, key(number)), "1");
  }
  sim::SimMedia& disk(std::uint64_t id) { return server(id).computer.media; }
  std::uint64_t log_bytes(std::uint64_t id) { return list(id, {.limit = 0}).log_bytes; }
  // A log looks at the free space of a large disk only at its start, and with each new file.
  void leave_free(std::uint64_t id, std::uint64_t bytes) {
    run_for(3s);
    disk(id).set_capacity(disk(id).used_bytes() + bytes);
    start(id);
    run_for(5s);
  }
  // On a full disk the groups first drop what they can.
  void leave_just_enough_for_commands(std::uint64_t id) {
    leave_free(id, segment);
    leave_free(id, 6 * segment);
  }
  // Until no group takes anything more.
  void fill_disks(std::uint64_t groups) {
    for (int number = 0, refusals = 0; refusals < 2 * static_cast<int>(groups); ++number) {
      ASSERT_LT(number, 3000);
      refusals = add(1, 1 + (number % groups), key(number), 3s) == "1" ? 0 : refusals + 1;
    }
  }
  // Every group gets 120 KB at the same moment, three times.
  void burst(std::uint64_t groups) {
    for (int number = 0; number < 36; ++number) {
      for (std::uint64_t group = 1; group <= groups; ++group)
        begin_add(std::max<std::uint64_t>(leader_of(group), 1), group, key(number), 3s,
                  [](const Result<std::string>&) {});
      if (number % 12 == 11) run_for(1s);
    }
    expect_that_all_is_committed(groups);
    run_for(20s);
  }
  // An election would drop what is left, but should not be needed.
  void expect_that_all_is_committed(std::uint64_t groups) {
    for (std::uint64_t group = 1; group <= groups; ++group) {
      if (leader_of(group) == 0) continue;
      const Raft& leader = *replica(leader_of(group), group)->raft();
      EXPECT_EQ(leader.commit(), leader.log().last().index) << group;
    }
  }
  void expect_that_deletions_free_the_disks(std::uint64_t groups) {
    for (std::uint64_t id = 1; id <= size(); ++id)
      ASSERT_TRUE(runs(id));
    for (std::uint64_t group = 1; group <= groups; ++group)
      ASSERT_EQ(add(1, group, "clear"), "done") << group;
    EXPECT_EQ(add(1, 1, "a", 1min), "1");
  }
  // In the shared log of the running host 1. A second bit, one block later, is more than parity can restore.
  void flip(std::string_view text, bool defeats_parity) {
    int flipped = 0;
    for (const auto& [name, bytes] : files_of(disk(1), "groups.log")) {
      const auto found = std::ranges::search(bytes, multi::bytes_in(text));
      if (found.empty()) continue;
      const auto offset = static_cast<std::uint64_t>(found.begin() - bytes.begin());
      disk(1).flip(name, offset, 0);
      if (defeats_parity) disk(1).flip(name, offset + 4096, 1);
      ++flipped;
    }
    ASSERT_GT(flipped, 0);
  }
  // Makes so much garbage that the cleaner copies the first segments.
  void churn() {
    ASSERT_TRUE(create({99, {1}}));
    grow(99, 100);
    ASSERT_TRUE(remove(99));
    ASSERT_TRUE(run_until([&] { return std::ranges::count(disk(1).files(), "groups.log-00000001") == 0; }));
  }

  std::uint64_t log_bytes_ = 0;
};

}  // namespace keel::test
