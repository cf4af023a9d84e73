#include "keelkv/messages/announcer.hpp"

#include <algorithm>
#include <utility>

namespace keelkv {
namespace {

constexpr Duration between_comparisons = std::chrono::milliseconds(500);
constexpr Duration pause_after_failed_announcement = std::chrono::milliseconds(50);
constexpr std::size_t announced_at_once = 1u << 20;  // in Topic::memory

std::uint64_t hash_without(const TopicCounts& counts, const std::set<Topic>& topics) {
  TopicCounts left_out;
  for (const Topic& topic : topics)
    left_out.set(topic, counts.count(topic));
  return counts.hash() - left_out.hash();
}

}  // namespace

SubscriberAnnouncer::SubscriberAnnouncer(const LocalNode& node, std::function<void(const Error&)> on_failure)
    : node_(node), on_failure_(std::move(on_failure)), submit_timer_(node.executor), compare_timer_(node.executor) {}

const SubscriberTable& SubscriberAnnouncer::table() const { return node_.machine.store().subscribers(); }

bool SubscriberAnnouncer::is_recorded(const Topic& topic) const {
  return table().of(node_.settings.id).count(topic) == counts_.count(topic);
}

void SubscriberAnnouncer::add(const Topic& topic) {
  counts_.set(topic, counts_.count(topic) + 1);
  unsent_.insert(topic);
}

void SubscriberAnnouncer::remove(const Topic& topic) {
  counts_.set(topic, counts_.count(topic) - 1);
  unsent_.insert(topic);
}

std::size_t SubscriberAnnouncer::unannounced() const {
  std::size_t topics = unsent_.size();
  for (const Flight& flight : flights_)
    topics += flight.sent.size();
  return topics;
}

SubscriberAnnouncer::Round SubscriberAnnouncer::announce() {
  is_wanted_ = has_news_ = true;
  submit_soon();
  watch_table();
  return next_round_;
}

void SubscriberAnnouncer::stop() {
  is_stopped_ = true;
  submit_timer_.cancel();
  compare_timer_.cancel();
}

void SubscriberAnnouncer::submit_soon() {
  if (!is_stopped_ && flights_.empty() && !submit_timer_.is_set()) submit_after({});
}

void SubscriberAnnouncer::submit_after(Duration pause) {
  submit_timer_.after(pause, [this] {
    if (is_wanted_) submit();
  });
}

void SubscriberAnnouncer::submit() {
  const auto flight =
      flights_.insert(flights_.end(), Flight{std::make_shared<ReplyTarget>(RespVersion::resp2, 0, no_budget_)});
  for (std::size_t memory = 0; !unsent_.empty() && memory < announced_at_once;) {
    Topic topic = std::move(unsent_.extract(unsent_.begin()).value());
    memory += topic.memory();
    const std::uint64_t count = counts_.count(topic);
    flight->sent.emplace_back(std::move(topic), count);
  }
  is_wanted_ = !unsent_.empty();
  has_news_ = false;
  flight->round = is_wanted_ ? 0 : next_round_++;
  const std::string entry = encode_announcement(node_.settings.id, flight->sent);
  node_.log.submit(std::as_bytes(std::span(entry)), flight->context, node_.deadline(),
                   [this, flight](const Result<Applied>& result) { submitted(flight, result); });
}

// If an earlier announcement has failed, its subscribers begin to receive now, and are counted a moment later.
SubscriberAnnouncer::Round SubscriberAnnouncer::applied(const void* context) {
  watch_table();
  const auto own = std::ranges::find_if(flights_, [&](const Flight& each) { return each.context.get() == context; });
  return own == flights_.end() ? 0 : own->round;
}

// After a failure, `on_failure_` calls `announce` if a client still waits. Otherwise the next comparison finds what is
// missing.
void SubscriberAnnouncer::submitted(Flights::iterator flight, const Result<Applied>& result) {
  std::vector<TopicCount> sent = std::move(flight->sent);
  flights_.erase(flight);
  if (is_stopped_) return;
  if (result) {
    if (is_wanted_) submit_soon();
    return;
  }
  for (auto& [topic, count] : sent) {
    if (!is_recorded(topic)) unsent_.insert(std::move(topic));
  }
  is_wanted_ = has_news_ = false;
  submit_after(result.error().code == ErrorCode::discarded ? Duration() : pause_after_failed_announcement);
  on_failure_(result.error());
}

void SubscriberAnnouncer::watch_table() {
  if (is_stopped_ || compare_timer_.is_set()) return;
  if (table().nodes().empty() && counts_.empty() && unsent_.empty() && flights_.empty()) return;
  compare_timer_.after(between_comparisons, [this] {
    if (node_.machine.is_whole()) {
      repair_own_row();
      remove_absent_nodes();
    }
    watch_table();
  });
}

// Under load some changes are always on their way, so the comparison leaves them out instead of waiting for them.
void SubscriberAnnouncer::repair_own_row() {
  const TopicCounts& row = table().of(node_.settings.id);
  std::set<Topic> on_their_way;
  for (const Flight& flight : flights_) {
    for (const auto& [topic, count] : flight.sent)
      on_their_way.insert(topic);
  }
  // While announcements fail, each channel that a client has tried and left would stay here.
  std::erase_if(unsent_, [&](const Topic& topic) { return is_recorded(topic) && !on_their_way.contains(topic); });
  if (is_wanted_) on_their_way.insert(unsent_.begin(), unsent_.end());
  if (hash_without(row, on_their_way) == hash_without(counts_, on_their_way)) return;
  for (const TopicCounts* const side : {&row, &std::as_const(counts_)}) {
    for (const auto& [topic, count] : side->all()) {
      if (!is_recorded(topic)) unsent_.insert(topic);
    }
  }
  announce();
}

void SubscriberAnnouncer::remove_absent_nodes() {
  const NodeId self = node_.settings.id;
  if (node_.log.leader() != self || table().nodes().empty()) return unheard_since_.clear();
  const NodeStatus status = node_.log.status();
  const Instant now = node_.executor.now();
  for (const auto& [node, counts] : table().nodes()) {
    if (node == self) continue;
    const auto peer = std::ranges::find(status.raft.peers, node, &PeerStatus::id);
    if (peer != status.raft.peers.end()) {
      const Instant heard = peer->last_heard ? *peer->last_heard : unheard_since_.try_emplace(node, now).first->second;
      if (now - heard < node_.settings.command_timeout) continue;
    }
    if (std::exchange(is_removing_, true)) return;
    const std::string entry = encode_departure(node);
    node_.log.submit(std::as_bytes(std::span(entry)), nullptr, node_.deadline(),
                     [this](const Result<Applied>&) { is_removing_ = false; });
  }
}

}  // namespace keelkv
