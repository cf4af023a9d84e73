// The rule for a backup's waits: every input, and every combination of faults on three hosts.
#include <algorithm>
#include <array>
#include <map>
#include <tuple>

#include "hosts/offline/cluster_backup.hpp"
#include "hosts/offline/host_waits.hpp"
#include "virtual_ports.hpp"

namespace keel::test::host_waits_test {
namespace {

using waits::Attempt;
using waits::Limits;
using waits::Purpose;
using waits::Request;
using waits::Substitute;

TEST(HostWaits, CutShortOnlyTheseCalls) {
  const Limits brief{.silence = 2s};
  std::map<std::tuple<Purpose, Request, Substitute, Attempt>, Limits> listed;
  for (const Substitute substitute : {Substitute::dropped, Substitute::next})
    listed[{Purpose::backup, Request::question, substitute, Attempt::first}] = brief;
  for (const auto& [purpose, silence] :
       {std::pair(Purpose::backup, 2s), {Purpose::salvage, 2s}, {Purpose::group_backup, 30s}}) {
    listed[{purpose, Request::range_state, Substitute::dropped, Attempt::first}] = {.silence = silence};
    for (const Attempt attempt : {Attempt::first, Attempt::repeated}) {
      listed[{purpose, Request::range_state, Substitute::next, attempt}] = {30s, silence};
      listed[{purpose, Request::range_log, Substitute::next, attempt}] = {.silence = silence};
    }
  }
  for (int number = 0; number < 4 * 4 * 3 * 3; ++number) {
    const std::tuple call(static_cast<Purpose>(number % 4), static_cast<Request>(number / 4 % 4),
                          static_cast<Substitute>(number / 16 % 3), static_cast<Attempt>(number / 48));
    EXPECT_TRUE(std::apply(waits::limits_for, call) == listed[call]) << number;
  }
}

TEST(HostWaits, AllowAFailureOnlyAfterAnAttemptWithoutHaste) {
  const std::optional<Attempt> end;
  const std::optional again = Attempt::repeated;
  const std::optional last = Attempt::last;
  // The columns: nothing; has_dropped; was_cut_short; both.
  const std::array after_first{end, again, last, again};
  const std::array after_repeated{end, end, last, last};
  for (std::size_t column = 0; column < 4; ++column) {
    for (const bool may_pass : {false, true}) {
      const waits::Failure failure{may_pass, column % 2 == 1, column >= 2};
      EXPECT_EQ(attempt_after(Attempt::first, failure), may_pass ? again : after_first[column]) << column;
      EXPECT_EQ(attempt_after(Attempt::repeated, failure), may_pass ? again : after_repeated[column]) << column;
      EXPECT_EQ(attempt_after(Attempt::last, failure), end) << column;
    }
  }
}

// What a host does in each save. The first three finish it. One that freezes stays silent afterwards.
enum class Save : std::uint8_t { quick, slow, pauses, damaged, refused, hangs, freezes };
constexpr std::array save_names{"quick", "slow", "pauses", "damaged", "refused", "hangs", "freezes"};

// The waits pass only on this object's clock, so hours cost nothing.
class TroubledPorts final : public HostPorts {
 public:
  TroubledPorts(VirtualPorts& ports, std::array<Save, 3> saves) : ports_(ports), saves_(saves) {}

  [[nodiscard]] std::size_t size() const override { return ports_.size(); }
  [[nodiscard]] std::string name(std::size_t port) const override { return ports_.name(port); }
  Result<AdminReply> post(std::size_t port, std::string_view target, std::string_view body, Duration timeout,
                          Duration silence) override {
    if (is_frozen_[port]) return time_out(std::min(timeout, silence));
    return ports_.post(port, target, body, timeout, silence);
  }
  Result<BackupInfo> back_up(std::size_t port, const std::filesystem::path& file, const BackupOptions& options,
                             Duration timeout, Duration silence) override {
    const Save save = saves_[port];
    if (save == Save::damaged) return fail(ErrorCode::corrupt, "damaged");
    if (save == Save::refused) return fail(ErrorCode::overloaded, "no space");
    is_frozen_[port] = save == Save::freezes;
    const bool is_silent = save == Save::pauses || save == Save::freezes;
    const Duration allowed = std::min<Duration>({6h, timeout, is_silent ? silence : timeout});
    const Duration needed = save == Save::quick ? 0s : save == Save::slow ? 40s : save == Save::pauses ? 5s : 7h;
    if (needed > allowed) return time_out(allowed);
    pause(needed);
    return ports_.back_up(port, file, options, timeout, silence);
  }
  [[nodiscard]] Instant now() const override { return Instant() + waited; }
  void pause(Duration time) override { waited += time; }

  Duration waited = {};

 private:
  std::unexpected<Error> time_out(Duration time) {
    pause(time);
    return fail(ErrorCode::timed_out, "no reply in time");
  }

  VirtualPorts& ports_;
  const std::array<Save, 3> saves_;
  std::array<bool, 3> is_frozen_ = {};
};

class TroubledBackup : public testing::TestWithParam<bool> {};
INSTANTIATE_TEST_SUITE_P(WholeLog, TroubledBackup, testing::Bool());

TEST_P(TroubledBackup, IsCompleteIfAnyHostCanSaveAndEndsOtherwise) {
  VirtualHosts hosts;
  hosts.found(3, [](HostOptions& options) {
    with_ranges()(options);
    options.ranges->merge_after = {};
  });
  ASSERT_TRUE(hosts.create(new_range(1, {"", "m"})) && submit_on(hosts, 1, 1, "add a"));
  ASSERT_TRUE(hosts.create(new_range(2, {"m"})) && submit_on(hosts, 1, 2, "add x"));
  hosts.run_for(2s);
  VirtualPorts healthy(hosts);
  for (std::size_t number = 0; number < std::size_t{7} * 7 * 7; ++number) {
    SCOPED_TRACE(
        fmt::format("{}, {}, {}", save_names[number % 7], save_names[number / 7 % 7], save_names[number / 49]));
    const std::array saves{static_cast<Save>(number % 7), static_cast<Save>(number / 7 % 7),
                           static_cast<Save>(number / 49)};
    TroubledPorts ports(healthy, saves);
    const TemporaryDirectory folder;
    const auto saved =
        back_up_cluster(ports, folder.path() / "saved", {.whole_log = GetParam(), .patience = 3s}, healthy.report);
    const bool is_complete = saved && saved->missing.empty();
    EXPECT_EQ(is_complete, std::ranges::min(saves) <= Save::pauses);
    EXPECT_TRUE(!is_complete || (saved->groups == 2 && saved->gaps.empty()));
    EXPECT_LT(ports.waited, 3 * 2 * 3 * 6h + 10min);  // hosts, ranges, attempts
    if (std::ranges::count(saves, Save::quick) < 2) continue;
    const Save fault = std::ranges::max(saves);
    if (fault == Save::freezes || fault == Save::pauses) {
      EXPECT_LE(ports.waited, 2s);
    } else if (!GetParam()) {
      EXPECT_LE(ports.waited, 30s);
    }
  }
}

}  // namespace
}  // namespace keel::test::host_waits_test
