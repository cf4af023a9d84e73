#include "keel/client.hpp"

#include <algorithm>
#include <random>
#include <thread>
#include <vector>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>

#include "client/connector.hpp"
#include "client/consumer_core.hpp"
#include "client/groups/group_router.hpp"
#include "client/groups/key_consumer_core.hpp"
#include "client/groups/key_router.hpp"
#include "client/groups/span_reads.hpp"
#include "client/remote_source.hpp"
#include "core/base/try.hpp"
#include "keel/asio/executor.hpp"
#include "runtime/asio/callbacks.hpp"
#include "runtime/events/watchdog.hpp"
#include "runtime/net/system/system_network.hpp"
#include "runtime/port/call_batcher.hpp"
#include "runtime/port/fork.hpp"
#include "runtime/port/thread.hpp"

namespace keel {
namespace {

Result<void> validate(const ClientOptions& options) {
  if (options.servers.empty()) return fail(ErrorCode::invalid, "no servers are given");
  if (options.cluster.empty()) return fail(ErrorCode::invalid, "no cluster name is given");
  if (options.cluster.size() > client::max_text_bytes / 2)
    return fail(ErrorCode::invalid, "the cluster name is too long");
  for (const std::string& server : options.servers) {
    KEEL_TRY(net::Address::parse(server));
  }
  return {};
}

client::Request read_request(std::string query, const ReadOptions& options) {
  return {.kind = client::RequestKind::read,
          .level = options.level,
          .max_age = std::max(options.max_age, Duration()),
          .body = std::move(query)};
}

Duration read_timeout(const ReadOptions& options, Instant now) {
  const Duration timeout = options.timeout.value_or(CallOptions().timeout);
  return options.deadline ? std::min(timeout, *options.deadline - now) : timeout;
}

}  // namespace

// The loop and the thread around a Connector.
class Client::Core final : public std::enable_shared_from_this<Core> {
 public:
  Core(boost::asio::io_context* loop, ClientOptions options)
      : own_loop_(loop == nullptr ? std::make_unique<boost::asio::io_context>(1) : nullptr),
        loop_(loop == nullptr ? *own_loop_ : *loop),
        executor_(loop_),
        options_(std::move(options)),
        connector_(network_,
                   {options_.servers, options_.exactly_once, std::random_device()(),
                    [this](std::string_view line) { log(line); }},
                   {.cluster = options_.cluster}) {}

  // A loop that the user provides may never have run `close`.
  ~Core() {
    consumers_->stop();
    close_routers();
  }
  Core(const Core&) = delete;
  Core& operator=(const Core&) = delete;

  Result<void> read_credentials() {
    client::CredentialFiles files{options_.token_file, options_.tls, options_.user, options_.password_file};
    KEEL_ASSIGN(auto first, files.read(executor_.wall_now()));
    const auto again = [files](WallTime now, const client::Credentials& known) { return files.read(now, known); };
    if (!files.is_empty()) connector_.use(again, std::move(first), net::Worker::Kind::thread);
    return {};
  }

  void run_on_own_thread() {
    thread_ = start_thread([self = shared_from_this(), busy = boost::asio::make_work_guard(loop_)] {
      run_callbacks(self->loop_, [&](std::string_view line) { self->log(line); });
    });
    watchdog_.start();
  }
  void read(Address to, client::Request request, Duration timeout, Completion<client::Answer> done) {
    const ReadLevel level = request.level;
    auto task = [this, to = std::move(to), request = std::move(request), timeout, done = std::move(done)]() mutable {
      auto then = counted(request.level, std::move(done));
      route(std::move(to), std::move(request), timeout, std::move(then));
    };
    batcher_->add_read(level, std::move(task));
  }
  void read_span(client::SpanQuestion span, client::Request request, Duration timeout, Completion<RangeAnswer> done) {
    batcher_->add_urgent(
        [this, span = std::move(span), request = std::move(request), timeout, done = std::move(done)]() mutable {
          client::read_span(keys(), std::move(span), std::move(request), timeout, std::move(done));
        });
  }
  void submit(Address&& to, std::string&& command, Duration timeout, Completion<Applied>&& done);
  [[nodiscard]] Consumer follow(GroupId group, Index from, FollowOptions options) {
    return consumers_->follow_group(group, from, std::move(options), [this, group] {
      return std::make_unique<client::RemoteSource>(connector_, group);
    });
  }
  [[nodiscard]] KeyConsumer follow(KeyRange keys, KeyFollowOptions options) {
    const auto log_of = [this](GroupId group) { return std::make_unique<client::RemoteSource>(connector_, group); };
    const auto call = [this](client::Request request, Duration timeout, Completion<client::Answer> done) {
      groups().call(std::move(request), timeout, std::move(done));
    };
    const std::uint64_t seed = (std::uint64_t{std::random_device()()} << 32) | std::random_device()();
    return client::KeyConsumerCore::follow(consumers_, {log_of, call, connector_, seed}, std::move(keys),
                                           std::move(options));
  }
  // Gives up the caller's reference.
  static void end(std::shared_ptr<Core> core);

