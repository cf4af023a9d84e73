// GroupWorld does not build on World, because nearly all that a World offers is about the messages and the Raft of one
// group.
#include "keel/sim/group_world.hpp"

#include <algorithm>
#include <exception>
#include <map>
#include <ranges>

#include <fmt/format.h>

#include "sim/groups/host_farm.hpp"

namespace keel::sim {
namespace {

Duration bounded(Duration time) { return std::clamp<Duration>(time, Duration(), std::chrono::years(1)); }

}  // namespace

class GroupWorld::Impl {
 public:
  explicit Impl(const GroupWorldOptions& options)
      : farm_(options.seed, [this, options](HostOptions& host) {
          host.make_machine = options.make_machine;
          host.threads = options.loops;
          host.log = [this, id = host.id](const LogLine& line) { note(id, line.text); };
          if (options.tune) options.tune(host);
        }) {}

  void end() {
    is_ending_ = true;
    farm_.kill_all();
    for (auto& [number, answer] : answers_) {
      try {
        answer();
      } catch (...) {  // NOLINT(bugprone-empty-catch): a destructor cannot pass it on
      }
    }
  }

  [[nodiscard]] HostFarm& farm() { return farm_; }
  [[nodiscard]] const std::string& log() const { return log_; }

  void found(std::uint64_t hosts, std::uint64_t groups) {
    if (hosts == 0 || hosts > max_members)
      throw Failed("options", fmt::format("hosts is {}; it must be 1 to 64", hosts));
    if (const auto founded = farm_.try_found(hosts); !founded) throw Failed("options", founded.error().message);
    for (std::uint64_t first = 1; first <= groups; first += created_at_once)
      create(first, std::min(groups, first + created_at_once - 1));
  }

  // Returns `host`, or throws Failed if there is no such host.
  [[nodiscard]] std::uint64_t checked(std::uint64_t host) const {
    if (host >= 1 && host <= farm_.size()) return host;
    throw Failed("script", fmt::format("there is no host {}: expected 1 to {}", host, farm_.size()));
  }

  // Also ends the host's process if its simulated disk has cut the power.
  [[nodiscard]] bool is_up(std::uint64_t host) {
    if (farm_.runs(checked(host)) && !farm_.server(host).process->platform.has_power()) farm_.kill(host);
    return farm_.runs(host);
  }

  template <class T, class Begin>
  Result<T> wait(Begin begin) {
    const auto result = std::make_shared<std::optional<Result<T>>>();
    begin(Completion<T>([result](Result<T> ended) { *result = std::move(ended); }));
    farm_.run_until([&] { return result->has_value(); }, std::chrono::minutes(10));
    return std::move(*result).value_or(fail(ErrorCode::timed_out, "no answer within ten minutes of simulated time"));
  }

  // Wraps `done` so that it runs outside of all hosts. Errors are delayed, so that time passes even if a caller retries
  // each refused command at once.
  [[nodiscard]] Completion<Applied> deferred(Completion<Applied> done) {
    return [this, done = std::move(done)](Result<Applied> result) mutable {
      if (!done) return;
      const Duration pause = result ? Duration() : std::chrono::milliseconds(1);
      answers_[++last_answer_] = [done = std::move(done), result = std::move(result)]() mutable {
        done(std::move(result));
      };
      farm_.later(pause, [this, number = last_answer_] { answers_.extract(number).mapped()(); });
    };
  }
  [[nodiscard]] bool is_ending() const { return is_ending_; }

  // Returns `host` unless it is 0. Otherwise returns the group's leader, else the first host with a replica, else 0.
  [[nodiscard]] std::uint64_t host_for(std::uint64_t group, std::uint64_t host) {
    if (host != 0) return host;
    for (std::uint64_t each = 1; each <= farm_.size(); ++each)
      (void)is_up(each);
    host = farm_.leader_of(group);
    for (std::uint64_t each = 1; host == 0 && each <= farm_.size(); ++each)
      host = farm_.replica(each, group) != nullptr ? each : 0;
    return host;
  }

