// The hosts of one random run with ranges, their users, and the faults that destroy no data.
#pragma once

#include <array>

#include "virtual_random_ledger.hpp"
#include "virtual_ranges.hpp"

namespace keel::test {

// Functions that let time pass throw once a rule is broken, so callbacks must not call them.
class RangeSite : public VirtualHosts {
 public:
  using Ids = std::vector<std::uint64_t>;
  // Says what is still wrong, or returns an empty string.
  using Complaint = std::function<std::string()>;

  // The keys of the two groups that are not ranges. Those of the ranges are "a" to "l".
  static constexpr std::string_view key_in_memory = "M";
  static constexpr std::string_view key_on_disk = "D";

  explicit RangeSite(std::uint64_t seed)
      : VirtualHosts(seed, 1 + (seed % 5 % 3), network_of(seed)), random_(sim::Random(seed).fork(1)) {
    for (const char key : std::string_view("abcdefghijklMD"))
      ledgers_[{key}];
  }
  ~RangeSite() {
    is_stopped_ = true;
    for (Remote& client : clients_) {
      client.keys.close();
      client.router.close();
    }
    kill_all();
  }
  RangeSite(const RangeSite&) = delete;
  RangeSite& operator=(const RangeSite&) = delete;

  std::string describe_hosts() {
    std::string text;
    for (const std::uint64_t id : running()) {
      text += fmt::format("host {}: catalogue at {}\n", id, catalogue(id).index.value());
      text +=
          fmt::format("  {} bytes free, {} in files of the catalogue\n", disk(id).free_bytes(), catalogue_bytes(id));
      for (const auto& [group, listing] : catalogue(id).groups) {
        const auto here = replica(id, group.value());
        if (here == nullptr) continue;
        text += fmt::format("  group {} {}:", group.value(), listing.range ? multi::describe(*listing.range) : "");
        if (const Raft* const raft = here->raft()) {
          text += fmt::format(" term {}, leader {}, log {} to {}, commit {}, applied {}, {} snapshots, {}",
                              raft->term().value(), raft->leader().value(), raft->log().base().index.value(),
                              raft->log().last().index.value(), raft->commit().value(), raft->last_applied().value(),
                              here->node()->snapshots().size(), raft->is_asleep() ? "asleep" : "awake");
        }
        text += fmt::format(" {}\n", here->problem().value_or(Error()).message);
      }
    }
    return text;
  }

  std::map<std::string, std::uint64_t> counts;  // of what has happened

 protected:
  void tell(std::uint64_t id, std::string_view text) {
    log += fmt::format("{:.3f} * {} {}\n", std::chrono::duration<double>(now().time_since_epoch()).count(), id, text);
  }
  void announce(std::uint64_t id, const std::string& name) {
    tell(id, name);
    ++counts[name];
  }
  void violate(const std::string& what) {
    if (violation_.empty()) violation_ = what;
  }
  void pass(Duration time) {
    run_until([this] { return !violation_.empty(); }, time);
    if (!violation_.empty()) throw std::runtime_error(violation_);
  }
  void pass_up_to(Duration longest) { pass(random_.between(Duration(), longest)); }
  void await_no(const Complaint& complaint, Duration longest = 3min) {
    const sim::SimTime begin = now();
    for (std::string wrong = complaint(); !wrong.empty(); wrong = complaint()) {
      if (now() >= begin + longest) throw std::runtime_error(fmt::format("{} after {} s", wrong, longest / 1s));
      if (now() >= begin + 45s) relieve_sluggish_host();
      pass(50ms + (now() - begin) / 8);
    }
  }
  // It may lag for as long as the users write. But it must not keep a group from electing a leader.
  void relieve_sluggish_host() {
    if (sluggish_host_ == 0 || std::ranges::count(running(), sluggish_host_) == 0) return;
    for (const auto& [group, listing] : catalogue(sluggish_host_).groups) {
      if (leader_of(group.value()) == 0) return;
    }
    heal_disk(std::exchange(sluggish_host_, 0));
  }

  sim::SimMedia& disk(std::uint64_t id) { return server(id).computer.media; }
  std::uint64_t catalogue_bytes(std::uint64_t id) {
    std::uint64_t bytes = 0;
    for (const std::string& name : disk(id).files())
      bytes += name.starts_with("groups.") || name == "ranges" ? 0 : disk(id).size(name);
    return bytes;
  }
  const multi::Listings& catalogue(std::uint64_t id) { return host(id).parts().catalogue.state(); }
  Ids running() {
    Ids ids = alive_;
    std::erase_if(ids, [this](std::uint64_t id) { return !runs(id); });
    return ids;
  }
  std::uint64_t any_running() {
    while (running().empty())
      revive(random_.pick(alive_));
    return random_.pick(running());
  }

