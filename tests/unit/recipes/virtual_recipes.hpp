// A cluster with recipes and its clients, on virtual time.
#pragma once

#include <list>
#include <memory>
#include <string>

#include "../hosts/groups/virtual_hosts.hpp"
#include "recipes/calls/calls.hpp"

namespace keel::test {

struct RecipeParts {
  Counters own;
  RecipeMachine recipes{own};
};

class CountersWithRecipes final : public RecipeParts, public ForwardingMachine {
 public:
  CountersWithRecipes() : ForwardingMachine(recipes) {}
};

// A program outside the cluster.
class RecipeUser final : private recipes::Channel {
 public:
  RecipeUser(sim::Computer computer, const std::vector<std::string>& servers)
      : client_(std::move(computer), servers, false), calls_(executor(), *this, client_.computer.random.next()) {}

  [[nodiscard]] Map map(std::string name = "map") const { return {calls_.mailbox(), std::move(name)}; }
  [[nodiscard]] Lock lock(std::string name = "lock") const { return {calls_.mailbox(), std::move(name)}; }
  [[nodiscard]] WorkQueue queue(std::string name = "queue") const { return {calls_.mailbox(), std::move(name)}; }
  [[nodiscard]] SharedCounter counter(std::string name = "counter") const {
    return {calls_.mailbox(), std::move(name)};
  }
  [[nodiscard]] Executor& executor() { return client_.platform.executor(); }
  [[nodiscard]] recipes::Calls& calls() { return calls_; }
  [[nodiscard]] sim::GroupClient& client() { return client_; }
  [[nodiscard]] std::uint64_t messages() const { return messages_; }

  // The next commands are applied, and their replies are lost.
  void lose_replies(int count) { replies_to_lose_ = count; }

 private:
  void submit(std::string command, Duration timeout, Completion<std::string> done) override {
    ++messages_;
    if (replies_to_lose_ > 0) {
      --replies_to_lose_;
      done = [done = std::move(done)](const Result<std::string>&) mutable { done(fail(ErrorCode::io, "lost")); };
    }
    client_.call(client::RequestKind::command, 1, std::move(command), timeout, std::move(done));
  }
  void read(std::string query, Duration timeout, Completion<std::string> done) override {
    ++messages_;
    client_.call(client::RequestKind::read, 1, std::move(query), timeout, std::move(done));
  }
  Consumer follow(Index from, FollowOptions options) override { return client_.follow(1, from, std::move(options)); }

  sim::GroupClient client_;
  recipes::Calls calls_;
  std::uint64_t messages_ = 0;
  int replies_to_lose_ = 0;
};

// Group 1 runs the recipes beside a machine of its own.
class VirtualRecipes : public VirtualHosts {
 public:
  static constexpr std::uint64_t first_user = 100;

  explicit VirtualRecipes(std::uint64_t seed = 1, std::size_t threads = 1) : VirtualHosts(seed, threads), seed_(seed) {}
  ~VirtualRecipes() { users_.clear(); }

  static void use_recipes(HostOptions& options) {
    options.make_machine = [](const GroupInfo&) { return std::make_unique<CountersWithRecipes>(); };
    options.answer = [](const GroupInfo&, const StateMachine& machine, std::string_view query) {
      const auto& both = dynamic_cast<const CountersWithRecipes&>(machine);
      return both.recipes.answerer([&](std::string_view key) { return both.own.get(std::string(key)); })(query);
    };
  }
  void found_group(const Tune& tune = use_recipes) {
    found(3, tune);
    create_many(1);
  }

  RecipeUser& add_user() {
    std::vector<std::string> servers;
    for (std::uint64_t id = 1; id <= size(); ++id)
      servers.push_back(server(id).options.clients.listen);
    const std::uint64_t id = first_user + users_.size();
    return users_.emplace_back(sim::Computer(environment(), address_of(id), sim::Random(seed_ * 1000 + id)), servers);
  }

  // Cuts or restores the links between a user and all hosts, in one direction.
  void set_user_cut(std::uint64_t user, bool is_outgoing, bool is_cut) {
    for (std::uint64_t id = 1; id <= size(); ++id) {
      const std::string from = address_of(is_outgoing ? user : id);
      const std::string to = address_of(is_outgoing ? id : user);
      is_cut ? fabric_.cut(from, to) : fabric_.heal(from, to);
    }
  }

  template <class T>
  static bool is_ready(const std::future<T>& future) {
    return future.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
  }
  // Lets time pass until the call has ended.
  template <class T>
  Result<T> result_of(std::future<Result<T>> call, Duration longest = 1min) {
    if (!run_until([&] { return is_ready(call); }, longest)) return fail(ErrorCode::failed, "the call has not ended");
    return call.get();
  }
  // Throws if the call fails.
  template <class T>
  T value_of(std::future<Result<T>> call, Duration longest = 1min) {
    Result<T> result = result_of(std::move(call), longest);
    if (!result) throw std::runtime_error(result.error().message + "\n" + log);
    return *std::move(result);
  }
  template <class T>
  std::optional<ErrorCode> error_of(std::future<Result<T>> call) {
    const Result<T> result = result_of(std::move(call));
    return result ? std::nullopt : std::optional(result.error().code);
  }

 private:
  const std::uint64_t seed_;
  std::list<RecipeUser> users_;
};

}  // namespace keel::test
