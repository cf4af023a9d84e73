#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "keel/port/executor.hpp"
#include "keel/port/observer.hpp"

namespace keel {

// Keeps a node's latest events as text, for GET /events, and counts elections. Leaves out what happens with every
// command or message, and the repeated attempts of an election that cannot be won.
class EventRecord final : public Observer {
 public:
  static constexpr std::size_t most_events = 512;
  static constexpr std::size_t longest_text = 512;

  EventRecord(NodeId node, const Executor& executor);

  [[nodiscard]] EventMask wants() const override;
  void on_event(const Event& event) override;
  // Adds something that the node has no event for. `name` must be a literal.
  void add(std::string_view name, std::string_view fields, std::string_view sentence, bool is_error);

  // The events after number `after`, oldest first, as JSON. `run` is that of an earlier reply: if this node has been
  // restarted since, its numbers begin again, and all events are returned.
  [[nodiscard]] std::string json(std::uint64_t run, std::uint64_t after) const;

  [[nodiscard]] std::uint64_t elections() const { return elections_; }            // started by this node
  [[nodiscard]] std::uint64_t leader_changes() const { return leader_changes_; }  // seen by this node
  [[nodiscard]] bool has_left_cluster() const { return has_left_cluster_; }  // at some time since this node started

 private:
  struct Line {
    WallTime at;
    bool is_error;
    std::string_view name;
    std::string text;
    std::string sentence;
  };

  void append(Line line);
  [[nodiscard]] bool repeats_attempt(const RaftEvent& event, const std::string& text);

  const NodeId node_;
  const Executor& executor_;
  const std::uint64_t run_;  // distinguishes the node's starts
  std::deque<Line> lines_;
  std::uint64_t last_ = 0;  // the number of the last event
  std::uint64_t elections_ = 0;
  std::uint64_t leader_changes_ = 0;
  std::vector<std::string> attempts_;  // the texts about votes since the term, the leader or the role last changed
  bool has_left_cluster_ = false;
};

}  // namespace keel
