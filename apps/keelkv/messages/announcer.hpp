#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "keelkv/data/subscriber_table.hpp"
#include "keelkv/local/local_node.hpp"
#include "keelkv/messages/announcement.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keelkv {

// Keeps the replicated SubscriberTable equal to the subscriptions that exist.
//
// Each node announces its own changes, usually one entry at a time. It also compares its row of the table with its own
// counts twice per second, and announces any difference. That repairs the row after a restart, after an entry that was
// applied late, and after the leader has removed it. The leader removes the rows of nodes that have not answered for
// command-timeout, or are not members. While the table is right, nothing is written.
class SubscriberAnnouncer {
 public:
  // Numbers the announcements that leave no change unsent.
  using Round = std::uint64_t;

  SubscriberAnnouncer(const LocalNode& node, std::function<void(const Error&)> on_failure);

  // Count one subscriber more or less on this node.
  void add(const Topic& topic);
  void remove(const Topic& topic);
  [[nodiscard]] const TopicCounts& counts() const { return counts_; }
  // The number of topics whose changes are waiting or in flight.
  [[nodiscard]] std::size_t unannounced() const;
  // Announces the changes so far. Returns the round that will contain them.
  Round announce();
  // Submits what `announce` has left waiting, even while earlier announcements are in flight.
  void announce_now() {
    if (has_news_ && !is_stopped_ && flights_.size() < max_flights) submit();
  }

  // Call this for each applied announcement of any node. Returns the round that it has completed here; 0: none.
  [[nodiscard]] Round applied(const void* context);
  // Starts the comparisons, if there is anything to compare.
  void watch_table();
  // Nothing is submitted after this.
  void stop();

 private:
  static constexpr std::size_t max_flights = 256;

  // An announcement on its way through the log.
  struct Flight {
    std::shared_ptr<ReplyTarget> context;  // by which `applied` recognizes it; takes no reply
    std::vector<TopicCount> sent = {};
    Round round = 0;  // 0 if it had no space for all changes
  };
  using Flights = std::list<Flight>;

  void submit_soon();
  void submit_after(Duration pause);
  void submit();
  void submitted(Flights::iterator flight, const Result<Applied>& result);
  void repair_own_row();
  void remove_absent_nodes();
  [[nodiscard]] const SubscriberTable& table() const;
  [[nodiscard]] bool is_recorded(const Topic& topic) const;

  const LocalNode node_;
  std::function<void(const Error&)> on_failure_;
  const std::shared_ptr<ReplyBudget> no_budget_ = std::make_shared<ReplyBudget>();
  TopicCounts counts_;
  std::set<Topic> unsent_;
  Flights flights_;
  Round next_round_ = 1;
  bool is_wanted_ = false;    // `announce` has promised `next_round_`
  bool has_news_ = false;     // `announce` was called since the last submission
  bool is_removing_ = false;  // a departure is in flight
  bool is_stopped_ = false;
  std::map<NodeId, Instant> unheard_since_;  // on a leader: nodes that it has never heard from
  ScopedTimer submit_timer_;
  ScopedTimer compare_timer_;
};

}  // namespace keelkv