  [[nodiscard]] boost::asio::io_context& loop() const { return loop_; }
  [[nodiscard]] Instant now() const { return executor_.now(); }

 private:
  struct Submission {
    Address to;
    std::string command;
    Duration timeout;
    Completion<Applied> done;
  };
  using Batch = std::vector<Submission>;

  void start(Submission& submission);
  [[nodiscard]] Completion<client::Answer> counted(ReadLevel level, Completion<client::Answer> done) {
    if (!CallBatcher::holds_reads_of(level)) return done;
    return [this, done = std::move(done)](Result<client::Answer>&& answer) mutable {
      batcher_->answered();
      done(std::move(answer));
    };
  }
  void route(Address&& to, client::Request&& request, Duration timeout, Completion<client::Answer>&& done);
  void close();
  client::GroupRouter& groups() {
    if (!groups_) groups_.emplace(connector_, executor_, options_.exactly_once, std::random_device()());
    return *groups_;
  }
  client::KeyRouter& keys() {
    if (!keys_) keys_.emplace(groups(), executor_);
    return *keys_;
  }
  void close_routers() {
    if (keys_) keys_->close();
    if (groups_) groups_->close();
  }
  void log(std::string_view line) const {
    try {
      if (options_.log) options_.log(line);
    } catch (...) {  // NOLINT(bugprone-empty-catch): there is nowhere to report that the log has failed
    }
  }

