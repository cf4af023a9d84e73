#include "hosts/ports/range_polls.hpp"

#include <algorithm>
#include <vector>

#include "client/follow_protocol.hpp"
#include "keel/raft/random.hpp"

namespace keel::multi {
namespace {

constexpr std::size_t reads_per_poll = 32;  // at a time
constexpr Duration longest_wait_of_poll = std::chrono::seconds(10);
// A replica that is cut off says so only at the end of a read.
constexpr Duration time_of_watch = std::chrono::seconds(2);
// One range holds back the news of the others for so long at most.
constexpr Duration patience_with_read = std::chrono::seconds(2);

client::Request read_of(GroupId group, Index from, std::size_t max_bytes, Duration wait) {
  return {.kind = client::RequestKind::follow,
          .timeout = wait + patience_with_read,
          .sequence = 1,
          .body = client::encode_body(client::FollowRequest{from, static_cast<std::uint32_t>(max_bytes), wait}),
          .group = group};
}

bool has_nothing_from(Index from, const client::Answer& answer) {
  return !answer.error && answer.body == client::encode_body(client::LogPart{{}, from});
}

}  // namespace

// The reads begin at a random range, because the first ones may fill the answer.
void RangePolls::serve(const client::Request& request, Reply reply) {
  auto poll = client::poll_in(request);
  if (!poll) return reply({.id = request.id, .error = ErrorCode::invalid, .body = poll.error().message});
  const auto self = shared_from_this();
  const auto pending = std::make_shared<Pending>(executor_);
  pending->poll = std::move(*poll);
  pending->poll.max_bytes = std::clamp<std::uint32_t>(pending->poll.max_bytes, 1, client::max_batch_bytes);
  pending->id = request.id;
  pending->reply = std::move(reply);
  const std::vector<client::PolledRange>& ranges = pending->poll.ranges;
  pending->is_quiet.resize(ranges.size());
  const std::size_t first = Random(request.id ^ pending->poll.consumer).next() % ranges.size();
  for (std::size_t step = 0; step < ranges.size(); ++step) {
    const std::size_t place = (first + step) % ranges.size();
    const bool is_quiet = !ranges[place].needs_answer && is_known_quiet(ranges[place]);
    is_quiet ? void(pending->is_quiet[place] = true) : pending->unread.push_back(place);
  }
  pending->end_of_wait.after(std::min(pending->poll.wait, longest_wait_of_poll), [this, &own = *pending] {
    own.has_waited = true;
    advance(own);
  });
  if (const auto earlier = std::exchange(polls_[pending->poll.consumer], pending)) finish(*earlier);
  advance(*pending);
}

// A read may end at once.
void RangePolls::advance(Pending& pending) {
  if (!pending.reply || std::exchange(pending.is_advancing, true)) return;
  const auto self = shared_from_this();
  const auto alive = pending.shared_from_this();
  while (pending.reply && !pending.unread.empty() && pending.reading.size() < reads_per_poll &&
         pending.bytes < pending.poll.max_bytes) {
    const std::size_t place = pending.unread.front();
    pending.unread.pop_front();
    read(pending, place);
  }
  pending.is_advancing = false;
  if (!pending.reply) return;
  if (pending.reading.empty() && (pending.has_waited || !pending.news.empty())) return finish(pending);
  if (!pending.reading.empty() && !pending.patience.is_set())
    pending.patience.after(patience_with_read, [this, &pending] { end_slow_reads(pending); });
}

void RangePolls::read(Pending& pending, std::size_t place) {
  const client::PolledRange& range = pending.poll.ranges[place];
  pending.reading.emplace(place, executor_.now());
  const std::size_t shares = std::min(pending.reading.size() + pending.unread.size(), reads_per_poll);
  client::Request request =
      read_of(range.group, range.from, std::max<std::size_t>(pending.poll.max_bytes / shares, 1), Duration());
  request.id = Random(pending.id).next();  // chooses the voter that a host without a replica names
  ask_(std::move(request), [this, weak = pending.weak_from_this(), place](client::Answer answer) {
    const auto alive = weak.lock();
    if (alive != nullptr && alive->reply) take_read(*alive, place, std::move(answer));
  });
}

void RangePolls::take_read(Pending& pending, std::size_t place, client::Answer answer) {
  if (pending.reading.erase(place) == 0) return;
  const auto self = shared_from_this();
  const client::PolledRange& range = pending.poll.ranges[place];
  const bool has_nothing = has_nothing_from(range.from, answer);
  if (!has_nothing || range.needs_answer) {
    add_news(pending, place, std::move(answer));
  } else {
    pending.is_quiet[place] = true;
  }
  if (has_nothing && !watched_.contains({range.group, range.from})) watch({range.group, range.from});
  advance(pending);
}

void RangePolls::end_slow_reads(Pending& pending) {
  std::erase_if(pending.reading, [&](const auto& each) {
    if (executor_.now() < each.second + patience_with_read) return false;
    add_news(pending, each.first, {.error = ErrorCode::timed_out, .body = "a host is slow to read the log"});
    return true;
  });
  advance(pending);
}

// What does not fit comes with the next poll.
void RangePolls::add_news(Pending& pending, std::size_t place, client::Answer answer) {
  const client::PolledRange& range = pending.poll.ranges[place];
  pending.bytes += answer.body.size();
  if (!pending.news.empty() && pending.bytes > 2 * client::max_batch_bytes) return;
  pending.news.push_back({range.group, range.from, answer.leader, answer.error.has_value(),
                          answer.error.value_or(ErrorCode::invalid), std::move(answer.body)});
}

// A read that is overdue proves nothing: its loop may be blocked, while other hosts go on.
bool RangePolls::is_known_quiet(const client::PolledRange& range) const {
  const auto found = watched_.find({range.group, range.from});
  return found != watched_.end() && executor_.now() <= found->second;
}

void RangePolls::watch(Position position) {
  watched_[position] = executor_.now() + time_of_watch;
  ask_(read_of(position.first, position.second, 1, time_of_watch),
       [weak = weak_from_this(), position](const client::Answer& answer) {
         if (const auto self = weak.lock()) self->end_watch(position, answer);
       });
}

void RangePolls::end_watch(Position position, const client::Answer& answer) {
  const bool has_nothing = has_nothing_from(position.second, answer);
  std::vector<std::shared_ptr<Pending>> concerned;
  for (const auto& [consumer, pending] : polls_) {
    const std::vector<client::PolledRange>& ranges = pending->poll.ranges;
    for (const auto& range : std::ranges::equal_range(ranges, position.first, {}, &client::PolledRange::group)) {
      const auto place = static_cast<std::size_t>(&range - ranges.data());
      if (range.from != position.second || !pending->is_quiet[place]) continue;
      if (has_nothing) return watch(position);
      pending->is_quiet[place] = false;
      answer.error ? add_news(*pending, place, answer) : pending->unread.push_back(place);
      concerned.push_back(pending);
    }
  }
  watched_.erase(position);
  for (const auto& pending : concerned)
    advance(*pending);
}

void RangePolls::finish(Pending& pending) {
  const auto alive = pending.shared_from_this();
  pending.end_of_wait.cancel();
  pending.patience.cancel();
  if (const auto own = polls_.find(pending.poll.consumer); own != polls_.end() && own->second == alive)
    polls_.erase(own);
  std::exchange(pending.reply, nullptr)(
      {.id = pending.id, .position = client::answer_to_poll, .body = client::encode_body(pending.news)});
}

void RangePolls::stop() {
  for (const auto& [consumer, pending] : std::exchange(polls_, {})) {
    std::exchange(pending->reply,
                  nullptr)({.id = pending->id, .error = ErrorCode::stopping, .body = "this host is closing"});
  }
}

}  // namespace keel::multi
