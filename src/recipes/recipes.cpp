// The recipes on a real thread, with a Replica or a Client.
#include "keel/recipes.hpp"

#include <unistd.h>

#include <array>
#include <future>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "keel/base/seed.hpp"
#include "keel/client.hpp"
#include "keel/replica.hpp"
#include "recipes/calls/calls.hpp"
#include "runtime/port/thread.hpp"
#include "runtime/port/thread_executor.hpp"

namespace keel {
namespace {

// `Source` is a Replica& or a Client::Group.
template <class Source>
class SourceChannel : public recipes::Channel {
 public:
  explicit SourceChannel(Source source) : source_(source) {}

  void submit(std::string command, Duration timeout, Completion<std::string> done) override {
    source_.submit(command, {timeout}, [done = std::move(done)](Result<Applied> applied) mutable {
      applied ? done(std::move(applied->reply)) : done(std::unexpected(std::move(applied).error()));
    });
  }
  Consumer follow(Index from, FollowOptions options) override { return source_.follow(from, std::move(options)); }

 protected:
  [[nodiscard]] Source source() const { return source_; }

 private:
  Source source_;
};

class ReplicaChannel final : public SourceChannel<Replica&> {
 public:
  ReplicaChannel(Replica& replica, const RecipeMachine& machine)
      : SourceChannel(replica), answer_(machine.answerer()) {}

  void read(std::string query, Duration timeout, Completion<std::string> done) override {
    source().read([answer = answer_, query = std::move(query)] { return answer(query); }, {.timeout = timeout},
                  [done = std::move(done)](Result<std::string> answer) mutable { done(std::move(answer)); });
  }
  [[nodiscard]] bool is_replica() const override { return true; }

 private:
  const RecipeMachine::Answerer answer_;
};

class ClientChannel final : public SourceChannel<Client::Group> {
 public:
  using SourceChannel::SourceChannel;

  void read(std::string query, Duration timeout, Completion<std::string> done) override {
    source().read(query, {.timeout = timeout},
                  [done = std::move(done)](Result<std::string> answer) mutable { done(std::move(answer)); });
  }
};

std::string name_of_process() {
  std::array<char, 256> host{};
  if (::gethostname(host.data(), host.size() - 1) != 0) host = {};
  return fmt::format("{}@{}", ::getpid(), host.data());
}

}  // namespace

class Recipes::Thread {
 public:
  explicit Thread(std::unique_ptr<recipes::Channel> channel) : channel_(std::move(channel)) {}
  ~Thread() { close(); }
  Thread(const Thread&) = delete;
  Thread& operator=(const Thread&) = delete;

  [[nodiscard]] const std::shared_ptr<recipes::Mailbox>& mailbox() const { return calls_.mailbox(); }
  [[nodiscard]] bool is_here() const { return running() == this; }

  // Afterwards the channel is not used. On another thread, every callback has run too.
  void close() {
    if (is_here()) return calls_.abort();
    std::call_once(closing_, [this] {
      executor_.post([this] { calls_.close([this] { executor_.post([this] { closed_.set_value(); }); }); });
    });
    is_closed_.wait();
  }

 private:
  static const Thread*& running() {
    thread_local const Thread* thread = nullptr;
    return thread;
  }

  void run(Task& task) const {
    running() = this;
    try {
      task();
    } catch (const std::exception& thrown) {
      fmt::print(stderr, "keel: a callback of the recipes threw an exception: {}\n", thrown.what());
    } catch (...) {
      fmt::print(stderr, "keel: a callback of the recipes threw something other than a std::exception\n");
    }
  }

  const std::unique_ptr<recipes::Channel> channel_;
  std::once_flag closing_;
  std::promise<void> closed_;
  const std::shared_future<void> is_closed_ = closed_.get_future();
  ThreadExecutor executor_{[this](Task& task) { run(task); }};
  recipes::Calls calls_{executor_, *channel_, Seed::draw().drawn, name_of_process()};
};

Recipes::Recipes(Replica& replica, const RecipeMachine& machine)
    : thread_(std::make_unique<Thread>(std::make_unique<ReplicaChannel>(replica, machine))),
      mailbox_(thread_->mailbox()) {}

Recipes::Recipes(Client& client, std::uint64_t group)
    : thread_(std::make_unique<Thread>(std::make_unique<ClientChannel>(client.group(group)))),
      mailbox_(thread_->mailbox()) {}

// A thread cannot wait for its own end. If no other can be started, it stays idle for good.
Recipes::~Recipes() {
  close();
  if (!thread_->is_here()) return;
  try {
    start_thread([thread = thread_.release()] { delete thread; }).detach();
  } catch (const std::system_error& error) {
    fmt::print(stderr, "keel: cannot end the thread of the recipes: {}\n", error.what());
  }
}

void Recipes::close() { thread_->close(); }

}  // namespace keel
