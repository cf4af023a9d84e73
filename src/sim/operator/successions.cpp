// Restores and recoveries. Each ends one cluster and begins another, which clients, members and files of the old one
// may meet.
#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "keel/port/snapshot_source.hpp"
#include "server/offline/restore.hpp"
#include "server/offline/survivor.hpp"
#include "sim/operator/steps.hpp"

namespace keel::sim {
namespace {

constexpr Duration lasting_timeout = std::chrono::seconds(3);

client::Dispatcher::Options lasting_options(Operator& admin, const std::vector<std::string>& later_hosts) {
  client::Dispatcher::Options options{.servers = {}, .seed = admin.random().next()};
  for (const Server* member : admin.members()) {
    options.servers.push_back(member->address(port_for_clients));
    options.exactly_once = options.exactly_once || (member->runs() && member->has_sessions());
  }
  for (const std::string& host : later_hosts)
    options.servers.push_back(fmt::format("{}:{}", host, port_for_clients));
  return options;
}

FollowOptions lasting_follow_options() {
  return {.wait = std::chrono::milliseconds(200), .timeout = 4 * lasting_timeout};
}

// A client and its consumer that keep running while their cluster is restored or recovered under its name. The operator
// drives them, so every call lets time pass.
class LongLivedClient {
 public:
  // The client knows the current members and `later_hosts`, where the next cluster will run.
  LongLivedClient(Operator& admin, const std::vector<std::string>& later_hosts)
      : admin_(admin), client_(admin.site().add_computer(), lasting_options(admin, later_hosts), admin.cluster()) {}
  ~LongLivedClient() { client_.close(); }
  LongLivedClient(const LongLivedClient&) = delete;
  LongLivedClient& operator=(const LongLivedClient&) = delete;

  // Submits a command to the operator's cluster, and follows the log up to that command. If the cluster is new and
  // lacks a command that the consumer has received, the consumer must be told.
  void write_and_follow() {
    Result<Applied> applied;
    admin_.until("the lasting client has had a command applied", [&] {
      applied = admin_.users().submit_through(client_, admin_.ledger(), lasting_timeout);
      return applied.has_value();
    });
    admin_.until("the lasting consumer has got that command", [&] {
      follow_once();
      return followed_ == &admin_.ledger() && next_ > applied->position.index;
    });
  }

  // While the operator's cluster is switched off, and only the cluster `other` runs, no call may succeed.
  void expect_no_service_from(std::string_view other) {
    Site& site = admin_.site();
    const auto read = std::bind_front(&RemoteClient::read, &client_, ReadLevel::linearizable, lasting_timeout);
    const bool is_served = admin_.users().submit_through(client_, admin_.ledger(), lasting_timeout) ||
                           site.await<Index>(read) || next_batch();
    if (is_served) site.fail("history", fmt::format("a client has left its cluster for {}", other));
    site.journal().count(fmt::format("clients: kept from {}", other));
  }

 private:
  [[nodiscard]] Result<FollowedBatch> next_batch() {
    return admin_.site().await<FollowedBatch>([&](Completion<FollowedBatch> done) { consumer_.next(std::move(done)); });
  }

  void follow_once() {
    Ledger& ledger = admin_.ledger();
    const Result<FollowedBatch> batch = next_batch();
    if (!batch && batch.error().code != ErrorCode::compacted) return;
    if (followed_ != nullptr && followed_ != &ledger) {
      const bool is_told = !batch && batch.error().other_history;
      if (last_ && !is_told && !ledger.has_same_command(*followed_, *last_)) {
        admin_.site().fail(
            "following",
            fmt::format("a consumer is not told that the new cluster lacks its command at {}", last_->value()));
      }
      admin_.site().journal().count(is_told ? "consumers: told of another history"
                                            : "consumers: went on in a new history");
      if (last_) next_ = last_->next();
    }
    followed_ = &ledger;
    if (!batch) return begin_again(batch.error());
    ledger.followed(std::exchange(next_, consumer_.position()), consumer_.position(), *batch);
    if (!batch->empty()) last_ = batch->back().index;
  }

  void begin_again(const Error& why) {
    last_.reset();
    next_ = Index(why.first_available);
    consumer_ = client_.follow(next_, lasting_follow_options());
  }

