#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace keel::sim {

// Checks the lines of a trace (sim/tla/tla_trace.hpp) one by one: each must follow from the lines before it, by the
// rules in docs/internals/formats-trace.md and those of Raft. Uses no code of Keel.
class TlaChecker {
 public:
  // Why the line is wrong; nullopt if it is valid.
  std::optional<std::string> check(const std::string& text);
  [[nodiscard]] const std::map<std::string, std::size_t>& seen() const { return seen_; }  // lines by event and message

 private:
  using Number = std::uint64_t;
  struct Message {
    std::string type, from, to;
    Number term = 0, entries = 0, log_term = 0, index = 0, commit = 0;
    bool reject = false;
    std::vector<Number> terms{};  // of the entries; not in the line, but known from the sender's log
  };
  struct State {
    Number term = 0;
    std::string vote = "0";
    Number commit = 0;
    std::string role = "StateFollower";
    std::vector<Number> log{};  // the terms of its entries
  };
  struct Node {
    State now;
    State durable;
    std::set<std::string> answered{};
    std::set<std::string> granted{};
    std::map<std::string, Number> match{};
    std::vector<Message> pending{};      // handed over, but not sent yet
    std::vector<std::string> next{};     // the lines that must follow, in reverse order
    bool appends = false;                // it has appended entries, and not acknowledged them to itself
    std::optional<Message> unhandled{};  // received, to be handled once the node is a follower
  };
  struct Line {
    std::string name, node;
    State state;  // of the log, only the length is known
    Number last = 0;
    std::string conf;
    std::optional<Message> message;
  };

  static Line parse(const std::string& text);
  [[nodiscard]] bool stays_behind(const std::string& text);
  [[nodiscard]] std::string apply(const Line& line);
  [[nodiscard]] std::string start(const Line& line, Node& node, bool first);
  [[nodiscard]] std::string send(const Line& line, Node& node);
  [[nodiscard]] std::string send_append(const Line& line, Node& node);
  [[nodiscard]] std::string receive(const Line& line, Node& node);
  [[nodiscard]] std::string handle(Node& node, const Message& message);
  [[nodiscard]] std::string handle_append(Node& node, const Message& message);
  [[nodiscard]] std::string campaign(const Line& line, Node& node);
  [[nodiscard]] std::string follow(Node& node);
  [[nodiscard]] std::string lead(const Line& line, Node& node);
  [[nodiscard]] std::string commit(Node& node);
  [[nodiscard]] bool quorum(std::size_t count) const { return 2 * count > members_.size(); }
  [[nodiscard]] static std::string compare(const Line& line, const State& state);
  [[nodiscard]] std::string safe(const std::string& id);

  std::set<std::string> members_;
  std::map<std::string, Node> nodes_;
  std::vector<Message> network_;
  std::map<Number, std::string> leaders_;  // by term
  std::vector<Number> committed_;          // the terms of what any node knows to be committed
  std::map<std::string, std::size_t> seen_;
  std::string sorted_by_;  // of the last line
};

}  // namespace keel::sim
