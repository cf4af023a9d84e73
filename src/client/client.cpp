#include "keel/client.hpp"

#include <random>
#include <thread>

#include <boost/asio/connect.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>

#include "asio/address_book.hpp"
#include "asio/callbacks.hpp"
#include "asio/tcp_address.hpp"
#include "client/dispatcher.hpp"
#include "client/frame_connection.hpp"
#include "keel/base/secret.hpp"

namespace keel {
namespace {

constexpr Duration fresh_addresses = std::chrono::seconds(5);

Result<void> validate(const ClientOptions& options) {
  if (options.servers.empty()) return fail(ErrorCode::invalid, "no servers are given");
  if (options.cluster.empty()) return fail(ErrorCode::invalid, "no cluster name is given");
  if (options.cluster.size() > client::max_text_bytes / 2)
    return fail(ErrorCode::invalid, "the cluster name is too long");
  for (const std::string& server : options.servers) {
    if (const auto address = split_address(server); !address) return std::unexpected(address.error());
  }
  return {};
}

}  // namespace

// The connections and the thread around a Dispatcher.
class Client::Core final : public std::enable_shared_from_this<Core>, private client::Connections {
 public:
  Core(boost::asio::io_context* loop, ClientOptions options, std::string token)
      : own_loop_(loop == nullptr ? std::make_unique<boost::asio::io_context>(1) : nullptr),
        loop_(loop == nullptr ? *own_loop_ : *loop),
        executor_(loop_),
        options_(std::move(options)),
        hello_{.cluster = options_.cluster, .token = std::move(token)},
        lines_(options_.servers.size()),
        dispatcher_({options_.servers, options_.exactly_once, std::random_device()(),
                     [this](std::string_view line) { log(line); }},
                    *this, executor_) {}

  void start_thread() {
    thread_ = std::thread([self = shared_from_this(), busy = boost::asio::make_work_guard(loop_)] {
      run_callbacks(self->loop_, [&](std::string_view line) { self->log(line); });
    });
  }
  void call(client::Request request, Duration timeout, Completion<client::Answer> done) {
    executor_.post([this, request = std::move(request), timeout, done = std::move(done)]() mutable {
      dispatcher_.call(std::move(request), timeout, std::move(done));
    });
  }
  // Gives up the caller's reference.
  static void end(std::shared_ptr<Core> core);

  [[nodiscard]] boost::asio::io_context& loop() const { return loop_; }
  [[nodiscard]] Instant now() const { return executor_.now(); }

 private:
  class Line;

  void connect(std::size_t server) override;
  void send(std::size_t server, const client::Request& request) override;
  void close(std::size_t server) override;
  void close();
  void log(std::string_view line) const {
    try {
      if (options_.log) options_.log(line);
    } catch (...) {  // NOLINT(bugprone-empty-catch): there is nowhere to report that the log has failed
    }
  }

  std::unique_ptr<boost::asio::io_context> own_loop_;
  boost::asio::io_context& loop_;
  std::thread thread_;
  AsioExecutor executor_;
  const ClientOptions options_;
  const client::Hello hello_;
  AddressBook addresses_{{}, fresh_addresses};
  std::vector<std::shared_ptr<Line>> lines_;  // to each server; null: none
  client::Dispatcher dispatcher_;
};

// The connection to one server.
class Client::Core::Line final : public client::FrameConnection {
 public:
  Line(Core& core, std::size_t server) : FrameConnection(Socket(core.loop_)), core_(core), server_(server) {}

  void connect(const std::optional<Result<AddressBook::Endpoints>>& found) {
    if (!found) return fail_soon({ErrorCode::io, "still looking up its name"});
    if (!*found) return fail_soon({ErrorCode::io, found->error().message});
    boost::asio::async_connect(socket_, **found, [self = shared_from_this(), this](const auto& error, const auto&) {
      if (is_closed()) return;
      if (error) return fail_with({ErrorCode::io, error.message()});
      boost::system::error_code ignored;
      std::ignore = socket_.set_option(boost::asio::ip::tcp::no_delay(true), ignored);
      is_greeting_ = true;
      FrameConnection::send(core_.hello_);
      receive();
    });
  }