  const HomeProcess home_;
  std::unique_ptr<boost::asio::io_context> own_loop_;
  boost::asio::io_context& loop_;
  std::thread thread_;
  AsioExecutor executor_;
  const ClientOptions options_;
  net::SystemNetwork network_{executor_};
  client::Connector connector_;
  std::optional<client::GroupRouter> groups_;  // created by the first call that names a group
  std::optional<client::KeyRouter> keys_;      // likewise for a key
  Batch* open_batch_ = nullptr;                // that of the last command; guarded by the batcher's lock
  const std::shared_ptr<CallBatcher> batcher_ = std::make_shared<CallBatcher>(executor_);
  const std::shared_ptr<client::ConsumerHub> consumers_ = std::make_shared<client::ConsumerHub>(executor_);
  Watchdog watchdog_{"keel: ", {{&executor_, "a client's thread"}}};  // only for a loop of the client's own
};

// Consecutive commands share a task. A batch has room for three times the commands before it, and never grows.
void Client::Core::submit(Address&& to, std::string&& command, Duration timeout, Completion<Applied>&& done) {
  batcher_->gather_command([&](std::size_t run) {
    Task task;
    if (run == 0 || open_batch_->size() == open_batch_->capacity()) {
      auto batch = std::make_unique<Batch>();
      batch->reserve(std::clamp<std::size_t>(3 * run, 1, CallBatcher::full_batch));
      open_batch_ = batch.get();
      task = [this, batch = std::move(batch)] {
        for (Submission& submission : *batch)
          start(submission);
      };
    }
    open_batch_->emplace_back(std::move(to), std::move(command), timeout, std::move(done));
    return task;
  });
}

void Client::Core::start(Submission& submission) {
  route(std::move(submission.to), {.kind = client::RequestKind::command, .body = std::move(submission.command)},
        submission.timeout, [this, done = std::move(submission.done)](Result<client::Answer>&& answer) mutable {
          batcher_->answered();
          done(answer ? Result<Applied>(Applied{std::move(answer->body), answer->position})
                      : std::unexpected(std::move(answer).error()));
        });
}

void Client::Core::route(Address&& to, client::Request&& request, Duration timeout, Completion<client::Answer>&& done) {
  request.group = to.group;
  if (to.key) return keys().call(std::move(*to.key), std::move(request), timeout, std::move(done));
  to.group == GroupId() ? connector_.call(std::move(request), timeout, std::move(done))
                        : groups().call(std::move(request), timeout, std::move(done));
}

void Client::Core::close() {
  batcher_->close();
  batcher_->visit();
  consumers_->stop();
  close_routers();
  connector_.close();
  executor_.close();
  if (own_loop_) loop_.stop();
}

// The last reference is released on the loop, because the core's members must be destroyed there.
void Client::Core::end(std::shared_ptr<Core> core) {
  // The child of a fork cannot join the thread, whose reference keeps the core from being destroyed there.
  if (core->own_loop_ && !core->home_.is_here()) return;
  std::thread thread = std::move(core->thread_);
  boost::asio::io_context& loop = core->loop_;
  boost::asio::post(loop, [core = std::move(core)] { core->close(); });
  if (!thread.joinable()) return;
  thread.get_id() == std::this_thread::get_id() ? thread.detach() : thread.join();
}

Result<Client> Client::open(ClientOptions options) { return open_on(nullptr, std::move(options)); }
Result<Client> Client::open(ClientOptions options, boost::asio::io_context& loop) {
  return open_on(&loop, std::move(options));
}

Result<Client> Client::open_on(boost::asio::io_context* loop, ClientOptions options) {
  KEEL_TRY(validate(options));
  try {
    auto core = std::make_shared<Core>(loop, std::move(options));
    KEEL_TRY(core->read_credentials());
    if (loop == nullptr) core->run_on_own_thread();
    return Client(std::move(core));
  } catch (const std::exception& thrown) {  // for example, no file descriptor or no thread is available
    return fail(ErrorCode::io, std::string("cannot start a client: ") + thrown.what());
  }
}

Client::Client(std::shared_ptr<Core> core) : core_(std::move(core)) {}

Client& Client::operator=(Client&& other) noexcept {
  if (this != &other) {
    close();
    core_ = std::move(other.core_);
  }
  return *this;
}

Client::~Client() { close(); }

void Client::close() {
  if (core_) Core::end(std::exchange(core_, nullptr));
}

void Client::begin_submit(Core& core, Address to, std::string command, CallOptions options, Completion<Applied> done) {
  if (options.expected_term) {
    return done(fail(ErrorCode::unsupported, "a client cannot use `CallOptions::expected_term`: submit on a replica"));
  }
  core.submit(std::move(to), std::move(command), options.timeout, std::move(done));
}

void Client::begin_read(Core& core, Address to, std::string query, const ReadOptions& options,
                        Completion<std::string> done) {
  core.read(std::move(to), read_request(std::move(query), options), read_timeout(options, core.now()),
            [done = std::move(done)](Result<client::Answer> answer) mutable {
              done(answer ? Result<std::string>(std::move(answer->body)) : std::unexpected(std::move(answer).error()));
            });
}

void Client::begin_read(Core& core, const Keys& keys, std::string query, const ReadOptions& options,
                        Completion<RangeAnswer> done) {
  core.read_span({keys.keys_, keys.is_reversed_}, read_request(std::move(query), options),
                 read_timeout(options, core.now()), std::move(done));
}

Consumer Client::follow(Index from, FollowOptions options) { return group(0).follow(from, std::move(options)); }

Consumer Client::Group::follow(Index from, FollowOptions options) const {
  return core_->follow(to_.group, from, std::move(options));
}

KeyConsumer Client::Keys::follow(KeyFollowOptions options) const { return core_->follow(keys_, std::move(options)); }

std::shared_ptr<Client::Core> Client::share(Core& core) { return core.shared_from_this(); }

boost::asio::io_context::executor_type Client::loop_of(const Core& core) { return core.loop().get_executor(); }

}  // namespace keel