  // Runs `call(HostedGroup&, CallQueue&, done)`, or passes an error to `done` if no replica can take the call.
  template <class T, class Call>
  void on_replica(std::uint64_t group, std::uint64_t wanted, Completion<T> done, Call call) {
    const std::uint64_t host = host_for(group, wanted);
    if (host == 0) {
      const bool are_all_up = std::ranges::all_of(ids(), [this](std::uint64_t each) { return is_up(each); });
      return done(fail(are_all_up ? ErrorCode::not_found : ErrorCode::no_leader,
                       fmt::format("no host that is up has group {}", group)));
    }
    if (!is_up(host)) return done(down(host));
    const auto replica = farm_.host(host).group(GroupId(group));
    const auto calls = replica ? (*replica)->calls() : std::unexpected(replica.error());
    calls ? call(**replica, **calls, std::move(done)) : done(std::unexpected(calls.error()));
  }

  // Runs `call(Management&, done)` on `host`, or on any host if that is 0, and waits for the result.
  template <class Call>
  Result<void> manage(std::uint64_t host, Call call) {
    if (host == 0) host = manager();
    if (!is_up(host)) return down(host);
    return wait<void>([&](Completion<void> done) { call(farm_.on(host), std::move(done)); });
  }

  static std::unexpected<Error> down(std::uint64_t host) {
    return fail(ErrorCode::stopping, fmt::format("host {} is down", host));
  }

 private:
  static constexpr std::uint64_t created_at_once = 1000;
  static constexpr std::size_t max_log_bytes = 1u << 20;

  [[nodiscard]] std::ranges::iota_view<std::uint64_t, std::uint64_t> ids() const {
    return std::views::iota(std::uint64_t{1}, farm_.size() + 1);
  }

  void create(std::uint64_t first, std::uint64_t last) {
    const auto results = std::make_shared<std::vector<Result<void>>>();
    for (std::uint64_t id = first; id <= last; ++id) {
      NewGroup group{id, {}};
      while (group.voters.size() < std::min<std::uint64_t>(3, farm_.size()))
        group.voters.push_back((id - 1 + group.voters.size()) % farm_.size() + 1);
      farm_.on(1).create(std::move(group), std::chrono::minutes(1),
                         [results](Result<void> done) { results->push_back(std::move(done)); });
    }
    farm_.run_until([&] { return results->size() > last - first; }, std::chrono::minutes(2));
    for (const Result<void>& result : *results) {
      if (!result) throw Failed("options", result.error().message);
    }
    for (std::uint64_t id = first; id <= last; ++id) {
      if (!farm_.poll_until([&] { return farm_.leader_of(id) != 0; }, 20 * farm_.server(1).options.election_timeout))
        throw Failed("progress", fmt::format("group {} has no leader\n{}", id, log_));
    }
  }

  std::uint64_t manager() {
    const auto rank = [this](std::uint64_t id) {
      if (!is_up(id)) return std::pair(false, Term());
      const Raft& catalogue = farm_.host(id).core().group().node().raft();
      return std::pair(true, catalogue.role() == RoleName::leader ? catalogue.term() : Term());
    };
    return std::ranges::max(ids(), {}, rank);
  }

  void note(std::uint64_t host, std::string_view line) {
    if (log_.size() > max_log_bytes) log_.erase(0, log_.rfind('\n', log_.size() - max_log_bytes / 2 - 1) + 1);
    const std::chrono::duration<double> time = farm_.now().time_since_epoch();
    log_ += fmt::format("{:.3f} host {}: {}\n", time.count(), host, line);
  }

