#include "sim/groups/random/group_users.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

namespace keel::sim {

using namespace std::chrono_literals;

GroupUsers::GroupUsers(HostSite& site, GroupOperator& admin, ReadLevel reads)
    : site_(site), admin_(admin), reads_(reads) {}

void GroupUsers::start() {
  std::vector<std::string> addresses;
  for (const std::uint64_t id : site_.all_hosts())
    addresses.push_back(site_.server(id).options.clients.listen);
  for (const std::uint64_t id : {200u, 201u})
    clients_.emplace_back(Computer(site_.environment(), HostFarm::address_of(id), random_.fork(id)), addresses,
                          site_.shape().has_sessions);
  for (int caller = 0; caller < 3; ++caller)
    call_soon();
  if (!site_.shape().has_consumers) return;
  follow_soon();
  follow_keys(std::nullopt, "");
}

KeyFollower& GroupUsers::follow_keys(std::optional<KeyRange> keys, std::string name) {
  KeyFollower& follower = key_followers_.emplace_back(site_, admin_, clients_.back(), std::move(keys), std::move(name));
  follower.start();
  return follower;
}

void GroupUsers::stop() {
  is_stopped_ = true;
  for (KeyFollower& each : key_followers_)
    each.stop();
  reader_.consumer.reset();
}

void GroupUsers::close() {
  stop();
  for (GroupClient& each : clients_) {
    each.keys.close();
    each.router.close();
  }
}

// Calls come in bursts, between which groups fall asleep.
void GroupUsers::call_soon() {
  const Duration longest = random_.chance(0.25) ? 3s : 10ms;
  site_.later(random_.between(Duration(), longest), [this] { call(); });
}

void GroupUsers::call() {
  if (is_stopped_) return;
  const std::optional<ListedGroup> group = admin_.any_group();
  if (!group || is_paused_) return call_soon();
  const std::string key = random_.pick(group->keys);
  if (std::ranges::count(avoided_, key) > 0) return call_soon();
  const std::uint64_t host = random_.chance(group->range ? 0.6 : 0.3) ? through_client : random_.pick(group->voters);
  ++unanswered_;
  const auto again = [this](const Result<Reply>&) {
    --unanswered_;
    call_soon();
  };
  const Duration timeout = random_.pick(std::array{1s, 2s, 2s, 8s});
  if (!random_.chance(0.3)) {
    if (host == through_client && site_.shape().has_sessions && random_.chance(0.3)) write_ahead(*group, key);
    return begin_write(host, group->info.id, any_write(*group, key), timeout, again);
  }
  // The parent has given the key away, but its replica may not know that yet.
  const bool asks_parent = group->info.parent != 0 && random_.chance(0.2);
  begin_read(host, asks_parent ? group->info.parent : group->info.id, key, timeout, again);
}

// Writes that are in flight together with the next one. A short timeout leaves a gap in the session.
void GroupUsers::write_ahead(const ListedGroup& group, const std::string& key) {
  for (std::uint64_t left = random_.between(1, 4); left > 0; --left) {
    ++unanswered_;
    const Duration timeout = random_.chance(0.2) ? random_.between(Duration(1us), Duration(50ms)) : 2s;
    begin_write(through_client, group.info.id, {.key = key}, timeout, [this](const Result<Reply>&) { --unanswered_; });
  }
}

KeyWrite GroupUsers::any_write(const ListedGroup& group, const std::string& key) {
  KeyWrite drawn{.key = key, .padding = random_.below(6000)};
  // Only a range passes timers on in a split. Any other group keeps its first key.
  if (site_.shape().has_timers && (group.range || key == group.info.data) && random_.chance(0.15))
    drawn.timer_ms = static_cast<std::uint32_t>(random_.between(1, random_.chance(0.2) ? 8000 : 2000));
  if (kind_of_key(key) == GroupKind::in_memory) return drawn;
  if (random_.chance(0.7)) drawn.kind = KeyWrite::Kind::store;  // so that ranges grow until they split
  if (random_.chance(0.02)) drawn.padding = random_.below(KeyLedger::largest_usual_write);
  return drawn;
}

void GroupUsers::call_client(std::uint64_t write, std::uint64_t group, const std::string& key, std::string body,
                             Duration timeout, Completion<Reply> done) {
  const auto kind = write == 0 ? client::RequestKind::read : client::RequestKind::command;
  const std::size_t place = random_.below(clients_.size());
  GroupClient& caller = clients_.at(place);
  const bool is_range = kind_of_key(key) == GroupKind::range;
  if (write != 0 && site_.shape().has_sessions) site_.ledger().expect_order(write, place, is_range ? 0 : group);
  if (!is_range) return caller.call(kind, group, std::move(body), timeout, std::move(done));
  caller.call_for_key(kind, key, std::move(body), timeout, std::move(done));
}

Result<Reply> GroupUsers::write(std::uint64_t host, std::uint64_t group, KeyWrite write, Duration timeout) {
  return site_.wait<Reply>([&](Completion<Reply> done) { begin_write(host, group, write, timeout, std::move(done)); });
}

Result<Reply> GroupUsers::read(std::uint64_t host, std::uint64_t group, const std::string& key) {
  return site_.wait<Reply>([&](Completion<Reply> done) { begin_read(host, group, key, 10s, std::move(done)); });
}

Result<CallQueue*> GroupUsers::calls_of(std::uint64_t host, std::uint64_t group) {
  const auto replica = site_.replica(host, group);
  return replica != nullptr ? replica->calls() : fail(ErrorCode::not_found, "no replica runs here");
}

void GroupUsers::tell(std::uint64_t host, std::uint64_t group, const KeyWrite& call, const Result<Reply>& reply) {
  std::string text;
  if (site_.journal().is_traced())
    text = fmt::format("{} in group {}: {}", call.key, group, reply ? *reply : reply.error().message);
  site_.journal().note_call(NodeId(host), call.number, call.number == 0 ? "read" : "write", text);
}

void GroupUsers::begin_write(std::uint64_t host, std::uint64_t group, KeyWrite write, Duration timeout,
                             Completion<Reply> done) {
  write.number = site_.ledger().begin_write(write);
  auto answer = [this, host, group, write, done = std::move(done)](Result<Reply> reply) mutable {
    tell(host, group, write, reply);
    site_.ledger().answered(write, reply);
    if (reply && host == through_client && site_.shape().has_sessions)
      site_.journal().count("commands: acknowledged in a session");
    done(std::move(reply));
  };
  if (host == through_client)
    return call_client(write.number, group, write.key, write.text(), timeout, std::move(answer));
  const auto calls = calls_of(host, group);
  if (!calls) return answer(std::unexpected(calls.error()));
  auto unwrap = [answer = std::move(answer)](const Result<Applied>& applied) mutable {
    answer(applied ? Result<Reply>(applied->reply) : std::unexpected(applied.error()));
  };
  (*calls)->submit(write.text(), timeout, site_.replica(host, group)->decoding_reply(std::move(unwrap)));
}

void GroupUsers::begin_read(std::uint64_t host, std::uint64_t group, const std::string& key, Duration timeout,
                            Completion<Reply> done) {
  auto answer = [this, host, group, key, seen = site_.ledger().key(key).seen,
                 done = std::move(done)](Result<Reply> reply) mutable {
    tell(host, group, {.key = key}, reply);
    site_.ledger().read(key, seen, reply);
    done(std::move(reply));
  };
  if (host == through_client) return call_client(0, group, key, key, timeout, std::move(answer));
  const auto calls = calls_of(host, group);
  if (!calls) return answer(std::unexpected(calls.error()));
  const auto value = std::make_shared<Reply>();
  site_.replica(host, group)
      ->query(
          **calls, {.level = reads_, .timeout = timeout},
          [key, value](const StateMachine& machine) { *value = read_count(machine, key); },
          [value, answer = std::move(answer)](const Result<void>& ran) mutable {
            answer(ran ? Result<Reply>(*value) : std::unexpected(ran.error()));
          });
}

void GroupUsers::follow_soon() {
  site_.later(random_.between(Duration(), Duration(600ms)), [this] {
    if (is_stopped_) return;
    if (is_consumer_paused_) return follow_soon();
    if (!reader_.consumer || random_.chance(0.2)) subscribe();
    if (!reader_.consumer) return follow_soon();
    reader_.consumer->next([this](const Result<FollowedBatch>& batch) { received(batch); });
  });
}

void GroupUsers::subscribe() {
  reader_.consumer.reset();
  const std::optional<ListedGroup> group = admin_.any_group();
  if (!group) return;
  if (group->info.id != reader_.group) reader_ = {group->info.id, Index(1)};
  const FollowOptions options{.wait = 500ms, .timeout = 2s, .max_bytes = random_.between(1000, 100'000)};
  if (random_.chance(0.5)) {
    reader_.consumer = clients_.front().follow(reader_.group, reader_.position, options);
  } else if (const auto replica = site_.replica(random_.pick(group->voters), reader_.group)) {
    reader_.consumer = replica->follow(reader_.position, options);
  }
}

void GroupUsers::received(const Result<FollowedBatch>& batch) {
  if (is_stopped_) return;
  if (batch) {
    const Index next = reader_.consumer->position();
    site_.ledger().followed(reader_.group, std::exchange(reader_.position, next), next, *batch);
  } else if (batch.error().code == ErrorCode::wrong_range) {
    const Index next = reader_.consumer->position();
    site_.ledger().followed(reader_.group, std::exchange(reader_.position, next), next, {});
    site_.journal().count("consumers: splits");
  } else if (batch.error().code == ErrorCode::compacted) {
    return site_.later({}, [this] { read_snapshot(); });
  } else {
    site_.later({}, [this] { reader_.consumer.reset(); });
  }
  follow_soon();
}

void GroupUsers::read_snapshot() {
  if (is_stopped_) return;
  reader_.consumer->read_snapshot([this](const Result<SnapshotPiece>& piece) {
    if (piece && !piece->is_last) return site_.later({}, [this] { read_snapshot(); });
    if (piece) {
      site_.journal().count("consumers: snapshots");
      reader_.position = piece->index.next();
    }
    follow_soon();
  });
}

}  // namespace keel::sim
