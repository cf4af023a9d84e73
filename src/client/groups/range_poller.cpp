#include "client/groups/range_poller.hpp"

#include <algorithm>

#include "client/follow_protocol.hpp"
#include "client/pending_calls.hpp"
#include "core/base/timeout.hpp"

namespace keel::client {
namespace {

constexpr Duration first_pause_of_range = std::chrono::milliseconds(10);
constexpr int most_doublings_of_pause = 5;
constexpr Duration time_to_reach_leader = std::chrono::milliseconds(100);
// A range whose reads are slow on so many hosts gets the whole timeout, in a Consumer.
constexpr int slow_reads_in_polls = 3;

}  // namespace

RangePoller::RangePoller(Connector& client, Executor& executor, const Options& options, std::function<void()> changed)
    : client_(client),
      executor_(executor),
      options_(options),
      changed_(std::move(changed)),
      lines_(client, executor, [this] {
        if (!is_closed_) changed_();
      }) {}

RangePoller::~RangePoller() {
  is_closed_ = true;
  lines_.close();
}

void RangePoller::watch(GroupId group, Index from, std::weak_ptr<Route> route, Done done) {
  unplaced_.push_back({group, from, std::move(route), std::move(done)});
}

bool RangePoller::is_quiet() const {
  return unplaced_.empty() && std::ranges::all_of(shares_, [this](const Share& share) {
           return share.watches.empty() || share.quiet_in == round_;
         });
}

void RangePoller::send(Duration wait) {
  for (Watch& watch : std::exchange(unplaced_, {}))
    place(std::move(watch));
  for (const Watch& watch : unplaced_)
    wake_at(watch.due);
  for (std::size_t server = 0; server < shares_.size(); ++server) {
    const Share& share = shares_[server];
    const bool is_due = share.pending == 0 || (share.has_unsent && share.pending < max_consumer_requests);
    if (share.watches.empty() || !is_due) continue;
    executor_.now() < share.send_at ? wake_at(share.send_at) : send_to(server, wait);
  }
}

void RangePoller::wake_at(Instant when) {
  if (wake_.is_set() && wake_time_ <= when) return;
  wake_time_ = when;
  wake_.at(when, [this] { changed_(); });
}

// A range stays with a host until it has news, so it waits a moment for the first connection to its leader. Nothing
// is tried while the caller pauses, so a pause uses up only a part of the timeout.
void RangePoller::place(Watch watch) {
  const auto route = watch.route.lock();
  const Instant now = executor_.now();
  if (route == nullptr) return;
  if (now < watch.due && route->failures > 0) return unplaced_.push_back(std::move(watch));
  if (route->failures > 0)
    route->failing_since += std::max(now - watch.due - (bounded_timeout(options_.timeout) / 4), Duration());
  const auto server = lines_.choose(route->host, route->turn.value_or(first_server_));
  if (!server && lines_.all_refuse()) return give_up(std::move(watch), lines_.trouble());
  if (!server) return try_elsewhere(std::move(watch), first_server_, lines_.trouble());
  if (route->host != nobody && lines_.host_at(*server) != route->host) {
    if (std::exchange(route->awaited, route->host) != route->host) watch.due = now + time_to_reach_leader;
    if (now < watch.due) return unplaced_.push_back(std::move(watch));
  }
  if (shares_.size() <= *server) shares_.resize(*server + 1);
  Share& share = shares_[*server];
  share.has_unsent = true;
  if (!route->history || route->turn != server) share.quiet_in = 0;
  const std::pair key(watch.group, watch.from);
  share.watches.emplace(key, std::move(watch));
}

// The log of another history may end before a position, and would then seem quiet. Two addresses may lead to the same host,
// where polls with the same number would keep ending each other.
void RangePoller::send_to(std::size_t server, Duration wait) {
  Share& share = shares_[server];
  const HistoryId history = client_.history().current().id;
  Poll poll{id_ + server, static_cast<std::uint32_t>(std::min(options_.max_bytes, max_batch_bytes)), wait};
  poll.ranges.reserve(share.watches.size());
  for (auto each = share.watches.begin(); each != share.watches.end();) {
    const Watch& watch = each->second;
    const auto route = watch.route.lock();
    if (route != nullptr) poll.ranges.push_back({watch.group, watch.from, route->history != history});
    each = route == nullptr ? share.watches.erase(each) : std::next(each);
  }
  if (poll.ranges.empty()) return changed_();
  share.has_unsent = false;
  ++share.pending;
  const Sent sent{server, ++share.last_request, round_, history};
  lines_.call(server, request_for(poll, random_.next()), wait + bounded_timeout(options_.timeout),
              [this, sent](const Result<Answer>& answer) {
                if (is_closed_) return;
                answered(sent, answer);
                changed_();
              });
}

void RangePoller::answered(const Sent& sent, const Result<Answer>& answer) {
  Share& share = shares_[sent.server];
  --share.pending;
  const Result<PollAnswer> all = answer ? decode_poll_answer(answer->body) : std::unexpected(answer.error());
  if (!all) {
    const bool may_pass = is_temporary(all.error().code);
    for (auto& [key, watch] : std::exchange(share.watches, {})) {
      may_pass ? try_elsewhere(std::move(watch), sent.server + 1, all.error()) : give_up(std::move(watch), all.error());
    }
    return;
  }
  const bool is_current =
      sent.number == share.last_request && !share.has_unsent && sent.history == client_.history().current().id;
  if (all->empty() && is_current) share.quiet_in = sent.round;
  if (!all->empty() && answer->body.size() < options_.max_bytes / 2)
    share.send_at = executor_.now() + FollowOptions().linger;
  for (const RangeNews& news : *all)
    take(sent.server, news);
}

void RangePoller::take(std::size_t server, const RangeNews& news) {
  auto found = shares_[server].watches.extract({news.group, news.from});
  const auto route = found ? found.mapped().route.lock() : nullptr;
  if (route == nullptr) return;
  Watch& watch = found.mapped();
  Result<LogPart> part = news.has_failed ? fail(news.code, news.body) : decode_log_part_from(news.from, news.body);
  const bool is_slow = news.has_failed && news.code == ErrorCode::timed_out && route->failures >= slow_reads_in_polls;
  if (!part && is_temporary(part.error().code) && !is_slow) {
    part.error().leader = news.leader.value();
    return try_elsewhere(std::move(watch), server + 1, part.error());
  }
  const HistoryRecord& history = client_.history().current();
  route->host = news.leader;
  route->turn = server;
  route->history = history.id;
  route->failures = 0;
  const bool needs_own_reader = !part;
  watch.done({std::move(part), needs_own_reader, history});
}

// The next host answers in any case, which ends the count of failures.
void RangePoller::try_elsewhere(Watch watch, std::size_t next_server, const Error& why) {
  const auto route = watch.route.lock();
  if (route == nullptr) return;
  const Instant now = executor_.now();
  const bool is_hint = why.code == ErrorCode::not_leader;
  if (route->failures++ == 0) route->failing_since = now;
  route->host = is_hint ? NodeId(why.leader) : nobody;
  route->turn = next_server;
  route->history.reset();
  if (now >= route->failing_since + bounded_timeout(options_.timeout)) {
    route->failures = 0;
    const ErrorCode code = is_hint || is_unknown(why) ? ErrorCode::no_leader : why.code;
    return watch.done({fail(code, "timed out; last error: " + why.message)});
  }
  watch.due = now + first_pause_of_range * (1 << std::min(route->failures - 1, most_doublings_of_pause));
  unplaced_.push_back(std::move(watch));
}

void RangePoller::give_up(Watch watch, Error why) {
  if (const auto route = watch.route.lock()) route->failures = 0;
  watch.done({std::unexpected(std::move(why)), true});
}

}  // namespace keel::client