  void equip(HostOptions& options) {
    const std::uint64_t id = options.id;
    alive_.push_back(id);
    server(id).ranges_take_space = true;
    options.heartbeat_interval = 250ms;  // idle hosts cost most of a run's time
    options.max_machine_stall = 2s;
    options.sessions.emplace();
    options.ranges = list_ranges(split_bytes_);
    if (has_placement_) options.placement = {{.dead_after = 5s, .max_moves = 2}};
    const auto may_fail = [this, id](const Command& command) {
      if (id != failing_.host || failing_.times == 0 || !command.text().starts_with(failing_.key)) return;
      --failing_.times;
      throw std::bad_alloc();
    };
    options.ranges->execute = [may_fail, execute = options.ranges->execute](RangeBatch& batch, const Command& command) {
      may_fail(command);
      return execute(batch, command);
    };
    options.make_machine = [this, id, may_fail](const GroupInfo& group) {
      const auto equipped = [&](auto machine) -> std::unique_ptr<StateMachine> {
        machine->before_command = may_fail;
        return machine;
      };
      if (group.data == key_in_memory) return equipped(std::make_unique<ListInMemory>());
      return equipped(std::make_unique<ListOnDisk>(files_[id][group.id]));
    };
    options.delete_state = [this, id](const GroupInfo& group) { files_[id].erase(group.id); };
    options.answer = [](const GroupInfo&, const StateMachine& machine, std::string_view) {
      return ListAppend::list_in(dynamic_cast<const SingleList&>(machine).value);
    };
    options.log = [this, id, write = options.log](const LogLine& line) {
      write(line);
      const bool has_failed = line.text.contains("MachineFailed") && !may_stop_.contains(id) && id != failing_.host;
      if (has_failed || line.text.contains("invariant") || line.text.contains("violation"))
        violate(fmt::format("host {}: {}", id, line.text));
    };
  }

  // Users.

  void start_users() {
    std::vector<std::string> ports;
    for (const std::uint64_t id : alive_)
      ports.push_back(server(id).options.clients.listen);
    for (const std::uint64_t id : {200u, 201u})
      clients_.emplace_back(sim::Computer(environment(), address_of(id), random_.fork(id)), ports, true);
    for (int caller = 0; caller < 3; ++caller)
      call_soon();
  }
  // An empty item makes it a read.
  void call(const ListAppend& append, Duration timeout, Completion<std::string> done) {
    const auto kind = append.item.empty() ? client::RequestKind::read : client::RequestKind::command;
    const std::string body = append.item.empty() ? append.key : append.text();
    Remote& client = clients_.at(random_.below(clients_.size()));
    if (const auto group = group_of_.find(append.key); group != group_of_.end())
      return client.call(kind, group->second, body, timeout, checked(append, std::move(done)));
    client.call_for_key(kind, append.key, body, timeout, checked(append, std::move(done)));
  }
  std::string next_item() { return std::to_string(++last_item_); }

  // Faults. Most last until `heal`.

