// Random runs of servers that found and join their cluster. KEEL_START_SEEDS sets their number, and KEEL_SEED_BASE the first.
#pragma once

#include <array>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include <gtest/gtest.h>

#include "fleet.hpp"
#include "seeds.hpp"
#include "vote_tap.hpp"

namespace keel::test {

class RandomStarts {
 public:
  RandomStarts(ServerKind kind, std::uint64_t seed, const MakeProgram& make)
      : kind_(kind),
        random_(seed),
        fleet_(kind, first_, seed, {.delay = random_.pick(std::array<Duration, 3>{100us, 5ms, 30ms})}, make) {}

  void run() {
    for (std::uint64_t id = 1; id <= first_; ++id)
      start(id);
    for (int round = 0; round < 6; ++round) {
      // Most faults come just when a node has taken a step of the founding, or of its join.
      const auto before = progress();
      const bool is_aimed = random_.chance(0.7);
      for (std::uint64_t ticks = is_aimed ? 400 : random_.below(400); ticks > 0 && (!is_aimed || progress() == before);
           --ticks) {
        fleet_.run_until([&] { return is_aimed && progress() != before; }, 20ms);
        look();
        if (random_.chance(0.1)) tend(any());
      }
      while (random_.chance(0.55))
        disturb(any());
    }
    if (random_.chance(0.3)) leave_one_late_survivor(any());
    settle();
    if (fleet_.is_whole() && fleet_.size() == first_) {
      start(fleet_.add(random_.chance(0.5) ? first_ + 1 : first_).options.id);
      settle();
    }
    for (int removals = 0; removals < 2 && fleet_.is_whole(); ++removals)
      remove_and_restart(kind_ == ServerKind::host ? fleet_.size() : any());
  }
  [[nodiscard]] const std::string& log() const { return fleet_.log(); }

 private:
  // A vote when it was first seen.
  struct SeenVote {
    NodeId vote;
    Index last;  // of the voter's log
    Instant at;
  };

  std::uint64_t any() { return 1 + random_.below(fleet_.size()); }

  std::uint64_t progress() {
    std::uint64_t sum = 0;
    for (std::uint64_t id = 1; id <= fleet_.size(); ++id) {
      const Fleet::Server& each = fleet_.at(id);
      if (each.is_up() && each.stage() > StartStage::blank)
        sum += std::to_underlying(each.stage()) + each.node().raft().term().value();
    }
    return sum;
  }

  void start(std::uint64_t id) {
    const auto& troubles = fleet_.at(id).computer.media.troubles();
    const std::uint64_t cuts = troubles.power_cuts;
    seen_votes_.erase(id);
    tap_votes(id);
    const auto opened = fleet_.start_unnamed(id);
    EXPECT_TRUE(opened || troubles.power_cuts > cuts) << opened.error().message;
    if (random_.chance(0.7) || (id > first_ && fleet_.at(id).published.empty())) fleet_.publish(id);
    look();
  }

  // What a supervisor, a name server and a client do.
  void tend(std::uint64_t id) {
    const Fleet::Server& each = fleet_.at(id);
    if (!each.is_up() || !each.platform().has_power() || each.node().status().failure) return start(id);
    if (random_.chance(0.3)) fleet_.publish(id);
    if (random_.chance(0.05)) heal();
    if (!random_.chance(0.2) || !each.is_ready_voter()) return;
    const auto write = std::pair(NodeInternals::founding_of(each.node()), ++last_key_);
    fleet_.begin_write(id, write.second, [this, write](const Result<void>& done) {
      if (done) written_.push_back(write);
    });
  }

  void disturb(std::uint64_t id) {
    Fleet::Server& each = fleet_.at(id);
    const std::string_view fault = random_.pick(
        std::array{"volume", "volume", "volume", "kill", "power", "power later", "name", "link", "grow", "remove"});
    fleet_.note(fmt::format("fault {} of {}", fault, id));
    if (fault == "power" && each.is_up()) each.platform().cut_power();
    if (fault == "kill" || fault == "power") fleet_.kill(id);
    if (fault == "power later") each.computer.media.crash_at(1 + random_.below(30));
    if (fault == "name" && id <= first_) fleet_.set_address(id, "");
    if (fault == "link") {
      cuts_.emplace_back(each.computer.host, fleet_.at(any()).computer.host);
      fleet_.fabric().cut(cuts_.back().first, cuts_.back().second);
    }
    if (fault == "grow" && fleet_.size() < first_ + 2) {
      const bool has_longer_list = random_.chance(0.5);
      start(fleet_.add(has_longer_list ? fleet_.size() + 1 : first_).options.id);
    }
    if (fault == "remove" && fleet_.size() > first_ && each.is_ready_voter()) {
      const bool holds = random_.chance(0.5);
      if (holds) may_be_held_.insert(fleet_.size());
      (void)(holds ? fleet_.remove_and_hold(fleet_.size(), id) : fleet_.remove(fleet_.size(), id));
      look();
    }
    if (fault == "volume") lose_volume(id);
  }

