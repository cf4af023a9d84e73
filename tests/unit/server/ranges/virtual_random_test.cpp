// Random runs of hosts with ranges and placement: an operator changes groups and hosts while faults strike.
#include <numeric>

#include "seeds.hpp"
#include "virtual_random_site.hpp"

namespace keel::test {
namespace {

class RangeRun : public RangeSite {
 public:
  using RangeSite::RangeSite;

  void run() {
    found_with_groups();
    pass(1s);
    heal();  // limits the disks
    start_users();
    for (std::uint64_t incidents = random_.between(1, 2); incidents > 0; --incidents) {
      storm();
      settle();
      if (dead_ != 0) drop_member(std::exchange(dead_, 0));  // or a lost disk could cost the catalogue its majority
      begin_any_change();
      pass_up_to(random_.chance(0.5) ? 5ms : 400ms);
      cause_incident();
    }
    storm();
    finish();
    pass({});
  }

 private:
  using Listing = multi::Listing;
  using Change = std::function<void(multi::HostParts&, Completion<void>)>;

  static std::string why(const Result<void>& result) { return result ? "" : result.error().message; }
  static bool has_key(const Listing& group, const std::string& key) {
    return group.range ? key >= "a" && group.range->contains(key) : group.origin.data == key;
  }
  static std::uint64_t id_of(const Listing& group) { return group.origin.group.value(); }
  std::vector<Listing> listings() {
    std::vector<Listing> all;
    for (const auto& [id, listing] : catalogue(any_running()).groups)
      all.push_back(listing);
    return all;
  }

  void found_with_groups() {
    const std::uint64_t hosts = random_.pick(std::array<std::uint64_t, 4>{3, 4, 4, 5});
    found(hosts, [this](HostOptions& options) { equip(options); });
    await_no([this] { return why_unsettled(1); });
    pass(2s);  // the hosts report their zones
    for (const std::string_view key : {std::string_view(), key_in_memory, key_on_disk}) {
      NewGroup group{++last_group_, has_placement_ ? Ids() : Ids{1, 2, 3}, std::string(key)};
      key.empty() ? void(group.range.emplace()) : void(group_of_[group.data] = group.id);
      const auto created = wait<void>([&](auto done) { host(1).parts().placer.create(group, 20s, std::move(done)); });
      if (!created) throw std::runtime_error(created.error().message);
    }
  }

  // Each fault follows the beginning of a change closely.
  void storm() {
    for (std::uint64_t rounds = random_.between(2, 4); rounds > 0; --rounds) {
      do {
        random_.chance(0.75) ? begin_any_change() : begin_any_scan();
        pass_up_to(random_.chance(0.6) ? 3ms : 400ms);
      } while (random_.chance(0.5));
      strike();
      pass_up_to(1500ms);
      if (random_.chance(0.3)) heal();
    }
  }

  void begin_any_change() {
    const std::vector<Listing> all = listings();
    if (all.empty()) return;
    const Listing group = random_.pick(all);
    const std::uint64_t through = any_running();
    const auto count = [this](const char* name) {
      return [this, name](const Result<void>& done) { done ? announce(0, name) : tell(0, done.error().message); };
    };
    const std::uint64_t from = random_.pick(group.voters).value();
    const std::uint64_t to = random_.pick(alive_);
    if (!group.holders.contains(NodeId(to)) && to != leaving_) {
      tell(through, fmt::format("moves group {} from host {} to {}", id_of(group), from, to));
      return on(through).move(group.origin.group, {from, to}, 5s, count("move"));
    }
    const std::string key{static_cast<char>('b' + random_.below(11u))};
    const auto parent = std::ranges::find_if(all, [&](const Listing& each) { return has_key(each, key); });
    if (parent == all.end()) return;
    tell(through, fmt::format("splits group {} at {} into {}", id_of(*parent), key, last_group_ + 1));
    on(through).split(parent->origin.group, {.child = ++last_group_, .key = key}, 5s, count("split"));
  }

  // A check of the replicas, or a backup that nobody reads.
  void begin_any_scan() {
    const std::vector<Listing> all = listings();
    if (all.empty()) return;
    const GroupId group = random_.pick(all).origin.group;
    multi::HostParts& parts = host(any_running()).parts();
    if (random_.chance(0.5))
      return parts.save_for_backup(group, {.whole_log = random_.chance(0.3)}, [](const Result<BackupInfo>&) {});
    parts.loops.ask<StateCheck>(
        group, [](multi::HostedGroup& replica, auto done) { replica.node()->verify(5s, std::move(done)); },
        [this, group](const Result<StateCheck>& check) {
          if (check && check->outcome == CheckOutcome::differ) violate(fmt::format("group {} differs", group.value()));
        });
  }