  void strike() {
    using Fault = void (RangeSite::*)(std::uint64_t);
    static constexpr auto faults = std::to_array<std::pair<const char*, Fault>>({
        {"power cut", &RangeSite::cut_at_a_write},
        {"power cut of several hosts", &RangeSite::cut_several},
        {"power cuts during recovery", &RangeSite::cut_again_and_again},
        {"absence", &RangeSite::stay_away},
        {"partition", &RangeSite::cut_links},
        {"slow disk", &RangeSite::slow_disk},
        {"full disk", &RangeSite::fill_disk},
        {"hung database", &RangeSite::hang_database},
        {"failing database", &RangeSite::fail_database},
        {"paused thread", &RangeSite::pause_thread},
    });
    // A seed has only a few kinds of faults, so that those kinds overlap often.
    while (kinds_.size() < 4)
      kinds_.push_back(random_.below(faults.size()));
    const auto& [name, fault] = faults.at(random_.pick(kinds_));
    const std::uint64_t id = any_running();
    announce(id, name);
    (this->*fault)(id);
  }
  void await_some_writes(std::uint64_t id) {
    const auto writes = [&] { return disk(id).ops(sim::DiskOp::write) + server(id).ranges.operations(); };
    const std::uint64_t end = writes() + random_.below(random_.chance(0.5) ? 8u : 30u);
    run_until([&] { return writes() >= end; }, 1s);
  }
  // A start after a torn write gives the catalogue another file of 1 MB, which would leave nothing of a small disk. So the
  // limit counts only the other files, and begins a moment after each start.
  void heal_disk(std::uint64_t id) {
    sim::SimMedia& media = disk(id);
    media.heal();
    if (id == sluggish_host_) media.slow_down(150ms);
    if (!runs(id) || now() < started_at_[id] + 1s) return;
    media.set_capacity(std::max(catalogue_bytes(id) + disk_bytes_, media.used_bytes() + 400'000));
  }
  // A host that has not joined yet stays down while it reaches no other host.
  void revive(std::uint64_t id) {
    heal_disk(id);
    server(id).ranges.set_failure({});
    if (runs(id)) return;
    if (is_up(id) && !may_stop_.contains(id))
      throw std::runtime_error(fmt::format("host {} has stopped by itself", id));
    tell(id, "starts");
    started_at_[id] = now();
    if (random_.chance(0.1)) server(id).options.threads = random_.between(1, 3);
    const Result<void> started = try_start(id);
    may_stop_.erase(id);
    if (!started && !started.error().message.contains("cannot join the cluster"))
      throw std::runtime_error(fmt::format("host {} does not start: {}", id, started.error().message));
  }
  void heal() {
    tell(0, "all faults end");
    for (const std::uint64_t id : alive_) {
      set_isolated(id, false);
      heal_disk(id);
      for (sim::SimThread* const thread : runs(id) ? threads_of(id) : std::vector<sim::SimThread*>())
        thread->hang(false);
    }
    for (const std::uint64_t id : alive_)
      revive(id);
  }

  // So many more commands for this key run out of memory on this host.
  struct Failing {
    std::uint64_t host = 0;
    std::string key = {};
    int times = 0;
  };

  Failing failing_;
  sim::Random random_;
  const bool has_placement_ = random_.chance(0.7);
  const std::uint64_t split_bytes_ = random_.pick(std::array<std::uint64_t, 4>{0, 6000, 10'000, 16'000});
  // On a small disk, a host must neither stop nor get stuck, whatever else happens.
  std::uint64_t disk_bytes_ = random_.chance(0.6) ? sim::SimMedia::ample : random_.between(1'500'000u, 2'200'000u);
  // Its disk stays slow when the faults end.
  std::uint64_t sluggish_host_ =
      disk_bytes_ == sim::SimMedia::ample && random_.chance(0.4) ? random_.between(1u, 4u) : 0;
  Ids alive_;  // the hosts that have neither died for good nor been removed
  std::map<std::string, ListLedger> ledgers_;
  std::map<std::string, std::uint64_t> group_of_;                             // for the keys outside the ranges
  std::map<std::uint64_t, std::map<std::uint64_t, ListOnDisk::File>> files_;  // by host and group
  std::map<std::uint64_t, std::uint64_t> may_stop_;  // until their next start, with the writes refused before
  bool is_stopped_ = false;                          // the users begin no more calls

 private:
  // In some runs the hosts are far apart.
  static net::MemoryFabric::Options network_of(std::uint64_t seed) {
    return seed % 7 == 0 ? net::MemoryFabric::Options{.delay = 70ms} : net::MemoryFabric::Options();
  }
  Completion<std::string> checked(const ListAppend& append, Completion<std::string> done) {
    ListLedger& ledger = ledgers_.at(append.key);
    ledger.will_send(append);
    ++ledger.open_calls;
    return [this, &ledger, append, known = ledger.longest().size(),
            done = std::move(done)](Result<std::string> reply) mutable {
      --ledger.open_calls;
      if (reply) ++counts[append.item.empty() ? "read" : append.timer_ms > 0 ? "timer" : "write"];
      if (const std::string wrong = reply ? ledger.answered(*reply, known, append.item) : ""; !wrong.empty())
        violate(fmt::format("key {}: {}", append.key, wrong));
      done(std::move(reply));
    };
  }
  // Calls come in bursts, between which groups fall asleep.
  void call_soon() {
    const Duration longest = random_.chance(0.15) ? 4s : 10ms;
    later(random_.between(Duration(), longest), [this] { call_any(); });
  }
  void call_any() {
    if (is_stopped_) return;
    const auto& [key, ledger] = *std::next(ledgers_.begin(), static_cast<int>(random_.below(ledgers_.size())));
    if (ledger.is_frozen) return call_soon();
    const auto again = [this](const Result<std::string>&) { call_soon(); };
    if (random_.chance(0.15) && !group_of_.contains(key)) return read_on_any_replica(key, again);
    const Duration timeout = random_.chance(0.5) ? 1s : 8s;
    if (random_.chance(0.2)) return call({key}, timeout, again);
    ListAppend append{key, next_item(), random_.below(random_.chance(0.02) ? 40'000u : 4000u)};
    if (random_.chance(0.15)) append.timer_ms = random_.between(1, 8000);
    call(append, timeout, again);
  }
  // Also on a range that has given the key away, and may not know that yet.
  void read_on_any_replica(const std::string& key, Completion<std::string> done) {
    std::vector<std::shared_ptr<multi::HostedGroup>> found;
    for (const std::uint64_t id : running()) {
      for (const auto& [group, listing] : catalogue(id).groups) {
        const auto here = replica(id, group.value());
        if (here && here->is_range() && listing.origin.range->contains(key) && here->calls()) found.push_back(here);
      }
    }
    if (found.empty()) return done("");
    const auto chosen = random_.pick(found);
    const auto list = std::make_shared<std::string>();
    chosen->query(
        **chosen->calls(), {.timeout = 1s},
        [list, key](const StateMachine& range) {
          *list = ListAppend::list_in(dynamic_cast<const RangeReader&>(range).get(key).value_or(""));
        },
        [list, answer = checked({key}, std::move(done))](const Result<void>& ran) mutable {
          answer(ran ? Result<std::string>(*list) : std::unexpected(ran.error()));
        });
  }

  const std::vector<sim::SimThread*>& threads_of(std::uint64_t id) { return server(id).process->platform.threads(); }
  void switch_off(std::uint64_t id) {
    if (!runs(id)) return;
    tell(id, "goes down");
    random_.chance(0.8) ? cut_power(id) : kill(id);
  }
  void cut_at_a_write(std::uint64_t id) {
    await_some_writes(id);
    switch_off(id);
    if (random_.chance(0.6)) revive(id);
  }
  void cut_several(std::uint64_t id) {
    await_some_writes(id);
    const double share = random_.chance(0.5) ? 1 : 0.5;
    for (const std::uint64_t each : alive_) {
      if (each == id || random_.chance(share)) switch_off(each);
    }
    for (const std::uint64_t each : alive_) {
      if (random_.chance(0.7)) revive(each);
    }
  }
  void cut_again_and_again(std::uint64_t id) {
    for (std::uint64_t count = random_.between(2, 4); count > 0; --count) {
      await_some_writes(id);
      switch_off(id);
      revive(id);
    }
  }
  // Long enough to miss a part of the log, and sometimes to count as dead.
  void stay_away(std::uint64_t id) {
    switch_off(id);
    pass_up_to(9s);
    revive(id);
  }
  void cut_links(std::uint64_t id) {
    const std::uint64_t other = random_.chance(0.5) ? id : random_.pick(alive_);
    other == id ? set_isolated(id, true) : set_cut(id, other, true);
  }
  void slow_disk(std::uint64_t id) { random_.chance(0.4) ? disk(id).hang(true) : disk(id).slow_down(30ms); }
  // Another program takes the space, and the host's reserve with it. So a write may fail.
  void fill_disk(std::uint64_t id) {
    may_stop_.try_emplace(id, disk(id).troubles().full);
    disk(id).set_capacity(disk(id).used_bytes() + random_.below(300'000u));
  }
  void hang_database(std::uint64_t id) {
    sim::SimThread& thread = *random_.pick(threads_of(id));
    random_.chance(0.5) ? thread.hang(true) : thread.spend(random_.between(1ms, 3s));
  }
  void fail_database(std::uint64_t id) {
    may_stop_.try_emplace(id, disk(id).troubles().full);
    await_some_writes(id);
    server(id).ranges.set_failure(Error{ErrorCode::io, "the database is broken"});
    pass_up_to(2s);
    kill(id);
  }
  void pause_thread(std::uint64_t id) {
    Process& process = *server(id).process;
    const std::size_t loop = random_.below(process.loops.size() + 1);
    sim::SimExecutor& thread = loop == 0 ? process.platform.executor() : process.loops[loop - 1].timers();
    thread.pause();
    run_for(random_.between(1ms, 3s));
    thread.resume();
  }

  std::map<std::uint64_t, sim::SimTime> started_at_;
  std::deque<Remote> clients_;
  std::vector<std::size_t> kinds_;
  std::uint64_t last_item_ = 0;
  std::string violation_;
};

}  // namespace keel::test
