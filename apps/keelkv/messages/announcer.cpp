#include "keelkv/messages/announcer.hpp"

#include <algorithm>
#include <utility>

namespace keelkv {
namespace {

constexpr Duration between_comparisons = std::chrono::milliseconds(500);
constexpr Duration pause_after_failed_announcement = std::chrono::milliseconds(50);
constexpr std::size_t announced_at_once = 1u << 20;  // in Topic::memory

}  // namespace

SubscriberAnnouncer::SubscriberAnnouncer(const LocalNode& node, std::function<void(const Error&)> on_failure)
    : node_(node), on_failure_(std::move(on_failure)), submit_timer_(node.executor), compare_timer_(node.executor) {}

const SubscriberTable& SubscriberAnnouncer::table() const { return node_.machine.store().subscribers(); }

void SubscriberAnnouncer::add(const Topic& topic) {
  counts_.set(topic, counts_.count(topic) + 1);
  unsent_.insert(topic);
}

void SubscriberAnnouncer::remove(const Topic& topic) {
  counts_.set(topic, counts_.count(topic) - 1);
  unsent_.insert(topic);
}

SubscriberAnnouncer::Round SubscriberAnnouncer::announce() {
  is_wanted_ = true;
  submit_soon({});
  watch_table();
  return next_round_;
}

void SubscriberAnnouncer::stop() {
  is_stopped_ = true;
  submit_timer_.cancel();
  compare_timer_.cancel();
}

void SubscriberAnnouncer::submit_soon(Duration pause) {
  if (!is_stopped_ && !is_in_flight_ && !submit_timer_.is_set()) submit_timer_.after(pause, [this] { submit(); });
}

void SubscriberAnnouncer::submit() {
  for (std::size_t memory = 0; !unsent_.empty() && memory < announced_at_once;) {
    Topic topic = std::move(unsent_.extract(unsent_.begin()).value());
    memory += topic.memory();
    const std::uint64_t count = counts_.count(topic);
    sent_.emplace_back(std::move(topic), count);
  }
  is_wanted_ = !unsent_.empty();
  round_in_flight_ = is_wanted_ ? 0 : next_round_++;
  is_in_flight_ = true;
  const std::string entry = encode_announcement(node_.settings.id, sent_);
  node_.log.submit(std::as_bytes(std::span(entry)), context_, node_.deadline(),
                   [this](const Result<Applied>& result) { submitted(result); });
}

SubscriberAnnouncer::Round SubscriberAnnouncer::applied(const void* context) {
  watch_table();
  return context == context_.get() ? round_in_flight_ : 0;
}

// After a failure, `on_failure_` calls `announce` if a client still waits. Otherwise the next comparison finds what is
// missing.
void SubscriberAnnouncer::submitted(const Result<Applied>& result) {
  is_in_flight_ = false;
  std::vector<TopicCount> sent = std::exchange(sent_, {});
  if (is_stopped_) return;
  if (result) {
    if (is_wanted_) submit_soon({});
    return;
  }
  for (auto& [topic, count] : sent)
    unsent_.insert(std::move(topic));
  is_wanted_ = false;
  submit_timer_.after(pause_after_failed_announcement, [this] {
    if (is_wanted_) submit();
  });
  on_failure_(result.error());
}

void SubscriberAnnouncer::watch_table() {
  if (is_stopped_ || compare_timer_.is_set()) return;
  if (table().nodes().empty() && counts_.empty() && unsent_.empty() && !is_in_flight_) return;
  compare_timer_.after(between_comparisons, [this] {
    if (node_.machine.is_whole()) {
      repair_own_row();
      remove_absent_nodes();
    }
    watch_table();
  });
}

void SubscriberAnnouncer::repair_own_row() {
  if (is_in_flight_ || is_wanted_) return;
  unsent_.clear();
  const TopicCounts& row = table().of(node_.settings.id);
  if (row.hash() == counts_.hash()) return;
  for (const TopicCounts* const side : {&row, &std::as_const(counts_)}) {
    for (const auto& [topic, count] : side->all()) {
      if (row.count(topic) != counts_.count(topic)) unsent_.insert(topic);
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
