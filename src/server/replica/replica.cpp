#include "keel/replica.hpp"

#include <unistd.h>

#include <cstdlib>
#include <string>
#include <string_view>

#include <boost/asio/post.hpp>
#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "core/base/units.hpp"
#include "core/base/words.hpp"
#include "runtime/machine/default_release.hpp"
#include "server/process/server_core.hpp"
#include "server/replica/accept_variable.hpp"
#include "server/replica/default_log.hpp"
#include "server/replica/posted_answers.hpp"
#include "server/replica/server_threads.hpp"

namespace keel {
namespace {

// The line bypasses all buffers, because the process may crash in the next instruction.
void announce_entry(Index index) {
  const std::string line = fmt::format("keel: applying entry {}\n", index.value());
  [[maybe_unused]] const auto written = ::write(STDERR_FILENO, line.data(), line.size());
}

// Lets an operator find and skip a command that crashes every replica, whatever the program. Sets `skip_entry` or
// InternalOptions::before_command from the environment variable KEEL_SKIP_ENTRY, unless that is absent or empty. Error:
// `invalid`.
Result<void> read_skip_variable(ReplicaOptions& options) {
  const char* const set = std::getenv("KEEL_SKIP_ENTRY");
  const std::string_view text = typed::trimmed(set == nullptr ? "" : set);
  if (text.empty()) return {};
  if (typed::same_name(text, "find")) {
    options.tune = [own = std::move(options.tune)](ReplicaSettings& settings) {
      settings.node.internal.before_command = announce_entry;
      if (own) own(settings);
    };
    return {};
  }
  const auto index = units::parse_number(text);
  if (!index) {
    return fail(
        ErrorCode::invalid,
        fmt::format("invalid environment variable KEEL_SKIP_ENTRY '{}': expected the index of an entry, or 'find'",
                    excerpt(text)));
  }
  options.skip_entry = Index(*index);
  return {};
}

// Likewise for NodeOptions::accept_results_up_to.
Result<void> read_accept_variable(ReplicaOptions& options) {
  KEEL_ASSIGN(const auto index, accept_variable());
  if (index == 0) return {};
  options.tune = [own = std::move(options.tune), last = Index(index)](ReplicaSettings& settings) {
    settings.node.accept_results_up_to = last;
    if (own) own(settings);
  };
  return {};
}

}  // namespace

// The server of one group, on real threads.
class Replica::Core final : public ServerThreads {
 public:
  // Runs on `loop`, or on its own loop and thread if that is null.
  explicit Core(boost::asio::io_context* loop)
      : ServerThreads(loop, 0),
        host_({.platform = platform(),
               .open_peers = [this](TcpOptions options) { return open_peers(std::move(options)); },
               .stopped = [this] { on_stopped(); }}) {}
  ~Core() override { abandon_tasks(); }
  Core(const Core&) = delete;
  Core& operator=(const Core&) = delete;

  // With a caller's loop, call this on the thread that runs the loop.
  Result<void> open(ReplicaOptions options, StateMachine& machine);

  // These functions are safe from any thread.
  [[nodiscard]] CallQueue& calls() { return host_.group().calls(); }
  [[nodiscard]] PostedAnswers& answers() { return answers_; }
  [[nodiscard]] const ReplicaLoop& callback_loop() const { return callback_loop_; }
  void post(Task task) { calls().post(std::move(task)); }
  [[nodiscard]] std::shared_ptr<LeaderThread> while_leading(LeaderFunction task) {
    return leader_threads().add(std::move(task), platform().executor(), host_.leader_work());
  }
  void backup(std::filesystem::path path, const BackupOptions& options, Completion<BackupInfo> done);
  void close_later(Completion<void> done) {
    post([this, done = std::move(done)]() mutable { host_.close(std::move(done)); });
  }

  // Use the results of these functions on the replica's thread.
  [[nodiscard]] ServerCore& host() { return host_; }
  [[nodiscard]] TcpTransport& transport() { return *transport_; }
  void set_log_levels(const LogLevels& levels);

 private:
  ServerCore::Peers open_peers(TcpOptions options);
  void begin_closing() override { close_later({}); }
  void stop_server() override { host_.stop(); }
  void release_server(Task then) override;
  const EventLog& log() override { return host_.log(); }
  [[nodiscard]] bool is_shared_by_tasks() const override { return false; }

