#include "keel/host.hpp"

#include "core/base/assert.hpp"
#include "core/base/try.hpp"
#include "hosts/multi_host.hpp"
#include "keel/port/future.hpp"
#include "server/replica/accept_variable.hpp"
#include "server/replica/default_log.hpp"
#include "server/replica/server_threads.hpp"

namespace keel {
namespace {

std::unexpected<Error> host_is_closed() { return fail(ErrorCode::stopping, "this host is closed"); }

// Holds the completion of a posted call, and answers it if the task is destroyed without having run.
template <class T>
class PostedCall {
 public:
  explicit PostedCall(Completion<T> done) : done_(std::move(done)) {}
  PostedCall(PostedCall&& other) noexcept : done_(other.take()) {}
  PostedCall& operator=(PostedCall&&) = delete;
  ~PostedCall() {
    if (done_) done_(host_is_closed());
  }
  Completion<T> take() { return std::exchange(done_, nullptr); }

 private:
  Completion<T> done_;
};

// Runs `call(done)` on the executor. If the executor has ended, `done` gets `stopping`.
template <class T, class Call>
void post_call(Executor& executor, Completion<T> done, Call call) {
  executor.post([call = std::move(call), posted = PostedCall<T>(std::move(done))]() mutable { call(posted.take()); });
}

}  // namespace

// The server of many groups, on real threads. After `open`, its functions are safe from any thread.
class HostThread final : public ServerThreads {
 public:
  // The options must have passed MultiHost::check. With one thread, the main loop runs the groups too.
  explicit HostThread(HostOptions options)
      : ServerThreads(nullptr, options.threads > 1 ? options.threads : 0),
        prefix_("keel: host " + std::to_string(options.id) + ": "),
        levels_(options.log_levels),
        host_(platform(), with_log(std::move(options)), group_executors(), [this] { on_stopped(); }) {}
  ~HostThread() override { abandon_tasks(); }
  HostThread(const HostThread&) = delete;
  HostThread& operator=(const HostThread&) = delete;

  Result<void> open();

  [[nodiscard]] multi::MultiHost& host() { return host_; }
  // Runs `call(parts, done)` on the main loop. If the host is not running, `done` gets `stopping`.
  template <class T, class Call>
  void with_parts(Completion<T> done, Call call) {
    post_call(platform().executor(), std::move(done), [this, call = std::move(call)](Completion<T> answer) mutable {
      host_.is_running() ? call(host_.parts(), std::move(answer)) : answer(host_is_closed());
    });
  }
  void backup(GroupId group, std::filesystem::path path, const BackupOptions& options, Completion<BackupInfo> done);

 private:
  HostOptions with_log(HostOptions options);
  void begin_closing() override {
    platform().executor().post([this] { host_.close(); });
  }
  void stop_server() override { host_.stop(); }
  void release_server(Task then) override {
    platform().executor().post(
        [this, then = std::move(then)]() mutable { host_.release(std::move(then), [this] { on_abandoned(); }); });
  }
  const EventLog& log() override { return host_.log(); }
  [[nodiscard]] bool is_shared_by_tasks() const override { return true; }  // through their Group

