// Steps in which the state machine has too much work, or finishes none.
#include <algorithm>
#include <cstddef>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "sim/operator/steps.hpp"
#include "sim/watched.hpp"

namespace keel::sim {
namespace {

// Callers in the members' own programs, who submit one large command after the other, each time at the next member.
// Every answer goes to the ledger. Only for the simulator's own machine.
//
// While the load lasts, commands are slow, so that few of them saturate a machine that has a thread: 16 callers ask for
// 80 commands per second, and the machine applies 50.
class Load {
 public:
  static constexpr std::size_t saturating_callers = 16;
  static constexpr std::size_t command_bytes = 4u << 10;
  static constexpr Duration command_time = std::chrono::milliseconds(20);
  static constexpr Duration shortest_cycle = std::chrono::milliseconds(200);  // from a caller's command to its next one

  Load(Site& site, std::vector<Server*> members, std::size_t callers)
      : members_(std::make_shared<std::vector<Server*>>(std::move(members))) {
    for (Server* member : *members_)
      member->slow_down_machine(command_time);
    for (std::size_t caller = 0; caller < callers; ++caller)
      call_after(shortest_cycle * caller / callers, site, members_);
  }
  // No further calls begin, and commands are fast again.
  ~Load() {
    for (Server* member : std::exchange(*members_, {}))
      member->slow_down_machine({});
  }
  Load(const Load&) = delete;
  Load& operator=(const Load&) = delete;

 private:
  using Members = std::shared_ptr<std::vector<Server*>>;  // shared with pending calls; empty when the load has ended
  static constexpr Duration timeout = std::chrono::seconds(3);

  static void call_after(Duration pause, Site& site, const Members& members) {
    site.later(std::max(pause, Duration()), [&site, members] { call(site, members); });
  }

  static void call(Site& site, const Members& members) {
    if (members->empty()) return;
    const std::uint64_t number = site.new_command_number();
    Server& server = *members->at(number % members->size());
    if (!server.runs()) return call_after(shortest_cycle, site, members);
    const std::string text = fmt::format("load{}+={:x<{}}", number % 8, "", command_bytes);
    server.submit(mark(number, text), number % 7 < 3 && server.has_sessions(), timeout,
                  [&site, &server, members, number, begun = site.now()](const Result<Applied>& result) {
                    if (result) site.journal().count("commands: of the load acknowledged");
                    server.ledger().told(number, result);
                    call_after(begun + shortest_cycle - site.now(), site, members);
                  });
  }

  const Members members_;
};

// Checks that the members keep taking snapshots under a load, and that their logs keep only recent commands.
class LogWatch {
 public:
  explicit LogWatch(Operator& admin) : admin_(admin), site_(admin.site()) {}

  void run_until(Duration since_beginning) {
    while (site_.now() < begun_ + since_beginning) {
      site_.run_for(std::chrono::milliseconds(250));
      for (const Server* member : admin_.members())
        look_at(*member);
    }
  }

  // A snapshot that a backup or a consumer has read keeps the log for four more election timeouts. Before that, it may
  // have been the newest for a while.
  [[nodiscard]] Duration longest_life_of_entry() const { return 4 * site_.election_timeout() + longest_snapshot_pause; }

  static constexpr Duration longest_snapshot_pause = std::chrono::seconds(2);

 private:
  struct Look {
    Index applied;
    Index snapshot;
  };
  using Looks = std::map<SimTime, Look>;

  // The newest sample that is at least `age` old, or null if there is none.
  [[nodiscard]] const Look* look_before(const Looks& looks, Duration age) const {
    const auto later = looks.upper_bound(site_.now() - age);
    return later == looks.begin() ? nullptr : &std::prev(later)->second;
  }

  void look_at(const Server& member) {
    const NodeStatus status = member.node().status();
    Looks& looks = looks_[member.id()];
    looks.emplace(site_.now(), Look{status.raft.applied, status.snapshot});
    if (const Look* then = look_before(looks, longest_snapshot_pause);
        then != nullptr && then->snapshot == status.snapshot)
      site_.fail("saturation", member.name() + " takes no snapshot under a saturating load");
    const Look* then = look_before(looks, longest_life_of_entry());
    if (then == nullptr || status.log.first > then->applied) return;
    // A consumer that asks for tiny pieces reads its snapshot for long.
    const Index oldest = member.node().snapshots().front().base.position.index;
    if (admin_.ledger().was_read_since(oldest, site_.now() - longest_life_of_entry())) return;
    site_.fail("bounded log",
               fmt::format("under a saturating load, the log of {} has entries {} to {}; expected none up to {}",
                           member.name(), status.log.first.value(), status.log.last.value(), then->applied.value()));
  }