  std::string log_;
  std::map<std::uint64_t, Task> answers_;
  std::uint64_t last_answer_ = 0;
  bool is_ending_ = false;
  HostFarm farm_;
};

std::uint64_t GroupWorld::Group::leader() const { return world_->farm().leader_of(id_); }

GroupWorld::Group GroupWorld::Group::on(std::uint64_t host) const {
  Group same = *this;
  same.host_ = world_->checked(host);
  return same;
}

Result<Applied> GroupWorld::Group::submit(std::string_view command, CallOptions options) const {
  return submit_and_wait(command, {}, options);
}

Result<Applied> GroupWorld::Group::submit_and_wait(std::string_view command, Context context,
                                                   CallOptions options) const {
  return world_->wait<Applied>(
      [&](Completion<Applied> done) { submit(command, std::move(context), options, std::move(done)); });
}

void GroupWorld::Group::submit(std::string_view command, CallOptions options, Completion<Applied> done) const {
  submit(command, Context(), options, std::move(done));
}

void GroupWorld::Group::submit(std::string_view command, Context context, CallOptions options,
                               Completion<Applied> done) const {
  if (world_->is_ending()) return;
  world_->on_replica(id_, host_, world_->deferred(std::move(done)),
                     [&](const multi::HostedGroup& replica, CallQueue& calls, Completion<Applied> answer) {
                       calls.submit(command, options, replica.decoding_reply(std::move(answer)), nullptr,
                                    std::move(context));
                     });
}

// The read may still be pending when this function returns, but `query` is never called after that.
Result<void> GroupWorld::Group::visit(const ReadOptions& options,
                                      const std::function<void(const StateMachine&)>& query) const {
  const auto thrown = std::make_shared<std::exception_ptr>();
  const auto begin = [&](multi::HostedGroup& replica, CallQueue& calls, Completion<void> done) {
    const auto run = [&query, weak = std::weak_ptr(thrown)](const StateMachine& machine) {
      const auto caller = weak.lock();
      try {
        if (caller != nullptr) query(machine);
      } catch (...) {
        *caller = std::current_exception();
      }
    };
    replica.query(calls, options, run, std::move(done));
  };
  auto ran = world_->wait<void>([&](Completion<void> done) { world_->on_replica(id_, host_, std::move(done), begin); });
  if (*thrown) std::rethrow_exception(*thrown);
  return ran;
}

Result<StateCheck> GroupWorld::Group::verify(CallOptions options) const {
  return world_->wait<StateCheck>([&](Completion<StateCheck> done) {
    world_->on_replica(
        id_, host_, std::move(done), [&](multi::HostedGroup& replica, CallQueue& calls, Completion<StateCheck> answer) {
          calls.post([&replica, options, answer = std::move(answer)]() mutable {
            if (replica.node() == nullptr) return answer(std::unexpected(replica.calls().error()));
            replica.node()->verify(std::min<Duration>(options.timeout, std::chrono::hours(1)), std::move(answer));
          });
        });
  });
}

Result<void> GroupWorld::Group::move(GroupMove move, CallOptions options) const {
  return world_->manage(host_, [&](multi::Management& host, Completion<void> done) {
    host.move(GroupId(id_), move, options.timeout, std::move(done));
  });
}

Result<void> GroupWorld::Group::split(GroupSplit split, CallOptions options) const {
  return world_->manage(world_->host_for(id_, host_), [&](multi::Management& host, Completion<void> done) {
    host.split(GroupId(id_), std::move(split), options.timeout, std::move(done));
  });
}

GroupWorld::GroupWorld(const GroupWorldOptions& options) : impl_(std::make_unique<Impl>(options)) {
  impl_->found(options.hosts, options.groups);
}

GroupWorld::~GroupWorld() { impl_->end(); }

Result<void> GroupWorld::create_group(NewGroup group, CallOptions options) {
  return impl_->manage(0, [&](multi::Management& host, Completion<void> done) {
    host.create(std::move(group), options.timeout, std::move(done));
  });
}

Result<void> GroupWorld::remove_group(std::uint64_t id, CallOptions options) {
  return impl_->manage(0, [&](multi::Management& host, Completion<void> done) {
    host.remove(GroupId(id), options.timeout, std::move(done));
  });
}

Result<GroupList> GroupWorld::groups(std::uint64_t host, const GroupQuery& query) {
  if (!is_up(host)) return Impl::down(host);
  return impl_->farm().list(host, query);
}

void GroupWorld::crash(std::uint64_t host) { is_up(host) ? impl_->farm().cut_power(host) : impl_->farm().kill(host); }

Result<void> GroupWorld::restart(std::uint64_t host) { return impl_->farm().try_start(impl_->checked(host)); }

bool GroupWorld::is_up(std::uint64_t host) const { return impl_->is_up(host); }

SimMedia& GroupWorld::disk(std::uint64_t host) { return impl_->farm().server(impl_->checked(host)).computer.media; }

void GroupWorld::cut(std::uint64_t from, std::uint64_t to) {
  impl_->farm().set_cut(impl_->checked(from), impl_->checked(to), true);
}

void GroupWorld::isolate(std::uint64_t host) { impl_->farm().set_isolated(impl_->checked(host), true); }

void GroupWorld::heal() {
  for (std::uint64_t host = 1; host <= impl_->farm().size(); ++host)
    impl_->farm().set_isolated(host, false);
}

SimTime GroupWorld::now() const { return impl_->farm().now(); }

void GroupWorld::run_for(Duration time) { impl_->farm().run_for(bounded(time)); }

bool GroupWorld::holds_within(const std::function<bool()>& condition, Duration budget) {
  return impl_->farm().poll_until(condition, bounded(budget));
}

const std::string& GroupWorld::log() const { return impl_->log(); }

}  // namespace keel::sim