  const std::string prefix_;  // of lines on standard error
  const LogLevels levels_;
  multi::MultiHost host_;
};

HostOptions HostThread::with_log(HostOptions options) {
  if (!options.log) options.log = default_log(prefix_, options.log_levels, platform().executor());
  return options;
}

Result<void> HostThread::open() {
  auto [done, opened] = make_future<void>();
  host_.open(std::move(done));
  if (opened.wait_for(Duration()) == std::future_status::ready) {
    KEEL_TRY(opened.get());
  }
  start_threads();
  Result<void> result = opened.valid() ? opened.get() : Result<void>();
  result ? watch_loops(prefix_, "host", levels_, [] { return "a callback or a state machine"; }) : end();
  return result;
}

void HostThread::backup(GroupId group, std::filesystem::path path, const BackupOptions& options,
                        Completion<BackupInfo> done) {
  with_parts(std::move(done),
             [this, group, path = std::move(path), options](multi::HostParts& parts, Completion<BackupInfo> answer) {
               backups().start(path,
                               {std::bind_front(&multi::HostParts::save_for_backup, &parts, group, options),
                                std::bind_front(&multi::HostParts::read_backup, &parts, group)},
                               std::move(answer));
             });
}

namespace {

template <class T, class Begin>
std::future<Result<T>> future_of(Begin begin) {
  auto [done, future] = make_future<T>();
  begin(std::move(done));
  return std::move(future);
}

template <class T, class Call>
std::future<Result<T>> with_parts(HostThread& thread, Call call) {
  return future_of<T>([&](Completion<T> done) { thread.with_parts(std::move(done), std::move(call)); });
}

// A refusal is delivered on the group's thread, like every other result.
template <class T, class Call>
void with_calls(multi::HostedGroup& group, Completion<T> done, Call call) {
  if (!done) done = [](const Result<T>&) {};
  const auto calls = group.calls();
  if (calls) return call(**calls, std::move(done));
  post_call(group.executor(), std::move(done),
            [why = calls.error()](Completion<T> answer) { answer(std::unexpected(why)); });
}

template <class T, class Call>
std::future<Result<T>> with_node(const std::shared_ptr<multi::HostedGroup>& group, Call call) {
  return future_of<T>([&](Completion<T> done) {
    post_call(group->executor(), std::move(done), [group, call](Completion<T> answer) {
      group->start();
      const auto calls = group->calls();
      calls ? call(*group->node(), std::move(answer)) : answer(std::unexpected(calls.error()));
    });
  });
}

}  // namespace

// What the copies of a Session share. `client` refers to the group, and is destroyed first.
struct Group::OpenSession {
  Group group;
  std::shared_ptr<CallQueue::Session> client;
};

const std::shared_ptr<multi::HostedGroup>& Group::replica() const { return multi::HostedGroup::newest(group_); }

const GroupInfo& Group::info() const { return group_->info(); }

std::future<Result<Applied>> Group::submit(std::string_view command, CallOptions options) const {
  return future_of<Applied>([&](Completion<Applied> done) { submit(command, options, std::move(done)); });
}

void Group::submit(std::string_view command, CallOptions options, Completion<Applied> done) const {
  submit(command, Context(), options, std::move(done));
}

void Group::submit(std::string_view command, Context context, CallOptions options, Completion<Applied> done) const {
  with_calls(*replica(), group_->decoding_reply(std::move(done)), [&](CallQueue& calls, Completion<Applied> answer) {
    calls.submit(command, options, std::move(answer), nullptr, std::move(context));
  });
}

void Group::begin_read(const ReadOptions& options, std::move_only_function<void(const StateMachine&)> query,
                       Completion<void> done) const {
  multi::HostedGroup& group = *replica();
  with_calls(group, std::move(done), [&](CallQueue& calls, Completion<void> answer) {
    group.query(calls, options, std::move(query), std::move(answer));
  });
}

std::future<Result<Applied>> Group::Session::submit(std::string_view command, CallOptions options) const {
  return future_of<Applied>([&](Completion<Applied> done) { submit(command, options, std::move(done)); });
}

void Group::Session::submit(std::string_view command, CallOptions options, Completion<Applied> done) const {
  submit(command, Context(), options, std::move(done));
}

void Group::Session::submit(std::string_view command, Context context, CallOptions options,
                            Completion<Applied> done) const {
  const Group& group = session_->group;
  with_calls(*group.group_, group.group_->decoding_reply(std::move(done)),
             [&](CallQueue& calls, Completion<Applied> answer) {
               calls.submit(session_->client, command, options.timeout, std::move(answer), std::move(context),
                            options.expected_term);
             });
}

std::future<Result<Group::Session>> Group::open_session(CallOptions /*options*/) const {
  const Group group(host_, replica());
  return with_node<Session>(group.group_, [group](Node&, Completion<Session> done) {
    CallQueue& calls = *group.group_->calls().value();
    calls.open_session([group, done = std::move(done)](Result<std::shared_ptr<CallQueue::Session>> opened) mutable {
      if (!opened) return done(std::unexpected(std::move(opened).error()));
      done(Session(std::make_shared<OpenSession>(OpenSession{group, std::move(*opened)})));
    });
  });
}

Consumer Group::follow(Index from, FollowOptions options) const { return replica()->follow(from, std::move(options)); }

std::future<Result<StateCheck>> Group::verify(CallOptions options) const {
  return with_node<StateCheck>(
      replica(), [options](Node& node, Completion<StateCheck> done) { node.verify(options.timeout, std::move(done)); });
}

std::future<Result<NodeStatus>> Group::status() const {
  return with_node<NodeStatus>(replica(), [](const Node& node, Completion<NodeStatus> done) { done(node.status()); });
}

LeaderTask Group::while_leading(LeaderFunction task) const {
  KEEL_ASSERT(task, "the task of `while_leading` must not be empty");
  const std::shared_ptr<LeaderWork> work = replica()->leader_work();
  return LeaderTask(host_->leader_threads().add(std::move(task), group_->executor(), *work, work));
}

std::future<Result<BackupInfo>> Group::backup(std::filesystem::path path, BackupOptions options) const {
  return future_of<BackupInfo>(
      [&](Completion<BackupInfo> done) { host_->backup(group_->id(), std::move(path), options, std::move(done)); });
}

std::future<Result<void>> Group::move(GroupMove move, CallOptions options) const {
  return with_parts<void>(*host_, [id = group_->id(), move, options](multi::HostParts& parts, Completion<void> done) {
    parts.management.move(id, move, options.timeout, std::move(done));
  });
}

std::future<Result<void>> Group::split(GroupSplit split, CallOptions options) const {
  return with_parts<void>(
      *host_, [id = group_->id(), split = std::move(split), options](multi::HostParts& parts, Completion<void> done) {
        parts.management.split(id, split, options.timeout, std::move(done));
      });
}

Result<Host> Host::open(HostOptions options) {
  KEEL_TRY(multi::MultiHost::check(options));
  KEEL_ASSIGN(const auto accepted, accept_variable());
  if (accepted != 0) options.accept_results = accepted;
  try {
    auto thread = std::make_shared<HostThread>(std::move(options));
    KEEL_TRY(thread->open());
    return Host(std::move(thread));
  } catch (const std::exception& thrown) {  // for example, no file descriptor or no thread is available
    return fail(ErrorCode::io, std::string("cannot start a host: ") + thrown.what());
  }
}

Host& Host::operator=(Host&& other) noexcept {
  if (this != &other) {
    if (thread_) thread_->end();
    thread_ = std::move(other.thread_);
  }
  return *this;
}

Host::~Host() {
  if (thread_) thread_->end();
}

std::future<Result<void>> Host::create_group(NewGroup group, CallOptions options) {
  return with_parts<void>(*thread_,
                          [group = std::move(group), options](multi::HostParts& parts, Completion<void> done) {
                            parts.placer.create(group, options.timeout, std::move(done));
                          });
}

std::future<Result<void>> Host::import_group(NewGroup group, std::filesystem::path backup, FencingOptions fencing,
                                             CallOptions options) {
  return with_parts<void>(*thread_, [group = std::move(group), backup = std::move(backup), fencing, options](
                                        multi::HostParts& parts, Completion<void> done) {
    parts.imports.add(group, backup, fencing, options.timeout, std::move(done));
  });
}

std::future<Result<void>> Host::move_group(std::uint64_t id, GroupMove move, CallOptions options) {
  return with_parts<void>(*thread_, [id, move, options](multi::HostParts& parts, Completion<void> done) {
    parts.management.move(GroupId(id), move, options.timeout, std::move(done));
  });
}

std::future<Result<void>> Host::remove_group(std::uint64_t id, CallOptions options) {
  return with_parts<void>(*thread_, [id, options](multi::HostParts& parts, Completion<void> done) {
    parts.management.remove(GroupId(id), options.timeout, std::move(done));
  });
}

std::future<Result<void>> Host::pause_placement(bool is_paused, CallOptions options) {
  return with_parts<void>(*thread_, [is_paused, options](multi::HostParts& parts, Completion<void> done) {
    parts.placer.set_paused(is_paused, options.timeout, std::move(done));
  });
}

std::future<Result<void>> Host::drain(CallOptions options) {
  return with_parts<void>(*thread_, [options](multi::HostParts& parts, Completion<void> done) {
    parts.management.drain(options.timeout, std::move(done));
  });
}

Result<Group> Host::group(std::uint64_t id) const {
  KEEL_ASSIGN(auto found, thread_->host().group(GroupId(id)));
  return Group(thread_, std::move(found));
}

std::future<Result<GroupStatus>> Host::find_range(std::string_view key, CallOptions options) const {
  return with_parts<GroupStatus>(
      *thread_, [key = std::string(key), options](multi::HostParts& parts, Completion<GroupStatus> done) {
        parts.find_range(key, options.timeout, std::move(done));
      });
}

std::future<Result<GroupList>> Host::groups(GroupQuery query) const {
  return with_parts<GroupList>(*thread_, [query](multi::HostParts& parts, Completion<GroupList> done) {
    parts.loops.survey(query.limit > 0, [&parts, query, done = std::move(done)]() mutable { done(parts.list(query)); });
  });
}

std::future<Result<void>> Host::change_user(UserChange change, CallOptions options) {
  return with_parts<void>(*thread_, [&core = thread_->host().core(), change = std::move(change), options](
                                        multi::HostParts& /*parts*/, Completion<void> done) {
    core.editor().change_user(change, options.timeout, [done = std::move(done)](const Result<bool>& changed) mutable {
      done(changed ? Result<void>() : std::unexpected(changed.error()));
    });
  });
}

void Host::close() { thread_->close(); }

std::string Host::admin_address() const { return thread_->host().core().admin_address(); }
std::string Host::client_address() const { return thread_->host().core().client_address(); }

}  // namespace keel