  Operator& admin_;
  Site& site_;
  const SimTime begun_ = site_.now();
  std::map<NodeId, Looks> looks_;
};

// No fault is active, so the first attempts must succeed.
void expect_check_and_backup(Operator& admin) {
  Site& site = admin.site();
  const auto check = admin.console().post(admin.any_member(), "/verify", JsonObject());
  if (!check || !check->contains(R"("equal")"))
    site.fail("saturation", "a check under a saturating load ends with: " + (check ? *check : check.error().message));
  const Server& member = admin.any_member();
  if (const auto backup = admin.console().back_up(member); !backup)
    site.fail("saturation",
              fmt::format("a backup of {} under a saturating load fails: {}", member.name(), backup.error().message));
}

Server& leader_or_any_member(Operator& admin) {
  const std::vector<Server*> members = admin.members();
  const auto leader = std::ranges::find_if(members, &Server::leads);
  return leader != members.end() && admin.random().chance(0.6) ? **leader : admin.any_member();
}

// A consumer that got empty batches would take them for a quiet cluster.
void expect_consumers_to_be_refused(Site& site, const Server& hung) {
  Consumer consumer =
      hung.consumers().follow(hung.node().status().raft.applied.next(), {.wait = std::chrono::seconds(1)});
  const auto batch = site.await<FollowedBatch>([&](Completion<FollowedBatch> done) { consumer.next(std::move(done)); });
  if (batch && batch->empty())
    site.fail("hung machine", hung.name() + " gives a consumer an empty batch although its machine hangs");
}

// A database whose thread hangs writes no log either, so its member counts for no majority.
void expect_others_to_serve(Operator& admin, const Server& hung) {
  std::vector<Server*> others = admin.members();
  std::erase(others, &hung);
  if (others.size() < (admin.site().recipe().make_database ? 2 : 1)) return;
  if (hung.leads()) admin.site().fail("hung machine", hung.name() + " still leads although its machine hangs");
  Server& other = *admin.random().pick(others);
  if (const auto applied = admin.users().submit_at(other, 3 * admin.site().election_timeout()); !applied) {
    admin.site().fail("hung machine", fmt::format("the machine of {} hangs, and a command at {} fails: {}", hung.name(),
                                                  other.name(), applied.error().message));
  }
}

void save_everywhere(Operator& admin, Duration save_time) {
  std::map<const Server*, Index> before;
  for (Server* member : admin.members()) {
    member->slow_down_saves(save_time);
    before[member] = member->runs() ? member->node().status().raft.applied : Index();
  }
  admin.until("each member has saved a snapshot", [&] {
    bool have_saved = true;
    for (const Server* member : admin.members()) {
      if (member->runs() && member->node().status().snapshot > before.at(member)) continue;
      have_saved = false;
      if (member->runs()) member->node().take_snapshot({});
    }
    return have_saved;
  });
}

// A machine without a thread hangs its whole node. The first slow save is a surprise, and for the second the members
// take turns. The last one shows them that saves are quick again.
void block_in_saves(Operator& admin) {
  admin.calm_down();
  {
    const Load load(admin.site(), admin.members(), 1);
    const Duration timeout = admin.site().election_timeout();
    const Duration slow = admin.random().between(timeout / 2, 2 * timeout);
    for (const Duration time : {slow, slow, Duration()})
      save_everywhere(admin, time);
  }
  admin.settle();
}

}  // namespace

bool saturate(Operator& admin) {
  Site& site = admin.site();
  const NodeOptions& limits = site.schedule().world.node;
  const bool has_large_limits = std::max(limits.snapshot_log_bytes, limits.max_held_log_bytes) > 32u << 10;
  if (site.recipe().make_users_machine || has_large_limits) return false;
  // This load ends with the faults, because a machine that lags after a fault is no faster than the leader's, and could
  // not catch up.
  if (!admin.is_calm() && admin.random().chance(0.25)) {
    const Load under_faults(site, admin.members(), Load::saturating_callers);
    site.run_for(admin.random().between(Duration(), std::chrono::seconds(4)));
  }
  admin.calm_down();
  const Load load(site, admin.members(), Load::saturating_callers);
  LogWatch watch(admin);
  // Up to the end of this wait, the members must take snapshots without being asked.
  watch.run_until(LogWatch::longest_snapshot_pause + std::chrono::milliseconds(250));
  expect_check_and_backup(admin);
  watch.run_until(watch.longest_life_of_entry() + std::chrono::seconds(1));
  return true;
}

bool hang_machine(Operator& admin) {
  Site& site = admin.site();
  const NodeOptions& limits = site.schedule().world.node;
  if (site.recipe().make_users_machine) return false;
  if (!site.recipe().has_thread()) {
    block_in_saves(admin);
    return true;
  }
  if (limits.max_machine_stall == Duration()) return false;
  admin.calm_down();
  Server& hung = leader_or_any_member(admin);
  {
    const Load load(site, admin.members(), 1);  // a machine without work cannot hang
    hung.hang_machine(true);
    // A database may hang before the machine gets a command, in the write of its entry.
    const Duration write_stall = site.recipe().make_database ? limits.raft.write_stall_timeout : Duration();
    site.run_for(std::max(limits.max_machine_stall, write_stall) + 4 * site.election_timeout());
  }
  if (admin.console().is_ready(hung))
    site.fail("hung machine", hung.name() + " is still ready although its machine hangs");
  expect_others_to_serve(admin, hung);
  expect_consumers_to_be_refused(site, hung);
  if (admin.random().chance(0.3)) {
    admin.stop(hung);
    admin.switch_on(hung);
  }
  hung.hang_machine(false);
  admin.settle();
  return true;
}

}  // namespace keel::sim