  Operator& admin_;
  RemoteClient client_;
  Consumer consumer_ = client_.follow(Index(1), lasting_follow_options());
  const Ledger* followed_ = nullptr;  // the history that the consumer's position belongs to
  std::optional<Index> last_;         // the last command that the consumer has received in `followed_`
  Index next_{1};                     // where the consumer's next batch must begin
};

class Succession {
 public:
  // The new cluster keeps the old one's name or its machines, since it cannot keep both.
  Succession(Operator& admin, std::size_t size)
      : admin_(admin), old_members_(admin.members()), keeps_name_(admin.random().chance(0.5)) {
    fencing_.keep_position = admin.random().chance(0.2);
    for (std::size_t member = 0; member < size; ++member) {
      const bool is_reused = !keeps_name_ && member < old_members_.size();
      hosts_.push_back(is_reused ? old_members_[member]->host() : site_.new_host());
    }
    if (keeps_name_) client_.emplace(admin, hosts_);
    use_cluster();
  }

  [[nodiscard]] const FencingOptions& fencing() const { return fencing_; }

  void use_cluster() {
    if (client_) client_->write_and_follow();
  }

  // The new cluster has the old one's commands up to `index`. Its servers are still off, and have no data.
  void begin_new_cluster(Index index, bool has_snapshot) {
    start_.emplace(admin_.ledger().continued_from(index, fencing_.keep_position ? Ledger::Raised::nothing
                                                         : has_snapshot         ? Ledger::Raised::terms_and_indexes
                                                                                : Ledger::Raised::terms));
    retire_members();
    admin_.begin_cluster(site_.add_ledger(*start_), admin_.cluster() + (keeps_name_ ? "" : "2"), hosts_);
  }
  // Begins the new cluster a second time, and leaves the server `kept` as it is. `kept` can be a member of the result
  // only with `shares_ledger`.
  void begin_again(Server& kept, bool shares_ledger) {
    if (!shares_ledger && !fencing_.keep_position) start_->stay_above(kept.ledger());
    retire_members(&kept);
    admin_.forget_retired();  // both attempts have the same name and addresses, so a new client cannot tell them apart
    admin_.begin_cluster(shares_ledger ? kept.ledger() : site_.add_ledger(*start_), admin_.cluster(), hosts_);
    admin_.users().stop();
  }

  // The new cluster must be ready.
  void finish() {
    use_cluster();
    if (has_own_files() && admin_.random().chance(0.5)) join_with_old_files();
    if (client_ && admin_.random().chance(0.5)) let_old_cluster_return();
    if (client_ && admin_.random().chance(0.3)) found_empty_cluster_during_outage();
  }

 private:
  [[nodiscard]] bool has_own_files() const { return site_.recipe().is_durable() && !site_.recipe().make_database; }

  void retire_members(const Server* running = nullptr) {
    for (Server* server : admin_.members()) {
      if (server != running) server->switch_off();
      admin_.retire(*server);
    }
  }

  void join_with_old_files() {
    Server& joiner = admin_.new_joiner(admin_.new_id(), site_.new_host());
    joiner.machine_files().copy_from(admin_.random().pick(old_members_)->machine_files());
    admin_.adopt(joiner);
    admin_.switch_on(joiner);
    admin_.settle();
    site_.journal().count("operator: joined with old files");
  }

  void let_old_cluster_return() {
    for (Server* server : admin_.members())
      server->switch_off();
    for (Server* server : old_members_)
      admin_.switch_on(*server);
    site_.run_for(4 * site_.election_timeout());
    client_->expect_no_service_from("an old cluster");
    for (Server* server : old_members_)
      server->switch_off();
    start_all(admin_);
    use_cluster();
  }

  // The empty cluster has the real cluster's name, and an address that the client knows.
  void found_empty_cluster_during_outage() {
    admin_.calm_down();
    use_cluster();
    site_.switch_off();  // any server of the old cluster would keep the empty one from founding
    const Server& old = *old_members_.front();
    const std::uint64_t id = admin_.new_id();
    ReplicaOptions options{.cluster = admin_.cluster(), .id = id, .members = {{id, old.address()}}, .directory = {}};
    options.clients.token_file = "token";  // Without a token, the server opens no client port.
    Server& empty = site_.add_server(site_.add_ledger(Ledger(site_.journal())), old.host(), options);
    empty.set_purpose(Purpose::stray);
    admin_.switch_on(empty);
    admin_.until("an empty cluster is founded", [&] { return admin_.console().is_ready(empty); });
    client_->expect_no_service_from("an empty cluster");
    empty.switch_off();
    start_all(admin_);
    use_cluster();
  }

