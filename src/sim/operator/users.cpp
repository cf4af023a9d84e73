#include "sim/operator/users.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "client/remote_source.hpp"
#include "sim/watched.hpp"

namespace keel::sim {
namespace {

constexpr Duration call_timeout = std::chrono::seconds(3);
constexpr Duration longest_pause = std::chrono::milliseconds(600);  // between two calls of a user

}  // namespace

using namespace std::chrono_literals;

RemoteClient::RemoteClient(Computer& computer, const client::Dispatcher::Options& options, const std::string& cluster)
    : platform_(computer),
      connector_(platform_.network(), options, {.cluster = cluster, .token = std::string(simulated_token)}),
      hub_(std::make_shared<client::ConsumerHub>(
          platform_.executor(), [this] { return std::make_unique<client::RemoteSource>(connector_); })) {}

void RemoteClient::submit(std::string command, Duration timeout, Completion<Applied> done) {
  connector_.call({.kind = client::RequestKind::command, .body = std::move(command)}, timeout,
                  [done = std::move(done)](Result<client::Answer> answer) mutable {
                    if (!answer) return done(std::unexpected(std::move(answer).error()));
                    done(Applied{std::move(answer->body), answer->position});
                  });
}

void RemoteClient::read(ReadLevel level, Duration timeout, Completion<Index> done) {
  connector_.call({.kind = client::RequestKind::read, .level = level}, timeout,
                  [done = std::move(done)](const Result<client::Answer>& answer) mutable {
                    done(answer ? Result<Index>(Index(std::stoull(answer->body))) : std::unexpected(answer.error()));
                  });
}

void RemoteClient::close() {
  hub_->stop();
  connector_.close();
}

Users::Users(Site& site, const RunOptions& options)
    : site_(site), make_command_(options.command), read_level_(options.reads), random_(site.new_random()) {
  for (const bool wants_session : {false, true}) {
    continue_soon(users_.emplace_back(&site.add_computer(), wants_session));
    continue_soon(users_.emplace_back(nullptr, wants_session));
  }
}

void Users::use(Ledger& ledger, std::string cluster) {
  ledger_ = &ledger;
  cluster_ = std::move(cluster);
}

void Users::continue_soon(User& user) {
  site_.later(random_.between(Duration(), longest_pause), [this, &user] { act(user); });
}

std::vector<Server*> Users::running_servers() const {
  std::vector<Server*> running;
  for (Server& server : site_.servers()) {
    if (server.runs() && &server.ledger() == ledger_) running.push_back(&server);
  }
  return running;
}

std::vector<std::string> Users::addresses() const {
  std::vector<std::string> addresses;
  for (const Server& server : site_.servers()) {
    const std::string address = server.address(port_for_clients);
    if (&server.ledger() == ledger_ && std::ranges::count(addresses, address) == 0) addresses.push_back(address);
  }
  return addresses;
}

void Users::act(User& user) {
  const std::vector<Server*> running = running_servers();
  if (running.empty() || is_held_) return continue_soon(user);
  Server& server = *random_.pick(running);
  const bool has_session = user.wants_session && server.has_sessions();
  if (user.computer == nullptr) {
    user.has_session = has_session;
  } else if (user.connected_to != ledger_ || random_.chance(0.1)) {
    connect(user, has_session);
  }
  if (random_.chance(0.3)) return read(user, server);
  const std::uint64_t more = user.has_session && random_.chance(0.3) ? random_.between(1, 5) : 0;
  submit(user, server, more, std::make_shared<std::size_t>(more + 1));
}

void Users::connect(User& user, bool has_session) {
  if (user.remote) user.remote->close();
  user.remote = std::make_unique<RemoteClient>(
      *user.computer, client::Dispatcher::Options{addresses(), has_session, random_.next()}, cluster_);
  user.connected_to = ledger_;
  user.has_session = has_session;
  user.first_in_session = 0;
}

// An append shows in its reply whether it was applied twice.
std::string Users::next_command() {
  return mark(++commands_, make_command_ ? make_command_(random_) : fmt::format("k{}+=x", random_.below(8)));
}

Completion<Applied> Users::recorded(Ledger& ledger, bool in_session, Completion<Applied> then) {
  ++waiting_;
  return [this, &ledger, in_session, number = commands_, then = std::move(then)](Result<Applied> result) mutable {
    --waiting_;
    Journal& journal = site_.journal();
    const bool is_unknown = !result && outcome_of(result.error().code) == Outcome::unknown;
    journal.note_call(nobody, number, result ? "ok" : to_string(result.error().code),
                      result ? result->reply : result.error().message);
    journal.count(result ? "commands: acknowledged" : is_unknown ? "commands: unknown" : "commands: refused");
    if (result && in_session) journal.count("sessions: commands acknowledged");
    ledger.told(number, result);
    then(std::move(result));
  };
}

// A short timeout leaves a gap in the session. Further commands follow at once, or while a failover is under way.
void Users::submit(User& user, Server& server, std::uint64_t more, const std::shared_ptr<std::size_t>& unanswered) {
  const auto end = [this, &user, unanswered](std::size_t count) {
    *unanswered -= count;
    if (*unanswered == 0) continue_soon(user);
  };
  std::string command = next_command();
  site_.journal().note_call(user.computer == nullptr ? server.id() : nobody, commands_, "submits",
                            user.has_session ? "in a session" : "");
  const Duration timeout =
      more > 0 && random_.chance(0.2) ? random_.between(Duration(1us), Duration(50ms)) : call_timeout;
  auto done = recorded(*ledger_, user.has_session, [end](const Result<Applied>&) { end(1); });
  if (user.computer == nullptr) {
    server.submit(std::move(command), user.has_session, timeout, std::move(done));
  } else {
    if (user.first_in_session == 0) user.first_in_session = commands_;
    if (user.has_session) ledger_->submitted(commands_, user.first_in_session);
    user.remote->submit(std::move(command), timeout, std::move(done));
  }
  if (more == 0) return;
  const Duration pause = random_.between(Duration(), random_.chance(0.5) ? Duration(1ms) : longest_pause);
  site_.later(pause, [=, this, &user, &server, ledger = ledger_] {
    const bool has_server = server.runs() && &server.ledger() == ledger && server.has_sessions();
    ledger_ == ledger && !is_held_ && has_server ? submit(user, server, more - 1, unanswered) : end(more);
  });
}

void Users::read(User& user, Server& server) {
  ++waiting_;
  auto done = [this, &user, &ledger = *ledger_, earlier = ledger_->answered()](const Result<Index>& index) {
    --waiting_;
    site_.journal().count(index ? "reads: answered" : "reads: failed");
    if (index) ledger.read(*index, earlier);
    continue_soon(user);
  };
  if (user.computer == nullptr) return server.read(read_level_, call_timeout, done);
  user.remote->read(read_level_, call_timeout, done);
}

Result<Applied> Users::submit_at(Server& server, Duration timeout) {
  std::string command = next_command();
  return site_.await<Applied>([&](Completion<Applied> done) {
    server.submit(std::move(command), false, timeout, recorded(server.ledger(), false, std::move(done)));
  });
}

Result<Applied> Users::submit_through(RemoteClient& client, Ledger& ledger, Duration timeout) {
  std::string command = next_command();
  return site_.await<Applied>([&](Completion<Applied> done) {
    client.submit(std::move(command), timeout, recorded(ledger, false, std::move(done)));
  });
}

Subscribers::Subscribers(Site& site, const Users& users) : site_(site), users_(users), random_(site.new_random()) {
  continue_soon(subscribers_.emplace_back(&site.add_computer()));
  continue_soon(subscribers_.emplace_back(nullptr));
}

// A long pause lets snapshots overtake the subscriber.
void Subscribers::continue_soon(Subscriber& subscriber) {
  const Duration longest = random_.chance(0.03) ? 20s : 1s;
  site_.later(random_.between(Duration(), longest), [this, &subscriber] { act(subscriber); });
}

void Subscribers::act(Subscriber& subscriber) {
  if (subscriber.ledger != users_.ledger()) {
    subscriber.ledger = users_.ledger();
    subscriber.position = Index(1);
    subscriber.consumer.reset();
  }
  if (random_.chance(0.1)) subscriber.consumer.reset();
  if (!subscriber.consumer && !subscribe(subscriber)) return continue_soon(subscriber);
  subscriber.consumer->next([this, &subscriber](const Result<FollowedBatch>& batch) { received(subscriber, batch); });
}

bool Subscribers::subscribe(Subscriber& subscriber) {
  const std::vector<Server*> running = users_.running_servers();
  if (running.empty()) return false;
  FollowOptions options{.wait = 1s, .timeout = 3s, .max_bytes = random_.between(std::uint64_t{1}, std::uint64_t{4000})};
  if (subscriber.computer == nullptr) {
    subscriber.consumer = random_.pick(running)->consumers().follow(subscriber.position, options);
    return true;
  }
  options.name = "subscriber";
  subscriber.remote = std::make_unique<RemoteClient>(
      *subscriber.computer, client::Dispatcher::Options{users_.addresses(), false, random_.next()}, users_.cluster());
  subscriber.consumer = subscriber.remote->follow(subscriber.position, options);
  return true;
}

// After a restore, a call that was pending may have reached the new cluster.
void Subscribers::received(Subscriber& subscriber, const Result<FollowedBatch>& batch) {
  if (subscriber.ledger != users_.ledger()) return continue_soon(subscriber);
  if (batch) {
    const Index next = subscriber.consumer->position();
    subscriber.ledger->followed(std::exchange(subscriber.position, next), next, *batch);
    if (!batch->empty()) site_.journal().count("consumers: batches");
    return continue_soon(subscriber);
  }
  if (batch.error().code == ErrorCode::compacted) {
    if (random_.chance(0.5)) return site_.later({}, [this, &subscriber] { read_snapshot(subscriber); });
    subscriber.position = Index(batch.error().first_available);
  }
  site_.later({}, [&subscriber] { subscriber.consumer.reset(); });
  continue_soon(subscriber);
}

void Subscribers::read_snapshot(Subscriber& subscriber) {
  subscriber.consumer->read_snapshot([this, &subscriber](const Result<SnapshotPiece>& piece) {
    if (piece) subscriber.ledger->read_piece(piece->index, site_.now());
    if (piece && !piece->is_last) return site_.later({}, [this, &subscriber] { read_snapshot(subscriber); });
    if (piece) site_.journal().count("consumers: snapshots");
    if (piece) subscriber.position = piece->index.next();
    continue_soon(subscriber);
  });
}

}  // namespace keel::sim