 private:
  void fail_soon(Error why) {
    core_.executor_.post([self = shared_from_this(), this, why = std::move(why)] { fail_with(why); });
  }
  void on_frame(ByteView frame) override {
    if (!is_welcome_) return greet(frame);
    auto answer = client::decode<client::Answer>(frame);
    answer ? core_.dispatcher_.on_answer(server_, std::move(*answer)) : fail_with(answer.error());
  }
  void greet(ByteView frame) {
    const auto welcome = client::decode<client::Welcome>(frame);
    if (!welcome) return fail_with(welcome.error());
    if (!welcome->reason.empty()) return fail_with({welcome->refusal, welcome->reason});
    is_greeting_ = false;
    is_welcome_ = true;
    reader_.set_longest(client::max_body_bytes + client::max_overhead_bytes);
    core_.dispatcher_.on_welcome(server_, *welcome);
  }
  void on_received() override { core_.dispatcher_.on_heard(server_); }
  void on_end(const Error& reason) override {
    Error why = reason;
    if (is_greeting_ && why.code == ErrorCode::io)
      why.message += " without an answer; is this its port for clients (ReplicaOptions::clients)?";
    core_.lines_[server_].reset();
    core_.dispatcher_.on_lost(server_, std::move(why));
  }

  Core& core_;
  const std::size_t server_;
  bool is_greeting_ = false;  // waits for the Welcome
  bool is_welcome_ = false;
};

void Client::Core::connect(std::size_t server) {
  lines_[server] = std::make_shared<Line>(*this, server);
  lines_[server]->connect(addresses_.find(options_.servers[server]));
}

void Client::Core::send(std::size_t server, const client::Request& request) {
  lines_[server]->FrameConnection::send(request);
}

void Client::Core::close(std::size_t server) {
  if (const auto line = std::exchange(lines_[server], nullptr)) line->close();
}

void Client::Core::close() {
  dispatcher_.close();
  executor_.close();
  if (own_loop_) loop_.stop();
}

// The last reference goes on the loop, where the parts must be destroyed.
void Client::Core::end(std::shared_ptr<Core> core) {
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
  if (auto valid = validate(options); !valid) return std::unexpected(valid.error());
  Result<std::string> token;
  if (!options.token_file.empty()) token = read_token(options.token_file);
  if (!token) return std::unexpected(token.error());
  try {
    auto core = std::make_shared<Core>(loop, std::move(options), std::move(*token));
    if (loop == nullptr) core->start_thread();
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

void Client::begin_submit(Core& core, std::string command, CallOptions options, Completion<Applied> done) {
  core.call({.kind = client::RequestKind::command, .body = std::move(command)}, options.timeout,
            [done = std::move(done)](Result<client::Answer> answer) mutable {
              done(answer ? Result<Applied>(Applied{std::move(answer->body), answer->position})
                          : std::unexpected(std::move(answer).error()));
            });
}

void Client::begin_read(Core& core, std::string query, const ReadOptions& options, Completion<std::string> done) {
  Duration timeout = options.timeout.value_or(CallOptions().timeout);
  if (options.deadline) timeout = std::min(timeout, *options.deadline - core.now());
  core.call({.kind = client::RequestKind::read,
             .level = options.level,
             .max_age = std::max(options.max_age, Duration()),
             .body = std::move(query)},
            timeout, [done = std::move(done)](Result<client::Answer> answer) mutable {
              done(answer ? Result<std::string>(std::move(answer->body)) : std::unexpected(std::move(answer).error()));
            });
}

boost::asio::io_context::executor_type Client::loop_of(const Core& core) { return core.loop().get_executor(); }

}  // namespace keel