  std::uint64_t any_but(std::uint64_t id) { return 1 + ((id + random_.below(fleet_.size() - 1)) % fleet_.size()); }

  // The removed server restarts several times, with or without its volume, and may lose power at any step of its return.
  void remove_and_restart(std::uint64_t id) {
    const bool holds = random_.chance(0.5);
    has_removed_ = true;
    fleet_.note(fmt::format("removal of {}{}", id, holds ? " with a hold" : ""));
    if (fleet_.size() > 2 && random_.chance(0.7)) fleet_.kill(id);
    fleet_.run_for(4s);
    if (holds) may_be_held_.insert(id);
    const Result<Index> removed = holds ? fleet_.remove_and_hold(id, any_but(id)) : fleet_.remove(id, any_but(id));
    if (removed && holds) held_ = {NodeId(id), *removed};
    for (std::uint64_t starts = 1 + random_.below(4); starts > 0; --starts) {
      if (removed && holds && random_.chance(0.3)) {
        fleet_.lose_volume(id);
        holds_.erase(id);
      }
      if (random_.chance(0.3)) start(any_but(id));
      fleet_.at(id).computer.media.crash_at(random_.chance(0.5) ? 1 + random_.below(40) : 0);
      start(id);
      fleet_.publish(id);
      fleet_.run_for(random_.between(Duration(), Duration(6s)));
      look();
    }
    held_ = {};
    settle();
  }

  // An error may mean that there is no hold, so only the members' own lists count.
  void admit_through(std::uint64_t id) {
    const Fleet::Server& each = fleet_.at(id);
    if (!each.is_ready_voter()) return;
    for (const NodeId held : each.node().status().members->access.held_ids()) {
      EXPECT_TRUE(may_be_held_.contains(held.value()));
      (void)fleet_.admit(held.value(), id);
    }
  }

  void leave_one_late_survivor(std::uint64_t survivor) {
    fleet_.note(fmt::format("only {} keeps its volume", survivor));
    fleet_.kill(survivor);
    if (survivor <= first_ && random_.chance(0.5)) fleet_.set_address(survivor, "");
    for (std::uint64_t id = 1; id <= fleet_.size(); ++id) {
      if (id == survivor) continue;
      lose_volume(id);
      start(id);
      fleet_.publish(id);
    }
    fleet_.run_for(12s);
    look();
  }

  void lose_volume(std::uint64_t id) {
    fleet_.lose_volume(id);
    holds_.erase(id);
    lost_.insert(id);
    has_lost_majority_ = has_lost_majority_ || 2 * lost_.size() >= first_;
  }

  void heal() {
    for (const auto& [from, to] : std::exchange(cuts_, {}))
      fleet_.fabric().heal(from, to);
  }

  // A cluster has its number before it acknowledges a write, so no two volumes may ever have different ones.
  void look() {
    for (std::uint64_t id = 1; id <= fleet_.size(); ++id) {
      const Fleet::Server& each = fleet_.at(id);
      if (!each.is_up()) continue;
      const Configurations& known = each.node().raft().configurations();
      EXPECT_FALSE(known.changed_at() > held_.second && known.current()->find(held_.first) != nullptr)
          << id << " has a member that is held out";
      if (lost_.contains(id) && (each.stage() == StartStage::founder || each.is_ready_voter())) lost_.erase(id);
      if (each.stage() != StartStage::member) holds_.erase(id);  // it has set its data aside
      const std::uint64_t founding = NodeInternals::founding_of(each.node());
      if (founding == 0) continue;
      if (std::exchange(holds_[id], founding) != founding) {
        for (const auto& [other, held] : holds_)
          EXPECT_EQ(held, founding) << id << " is in a second cluster, while " << other << " has data";
      }
      look_at_vote(id, founding);
    }
  }

  // A host takes no transport from its user, so only the votes of a replica are seen as they leave.
  void tap_votes(std::uint64_t id) {
    const auto [tap, is_new] = taps_.try_emplace(id, [this, id](std::uint64_t founding, HardState sent) {
      if (founding != 0) check_vote(id, founding, sent, true);
    });
    if (!is_new) return;
    add_tuning(fleet_.at(id).options, [&own = tap->second](ReplicaSettings& settings) {
      settings.wrap = [&own](Transport& tcp) -> Transport& { return own.wrap(tcp); };
    });
  }