  Operator& admin_;
  Site& site_ = admin_.site();
  const std::vector<Server*> old_members_;
  const bool keeps_name_;
  FencingOptions fencing_;
  std::vector<std::string> hosts_;
  std::optional<LongLivedClient> client_;
  std::optional<Ledger> start_;  // what every new cluster begins with
};

class Restore {
 public:
  Restore(Operator& admin, Succession& succession, Console::Backup backup)
      : admin_(admin), succession_(succession), backup_(std::move(backup)) {}

  void make_directories(const Server* except = nullptr) {
    for (Server* server : admin_.members()) {
      if (except != nullptr && server->id() == except->id()) continue;
      SimPlatform tool(server->computer());
      auto state = make_snapshot_source([bytes = backup_.state]() mutable { return std::exchange(bytes, {}); });
      const auto made =
          restore_directory(tool, server->options(), backup_.info, std::move(state), succession_.fencing());
      if (!made) site_.fail("restore", made.error().message);
    }
  }

  // The operator repeats the restore on two of three members, and forgets the third.
  void start_and_repeat() {
    Server& kept = admin_.any_member();
    admin_.users().stop();
    const bool has_commands = admin_.random().chance(0.5) || interrupt_first_election();
    has_commands ? repeat_after_commands(kept) : repeat_without_commands(kept);
    admin_.users().use(admin_.ledger(), admin_.cluster());
    site_.journal().count(has_commands ? "operator: restore repeated" : "operator: restore interrupted and repeated");
  }

 private:
  // Returns whether a command was applied before the interruption, which a timer can cause.
  bool interrupt_first_election() {
    const std::vector<Server*> all = admin_.members();
    // Half of the interruptions come while the first position is being chosen, the others in the election after that.
    const bool may_be_pending = admin_.random().chance(0.5);
    const auto leads = [&](Server* each) {
      return each->runs() && each->leads() && (may_be_pending || !each->node().raft().is_start_pending());
    };
    for (Server* server : all)
      server->switch_on();
    const SimTime limit = site_.now() + recovery_bound;
    site_.run_until([&] { return site_.now() > limit || std::ranges::any_of(all, leads); });
    const WorldOptions& world = site_.schedule().world;
    site_.run_for(admin_.random().between(Duration(), 4 * (world.link.min_latency + world.sync_latency)));
    const bool has_commands = std::ranges::any_of(all, [&](const Server* each) {
      return each->runs() && (each->reached() > each->node().raft().log().base().index ||
                              (site_.recipe().is_durable() && each->node().status().timers > 0));
    });
    for (Server* server : all)
      server->switch_off();
    return has_commands;
  }

  void repeat_after_commands(Server& kept) {
    start_all(admin_);
    admin_.apply_command(kept);
    Server& unused = begin_again(kept, false);
    if (admin_.random().chance(0.5)) kept.crash(false, {});
    admin_.settle();
    site_.run_for(3 * site_.election_timeout());
    admin_.until("a command is applied in the second history", [&] {
      Server& member = admin_.any_member();
      return member.runs() && admin_.users().submit_at(member, recovery_bound);
    });
    admin_.expect_never_ready(kept);
    kept.switch_off();
    admin_.replace(unused);
  }

  // Either history may continue. A member of the losing history is replaced.
  void repeat_without_commands(Server& kept) {
    kept.ledger().forget_leaders();
    begin_again(kept, true);
    admin_.adopt(kept);
    const std::vector<Server*> all = admin_.members();
    for (Server* server : all)
      server->set_purpose(Purpose::stray);
    site_.run_for(admin_.random().between(Duration(), 3 * site_.election_timeout()));
    kept.switch_on();
    const auto is_ready = [&](const Server* server) { return admin_.console().is_ready(*server); };
    admin_.until("two members are ready", [&] { return std::ranges::count_if(all, is_ready) >= 2; });
    site_.run_for(5 * site_.election_timeout());
    const auto lost = std::ranges::find_if_not(all, is_ready);
    if (lost == all.end()) return admin_.settle();
    (*lost)->switch_off();
    admin_.replace(**lost);
  }

