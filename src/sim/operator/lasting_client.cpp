#include "sim/operator/lasting_client.hpp"

#include <fmt/format.h>

#include "client/remote_source.hpp"

namespace keel::sim {
namespace {

constexpr Duration lasting_timeout = std::chrono::seconds(3);

client::Dispatcher::Options lasting_options(Operator& admin, const std::vector<std::string>& later_hosts) {
  client::Dispatcher::Options options{.servers = {}, .seed = admin.random().next()};
  for (const Server* member : admin.members()) {
    options.servers.push_back(member->address(port_for_clients));
    options.exactly_once = options.exactly_once || (member->runs() && member->has_sessions());
  }
  for (const std::string& host : later_hosts)
    options.servers.push_back(fmt::format("{}:{}", host, port_for_clients));
  return options;
}

template <class T, class Begin>
Result<T> wait_at(Site& site, Begin begin) {
  return wait_for<T>([&site](const std::function<bool()>& ended) { site.run_until(ended); }, begin);
}

FollowOptions lasting_follow_options() {
  return {.wait = std::chrono::milliseconds(200), .timeout = 4 * lasting_timeout};
}

}  // namespace

LastingClient::LastingClient(Operator& admin, const std::vector<std::string>& later_hosts)
    : admin_(admin),
      platform_(admin.site().add_computer()),
      connector_(platform_.network(), lasting_options(admin, later_hosts),
                 {.cluster = admin.cluster(), .token = std::string(simulated_token)}),
      hub_(std::make_shared<client::ConsumerHub>(
          platform_.executor(), [this] { return std::make_unique<client::RemoteSource>(connector_); })),
      consumer_(hub_->follow(Index(1), lasting_follow_options())) {}

LastingClient::~LastingClient() {
  hub_->stop();
  connector_.close();
  platform_.executor().drop();
}

Result<FollowedBatch> LastingClient::next_batch() {
  return wait_at<FollowedBatch>(admin_.site(),
                                [&](Completion<FollowedBatch> done) { consumer_.next(std::move(done)); });
}

bool LastingClient::can_read(Duration timeout) {
  const auto read = [&](Completion<client::Answer> done) {
    connector_.call({.kind = client::RequestKind::read}, timeout, std::move(done));
  };
  return wait_at<client::Answer>(admin_.site(), read).has_value();
}

void LastingClient::write_and_follow() {
  Result<Applied> applied;
  admin_.until("the lasting client has had a command applied", [&] {
    applied = admin_.users().submit_through(connector_, admin_.ledger(), lasting_timeout);
    return applied.has_value();
  });
  admin_.until("the lasting consumer has got that command", [&] {
    follow_once();
    return followed_ == &admin_.ledger() && next_ > applied->position.index;
  });
}

void LastingClient::follow_once() {
  Ledger& ledger = admin_.ledger();
  const Result<FollowedBatch> batch = next_batch();
  if (!batch && batch.error().code != ErrorCode::compacted) return;
  if (followed_ != nullptr && followed_ != &ledger) {
    const bool is_told = !batch && batch.error().other_history;
    if (last_ && !is_told && !ledger.has_same_command(*followed_, *last_)) {
      admin_.site().fail("following", fmt::format("a consumer is not told that the new cluster lacks its command at {}",
                                                  last_->value()));
    }
    admin_.site().journal().count(is_told ? "consumers: told of another history"
                                          : "consumers: went on in a new history");
    if (last_) next_ = last_->next();
  }
  followed_ = &ledger;
  if (!batch) return begin_again(batch.error());
  ledger.followed(std::exchange(next_, consumer_.position()), consumer_.position(), *batch);
  if (!batch->empty()) last_ = batch->back().index;
}

void LastingClient::begin_again(const Error& why) {
  last_.reset();
  next_ = Index(why.first_available);
  consumer_ = hub_->follow(next_, lasting_follow_options());
}

void LastingClient::expect_no_service() {
  Site& site = admin_.site();
  const bool is_served = admin_.users().submit_through(connector_, admin_.ledger(), lasting_timeout) ||
                         can_read(lasting_timeout) || next_batch();
  if (is_served) site.fail("history", "a client has returned to the cluster from before a restore or recovery");
  site.journal().count("clients: kept from an old cluster");
}

void LastingClient::expect_no_service_for(Duration timeout) {
  if (can_read(timeout)) admin_.site().fail("history", "a client has left its cluster for one that was founded empty");
  admin_.site().journal().count("clients: kept from an empty cluster");
}

}  // namespace keel::sim