  const ReplicaLoop callback_loop_{loop()};
  PostedAnswers answers_{loop()};
  TcpTransport* transport_ = nullptr;  // owned by `host_`
  bool has_default_log_ = false;
  ServerCore host_;
};

// What the copies of a Session share. `client` refers to the core, and is destroyed first.
struct Replica::OpenSession {
  std::shared_ptr<Core> core;
  std::shared_ptr<CallQueue::Session> client;
};

Result<void> Replica::Core::open(ReplicaOptions options, StateMachine& machine) {
  KEEL_TRY(read_skip_variable(options));
  KEEL_TRY(read_accept_variable(options));
  if (options.release.empty()) options.release = default_release(machine);
  const std::string prefix = "keel: node " + std::to_string(options.id) + ": ";
  has_default_log_ = !options.log;
  if (has_default_log_) options.log = default_log(prefix, options.log_levels, platform().executor());
  const LogLevels levels = options.log_levels;
  KEEL_TRY(host_.open(std::move(options), machine));
  watch_loops(prefix, "replica", levels, [&runner = host_.machine(), name = host_.machine().name()] {
    const char* const call = runner.current_call();
    return call == nullptr ? "" : fmt::format("the state machine {}, in {}", name, call);
  });
  start_threads();
  return {};
}

void Replica::Core::set_log_levels(const LogLevels& levels) {
  host_.log().set_levels(has_default_log_ ? levels_for_default_log(levels) : levels);
  host_.update_observers();
  set_watchdog_levels(levels);
}

ServerCore::Peers Replica::Core::open_peers(TcpOptions options) {
  auto transport = std::make_shared<TcpTransport>(platform().executor(), std::move(options));
  transport_ = transport.get();
  return {std::move(transport), &hub_of(*transport_)};
}

void Replica::Core::backup(std::filesystem::path path, const BackupOptions& options, Completion<BackupInfo> done) {
  post([this, path = std::move(path), options, done = std::move(done)]() mutable {
    GroupCore& group = host_.group();
    backups().start(
        std::move(path),
        {[&group, options](Completion<BackupInfo> saved) { group.save_for_backup(options, std::move(saved)); },
         std::bind_front(&GroupCore::read_backup, &group)},
        std::move(done));
  });
}

// The task shares ownership, because a caller's loop may run it after the Replica is destroyed.
void Replica::Core::release_server(Task then) {
  if (auto self = weak_from_this().lock())
    boost::asio::post(loop(), [self = std::move(self), then = std::move(then)]() mutable { then(); });
}

Completion<Task> post_later(const ReplicaLoop& loop) {
  return completion_of<Task>(loop.context.get_executor(), [](Result<Task> task) { (*task)(); });
}

Result<Replica> Replica::open(ReplicaOptions options, StateMachine& machine) {
  return open_on(nullptr, std::move(options), machine);
}

Result<Replica> Replica::open_on(const ReplicaLoop* loop, ReplicaOptions options, StateMachine& machine) {
  try {
    auto core = std::make_shared<Core>(loop == nullptr ? nullptr : &loop->context);
    KEEL_TRY(core->open(std::move(options), machine));
    return Replica(std::move(core));
  } catch (const std::exception& thrown) {  // for example, no file descriptor or no thread is available
    return fail(ErrorCode::io, std::string("cannot start a replica: ") + thrown.what());
  }
}

Replica::Replica(std::shared_ptr<Core> core) : core_(std::move(core)) {}

Replica& Replica::operator=(Replica&& other) noexcept {
  if (this != &other) {
    if (core_) core_->end();
    core_ = std::move(other.core_);
  }
  return *this;
}

Replica::~Replica() {
  if (core_) core_->end();
}

void Replica::begin_submit(Core& core, std::string_view command, const CallOptions& options, Completion<Applied> done,
                           Context context) {
  core.calls().submit(command, options, std::move(done), nullptr, std::move(context));
}

void Replica::submit_and_post(std::string_view command, const CallOptions& options, Completion<Applied> callback,
                              Context&& context) {
  const std::shared_ptr<Core> core = core_;  // the callback may destroy the Replica before this call returns
  core->calls().submit(command, options, std::move(callback), &core->answers(), std::move(context));
}

void Replica::begin_submit_all(Core& core, std::vector<std::string> commands, CallOptions options,
                               Completion<Results> done) {
  core.calls().submit_all(std::move(commands), options.timeout, std::move(done), options.expected_term);
}

void Replica::begin_wait(Core& core, Completion<void> done) { core.calls().wait_for_room(std::move(done)); }

void Replica::begin_read(Core& core, const ReadOptions& options, std::move_only_function<void(ReadPoint)> query,
                         Completion<void> done) {
  core.calls().query(options, std::move(query), std::move(done));
}

LeaderTask Replica::while_leading(LeaderFunction task) {
  KEEL_ASSERT(task, "the task of `while_leading` must not be empty");
  return LeaderTask(core_->while_leading(std::move(task)));
}

Consumer Replica::follow(Index from, FollowOptions options) {
  return core_->host().consumers().follow(from, std::move(options));
}

void Replica::begin_backup(Core& core, std::filesystem::path path, BackupOptions options, Completion<BackupInfo> done) {
  core.backup(std::move(path), options, std::move(done));
}

void Replica::begin_submit(OpenSession& session, std::string command, CallOptions options, Completion<Applied> done,
                           Context context) {
  session.core->calls().submit(session.client, command, options.timeout, std::move(done), std::move(context),
                               options.expected_term);
}

void Replica::begin_session(Core& core, CallOptions /*options*/, Completion<Session> done) {
  core.calls().open_session(
      [&core, done = std::move(done)](Result<std::shared_ptr<CallQueue::Session>> opened) mutable {
        if (!opened) return done(std::unexpected(std::move(opened).error()));
        auto owner = std::static_pointer_cast<Core>(core.shared_from_this());
        done(Session(std::make_shared<OpenSession>(std::move(owner), std::move(*opened))));
      });
}

const ReplicaLoop& Replica::loop_of(const Core& core) { return core.callback_loop(); }
const ReplicaLoop& Replica::loop_of(const OpenSession& session) { return loop_of(*session.core); }

std::future<Result<Index>> Replica::change_members(std::vector<MemberChange> changes, ChangeOptions options) {
  auto [done, future] = make_future<Index>();
  core_->calls().change_members(std::move(changes), options, std::move(done));
  return std::move(future);
}

std::future<Result<void>> Replica::change_user(UserChange change, CallOptions options) {
  auto [done, future] = make_future<void>();
  core_->post([&host = core_->host(), change = std::move(change), options, done = std::move(done)]() mutable {
    host.editor().change_user(std::move(change), options.timeout,
                              [done = std::move(done)](const Result<bool>& changed) mutable {
                                done(changed ? Result<void>() : std::unexpected(changed.error()));
                              });
  });
  return std::move(future);
}

ServerCore& host_of(const Replica& replica) { return replica.core_->host(); }

std::future<Result<StateCheck>> Replica::verify(CallOptions options) {
  auto [done, future] = make_future<StateCheck>();
  core_->calls().verify(options.timeout, std::move(done));
  return std::move(future);
}

std::future<Result<NodeStatus>> Replica::status() const {
  auto [done, future] = make_future<NodeStatus>();
  core_->calls().status(std::move(done));
  return std::move(future);
}

std::optional<KnownLeader> Replica::leader() const { return core_->host().group().leader(); }
bool Replica::is_ready() const { return core_->host().group().is_ready() && !core_->is_blocked(); }

void Replica::begin_ready_wait(Core& core, Duration timeout, Completion<void> done) {
  core.calls().wait_until_ready(timeout, std::move(done));
}

void Replica::begin_snapshot(Core& core, Duration timeout, Completion<Index> done) {
  core.calls().request_snapshot(timeout, std::move(done));
}

void Replica::begin_transfer(Core& core, NodeId target, Duration timeout, Completion<void> done) {
  core.calls().transfer_leadership(target, timeout, std::move(done));
}

void Replica::close() { core_->close(); }
void Replica::close(Completion<void> done) { core_->close_later(std::move(done)); }
void Replica::post(Task task) { core_->post(std::move(task)); }
Node& Replica::node() const { return core_->host().group().node(); }
TcpTransport& Replica::transport() const { return core_->transport(); }
void Replica::update_observer() { core_->host().update_observers(); }
void Replica::set_log_levels(LogLevels levels) { core_->set_log_levels(levels); }
std::string Replica::admin_address() const { return core_->host().admin_address(); }
std::string Replica::client_address() const { return core_->host().client_address(); }

}  // namespace keel