  // Starts the two new members. Returns the server that stands in for `kept`, which has no data and is off.
  Server& begin_again(Server& kept, bool shares_ledger) {
    succession_.begin_again(kept, shares_ledger);
    make_directories(&kept);
    const std::vector<Server*> all = admin_.members();
    for (Server* server : all) {
      if (server->id() != kept.id()) admin_.switch_on(*server);
    }
    return **std::ranges::find(all, kept.id(), &Server::id);
  }

  Operator& admin_;
  Site& site_ = admin_.site();
  Succession& succession_;
  const Console::Backup backup_;
};

std::optional<Console::Backup> take_backup(Operator& admin) {
  const Index answered = admin.ledger().answered();
  Result<Console::Backup> backup;
  admin.until("a backup is complete", [&] {
    backup = admin.console().back_up(admin.any_member());
    return backup || backup.error().code == ErrorCode::unsupported;
  });
  if (!backup) return std::nullopt;
  const Index index = backup->info.snapshot.base.position.index;
  if (index < answered) {
    admin.site().fail("backup", fmt::format("a backup ends at entry {}, but entry {} was answered before it began",
                                            index.value(), answered.value()));
  }
  return std::move(*backup);
}

}  // namespace

bool restore_backup(Operator& admin) {
  const std::size_t size = admin.random().chance(0.7) ? 3 : 1;
  const bool is_repeated = size == 3 && admin.random().chance(0.5);
  if (is_repeated) admin.calm_down();
  Succession succession(admin, size);
  std::optional<Console::Backup> backup = take_backup(admin);
  if (!backup) return false;
  admin.site().run_for(admin.random().between(Duration(), std::chrono::seconds(2)));
  if (admin.random().chance(0.7)) succession.use_cluster();
  succession.begin_new_cluster(backup->info.snapshot.base.position.index, true);
  Restore restore(admin, succession, std::move(*backup));
  restore.make_directories();
  is_repeated ? restore.start_and_repeat() : start_all(admin);
  succession.finish();
  return true;
}

bool recover_survivor(Operator& admin) {
  Site& site = admin.site();
  Succession succession(admin, 1);
  Server& survivor = admin.any_member();
  const bool falls_behind = admin.has_spare() && admin.random().chance(0.5);
  if (falls_behind) admin.wait_until_spare(survivor);
  survivor.switch_off();
  if (falls_behind) succession.use_cluster();

  // The tool reads a copy of the disk on a separate computer, which faults do not reach.
  Computer bench(survivor.computer().environment, survivor.host(), site.new_random());
  bench.media = survivor.computer().media.copy(admin.random().next());
  {  // the tool closes the survivor's database before the old cluster returns
    SimPlatform reader(bench);
    const auto disk = reader.open_directory({}).value();
    SurvivorData data(*disk, reader.executor(), reader.runner(), survivor.options().make_log);
    const Result<void> opened = data.open({});
    if (!opened && opened.error().code == ErrorCode::not_found && survivor.reached() == Index()) {
      survivor.switch_on();  // it has had no data yet
      return false;
    }
    if (!opened) site.fail("recovery", opened.error().message);
    const SurvivorInfo& info = data.info();
    if (info.last.index < survivor.reached()) {
      site.fail("recovery", fmt::format("{} has applied entry {}, but its directory ends at {}", survivor.name(),
                                        survivor.reached().value(), info.last.index.value()));
    }
    // Only a machine with snapshots gets higher indexes.
    succession.begin_new_cluster(survivor.reached(), info.snapshot.has_value());
    Server& heir = admin.any_member();
    SimPlatform writer(heir.computer());
    if (const auto made = recover_directory(writer, heir.options(), data, {}, {succession.fencing()}); !made)
      site.fail("recovery", made.error().message);
  }
  start_all(admin);
  succession.finish();
  return true;
}

}  // namespace keel::sim