  // A vote is in memory before it is durable or sent, and until then a crash may take it back. Writes become durable in
  // order, so a later entry that is durable shows that the vote is. A host's vote also binds after the time to write it.
  void look_at_vote(std::uint64_t id, std::uint64_t founding) {
    const Fleet::Server& each = fleet_.at(id);
    const RaftStatus status = each.node().raft().status();
    if (status.vote == nobody) return;
    const Instant now = each.platform().executor().now();
    const SeenVote first =
        seen_votes_[id].try_emplace(status.term, SeenVote{status.vote, status.last, now}).first->second;
    EXPECT_EQ(first.vote, status.vote) << id << " has changed its vote in term " << status.term.value();
    const bool had_time = kind_ == ServerKind::host && each.platform().has_power() && now >= first.at + 50ms;
    check_vote(id, founding, {status.term, status.vote}, status.stable > first.last || had_time);
  }

  void check_vote(std::uint64_t id, std::uint64_t founding, HardState state, bool binds) {
    const std::tuple election{founding, id, state.term};
    if (const auto earlier = votes_.find(election); earlier != votes_.end()) {
      EXPECT_EQ(earlier->second, state.vote) << id << " has voted twice in term " << state.term.value();
    }
    if (binds) votes_.try_emplace(election, state.vote);
  }

  bool may_be_stuck() {
    if (!has_lost_majority_) return false;
    for (std::uint64_t id = 1; id <= fleet_.size(); ++id) {
      if (fleet_.at(id).is_up() && fleet_.at(id).stage() == StartStage::member) return true;
    }
    return false;
  }

  void settle() {
    fleet_.note("no more faults");
    heal();
    for (std::uint64_t id = 1; id <= fleet_.size(); ++id)
      fleet_.at(id).computer.media.crash_at(0);
    for (int second = 1; second < (may_be_stuck() && !has_removed_ ? 15 : 240) && (second < 3 || !fleet_.is_whole());
         ++second) {
      for (std::uint64_t id = 1; id <= fleet_.size(); ++id) {
        const Fleet::Server& each = fleet_.at(id);
        admit_through(id);
        fleet_.remove_groups(id);
        const bool may_be_removed = (id > first_ || has_removed_) && each.is_up() && !each.is_ready_voter();
        may_be_removed&& second % 20 == 0 ? start(id) : tend(id);
        fleet_.publish(id);
      }
      fleet_.run_for(1s);
      look();
    }
    if (!fleet_.is_whole()) {
      EXPECT_TRUE(may_be_stuck() && !has_removed_) << "the cluster does not heal";
      return;
    }
    const auto written = written_;
    fleet_.run_for(2s);
    for (const auto& [founding, key] : written) {
      for (const auto& [id, held] : holds_)
        EXPECT_TRUE(held == founding || (founding == 0 && !has_lost_majority_) ? fleet_.has(id, key)
                                                                               : has_lost_majority_)
            << id << " lacks the write " << key << " of cluster " << founding;
    }
  }

  const ServerKind kind_;
  sim::Random random_;
  const std::uint64_t first_ = random_.pick(std::array<std::uint64_t, 7>{1, 2, 3, 3, 3, 3, 5});
  std::map<std::uint64_t, std::uint64_t> holds_;  // the number of the cluster whose data a server's volume has
  std::set<std::uint64_t> lost_;                  // servers that have not got their vote back
  bool has_lost_majority_ = false;
  bool has_removed_ = false;  // any server may have been removed, and not only a later one
  std::set<std::uint64_t> may_be_held_;
  std::pair<NodeId, Index> held_;  // the id that is held out for certain, and since which entry
  std::vector<std::pair<std::string, std::string>> cuts_;
  std::map<std::tuple<std::uint64_t, std::uint64_t, Term>, NodeId> votes_;
  std::map<std::uint64_t, std::map<Term, SeenVote>> seen_votes_;  // of each server, since its start
  std::map<std::uint64_t, VoteTap> taps_;
  std::uint64_t last_key_ = 0;
  std::vector<std::pair<std::uint64_t, std::uint64_t>> written_;  // the cluster's number, and the key
  Fleet fleet_;
};

inline void run_random_starts(ServerKind kind, std::uint64_t usual, const MakeProgram& make = program_in_memory) {
  const std::uint64_t first = number_in_environment("KEEL_SEED_BASE", 1);
  for (std::uint64_t seed = first; seed < first + number_in_environment("KEEL_START_SEEDS", seed_count(usual));
       ++seed) {
    RandomStarts starts(kind, seed, make);
    starts.run();
    ASSERT_FALSE(testing::Test::HasFailure()) << "seed " << seed << "\n" << starts.log();
  }
}

}  // namespace keel::test
