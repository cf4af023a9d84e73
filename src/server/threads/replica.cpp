#include "keel/replica.hpp"

#include "core/base/try.hpp"
#include "keel/base/assert.hpp"
#include "runtime/port/machine_thread.hpp"
#include "server/threads/core.hpp"

namespace keel {

Completion<Task> post_later(boost::asio::io_context& loop) {
  return completion_of<Task>(loop.get_executor(), [](Result<Task> task) { (*task)(); });
}

Result<Replica> Replica::open(ReplicaOptions options, StateMachine& machine) {
  return open_on(nullptr, std::move(options), machine);
}

Result<Replica> Replica::open_on(boost::asio::io_context* loop, ReplicaOptions options, StateMachine& machine) {
  try {
    auto core = std::make_shared<Core>(loop);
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

void Replica::begin_submit(Core& core, std::string command, CallOptions options, Completion<Applied> done) {
  core.calls().submit(std::move(command), options.timeout, std::move(done));
}

void Replica::begin_submit_all(Core& core, std::vector<std::string> commands, CallOptions options,
                               Completion<Results> done) {
  core.calls().submit_all(std::move(commands), options.timeout, std::move(done));
}

void Replica::begin_wait(Core& core, Completion<void> done) { core.calls().wait_for_room(std::move(done)); }

void Replica::begin_read(Core& core, const ReadOptions& options, std::move_only_function<void(ReadPoint)> query,
                         Completion<void> done) {
  core.calls().query(options, std::move(query), std::move(done));
}

LeaderTask Replica::while_leading(LeaderFunction task) {
  KEEL_ASSERT(task, "the task of `while_leading` must not be empty");
  return LeaderTask(core_->leader_threads().add(std::move(task)));
}

void Replica::begin_backup(Core& core, std::filesystem::path path, BackupOptions options, Completion<BackupInfo> done) {
  core.backup(std::move(path), options, std::move(done));
}

void Replica::begin_submit(OpenSession& session, std::string command, CallOptions options, Completion<Applied> done) {
  session.core->calls().submit(session.client, std::move(command), options.timeout, std::move(done));
}

void Replica::begin_session(Core& core, CallOptions options, Completion<Session> done) {
  core.calls().open_session(
      options.timeout, [&core, done = std::move(done)](Result<std::shared_ptr<CallQueue::Session>> opened) mutable {
        if (!opened) return done(std::unexpected(std::move(opened).error()));
        done(Session(std::make_shared<OpenSession>(core.shared_from_this(), std::move(*opened))));
      });
}

boost::asio::io_context& Replica::loop_of(const Core& core) { return core.loop(); }
boost::asio::io_context& Replica::loop_of(const OpenSession& session) { return loop_of(*session.core); }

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

HostCore& host_of(const Replica& replica) { return replica.core_->host(); }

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

// The node waits for the machine's call when it stops, so that call cannot wait for the node.
void Replica::close() { MachineThread::is_here() ? core_->close({}) : core_->close_and_wait(); }
void Replica::close(Completion<void> done) { core_->close(std::move(done)); }
void Replica::post(Task task) { core_->post(std::move(task)); }
Node& Replica::node() const { return core_->host().group().node(); }
TcpTransport& Replica::transport() const { return core_->transport(); }
void Replica::update_observer() { core_->host().update_observers(); }
void Replica::set_log_levels(LogLevels levels) {
  core_->host().log().set_levels(levels);
  update_observer();
}
std::string Replica::admin_address() const { return core_->host().admin_address(); }
std::string Replica::client_address() const { return core_->host().client_address(); }

}  // namespace keel