  // Incidents begin with full redundancy, because Keel survives a loss only while the other copies are intact.
  void cause_incident() {
    const std::uint64_t kind = random_.below(has_placement_ ? 8u : 4u);
    const std::uint64_t id = random_.pick(alive_);
    if (random_.chance(0.15)) return back_up_last_survivor(id);
    if (random_.chance(0.15)) return put_back_old_database(id);
    if (random_.chance(0.25)) return lose_replica();
    if (kind < 2) return replace_by_backup();
    // A cluster that was founded with four or five hosts needs three voters besides the one that is replaced.
    if (kind < 4 && (alive_.size() > 3 || server(1).options.hosts.size() == 3)) return replace_disk(id);
    if (kind <= 4 || alive_.size() == 3) return add_host();
    kind == 5 ? remove_host(id) : lose_host(id);
  }
  // The others accept a replacement only for a host that they cannot reach.
  void replace_disk(std::uint64_t id) {
    announce(id, "lost disk");
    lose_disk(id);
    files_.erase(id);
    pass(3s);
    revive(id);
  }
  void put_back_old_database(std::uint64_t id) {
    const sim::SimRanges old = server(id).ranges;
    storm();
    settle();
    announce(id, "old database");
    kill(id);
    server(id).ranges = old;
    revive(id);
  }
  void add_host() {
    announce(size() + 1, "new host");
    equip(add_server().options);
    lose_disk(size());
    revive(size());
  }
  void lose_host(std::uint64_t id) {
    const bool hangs = random_.chance(0.5);
    announce(dead_ = id, hangs ? "disk hangs for good" : "dead host");
    hangs ? disk(id).hang(true) : kill(id);
    std::erase(alive_, id);
    pass_up_to(7s);
  }
  // A replica fails once and is rebuilt. Or it fails again and again, or its database hangs, and it is moved if a host can
  // take it.
  void lose_replica() {
    settle();
    const std::string key{random_.pick(std::array{'a', 'f', key_in_memory.front(), key_on_disk.front()})};
    const std::uint64_t id = random_.pick(listing_of(key).voters).value();
    const bool lasts = random_.chance(0.6);
    const bool hangs = lasts && key >= "a" && random_.chance(0.5);
    announce(id, hangs ? "ranges hang for good" : lasts ? "replica fails for good" : "replica fails once");
    failing_ = {id, key, hangs ? 0 : lasts ? 1000 : 1};
    for (sim::SimThread* const thread : server(id).process->platform.threads())
      thread->hang(hangs);
    for (int count = 0; count < 30; ++count)
      await_reply({.key = key, .padding = 20'000});
    for (const auto& [each, ledger] : ledgers_)
      await_reply({each});
    if (lasts && has_placement_) {
      await_no([&] {
        await_reply({key});
        return could_leave(listing_of(key), id) ? "an unfit replica stays" : "";
      });
    }
    failing_.times = 0;
    if (lasts) kill(id);
  }
  void await_reply(ListAppend append) {
    await_no([&] {
      append.item = next_item();
      return why_no_reply(append);
    });
  }
  Listing listing_of(const std::string& key) {
    const std::vector<Listing> all = listings();
    return *std::ranges::find_if(all, [&](const Listing& each) { return !each.is_unborn && has_key(each, key); });
  }
  bool could_leave(const Listing& group, std::uint64_t id) {
    return group.holders.contains(NodeId(id)) && std::ranges::any_of(running(), [&](std::uint64_t other) {
             const bool is_spare = !group.holders.contains(NodeId(other)) || group.is_moving();
             return is_spare && !host(other).parts().loops.totals().has_given_up;
           });
  }
  void remove_host(std::uint64_t id) {
    announce(leaving_ = id, "removed host");
    host(any_running()).parts().placer.empty({NodeId(id)}, 1min, [](const Result<void>&) {});
    storm();
    drop_member(id);
  }
  void drop_member(std::uint64_t id) {
    heal();
    await_no([&] {
      may_stop_.try_emplace(id, disk(id).troubles().full);
      for (const std::uint64_t other : alive_) {
        if (other != id && !runs(other)) revive(other);  // an earlier fault may stop a host only now
      }
      const std::uint64_t through = any_running();
      const std::string reply =
          through == id ? "no answer" : ask(through, "/members", fmt::format(R"({{"changes":"{} none"}})", id));
      return reply.starts_with("200") ? "" : "a host cannot be removed: " + reply;
    });
    kill(id);
    std::erase(alive_, id);
  }

  // All hosts lose their power, and only one returns. It can save each group that was at rest a moment ago.
  void back_up_last_survivor(std::uint64_t id) {
    settle();
    const multi::Listings before = catalogue(id);
    pass(2s);
    announce(id, "last survivor");
    await_some_writes(id);
    const multi::Listings after = catalogue(id);
    for (const std::uint64_t each : running())
      cut_power(each);
    revive(id);
    for (const auto& [group, listing] : before.groups) {
      const auto here = replica(id, group.value());
      if (here == nullptr || listing.origin.data == key_on_disk || after.groups.at(group) != listing) continue;
      const Result<std::string> state = whole_log_of(id, group.value());
      if (!state)
        throw std::runtime_error(fmt::format("no backup of group {}: {}", group.value(), state.error().message));
    }
  }

  // Repeats the change until it succeeds. A fault follows the first attempt.
  void insist(const std::string& name, std::uint64_t through, const Change& change) {
    tell(through, "begins the " + name);
    revive(through);
    change(host(through).parts(), [](const Result<void>&) {});
    pass_up_to(random_.chance(0.6) ? 3ms : 400ms);
    strike();
    pass_up_to(1500ms);
    await_no([&] {
      heal();
      const std::string wrong = why(wait<void>([&](auto done) { change(host(through).parts(), std::move(done)); }));
      return wrong.empty() ? wrong : fmt::format("the {} fails: {}", name, wrong);
    });
    announce(through, name);
  }

  // Backs a group up, removes it, and imports the backup. Nobody uses its keys meanwhile, so no reply may change.
  void replace_by_backup() {
    const Listing group = random_.pick(listings());
    for (auto& [key, ledger] : ledgers_)
      ledger.is_frozen = has_key(group, key);
    const auto is_in_use = [](const auto& each) { return each.second.is_frozen && each.second.open_calls > 0; };
    await_no([&] { return std::ranges::any_of(ledgers_, is_in_use) ? "a call has no answer" : ""; });
    const TemporaryDirectory folder;
    const std::filesystem::path file = folder.path() / "backup";
    await_no([&] { return why(back_up(group, file)); });
    const std::atomic<bool> is_cancelled = false;
    const std::optional<KeyRange> keys =
        multi::ImportedState::open(file, SessionLimits(), is_cancelled).value()->range();
    if (!group.is_unborn && keys == group.range) {
      remove_with_children(group);
      const std::uint64_t first = random_.below(alive_.size());
      NewGroup copy{++last_group_, {}, group.origin.data};
      for (std::uint64_t next = first; next < first + 3; ++next)
        copy.voters.push_back(alive_.at(next % alive_.size()));
      insist("import", copy.voters.front(),
             [&](multi::HostParts& parts, auto done) { parts.imports.add(copy, file, {}, 20s, std::move(done)); });
      if (!keys) group_of_[copy.data] = copy.id;
    }
    for (auto& [key, ledger] : ledgers_)
      ledger.is_frozen = false;
  }
  // After a linearizable backup, the whole log has every acknowledged write too.
  Result<void> back_up(const Listing& group, const std::filesystem::path& file) {
    const std::uint64_t id = any_running();
    VirtualBackup usual(*this, id, id_of(group), {});
    Result<BackupInfo> saved = write_backup(usual, file);
    if (saved && group.origin.data != key_on_disk && random_.chance(0.4)) {
      announce(id, "backup of a whole log");
      std::filesystem::remove(file);
      VirtualBackup whole(*this, id, id_of(group), {.whole_log = true});
      saved = write_backup(whole, file);
    }
    return saved ? Result<void>() : std::unexpected(saved.error());
  }
  // A range may have split since its backup.
  void remove_with_children(const Listing& group) {
    const auto is_part = [&](const Listing& each) {
      return group.range ? each.range && group.range->contains(each.range->begin) : id_of(each) == id_of(group);
    };
    for (GroupId next = group.origin.group;;) {
      insist("removal", any_running(),
             [&](multi::HostParts& parts, auto done) { parts.management.remove(next, 20s, std::move(done)); });
      settle();
      const std::vector<Listing> all = listings();
      const auto left = std::ranges::find_if(all, is_part);
      if (left == all.end()) return;
      next = left->origin.group;
    }
  }

  // Ends all faults, and waits for full redundancy.
  void settle() {
    heal();
    await_no([this] {
      for (const std::uint64_t id : alive_) {
        // After an error in the background, a host stops only with its next write, which may be long in coming.
        if (may_stop_.contains(id) && may_stop_.at(id) != disk(id).troubles().full) kill(id);
        revive(id);
      }
      for (const std::uint64_t id : alive_) {
        if (const std::string wrong = why_unsettled(id); !wrong.empty()) return fmt::format("host {}: {}", id, wrong);
      }
      return std::string();
    });
    tell(0, "all hosts serve");
  }
  std::string why_unsettled(std::uint64_t id) {
    if (!runs(id)) return "nothing runs";
    const multi::HostParts& parts = host(id).parts();
    const Node& node = parts.catalogue_replica.node();
    if (node.status().not_ready || !parts.reconciler.is_enrolled()) return "the catalogue is not ready";
    if (catalogue(id).index != catalogue(alive_.front()).index) return "the catalogue lags";
    if (!node.raft().cluster().is_voter(NodeId(id))) return "it has no vote in the catalogue";
    std::size_t expected = 0;
    for (const auto& [group, listing] : catalogue(id).groups) {
      const auto is_alive = [this](NodeId voter) { return std::ranges::count(alive_, voter.value()) > 0; };
      if (listing.is_changing()) return fmt::format("a change of group {} has not ended", group.value());
      if (std::ranges::count_if(listing.voters, is_alive) != 3)
        return fmt::format("group {} lacks a replica", group.value());
      if (!listing.holders.contains(NodeId(id))) continue;
      ++expected;
      const auto here = replica(id, group.value());
      if (here == nullptr || here->problem()) return fmt::format("group {} does not serve", group.value());
    }
    return parts.reconciler.replicas() == expected ? "" : "a replica is left over";
  }

  // The checks at the end.

  void finish() {
    is_stopped_ = true;
    settle();
    const auto is_in_use = [](const auto& each) { return each.second.open_calls > 0; };
    await_no([&] { return std::ranges::any_of(ledgers_, is_in_use) ? "a call has no answer" : ""; });
    for (const auto& [key, ledger] : ledgers_)
      await_no([&] { return why_no_reply({key, next_item(), 2000}); }, 20s);
    for (const auto& [key, ledger] : ledgers_) {
      await_no([&] { return ledger.missing_timer().empty() ? "" : why_no_reply({key}) + ledger.missing_timer(); }, 30s);
    }
    await_rest();
    for (const Listing& group : listings()) {
      if (verify_group(group) != CheckOutcome::equal && group.range)
        throw std::runtime_error(fmt::format("the replicas of group {} are not equal", id_of(group)));
      if (id_of(group) > last_group_) ++counts["automatic split"];
    }
  }
  std::optional<CheckOutcome> verify_group(const Listing& group) {
    return verify_range(*this, random_.pick(group.voters).value(), id_of(group));
  }
  std::string why_no_reply(const ListAppend& append) {
    const auto reply = wait<std::string>([&](auto done) { call(append, 5s, std::move(done)); });
    return reply ? "" : fmt::format("key {} is not served: {}", append.key, reply.error().message);
  }

  // For longer than a host needs to count as dead, no database is written, no group is awake, and nothing is left over.
  void await_rest() {
    std::uint64_t last = 0;
    sim::SimTime changed = now();
    await_no([&] {
      std::uint64_t activity = 0;
      std::string wrong;
      for (const std::uint64_t id : alive_) {
        for (const auto check :
             {&RangeRun::why_unsettled, &RangeRun::why_busy, &RangeRun::why_state_differs, &RangeRun::why_too_large}) {
          const std::string found = wrong.empty() ? (this->*check)(id) : "";
          if (!found.empty()) wrong = fmt::format("host {}: {}", id, found);
        }
        if (runs(id)) activity += catalogue(id).index.value() + server(id).ranges.operations();
      }
      if (std::exchange(last, activity) != activity || !wrong.empty()) changed = now();
      return !wrong.empty() || now() > changed + 6s ? wrong : "the hosts do not come to rest";
    });
  }
  std::string why_busy(std::uint64_t id) {
    const GroupList all = list(id, {.limit = 0});
    if (all.placement.moving > 0 || !all.placement.next.empty()) return "placement is not at rest";
    if (all.placement.problem) return all.placement.problem->message;
    return all.awake > 0 ? "a group is awake" : "";
  }
  // The host has the lists of its own replicas, and nothing else.
  std::string why_state_differs(std::uint64_t id) {
    std::multimap<std::string, std::string> stored;
    std::multimap<std::string, std::string> expected;
    std::set<std::uint64_t> owners;
    for (const auto& [key, value] : server(id).ranges.keys()) {
      const auto tag = static_cast<multi::RangeTag>(key.front());
      if (tag == multi::RangeTag::garbage) return "the database has garbage";
      if (tag == multi::RangeTag::data)
        stored.emplace(key.substr(multi::range_prefix_bytes), ListAppend::list_in(value));
      if (tag != multi::RangeTag::data && tag != multi::RangeTag::identity) owners.insert(multi::number_in_key(key));
    }
    for (const auto& [group, file] : files_[id])
      owners.insert(group);
    for (const auto& [group, listing] : catalogue(id).groups) {
      if (!listing.holders.contains(NodeId(id))) continue;
      owners.erase(group.value());
      if (const auto* const single = dynamic_cast<const SingleList*>(&replica(id, group.value())->machine().own()))
        stored.emplace(listing.origin.data, ListAppend::list_in(single->value));
      for (const auto& [key, ledger] : ledgers_) {
        if (has_key(listing, key)) expected.emplace(key, ledger.longest());
      }
    }
    if (!owners.empty()) return fmt::format("state of the groups {} is left over", owners);
    return stored == expected ? "" : fmt::format("the state is {}, not {}", stored, expected);
  }
  // The logs keep two rounds of trimming, each of which may end with a large command.
  std::string why_too_large(std::uint64_t id) {
    std::uint64_t log_bytes = 0;
    for (const auto& [group, listing] : catalogue(id).groups) {
      const auto here = replica(id, group.value());
      if (here == nullptr || listing.origin.data == key_in_memory) continue;
      if (!here->node()->snapshots().empty()) return fmt::format("group {} keeps a snapshot", group.value());
      log_bytes += here->log_bytes();
      std::vector<std::size_t> sizes;
      for (const auto& [key, ledger] : ledgers_) {
        if (has_key(listing, key)) sizes.push_back(ledger.longest().size() + 2000);
      }
      const std::uint64_t bytes = std::reduce(sizes.begin(), sizes.end());
      if (split_bytes_ > 0 && sizes.size() > 1 && bytes > split_bytes_ / 4 * 5)
        return fmt::format("group {} has {} bytes, and is not split", group.value(), bytes);
    }
    if (log_bytes > 300'000) return fmt::format("the logs have {} bytes", log_bytes);
    const std::uint64_t shared = host(id).parts().log.stats().bytes;
    return shared > 20 * server(id).options.segment_bytes ? fmt::format("the shared log has {} bytes", shared) : "";
  }

  std::uint64_t last_group_ = 0;
  std::uint64_t leaving_ = 0;
  std::uint64_t dead_ = 0;  // and still a member
};

// KEEL_RANGE_SEEDS sets the number of seeds. With one seed, a failure shows the whole log.
TEST(RandomRanges, KeepEveryWriteOnceAndComeToRestWithNothingLeftOver) {
  const std::uint64_t first = number_in_environment("KEEL_SEED_BASE", 1);
  const std::uint64_t seeds = number_in_environment("KEEL_RANGE_SEEDS", seed_count(20));
  std::map<std::string, std::uint64_t> counts;
  for (std::uint64_t seed = first; seed < first + seeds; ++seed) {
    RangeRun run(seed);
    try {
      run.run();
    } catch (const std::exception& failure) {
      const std::size_t hidden = seeds == 1 ? 0 : run.log.size() - std::min<std::size_t>(run.log.size(), 2000);
      ADD_FAILURE() << fmt::format("seed {}: {}\n{}{}", seed, failure.what(), run.describe_hosts(),
                                   run.log.substr(hidden));
    }
    for (const auto& [name, count] : run.counts)
      counts[name] += count;
  }
  fmt::print("{}\n", counts);
  for (const char* const name : {"write", "read", "timer", "split", "automatic split", "move"})
    EXPECT_TRUE(counts[name] > 0 || seeds < 15) << name;
}

}  // namespace
}  // namespace keel::test
